# kvd as its users see it: processes, sockets, files, and other people's clients. Each test is a
# program of its own that begins its own nodes on ports and in directories of its own.

if(NOT TARGET kvd OR NOT TARGET kvload OR NOT TARGET inspect)
    message(STATUS "raftkit: the end-to-end tests need the examples (RAFTKIT_BUILD_EXAMPLES)")
    return()
endif()

# A library that is loaded first does not go together with sanitizers, which have to be that too.
set(faults "")
set(slowness 1)
if(CMAKE_CXX_FLAGS MATCHES "-fsanitize")
    set(slowness 4)
else()
    add_library(kvd_faults SHARED faults.cpp)
    target_compile_features(kvd_faults PRIVATE cxx_std_20)
    target_link_libraries(kvd_faults PRIVATE ${CMAKE_DL_LIBS})
    set(faults "$<TARGET_FILE:kvd_faults>")

    # Clusters behind faulty wires, and the judge of what their clients saw.
    add_executable(kvd_proxy proxy.cpp)
    target_compile_features(kvd_proxy PRIVATE cxx_std_20)
    add_executable(kvd_judge judge.cpp)
    target_link_libraries(kvd_judge PRIVATE raftkit::raftkit)
endif()

foreach(program IN ITEMS kvd kvload inspect kvd_faults)
    if(TARGET ${program})
        add_dependencies(raftkit_main_tests ${program})
    endif()
endforeach()

# The main scenarios run in tests/run.sh. The other suites get the label `extended` and run in CI.
set(main_scenarios resp failover)
set(names command_line resp beside_redis garbage failover discovery many_clients snapshots exports tools clients operating once)
list(APPEND names service tls users readiness advice disk_advice identity histories sharding raftctl manifest deploying group_recovery
            recovery serve)
list(APPEND names application_bugs soak_checks full_disks disk_limits peer_advice raftctl_advice recovery_advice)
if(TARGET kvd_judge)
    list(APPEND names judged nemesis reads expiry remote_client)
endif()
if(TARGET sqlited)
    list(APPEND names sqlited sqlited_protected sqlited_rqlite http_ports overload)
endif()
foreach(name IN LISTS names)
    add_test(NAME "e2e/${name}"
        COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/run.sh" ${name}
            "$<TARGET_FILE:kvd>" "$<TARGET_FILE:kvload>" "${faults}")
    set_tests_properties("e2e/${name}" PROPERTIES LABELS e2e SKIP_RETURN_CODE 77 COST 20
        ENVIRONMENT "KVD_SLOWNESS=${slowness};KVD_INSPECT=$<TARGET_FILE:inspect>;RAFTCTL=$<TARGET_FILE:raftctl>")
    if(NOT name IN_LIST main_scenarios)
        set_property(TEST "e2e/${name}" APPEND PROPERTY LABELS extended)
    endif()
endforeach()
set_property(TEST e2e/serve APPEND PROPERTY ENVIRONMENT "LOCKS=$<TARGET_FILE:locks>")
set_property(TEST e2e/deploying APPEND PROPERTY ENVIRONMENT "LOCKS=$<TARGET_FILE:locks>")
add_executable(buggy_service buggy_service.cpp)
target_link_libraries(buggy_service PRIVATE raftkit::compiled)
set_property(TEST e2e/application_bugs APPEND PROPERTY ENVIRONMENT "BUGGY_SERVICE=$<TARGET_FILE:buggy_service>")
if(faults)
    add_library(kill_points SHARED kill_points.cpp)
    target_compile_features(kill_points PRIVATE cxx_std_20)
    target_link_libraries(kill_points PRIVATE ${CMAKE_DL_LIBS})
    set_property(TEST e2e/group_recovery APPEND PROPERTY ENVIRONMENT "KILL_POINTS=$<TARGET_FILE:kill_points>")
endif()
if(TARGET raftkit_rocksdb AND faults)
    add_executable(rocksdb_member rocksdb_member.cpp)
    target_include_directories(rocksdb_member PRIVATE "${PROJECT_SOURCE_DIR}/examples")
    target_link_libraries(rocksdb_member PRIVATE raftkit::compiled_groups raftkit_rocksdb)
    add_test(NAME e2e/rocksdb_crashes COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/rocksdb_crashes.py"
        "$<TARGET_FILE:rocksdb_member>" "$<TARGET_FILE:kill_points>")
    set_tests_properties(e2e/rocksdb_crashes PROPERTIES LABELS "e2e;extended" COST 60
        ENVIRONMENT "RAFTCTL=$<TARGET_FILE:raftctl>")

    add_executable(rocksdb_shelf rocksdb_shelf.cpp)
    target_link_libraries(rocksdb_shelf PRIVATE raftkit::compiled_groups raftkit_rocksdb)
    foreach(case IN ITEMS node host node_within_limit host_within_limit member_that_was_down_catches_up
            member_with_a_late_compaction_catches_up)
        add_test(NAME e2e/rocksdb_full_disks/${case} COMMAND python3 -B
            "${CMAKE_CURRENT_SOURCE_DIR}/rocksdb_full_disks.py" "$<TARGET_FILE:rocksdb_shelf>" FullDisks.test_${case})
        set_tests_properties(e2e/rocksdb_full_disks/${case} PROPERTIES LABELS "e2e;extended" SKIP_RETURN_CODE 77
            COST 40 ENVIRONMENT "RAFTCTL=$<TARGET_FILE:raftctl>")
    endforeach()
endif()
if(TARGET raftkit_rocksdb AND TARGET PkgConfig::RAFTKIT_GRPC AND TARGET SQLite::SQLite3 AND faults)
    # CI runs each case of the fault model in one or two configurations, and tests/run.sh --long runs all five.
    add_executable(ledger ledger.cpp)
    target_link_libraries(ledger PRIVATE raftkit::compiled_groups raftkit_rocksdb examples_service
        PkgConfig::RAFTKIT_GRPC SQLite::SQLite3)
    add_executable(ledger_client ledger_client.cpp)
    target_link_libraries(ledger_client PRIVATE raftkit::raftkit examples_tls)
    # The soak test's clients share the cores with the cluster whose capacity they measure.
    target_compile_options(ledger_client PRIVATE -O2)
    add_dependencies(ledger ledger_client)
    set(run_cells bash "${CMAKE_CURRENT_SOURCE_DIR}/run.sh" fault_model "$<TARGET_FILE:kvd>" "$<TARGET_FILE:kvload>"
        "${faults}")
    add_test(NAME e2e/fault_model COMMAND ${run_cells})
    add_test(NAME e2e/fault_model/all CONFIGURATIONS Long COMMAND ${run_cells})
    set_tests_properties(e2e/fault_model e2e/fault_model/all PROPERTIES LABELS "e2e;extended" SKIP_RETURN_CODE 77
        COST 100 ENVIRONMENT
        "LEDGER=$<TARGET_FILE:ledger>;RAFTCTL=$<TARGET_FILE:raftctl>;KVD_PROXY=$<TARGET_FILE:kvd_proxy>")
    set_property(TEST e2e/serve APPEND PROPERTY ENVIRONMENT "LEDGER=$<TARGET_FILE:ledger>"
        "KVD_PROXY=$<TARGET_FILE:kvd_proxy>")
    set_property(TEST e2e/fault_model/all APPEND PROPERTY ENVIRONMENT FAULT_MODEL_CELLS=all)
elseif(faults)
    add_test(NAME e2e/fault_model COMMAND "${CMAKE_COMMAND}" -E echo
        "raftkit: not run: a library was not found (apt install librocksdb-dev libgrpc++-dev libsqlite3-dev pkgconf)")
    set_tests_properties(e2e/fault_model PROPERTIES LABELS "e2e;extended" SKIP_REGULAR_EXPRESSION "raftkit: not run: ")
endif()
if(TARGET ledger AND OPENSSL_FOUND)
    foreach(configuration IN ITEMS memory_node rocksdb_host custom_node)
        add_test(NAME e2e/soak/${configuration} CONFIGURATIONS Long
            COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/soak.sh" "${PROJECT_BINARY_DIR}" ${configuration} --minutes 15)
        set_tests_properties(e2e/soak/${configuration} PROPERTIES LABELS "e2e;extended" COST 900 SKIP_RETURN_CODE 77
            RUN_SERIAL ON)  # Other tests would change the capacity that the run has measured.
    endforeach()
endif()
if(TARGET kvd_judge)
    add_executable(remote_texts remote_texts.cpp)
    target_link_libraries(remote_texts PRIVATE raftkit::compiled)
    set_property(TEST e2e/remote_client APPEND PROPERTY ENVIRONMENT "REMOTE_TEXTS=$<TARGET_FILE:remote_texts>"
        "KVD_PROXY=$<TARGET_FILE:kvd_proxy>" "KVD_JUDGE=$<TARGET_FILE:kvd_judge>")
endif()
# In a browser of its own, which only the long run installs: tests/run.sh browser.
add_test(NAME e2e/overview
    COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/run.sh" overview "$<TARGET_FILE:kvd>" "$<TARGET_FILE:kvload>")
add_test(NAME e2e/manual
    COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/run.sh" manual "$<TARGET_FILE:kvd>" "$<TARGET_FILE:kvload>")
set_tests_properties(e2e/overview e2e/manual PROPERTIES LABELS browser SKIP_RETURN_CODE 77
    ENVIRONMENT "KVD_SLOWNESS=${slowness}")
if(TARGET kvd_judge)
    set_property(TEST e2e/overview APPEND PROPERTY ENVIRONMENT "KVD_PROXY=$<TARGET_FILE:kvd_proxy>")
    set_property(TEST "e2e/judged" "e2e/nemesis" "e2e/reads" "e2e/tls" "e2e/expiry" APPEND PROPERTY ENVIRONMENT
        "KVD_PROXY=$<TARGET_FILE:kvd_proxy>;KVD_JUDGE=$<TARGET_FILE:kvd_judge>")
    set_tests_properties("e2e/nemesis" PROPERTIES COST 60)  # early, so that others run beside it
endif()
# Among the first, for it compiles: beside tests that mostly wait.
if(TARGET kvd_judge)
    set(upgrade_suites upgrade upgrade_from_0_2 upgrade_from_0_3 upgrade_from_0_4 upgrade_from_0_5)
    set(upgrade_commits ac834ba c5f929ca c94a52c6 f7617836 26c4e376)
    list(GET upgrade_commits -1 previous_release)
    foreach(name commit IN ZIP_LISTS upgrade_suites upgrade_commits)
        set(when CONFIGURATIONS Long)
        if(commit STREQUAL previous_release)  # CI upgrades only from this release.
            set(when "")
        endif()
        add_test(NAME e2e/${name} ${when}
            COMMAND bash "${PROJECT_SOURCE_DIR}/tests/compat/upgrade.sh" ${name} "${CMAKE_CURRENT_BINARY_DIR}/${commit}"
                "$<TARGET_FILE:kvd>" "$<TARGET_FILE:kvload>" ${CMAKE_CXX_COMPILER_LAUNCHER} "${CMAKE_CXX_COMPILER}")
        set_tests_properties(e2e/${name} PROPERTIES LABELS "e2e;extended" SKIP_RETURN_CODE 77 COST 100
            ENVIRONMENT "KVD_JUDGE=$<TARGET_FILE:kvd_judge>;KVD_INSPECT=$<TARGET_FILE:inspect>;RAFTCTL=$<TARGET_FILE:raftctl>")
    endforeach()
endif()
if(TARGET sqlited)
    set_property(TEST "e2e/service" "e2e/sqlited" "e2e/sqlited_protected" "e2e/sqlited_rqlite" "e2e/http_ports" "e2e/raftctl"
        APPEND PROPERTY ENVIRONMENT "SQLITED=$<TARGET_FILE:sqlited>")
    set_tests_properties("e2e/sqlited" PROPERTIES COST 60)
    set_property(TEST e2e/overload APPEND PROPERTY ENVIRONMENT "SQLITED=$<TARGET_FILE:sqlited>")
    if(TARGET kvd_proxy)
        set_property(TEST e2e/overload APPEND PROPERTY ENVIRONMENT "KVD_PROXY=$<TARGET_FILE:kvd_proxy>")
    endif()
endif()
