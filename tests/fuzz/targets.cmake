# The fuzz targets, one a line of targets.inc, and what of the examples a target needs to be linked.
file(STRINGS "${CMAKE_CURRENT_LIST_DIR}/targets.inc" lines REGEX "^RAFTKIT_FUZZ_EACH\\(")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS
    "${CMAKE_CURRENT_LIST_DIR}/targets.inc")
set(raftkit_fuzz_targets "")
foreach(line IN LISTS lines)
    string(REGEX REPLACE "^RAFTKIT_FUZZ_EACH\\((.*)\\)$" "\\1" target "${line}")
    list(APPEND raftkit_fuzz_targets "${target}")
endforeach()
set(raftkit_fuzz_sources_resp "${PROJECT_SOURCE_DIR}/examples/kvd/resp.cpp")
include("${PROJECT_SOURCE_DIR}/examples/serving/options.cmake")
set(raftkit_fuzz_sources_options ${serving_options_sources}
    "${PROJECT_SOURCE_DIR}/examples/kvd/options.cpp"
    "${PROJECT_SOURCE_DIR}/examples/load/options.cpp")
set(raftkit_fuzz_sources_commands "${PROJECT_SOURCE_DIR}/tests/kvd/no_session.cpp")
foreach(each IN ITEMS keyspace commands data_commands help once_line resp)
    list(APPEND raftkit_fuzz_sources_commands "${PROJECT_SOURCE_DIR}/examples/kvd/${each}.cpp")
endforeach()
set(raftkit_fuzz_sources_logins "${PROJECT_SOURCE_DIR}/examples/kvd/resp.cpp"
    "${PROJECT_SOURCE_DIR}/examples/serving/users.cpp")
# Without OpenSSL the target `secured` tries what needs none.
find_package(OpenSSL 3.0 QUIET)
if(OPENSSL_FOUND)
    add_library(raftkit_fuzz_openssl INTERFACE)
    target_link_libraries(raftkit_fuzz_openssl INTERFACE OpenSSL::SSL)
    target_compile_definitions(raftkit_fuzz_openssl INTERFACE RAFTKIT_FUZZ_OPENSSL)
    set(raftkit_fuzz_libraries_secured raftkit_fuzz_openssl)
endif()
# The target `sql` checks nothing where the libraries are missing, and sqlited is not built there.
find_package(SQLite3 QUIET)
find_package(nlohmann_json QUIET)
if(SQLite3_FOUND AND nlohmann_json_FOUND)
    add_library(raftkit_fuzz_sqlite INTERFACE)
    target_link_libraries(raftkit_fuzz_sqlite INTERFACE SQLite::SQLite3 nlohmann_json::nlohmann_json)
    target_compile_definitions(raftkit_fuzz_sqlite INTERFACE RAFTKIT_FUZZ_SQLITE)
    set(raftkit_fuzz_libraries_sql raftkit_fuzz_sqlite)
    set(raftkit_fuzz_sources_sql "${PROJECT_SOURCE_DIR}/examples/serving/typed_text.cpp")
    foreach(each IN ITEMS admission connection functions inexact_functions replay sent_text sql_tokens
            statements writer_files)
        list(APPEND raftkit_fuzz_sources_sql "${PROJECT_SOURCE_DIR}/examples/sqlited/${each}.cpp")
    endforeach()
endif()
