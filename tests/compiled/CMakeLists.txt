# In precompiled mode, a service with TLS, or with a compressed store and deltas, must link without
# open_custom.hpp, and must not compile the node. ../CMakeLists.txt builds the unit tests.

function(raftkit_precompiled_service name library)
    add_executable(raftkit_${name} "${PROJECT_SOURCE_DIR}/bench/build_cost/${name}.cpp")
    target_link_libraries(raftkit_${name} PRIVATE raftkit::compiled "${library}")
    add_test(NAME compiled/${name} COMMAND nm --demangle --defined-only $<TARGET_OBJECTS:raftkit_${name}>)
    set_tests_properties(compiled/${name} PROPERTIES LABELS "compiled;extended"
        PASS_REGULAR_EXPRESSION "machine_table<" FAIL_REGULAR_EXPRESSION "::driver<;wal_engine<")
endfunction()

if(OPENSSL_FOUND)
    raftkit_precompiled_service(tls_hello OpenSSL::SSL)
endif()
if(RAFTKIT_ZSTD)
    raftkit_precompiled_service(deltas_hello "${RAFTKIT_ZSTD}")
endif()
