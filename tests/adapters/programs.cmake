# The tests of the adapters, each against the real library. A test whose library is missing is reported as
# not run, with the name of the Debian package.

find_package(CURL QUIET)
find_package(OpenSSL 3.0 QUIET)
find_package(SQLite3 3.37 QUIET)
find_library(RAFTKIT_ZSTD zstd)
find_library(RAFTKIT_SODIUM sodium)
find_path(RAFTKIT_ASIO_INCLUDE asio.hpp)
find_path(RAFTKIT_BOOST_INCLUDE boost/asio.hpp)
mark_as_advanced(RAFTKIT_ZSTD RAFTKIT_SODIUM RAFTKIT_ASIO_INCLUDE RAFTKIT_BOOST_INCLUDE)

function(raftkit_adapter_not_tested test package)
    add_test(NAME adapters/${test} COMMAND "${CMAKE_COMMAND}" -E echo
        "raftkit: not run: a library was not found (apt install ${package})")
    set_tests_properties(adapters/${test} PROPERTIES LABELS "adapters;extended")
endfunction()

set(adapter_files "")
set(adapter_libraries "")
macro(raftkit_adapter_tests found library package) # tests...
    foreach(test IN ITEMS ${ARGN})
        if(${found})
            list(APPEND adapter_files "${CMAKE_CURRENT_LIST_DIR}/${test}_test.cpp")
            list(APPEND adapter_libraries "${library}")
        else()
            raftkit_adapter_not_tested(${test} ${package})
        endif()
    endforeach()
endmacro()
raftkit_adapter_tests(TRUE raftkit::raftkit "" s3_checksum s3_listing s3_failure)
raftkit_adapter_tests(CURL_FOUND CURL::libcurl libcurl4-openssl-dev s3_client)
raftkit_adapter_tests(OPENSSL_FOUND OpenSSL::SSL libssl-dev tls_context tls_session tls_stream
    combinations)
raftkit_adapter_tests(RAFTKIT_ZSTD "${RAFTKIT_ZSTD}" libzstd-dev zstd_codec)
raftkit_adapter_tests(RAFTKIT_SODIUM "${RAFTKIT_SODIUM}" libsodium-dev sodium_cipher)
raftkit_adapter_tests(SQLite3_FOUND SQLite::SQLite3 libsqlite3-dev sqlite_components sqlite_full_disk)
raftkit_test_program(adapters "adapters;extended" ${adapter_files})
target_link_libraries(raftkit_adapters_tests PRIVATE ${adapter_libraries})

find_package(Protobuf QUIET)
if(Protobuf_FOUND AND Protobuf_PROTOC_EXECUTABLE)
    set(generated "${CMAKE_CURRENT_BINARY_DIR}/protobuf")
    file(MAKE_DIRECTORY "${generated}")
    add_custom_command(OUTPUT "${generated}/protobuf_test.pb.cc" "${generated}/protobuf_test.pb.h"
        COMMAND "${Protobuf_PROTOC_EXECUTABLE}" "--cpp_out=${generated}" protobuf_test.proto
        WORKING_DIRECTORY "${CMAKE_CURRENT_LIST_DIR}"
        DEPENDS "${CMAKE_CURRENT_LIST_DIR}/protobuf_test.proto")
    set_source_files_properties("${generated}/protobuf_test.pb.cc" PROPERTIES COMPILE_OPTIONS -w)
    raftkit_test_program(protobuf "adapters;extended" "${CMAKE_CURRENT_LIST_DIR}/protobuf_test.cpp")
    target_sources(raftkit_protobuf_tests PRIVATE "${generated}/protobuf_test.pb.cc")
    target_include_directories(raftkit_protobuf_tests SYSTEM PRIVATE "${generated}")
    target_link_libraries(raftkit_protobuf_tests PRIVATE protobuf::libprotobuf)
else()
    raftkit_adapter_not_tested(protobuf "libprotobuf-dev protobuf-compiler")
endif()

# The remaining tests run whole nodes, in precompiled mode.
if(OPENSSL_FOUND)
    raftkit_test_program(tls_open "adapters;threads;extended" "${CMAKE_CURRENT_LIST_DIR}/tls_open_test.cpp"
        "${CMAKE_CURRENT_LIST_DIR}/tls_host_test.cpp"
        "${CMAKE_CURRENT_LIST_DIR}/combinations_precompiled_test.cpp")
    target_link_libraries(raftkit_tls_open_tests PRIVATE OpenSSL::SSL raftkit::compiled_groups)
else()
    raftkit_adapter_not_tested(tls_open libssl-dev)
    raftkit_adapter_not_tested(tls_host libssl-dev)
    raftkit_adapter_not_tested(combinations_precompiled libssl-dev)
endif()

# Debian's CMake package of gRPC needs the plugin of protoc, which the adapter does not use.
find_package(PkgConfig QUIET)
if(PKG_CONFIG_FOUND)
    pkg_check_modules(RAFTKIT_GRPC QUIET IMPORTED_TARGET grpc++)
endif()
if(RAFTKIT_GRPC_FOUND AND OPENSSL_FOUND)
    raftkit_test_program(grpc "adapters;extended" "${CMAKE_CURRENT_LIST_DIR}/grpc_network_test.cpp"
        "${CMAKE_CURRENT_LIST_DIR}/grpc_conformance_test.cpp")
    target_link_libraries(raftkit_grpc_tests PRIVATE
        PkgConfig::RAFTKIT_GRPC OpenSSL::SSL raftkit::compiled_groups)
else()
    raftkit_adapter_not_tested(grpc_network "libgrpc++-dev pkgconf")
    raftkit_adapter_not_tested(grpc_conformance "libgrpc++-dev pkgconf")
endif()

# The same test cases run with standalone Asio and with Boost.Asio.
function(raftkit_asio_test test include_directory package labels) # definitions...
    if(NOT include_directory)
        raftkit_adapter_not_tested(${test} ${package})
        return()
    endif()
    set(program raftkit_${test}_tests)
    add_executable(${program} "${CMAKE_CURRENT_LIST_DIR}/asio_drive_test.cpp")
    target_compile_definitions(${program} PRIVATE ${ARGN})
    target_include_directories(${program} PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
    target_include_directories(${program} SYSTEM PRIVATE "${include_directory}")
    target_link_libraries(${program} PRIVATE raftkit::compiled raftkit_tests_main)
    add_test(NAME adapters/${test} COMMAND ${program})
    set_tests_properties(adapters/${test} PROPERTIES LABELS "${labels};extended;unit")
    add_dependencies(raftkit_layer_adapters ${program})
    if("threads" IN_LIST labels)
        add_dependencies(raftkit_threaded_tests ${program})
    endif()
endfunction()
raftkit_asio_test(asio_drive "${RAFTKIT_ASIO_INCLUDE}" libasio-dev "adapters;threads")
raftkit_asio_test(boost_asio_drive "${RAFTKIT_BOOST_INCLUDE}" libboost-dev adapters RAFTKIT_BOOST_ASIO)

if(TARGET asio_tickets)
    add_test(NAME example_asio
        COMMAND python3 "${CMAKE_CURRENT_LIST_DIR}/asio_tickets.py" $<TARGET_FILE:asio_tickets>)
    set_tests_properties(example_asio PROPERTIES LABELS examples)
endif()

include("${PROJECT_SOURCE_DIR}/examples/queue/rocksdb.cmake")
if(TARGET raftkit_rocksdb)
    add_executable(raftkit_rocksdb_tests "${CMAKE_CURRENT_LIST_DIR}/rocksdb_test.cpp")
    target_include_directories(raftkit_rocksdb_tests PRIVATE
        "${CMAKE_CURRENT_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}/examples")
    target_link_libraries(raftkit_rocksdb_tests PRIVATE raftkit::raftkit raftkit_rocksdb raftkit_tests_main)
    add_test(NAME adapters/rocksdb COMMAND raftkit_rocksdb_tests)
else()
    raftkit_adapter_not_tested(rocksdb librocksdb-dev)
endif()
if(TARGET raftkit_rocksdb AND RAFTKIT_ZSTD)
    add_executable(raftkit_rocksdb_nodes_tests "${CMAKE_CURRENT_LIST_DIR}/rocksdb_nodes_test.cpp")
    target_include_directories(raftkit_rocksdb_nodes_tests PRIVATE
        "${CMAKE_CURRENT_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}/examples")
    target_link_libraries(raftkit_rocksdb_nodes_tests PRIVATE
        raftkit::compiled_groups raftkit_rocksdb "${RAFTKIT_ZSTD}" raftkit_tests_main)
    add_test(NAME adapters/rocksdb_nodes COMMAND raftkit_rocksdb_nodes_tests)
else()
    raftkit_adapter_not_tested(rocksdb_nodes "librocksdb-dev libzstd-dev")
endif()
set_tests_properties(adapters/rocksdb adapters/rocksdb_nodes PROPERTIES LABELS "adapters;extended")
if(TARGET queue)
    add_test(NAME example_queue
        COMMAND python3 -B "${PROJECT_SOURCE_DIR}/tests/examples/queue_test.py" $<TARGET_FILE:queue>)
    set_tests_properties(example_queue PROPERTIES LABELS examples)
endif()

get_property(adapter_tests DIRECTORY PROPERTY TESTS)
list(FILTER adapter_tests INCLUDE REGEX "^adapters/")
set_tests_properties(${adapter_tests} PROPERTIES SKIP_REGULAR_EXPRESSION "raftkit: not run: ")
