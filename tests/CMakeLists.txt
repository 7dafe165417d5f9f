# One executable a layer, from tests/<layer>/**/*_test.cpp; one ctest a file, so that a failure names
# its header. tests/*_test.cpp look at the project as a whole. To add a test, add a file.

set(layers base core io port concepts policy storage snapshot transport session node testing paper
    compat)
# Where threads are: the target raftkit_threaded_tests and the label `threads`, for ThreadSanitizer.
set(threaded_layers base io port policy transport node)
add_custom_target(raftkit_threaded_tests)
# Most tests take far longer to compile than to run. Those with simulations and searches don't.
set(long_running core testing models)
# At -Og g++ 12 warns of the inactive alternatives of a std::variant as maybe uninitialized; the preset
# leaves that warning to the examples and to the other tests.
set(RAFTKIT_SHORT_TESTS_OPTIONS "" CACHE STRING "Compiler options of the tests that run briefly")

# ctest on zero tests says success: whatever is missing below, there must be something that fails.
function(raftkit_missing_tests reason)
    message(NOTICE "raftkit: the unit tests are left out: ${reason}")
    add_test(NAME unit_tests_are_built COMMAND sh -c "echo '${reason}'; exit 1")
endfunction()

include(together.cmake)
include(fuzz/targets.cmake)
if(RAFTKIT_BUILD_FUZZERS)
    add_subdirectory(fuzz)
endif()

find_package(doctest CONFIG QUIET)
if(NOT doctest_FOUND)
    raftkit_missing_tests("doctest was not found (apt install doctest-dev).")
else()
    add_library(raftkit_tests_main OBJECT main.cpp)
    target_compile_features(raftkit_tests_main PRIVATE cxx_std_20)
    target_link_libraries(raftkit_tests_main PUBLIC doctest::doctest)
    # No try block around each check: an exception still fails its test case.
    target_compile_definitions(raftkit_tests_main PUBLIC DOCTEST_CONFIG_SUPER_FAST_ASSERTS)

    # Seconds of one file; sanitizers make minutes of what else takes seconds.
    set(patience 300)
    if(CMAKE_CXX_FLAGS MATCHES "-fsanitize=")
        set(patience 900)
    endif()

    function(raftkit_test_program name labels)
        set(program raftkit_${name}_tests)
        raftkit_together(sources ${name} ${ARGN})
        add_executable(${program} ${sources})
        target_link_libraries(${program} PRIVATE raftkit::raftkit raftkit_tests_main)
        target_include_directories(${program} PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
        target_compile_definitions(${program} PRIVATE
            RAFTKIT_SOURCE_DIRECTORY="${PROJECT_SOURCE_DIR}"
            RAFTKIT_BINARY_DIRECTORY="${PROJECT_BINARY_DIR}"
            RAFTKIT_CMAKE_VERSION="${PROJECT_VERSION}")
        if(NOT name IN_LIST long_running)
            target_compile_options(${program} PRIVATE ${RAFTKIT_SHORT_TESTS_OPTIONS})
        endif()
        foreach(file IN LISTS ARGN)
            file(RELATIVE_PATH path "${CMAKE_CURRENT_SOURCE_DIR}" "${file}")
            string(REGEX REPLACE "_test\\.cpp$" "" test "${path}")
            add_test(NAME "${test}" COMMAND ${program} "--source-file=*/tests/${path}")
            # A filter that selects nothing, or a file without test cases, is a failure.
            set_tests_properties("${test}" PROPERTIES LABELS "${labels}" TIMEOUT ${patience}
                FAIL_REGULAR_EXPRESSION "test cases: +0 \\|")
            # Thousands of seeds: minutes of one core, more on a busy machine.
            if(test MATCHES "^(testing/cluster|core/sim)$")
                set_tests_properties("${test}" PROPERTIES TIMEOUT 1500 COST 1000)
            endif()
        endforeach()
    endfunction()

    foreach(layer IN LISTS layers)
        file(GLOB_RECURSE files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/${layer}/*_test.cpp")
        if(files)
            if(layer IN_LIST threaded_layers)
                raftkit_test_program(${layer} "${layer};threads" ${files})
                add_dependencies(raftkit_threaded_tests raftkit_${layer}_tests)
            else()
                raftkit_test_program(${layer} ${layer} ${files})
            endif()
        endif()
    endforeach()

    # The same node once more, with its machine and its policies behind the tables of the compiled part.
    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/compiled/*_test.cpp")
    raftkit_test_program(compiled "compiled;threads" ${files})
    target_sources(raftkit_compiled_tests PRIVATE node/open_test.cpp
        compat/headers_of_raftkit_test.cpp compat/headers_of_open_test.cpp)
    target_link_libraries(raftkit_compiled_tests PRIVATE raftkit::compiled)
    add_dependencies(raftkit_threaded_tests raftkit_compiled_tests)
    add_test(NAME compiled/open COMMAND raftkit_compiled_tests "--source-file=*/node/open_test.cpp")
    set_tests_properties(compiled/open PROPERTIES LABELS "compiled;threads" TIMEOUT ${patience}
        FAIL_REGULAR_EXPRESSION "test cases: +0 \\|")

    raftkit_test_program(cxx23 cxx23 "${CMAKE_CURRENT_SOURCE_DIR}/cxx23/expected_test.cpp")
    target_compile_features(raftkit_cxx23_tests PRIVATE cxx_std_23)
    set_tests_properties(cxx23/expected PROPERTIES SKIP_REGULAR_EXPRESSION "raftkit: not run: ")

    # An adapter is tested where the library is that it adapts, against what speaks with it.
    function(raftkit_adapter_test test library package)
        if(library)
            raftkit_test_program(${test} adapters
                "${CMAKE_CURRENT_SOURCE_DIR}/adapters/${test}_test.cpp")
            target_link_libraries(raftkit_${test}_tests PRIVATE ${library})
        else()
            add_test(NAME adapters/${test} COMMAND "${CMAKE_COMMAND}" -E echo
                "raftkit: not run: a library was not found (apt install ${package})")
        endif()
        set_tests_properties(adapters/${test} PROPERTIES
            SKIP_REGULAR_EXPRESSION "raftkit: not run: ")
    endfunction()
    find_package(CURL QUIET)
    set(curl "")
    if(CURL_FOUND)
        set(curl CURL::libcurl)
    endif()
    find_library(RAFTKIT_ZSTD zstd)
    find_library(RAFTKIT_SODIUM sodium)
    mark_as_advanced(RAFTKIT_ZSTD RAFTKIT_SODIUM)
    raftkit_adapter_test(s3_client "${curl}" libcurl4-openssl-dev)
    raftkit_adapter_test(s3_checksum raftkit::raftkit "")
    find_package(OpenSSL 3.0 QUIET)
    set(openssl "")
    if(OPENSSL_FOUND)
        set(openssl OpenSSL::SSL)
    endif()
    raftkit_adapter_test(tls_context "${openssl}" libssl-dev)
    raftkit_adapter_test(tls_session "${openssl}" libssl-dev)
    raftkit_adapter_test(tls_stream "${openssl}" libssl-dev)
    raftkit_adapter_test(tls_open "${openssl}" libssl-dev)
    if(OPENSSL_FOUND)
        target_link_libraries(raftkit_tls_open_tests PRIVATE raftkit::compiled)
    endif()
    raftkit_adapter_test(s3_listing raftkit::raftkit "")
    raftkit_adapter_test(s3_refusal raftkit::raftkit "")
    raftkit_adapter_test(zstd_codec "${RAFTKIT_ZSTD}" libzstd-dev)
    raftkit_adapter_test(sodium_cipher "${RAFTKIT_SODIUM}" libsodium-dev)

    # Some kept snapshots are compressed; without the library their test is left out.
    if(RAFTKIT_ZSTD)
        target_link_libraries(raftkit_compat_tests PRIVATE "${RAFTKIT_ZSTD}")
    endif()

    # Searches over millions of states of plain values: optimised in every build, and left out where
    # a sanitizer would make minutes of them. They find their bugs by exploring, not by crashing.
    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/models/*_test.cpp")
    if(files AND NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize=")
        raftkit_test_program(models models ${files})
        target_compile_options(raftkit_models_tests PRIVATE -O2)
    endif()

    # Of the server, which is an example, the parts that stand for themselves are compiled once more.
    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/kvd/*_test.cpp"
        "${CMAKE_CURRENT_SOURCE_DIR}/serving/*_test.cpp")
    if(files)
        raftkit_test_program(kvd kvd ${files})
        target_sources(raftkit_kvd_tests PRIVATE kvd/no_session.cpp)
        foreach(part IN ITEMS commands data_commands help keyspace options resp)
            target_sources(raftkit_kvd_tests PRIVATE
                "${PROJECT_SOURCE_DIR}/examples/kvd/${part}.cpp")
        endforeach()
        include("${PROJECT_SOURCE_DIR}/examples/serving/options.cmake")
        target_sources(raftkit_kvd_tests PRIVATE ${serving_options_sources}
            "${PROJECT_SOURCE_DIR}/examples/serving/overview.cpp"
            "${PROJECT_SOURCE_DIR}/examples/serving/overview_page.cpp")
        foreach(part IN ITEMS giving_way logins users visitor)
            target_sources(raftkit_kvd_tests PRIVATE "${PROJECT_SOURCE_DIR}/examples/serving/${part}.cpp")
        endforeach()
        target_link_libraries(raftkit_kvd_tests PRIVATE crypt)
        target_include_directories(raftkit_kvd_tests PRIVATE "${PROJECT_SOURCE_DIR}/examples")
    endif()

    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/sqlited/*_test.cpp")
    if(files AND TARGET sqlited_parts)
        raftkit_test_program(sqlited sqlited ${files})
        target_link_libraries(raftkit_sqlited_tests PRIVATE sqlited_parts serving)
    endif()

    # What inspect prints, as golden text.
    if(TARGET inspect)
        raftkit_test_program(inspect inspect "${CMAKE_CURRENT_SOURCE_DIR}/inspect/inspect_test.cpp")
        add_dependencies(raftkit_inspect_tests inspect)
        if(TARGET backup_keys)
            raftkit_test_program(sealed inspect "${CMAKE_CURRENT_SOURCE_DIR}/inspect/sealed_test.cpp")
            target_link_libraries(raftkit_sealed_tests PRIVATE backup_keys)
            add_dependencies(raftkit_sealed_tests inspect)
        endif()
    endif()

    # What backup does, as its users call it.
    if(TARGET backup)
        file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/backup/*_test.cpp")
        raftkit_test_program(backup backup ${files})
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
    raftkit_test_program(fuzz fuzz "${CMAKE_CURRENT_SOURCE_DIR}/fuzz/replay_test.cpp")
    target_include_directories(raftkit_fuzz_tests PRIVATE "${PROJECT_SOURCE_DIR}/examples")
    target_link_libraries(raftkit_fuzz_tests PRIVATE crypt)
    foreach(target IN LISTS raftkit_fuzz_targets)
        target_sources(raftkit_fuzz_tests PRIVATE fuzz/${target}.cpp
            ${raftkit_fuzz_sources_${target}})
        target_link_libraries(raftkit_fuzz_tests PRIVATE ${raftkit_fuzz_libraries_${target}})
    endforeach()

    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*_test.cpp")
    if(files)
        raftkit_test_program(project project ${files})
    endif()
endif()

# Folders with tests of another kind bring their own CMakeLists.txt.
foreach(folder IN ITEMS bench compat compile_fail e2e examples mutants node packaging kvd prometheus testing)
    if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
        add_subdirectory(${folder})
    endif()
endforeach()
