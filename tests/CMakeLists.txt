# One executable per layer, built from tests/<layer>/**/*_test.cpp, and one CTest test per file, so that a
# failure names its header. tests/*_test.cpp check the project as a whole. To add a test, add a file.

set(layers base core io port concepts policy storage snapshot transport session node typed testing
    paper compat)
# tests/run.sh builds raftkit_main_tests and leaves the labels `extended`, `examples`, `packaging` and
# `compile_fail` to CI.
add_custom_target(raftkit_main_tests)

# ThreadSanitizer builds raftkit_threaded_tests and runs the label `threads`. Of threaded_layers, it compiles
# only the files that start threads: those that include <thread>, and those that threaded_tests lists.
add_custom_target(raftkit_threaded_tests)
set(threaded_layers base io node policy snapshot storage transport typed)
set(threaded_tests
    "io/(resolver|thread)"
    "node/(drive/loop|first_start|fixed_state_machine|open)"
    "storage/conformance"
    "transport/tcp/connect"
    "typed/binary_stream")
list(JOIN threaded_tests "|" threaded_tests)

# Most test files take far longer to compile than to run, so the preset `tests` does not optimize them.
# These are the exceptions: simulations, model checks and enumerations of crash points.
set(long_running_tests
    "core/sim.*"
    "models/.*"
    "storage/wal/(crash|space|fault)"
    "testing/(cluster|hosts|hosts_disk|host_scenarios|once_failed|same_runs|suspended_hosts|trace|wiped_members|check/liveness)")
list(JOIN long_running_tests "|" long_running_tests)
set(RAFTKIT_LONG_TESTS_OPTIONS "" CACHE STRING
    "Additional compiler options of the tests that take longer to run than to compile")

# ctest on zero tests says success: whatever is missing below, there must be something that fails.
function(raftkit_missing_tests reason)
    message(NOTICE "raftkit: the unit tests are left out: ${reason}")
    add_test(NAME unit_tests_are_built COMMAND sh -c "echo '${reason}'; exit 1")
endfunction()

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

    # Builds raftkit_<name>_tests from the given test files and registers each file with CTest.
    function(raftkit_test_program name labels)
        set(program raftkit_${name}_tests)
        set(long_files ${ARGN})
        list(FILTER long_files INCLUDE REGEX "/tests/(${long_running_tests})_test\\.cpp$")
        set(other_files ${ARGN})
        set(optimized_sources "")
        if(long_files AND RAFTKIT_LONG_TESTS_OPTIONS)
            list(REMOVE_ITEM other_files ${long_files})
            raftkit_together(optimized_sources ${name}_long ${long_files})
            set_source_files_properties(${optimized_sources} PROPERTIES
                COMPILE_OPTIONS "${RAFTKIT_LONG_TESTS_OPTIONS}")
        endif()
        raftkit_together(other_sources ${name} ${other_files})
        # The linker keeps the first copy of an inline function, so the optimized objects come first.
        add_executable(${program} ${optimized_sources} ${other_sources})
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
            add_dependencies(raftkit_main_tests raftkit_layer_${layer})
        endif()
        add_dependencies(raftkit_layer_${layer} ${program})
        if("threads" IN_LIST labels)
            add_dependencies(raftkit_threaded_tests ${program})
        endif()
        foreach(file IN LISTS ARGN)
            file(RELATIVE_PATH path "${CMAKE_CURRENT_SOURCE_DIR}" "${file}")
            string(REGEX REPLACE "_test\\.cpp$" "" test "${path}")
            add_test(NAME "${test}" COMMAND ${program} "--source-file=*/tests/${path}")
            # A filter that selects nothing, or a file without test cases, is a failure.
            set_tests_properties("${test}" PROPERTIES LABELS "${labels}"
                FAIL_REGULAR_EXPRESSION "test cases: +0 \\|")
            if(test MATCHES "^(node/crash|testing/cluster)$")
                set_tests_properties("${test}" PROPERTIES COST 100)
            elseif(file IN_LIST long_files)
                set_tests_properties("${test}" PROPERTIES COST 30)  # CTest starts costly tests first.
            endif()
        endforeach()
    endfunction()

    function(raftkit_keep_threaded_tests files_variable)
        set(kept "")
        foreach(file IN LISTS ${files_variable})
            file(STRINGS "${file}" includes_thread REGEX "^#include <thread>")
            if(includes_thread OR file MATCHES "/tests/(${threaded_tests})_test\\.cpp$")
                list(APPEND kept "${file}")
            endif()
        endforeach()
        set(${files_variable} "${kept}" PARENT_SCOPE)
    endfunction()

    foreach(layer IN LISTS layers)
        file(GLOB_RECURSE files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/${layer}/*_test.cpp")
        set(labels ${layer})
        if(CMAKE_CXX_FLAGS MATCHES "-fsanitize=thread" AND layer IN_LIST threaded_layers)
            raftkit_keep_threaded_tests(files)
            list(APPEND labels threads)
        endif()
        if(files)
            raftkit_test_program(${layer} "${labels}" ${files})
        endif()
    endforeach()

    # The same node once more, with its machine and its policies behind the tables of the compiled part.
    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/compiled/*_test.cpp")
    raftkit_test_program(compiled "compiled;threads" ${files})
    target_sources(raftkit_compiled_tests PRIVATE node/open_test.cpp
        compat/headers_of_raftkit_test.cpp compat/headers_of_open_test.cpp)
    target_link_libraries(raftkit_compiled_tests PRIVATE raftkit::compiled)
    add_test(NAME compiled/open COMMAND raftkit_compiled_tests "--source-file=*/node/open_test.cpp")
    set_tests_properties(compiled/open PROPERTIES LABELS "compiled;threads"
        FAIL_REGULAR_EXPRESSION "test cases: +0 \\|")

    # Hosts with many groups. Only one file uses header-only mode, because that compiles a whole node.
    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/groups/*_test.cpp")
    set(header_only "${CMAKE_CURRENT_SOURCE_DIR}/groups/header_only_test.cpp")
    list(REMOVE_ITEM files "${header_only}")
    raftkit_test_program(groups "groups;threads" ${files})
    target_link_libraries(raftkit_groups_tests PRIVATE raftkit::compiled_groups)
    add_executable(raftkit_exit_in_writer groups/exit_in_writer.cpp)
    target_link_libraries(raftkit_exit_in_writer PRIVATE raftkit::compiled_groups)
    add_dependencies(raftkit_layer_groups raftkit_exit_in_writer)
    foreach(owner IN ITEMS node group)
        add_test(NAME groups/exit_in_writer_of_${owner} COMMAND raftkit_exit_in_writer ${owner})
        add_test(NAME groups/exit_in_apply_of_${owner} COMMAND raftkit_exit_in_writer ${owner} apply)
        set_tests_properties(groups/exit_in_writer_of_${owner} groups/exit_in_apply_of_${owner}
            PROPERTIES LABELS groups)
    endforeach()
    raftkit_test_program(groups_header_only groups "${header_only}")

    raftkit_test_program(cxx23 cxx23 "${CMAKE_CURRENT_SOURCE_DIR}/cxx23/expected_test.cpp")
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
        "${CMAKE_CURRENT_SOURCE_DIR}/remote/http_test.cpp")
    list(REMOVE_ITEM files ${header_only})
    raftkit_test_program(remote_header_only remote ${header_only})
    target_link_libraries(raftkit_remote_header_only_tests PRIVATE $<TARGET_NAME_IF_EXISTS:serving_beast>)
    raftkit_test_program(remote "remote;threads" ${files})
    target_link_libraries(raftkit_remote_tests PRIVATE
        raftkit::compiled_groups $<TARGET_NAME_IF_EXISTS:OpenSSL::SSL>)
    target_sources(raftkit_remote_tests PRIVATE "${PROJECT_SOURCE_DIR}/examples/raftctl/placement.cpp")
    target_include_directories(raftkit_remote_tests PRIVATE "${PROJECT_SOURCE_DIR}/examples")
    if(TARGET raftctl AND NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize")
        add_dependencies(raftkit_remote_tests raftctl)
        target_compile_definitions(raftkit_remote_tests PRIVATE RAFTKIT_RAFTCTL="$<TARGET_FILE:raftctl>")
    endif()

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

    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/kvd/*_test.cpp"
        "${CMAKE_CURRENT_SOURCE_DIR}/serving/*_test.cpp")
    raftkit_test_program(kvd kvd ${files})
    target_link_libraries(raftkit_kvd_tests PRIVATE raftkit_server_components)

    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/sqlited/*_test.cpp")
    if(files AND TARGET sqlited_parts)
        raftkit_test_program(sqlited sqlited ${files})
        target_link_libraries(raftkit_sqlited_tests PRIVATE sqlited_parts serving)
    endif()

    # What inspect prints, as golden text.
    if(TARGET inspect)
        set(files "${CMAKE_CURRENT_SOURCE_DIR}/inspect/inspect_test.cpp")
        if(TARGET backup_keys)
            list(APPEND files "${CMAKE_CURRENT_SOURCE_DIR}/inspect/sealed_test.cpp")
        endif()
        raftkit_test_program(inspect inspect ${files})
        target_link_libraries(raftkit_inspect_tests PRIVATE $<TARGET_NAME_IF_EXISTS:backup_keys>)
        add_dependencies(raftkit_inspect_tests inspect)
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
    target_link_libraries(raftkit_fuzz_tests PRIVATE raftkit_fuzz_targets)

    file(GLOB files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*_test.cpp")
    if(files)
        raftkit_test_program(project project ${files})
    endif()
endif()

# Folders with tests of another kind bring their own CMakeLists.txt.
foreach(folder IN ITEMS bench compat compile_fail docs e2e examples lint mutants node packaging prometheus sim testing)
    add_subdirectory(${folder})
endforeach()
