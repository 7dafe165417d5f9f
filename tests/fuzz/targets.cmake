# raftkit_fuzz_targets contains every target of targets.inc. replay_test.cpp runs them on the stored
# inputs in every build, and the program raftkit_fuzz runs them under libFuzzer.

file(STRINGS "${CMAKE_CURRENT_LIST_DIR}/targets.inc" files REGEX "^RAFTKIT_FUZZ_EACH\\(")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${CMAKE_CURRENT_LIST_DIR}/targets.inc")
list(TRANSFORM files REPLACE "^RAFTKIT_FUZZ_EACH\\((.*)\\)$" "${CMAKE_CURRENT_LIST_DIR}/\\1.cpp")
raftkit_together(sources fuzz_targets ${files})
add_library(raftkit_fuzz_targets OBJECT EXCLUDE_FROM_ALL ${sources})
target_link_libraries(raftkit_fuzz_targets PUBLIC raftkit_server_components)
target_include_directories(raftkit_fuzz_targets PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}")
set(instrumented raftkit_fuzz_targets raftkit_server_components)

# Without OpenSSL, the target `secured` leaves out its TLS properties.
find_package(OpenSSL 3.0 QUIET)
if(OPENSSL_FOUND)
    target_link_libraries(raftkit_fuzz_targets PUBLIC OpenSSL::SSL)
    target_compile_definitions(raftkit_fuzz_targets PRIVATE RAFTKIT_FUZZ_OPENSSL)
endif()

# Without these libraries sqlited is not built, and the target `sql` checks nothing.
find_package(SQLite3 3.37 QUIET)
find_package(nlohmann_json QUIET)
if(SQLite3_FOUND AND nlohmann_json_FOUND)
    raftkit_example_library(raftkit_sql_components sqlited/admission sqlited/connection
        sqlited/functions sqlited/inexact_functions sqlited/replay sqlited/request_body sqlited/sql_tokens
        sqlited/rqlite_results sqlited/rqlite_statements sqlited/url_parameters
        sqlited/sql_values sqlited/statements sqlited/writer_files
        sqlited/schema_functions sqlited/sql_dump sqlited/sql_policy sqlited/memory_budget sqlited/search_limit)
    target_link_libraries(raftkit_sql_components PUBLIC raftkit_server_components SQLite::SQLite3
        nlohmann_json::nlohmann_json)
    target_link_libraries(raftkit_fuzz_targets PUBLIC raftkit_sql_components)
    target_compile_definitions(raftkit_fuzz_targets PRIVATE RAFTKIT_FUZZ_SQLITE)
    list(APPEND instrumented raftkit_sql_components)
endif()

# Without Boost, the target `http` checks only the built-in parser.
if(TARGET serving_beast)
    list(APPEND instrumented serving_beast)
endif()

if(RAFTKIT_BUILD_FUZZERS)
    if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang" OR CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
        message(FATAL_ERROR "raftkit: the fuzzer needs clang++-16, which includes libFuzzer.")
    endif()
    foreach(library IN LISTS instrumented)
        target_compile_options(${library} PUBLIC -g1 -fno-omit-frame-pointer
            -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all)
        target_link_options(${library} PUBLIC -fsanitize=address,undefined)
    endforeach()
    add_executable(raftkit_fuzz "${CMAKE_CURRENT_LIST_DIR}/entry.cpp")
    target_link_libraries(raftkit_fuzz PRIVATE raftkit_fuzz_targets)
    target_link_options(raftkit_fuzz PRIVATE -fsanitize=fuzzer)
    add_custom_target(raftkit_fuzzers DEPENDS raftkit_fuzz)
endif()
