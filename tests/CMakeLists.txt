# One executable per layer, built from tests/<layer>/**/*_test.cpp, and one CTest test per file, so that a
# failure names its header. tests/*_test.cpp check the project as a whole. To add a test, add a file.

set(layers base core io port concepts policy storage snapshot transport session node typed testing
    paper compat)
# tests/run.sh builds raftkit_main_tests and leaves the labels `extended`, `examples`, `packaging` and
# `compile_fail` to CI.
add_custom_target(raftkit_main_tests)
add_custom_target(raftkit_threaded_tests)

set(RAFTKIT_LONG_TESTS_OPTIONS "" CACHE STRING
    "Additional compiler options of the tests that take longer to run than to compile")

# ctest on zero tests says success: whatever is missing below, there must be something that fails.
function(raftkit_missing_tests reason)
    message(NOTICE "raftkit: the unit tests are left out: ${reason}")
    add_test(NAME unit_tests_are_built COMMAND sh -c "echo '${reason}'; exit 1")
endfunction()

include(tiers.cmake)
include(shared_code.cmake)
include(together.cmake)
include(server_components.cmake)
include(fuzz/targets.cmake)

find_package(doctest CONFIG QUIET)
if(NOT doctest_FOUND)
    raftkit_missing_tests("doctest was not found (apt install doctest-dev).")
else()
    add_library(raftkit_tests_main OBJECT main.cpp)
    target_compile_features(raftkit_tests_main PRIVATE cxx_std_20)
    target_link_libraries(raftkit_tests_main PUBLIC doctest::doctest)
    # No try block around each check: an exception still fails its test case.
    target_compile_definitions(raftkit_tests_main PUBLIC DOCTEST_CONFIG_SUPER_FAST_ASSERTS)

    # Registers one file of a program with CTest, and returns the test's name in `test`.
    function(raftkit_register_test program file suffix labels)
        file(RELATIVE_PATH path "${CMAKE_CURRENT_SOURCE_DIR}" "${file}")
        string(REGEX REPLACE "_test\\.cpp$" "${suffix}" test "${path}")
        add_test(NAME "${test}" COMMAND ${program} "--source-file=*/tests/${path}")
        # A filter that selects nothing, or a file without test cases, is a failure.
        set_tests_properties("${test}" PROPERTIES LABELS "${labels};unit"
            FAIL_REGULAR_EXPRESSION "test cases: +0 \\|")
        set(test "${test}" PARENT_SCOPE)
    endfunction()

    # Builds raftkit_<name>_tests from the given test files and registers each file with CTest.
    function(raftkit_test_program name labels)
        set(program raftkit_${name}_tests)
        set(plain_files ${ARGN})
        set(optimized_sources "")
        if(name STREQUAL "exhaustive" AND RAFTKIT_LONG_TESTS_OPTIONS)
            raftkit_move_tests("${optimized_tests}" plain_files optimized_files)
            raftkit_together(optimized_sources optimized ${optimized_files})
            set_source_files_properties(${optimized_sources} PROPERTIES
                COMPILE_OPTIONS "${RAFTKIT_LONG_TESTS_OPTIONS}" SKIP_PRECOMPILE_HEADERS ON)
        endif()
        raftkit_together(plain_sources ${name} ${plain_files})
        # The linker keeps the first copy of an inline function, so the optimized objects come first.
        add_executable(${program} ${optimized_sources} ${plain_sources})
        target_link_libraries(${program} PRIVATE raftkit::raftkit raftkit_tests_main)
        target_include_directories(${program} PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
        target_compile_definitions(${program} PRIVATE
            RAFTKIT_SOURCE_DIRECTORY="${PROJECT_SOURCE_DIR}"
            RAFTKIT_BINARY_DIRECTORY="${PROJECT_BINARY_DIR}"
            RAFTKIT_CMAKE_VERSION="${PROJECT_VERSION}")
        # raftkit_layer_<label> builds the programs whose first label that is.
        list(GET labels 0 layer)
        if(NOT TARGET raftkit_layer_${layer})
            add_custom_target(raftkit_layer_${layer})
        endif()
        add_dependencies(raftkit_layer_${layer} ${program})
        if(NOT "extended" IN_LIST labels)
            add_dependencies(raftkit_main_tests ${program})
        endif()
        if("threads" IN_LIST labels)
            add_dependencies(raftkit_threaded_tests ${program})
        endif()
        foreach(file IN LISTS ARGN)
            if(file MATCHES "/raftctl_advice_test" AND (NOT TARGET raftctl OR CMAKE_CXX_FLAGS MATCHES "-fsanitize"))
                continue()  # The file has test cases only if it can run raftctl.
            elseif(name STREQUAL "exhaustive")
                raftkit_register_test(${program} "${file}" "" "${labels}")
                set_tests_properties("${test}" PROPERTIES COST 60)  # CTest starts costly tests first.
            elseif(file MATCHES "${sampled_tests}")
                raftkit_register_test(${program} "${file}" /sample "${labels}")
                set_tests_properties("${test}" PROPERTIES COST 30 ENVIRONMENT "${sample_environment}")
            elseif(file MATCHES "${tests_of_both_modes}")
                raftkit_register_test(${program} "${file}" /${name} "${labels}")
            else()
                raftkit_register_test(${program} "${file}" "" "${labels}")
            endif()
        endforeach()
    endfunction()

    function(raftkit_keep_threaded_tests files_variable)
        set(kept "")
        foreach(file IN LISTS ${files_variable})
            file(STRINGS "${file}" includes_thread REGEX "^#include <thread>")
            if(includes_thread OR file MATCHES "${threaded_tests}")
                list(APPEND kept "${file}")
            endif()
        endforeach()
        set(${files_variable} "${kept}" PARENT_SCOPE)
    endfunction()

    foreach(layer IN LISTS layers)
        file(GLOB_RECURSE files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/${layer}/*_test.cpp")
        set(samples ${files})
        list(FILTER samples INCLUDE REGEX "${sampled_tests}")
        raftkit_move_tests("${optimized_tests}" files exhaustive_files)
        raftkit_move_tests("${other_exhaustive_tests}" files exhaustive_files)
        raftkit_move_tests("${tests_of_both_modes}" files files_of_both_modes)
        raftkit_move_tests("${conform_tests}" files conform_files)
        list(APPEND files ${samples})
        set(labels ${layer})
        if(CMAKE_CXX_FLAGS MATCHES "-fsanitize=thread" AND layer IN_LIST threaded_layers)
            raftkit_keep_threaded_tests(files)
            list(APPEND labels threads)
        endif()
        if(files)
            raftkit_test_program(${layer} "${labels}" ${files})
        endif()
    endforeach()
    raftkit_test_program(exhaustive "exhaustive;extended" ${exhaustive_files})
    raftkit_test_program(conform "testing;extended" ${conform_files})

    # The same node once more, with its machine and its policies behind the tables of the compiled part.
    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/compiled/*_test.cpp")
    raftkit_move_tests("${scenario_tests}" files scenario_files)
    raftkit_test_program(compiled "compiled;threads" ${files} ${files_of_both_modes})
    target_sources(raftkit_compiled_tests PRIVATE
        compat/headers_of_raftkit_test.cpp compat/headers_of_open_test.cpp)
    target_link_libraries(raftkit_compiled_tests PRIVATE raftkit::compiled)

    # Hosts with many groups. Only one file uses header-only mode, because that compiles a whole node.
    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/groups/*_test.cpp")
    set(header_only "${CMAKE_CURRENT_SOURCE_DIR}/groups/header_only_test.cpp")
    list(REMOVE_ITEM files "${header_only}")
    raftkit_move_tests("${scenario_tests}" files scenario_files)
    raftkit_test_program(groups "groups;threads" ${files})
    target_link_libraries(raftkit_groups_tests PRIVATE raftkit::compiled_groups)
    add_executable(raftkit_exit_in_writer groups/exit_in_writer.cpp)
    target_link_libraries(raftkit_exit_in_writer PRIVATE raftkit::compiled_groups)
    add_dependencies(raftkit_layer_groups raftkit_exit_in_writer)
    foreach(owner IN ITEMS node group)
        add_test(NAME groups/exit_in_writer_of_${owner} COMMAND raftkit_exit_in_writer ${owner})
        add_test(NAME groups/exit_in_apply_of_${owner} COMMAND raftkit_exit_in_writer ${owner} apply)
        set_tests_properties(groups/exit_in_writer_of_${owner} groups/exit_in_apply_of_${owner}
            PROPERTIES LABELS "groups;extended;unit")
    endforeach()
    raftkit_test_program(groups_header_only "groups;extended" "${header_only}")
    raftkit_test_program(header_only "header_only;threads;extended" ${files_of_both_modes})

    raftkit_test_program(cxx23 "cxx23;extended" "${CMAKE_CURRENT_SOURCE_DIR}/cxx23/expected_test.cpp")
    target_compile_features(raftkit_cxx23_tests PRIVATE cxx_std_23)
    # libstdc++ hides std::expected from clang before 19, which supports it but reports older concepts.
    if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 19)
        target_compile_options(raftkit_cxx23_tests PRIVATE
            -Wno-builtin-macro-redefined -U__cpp_concepts -D__cpp_concepts=202002L)
    endif()
    set_tests_properties(cxx23/expected PROPERTIES SKIP_REGULAR_EXPRESSION "raftkit: not run: ")

    include(adapters/programs.cmake)

    # The remote layer, in precompiled mode. The files named tls_* need OpenSSL.
    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/remote/*_test.cpp")
    if(NOT OPENSSL_FOUND)
        list(FILTER files EXCLUDE REGEX "/remote/tls_[^/]*$")
    endif()
    # Nodes with test components and the library serving_beast need header-only mode.
    set(header_only "${CMAKE_CURRENT_SOURCE_DIR}/remote/simulated_calls_test.cpp"
        "${CMAKE_CURRENT_SOURCE_DIR}/remote/server_budget_test.cpp"
        "${CMAKE_CURRENT_SOURCE_DIR}/remote/simulated_release_test.cpp"
        "${CMAKE_CURRENT_SOURCE_DIR}/remote/managed_node_test.cpp"
        "${CMAKE_CURRENT_SOURCE_DIR}/remote/http_test.cpp")
    list(REMOVE_ITEM files ${header_only})
    raftkit_test_program(remote_header_only "remote;extended" ${header_only})
    target_link_libraries(raftkit_remote_header_only_tests PRIVATE $<TARGET_NAME_IF_EXISTS:serving_beast>)
    raftkit_move_tests("${scenario_tests}" files scenario_files)
    raftkit_test_program(remote "remote;threads" ${files})
    target_link_libraries(raftkit_remote_tests PRIVATE
        raftkit::compiled_groups $<TARGET_NAME_IF_EXISTS:OpenSSL::SSL>)
    target_sources(raftkit_remote_tests PRIVATE "${PROJECT_SOURCE_DIR}/examples/raftctl/placement.cpp")
    target_include_directories(raftkit_remote_tests PRIVATE "${PROJECT_SOURCE_DIR}/examples")

    raftkit_test_program(scenarios "groups;threads;extended" ${scenario_files})
    target_link_libraries(raftkit_scenarios_tests PRIVATE raftkit::compiled_groups)
    target_include_directories(raftkit_scenarios_tests PRIVATE "${PROJECT_SOURCE_DIR}/examples")
    if(TARGET raftctl AND NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize")
        foreach(program IN ITEMS raftkit_remote_tests raftkit_scenarios_tests)
            add_dependencies(${program} raftctl)
            target_compile_definitions(${program} PRIVATE RAFTKIT_RAFTCTL="$<TARGET_FILE:raftctl>")
        endforeach()
    endif()

    # Some kept snapshots are compressed; without the library their test is left out.
    if(RAFTKIT_ZSTD)
        target_link_libraries(raftkit_compat_tests PRIVATE "${RAFTKIT_ZSTD}")
    endif()

    # Searches over millions of states of plain values: optimised in every build, and left out where
    # a sanitizer would make minutes of them. They find their bugs by exploring, not by crashing.
    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/models/*_test.cpp")
    if(files AND NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize=")
        raftkit_test_program(models "models;extended" ${files})
        target_compile_options(raftkit_models_tests PRIVATE -O2)
    endif()

    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/kvd/*_test.cpp"
        "${CMAKE_CURRENT_SOURCE_DIR}/serving/*_test.cpp")
    raftkit_test_program(kvd "kvd;extended" ${files})
    target_link_libraries(raftkit_kvd_tests PRIVATE raftkit_server_components)

    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/sqlited/*_test.cpp")
    if(files AND TARGET sqlited_parts)
        raftkit_test_program(sqlited "sqlited;extended" ${files})
        target_link_libraries(raftkit_sqlited_tests PRIVATE sqlited_parts serving)
    endif()

    # What inspect prints, as golden text.
    if(TARGET inspect)
        set(files "${CMAKE_CURRENT_SOURCE_DIR}/inspect/inspect_test.cpp")
        if(TARGET backup_keys)
            list(APPEND files "${CMAKE_CURRENT_SOURCE_DIR}/inspect/sealed_test.cpp")
        endif()
        raftkit_test_program(inspect "inspect;extended" ${files})
        target_link_libraries(raftkit_inspect_tests PRIVATE $<TARGET_NAME_IF_EXISTS:backup_keys>)
        add_dependencies(raftkit_inspect_tests inspect raftctl)
    endif()

    # What backup does, as its users call it.
    if(TARGET backup)
        file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/backup/*_test.cpp")
        raftkit_test_program(backup "backup;extended" ${files})
        target_include_directories(raftkit_backup_tests PRIVATE "${PROJECT_SOURCE_DIR}/examples")
        add_dependencies(raftkit_backup_tests backup inspect)
        if(TARGET backup_keys)
            target_link_libraries(raftkit_backup_tests PRIVATE backup_keys)
        endif()
        if(CURL_FOUND)
            target_compile_definitions(raftkit_backup_tests PRIVATE BACKUP_S3)
        endif()
    endif()

    # The stored inputs of the fuzz targets, under every compiler and sanitizer.
    raftkit_test_program(fuzz "fuzz;extended" "${CMAKE_CURRENT_SOURCE_DIR}/fuzz/replay_test.cpp")
    target_link_libraries(raftkit_fuzz_tests PRIVATE raftkit_fuzz_targets)

    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*_test.cpp")
    if(files)
        raftkit_test_program(project project ${files})
    endif()

    if(RAFTKIT_TESTS_SHARE_CODE)
        add_library(raftkit_shared_node STATIC EXCLUDE_FROM_ALL node/support/shared_node.cpp)
        target_include_directories(raftkit_shared_node PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
        target_compile_definitions(raftkit_shared_node PUBLIC RAFTKIT_TESTS_SHARE_NODE)
        target_link_libraries(raftkit_node_tests PRIVATE raftkit_shared_node)
        target_link_libraries(raftkit_remote_header_only_tests PRIVATE raftkit_shared_node)
    endif()
endif()

# Folders with tests of another kind bring their own CMakeLists.txt.
foreach(folder IN ITEMS bench compat compile_fail compiled docs e2e examples lint mutants node packaging
        prometheus sim testing)
    add_subdirectory(${folder})
endforeach()

set(programs ${layers} adapters backup conform exhaustive fuzz groups_header_only header_only inspect kvd
    remote_header_only rocksdb sqlited)
list(TRANSFORM programs REPLACE ".+" "raftkit_\\0_tests")
raftkit_share_code(raftkit_shared_code ${programs} raftkit_shared_node raftkit_fuzz_targets
    raftkit_server_components raftkit_sql_components backup custom_policies inspect_commands kvd
    locks_simulation raftctl serving sqlited sqlited_parts)

set(programs asio_drive boost_asio_drive compiled groups remote rocksdb_nodes scenarios tls_open)
list(TRANSFORM programs REPLACE ".+" "raftkit_\\0_tests")
file(GLOB reasons RELATIVE "${PROJECT_SOURCE_DIR}/examples/reasons" "${PROJECT_SOURCE_DIR}/examples/reasons/*.cpp")
list(TRANSFORM reasons REPLACE "^(.+)\\.cpp$" "reason_\\1")
raftkit_share_code(raftkit_shared_precompiled_code ${programs} ${reasons} raftkit_exit_in_writer remote_texts
    asio_tickets buggy_service ledger locks queue rocksdb_member rocksdb_shelf shards)
# These two files check what a single header provides.
set_source_files_properties(compat/headers_of_raftkit_test.cpp compat/headers_of_open_test.cpp
    PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
