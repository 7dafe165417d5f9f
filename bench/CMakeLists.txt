# Every bench/*_bench.cpp is a program on google-benchmark, every other bench/*.cpp a plain program
# (probes). Build them with the release preset: a number from another build means nothing.

option(RAFTKIT_BENCHES_SMOKE
    "Build the benches only to see that they run: at -O0, with the compiled part" OFF)
set(library raftkit::raftkit)
if(RAFTKIT_BENCHES_SMOKE)
    set(library raftkit::compiled)
    add_compile_options(-O0)
endif()

file(GLOB sources CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*.cpp")
find_package(benchmark CONFIG QUIET)
if(NOT benchmark_FOUND)
    list(FILTER sources EXCLUDE REGEX "_bench\\.cpp$")
    message(NOTICE "raftkit: the benches are left out: google-benchmark was not found (apt install libbenchmark-dev).")
endif()

add_custom_target(raftkit_benches)  # those that run.sh runs
foreach(source IN LISTS sources)
    cmake_path(GET source STEM program)
    add_executable(${program} "${source}")
    target_link_libraries(${program} PRIVATE ${library})
    target_include_directories(${program} PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
    if(program STREQUAL "sim_bench")
        # It compares nothing, and its nodes have simulated parts, which the compiled part lacks.
        set_target_properties(${program} PROPERTIES LINK_LIBRARIES raftkit::raftkit)
    else()
        add_dependencies(raftkit_benches ${program})
    endif()
    if(program MATCHES "_bench$")
        target_link_libraries(${program} PRIVATE benchmark::benchmark)
    endif()
endforeach()

# A node over TLS is one more to compile, and the compiled part has none: not in a smoke run.
find_package(OpenSSL 3.0 QUIET)
if(OPENSSL_FOUND AND NOT RAFTKIT_BENCHES_SMOKE)
    foreach(program IN ITEMS durable_cluster snapshot_rates)
        target_compile_definitions(${program} PRIVATE BENCH_HAS_TLS
            BENCH_CERTIFICATES="${CMAKE_CURRENT_SOURCE_DIR}/../examples/certificates.sh")
        target_link_libraries(${program} PRIVATE OpenSSL::SSL)
    endforeach()
elseif(NOT OPENSSL_FOUND)
    message(NOTICE "raftkit: the benches are built without --tls: it needs OpenSSL 3 (apt install libssl-dev).")
endif()

# cowsql's C-Raft, beside which durable_cluster runs.
find_library(RAFTKIT_COWSQL_RAFT raft)
find_library(RAFTKIT_COWSQL_UV uv)
find_path(RAFTKIT_COWSQL_RAFT_INCLUDE raft/uv.h)
find_path(RAFTKIT_COWSQL_UV_INCLUDE uv.h)
mark_as_advanced(RAFTKIT_COWSQL_RAFT RAFTKIT_COWSQL_UV RAFTKIT_COWSQL_RAFT_INCLUDE RAFTKIT_COWSQL_UV_INCLUDE)
if(RAFTKIT_COWSQL_RAFT AND RAFTKIT_COWSQL_UV AND RAFTKIT_COWSQL_RAFT_INCLUDE AND RAFTKIT_COWSQL_UV_INCLUDE)
    target_sources(durable_cluster PRIVATE support/cowsql_member.cpp)
    target_compile_definitions(durable_cluster PRIVATE BENCH_HAS_COWSQL)
    target_include_directories(durable_cluster SYSTEM PRIVATE
        "${RAFTKIT_COWSQL_RAFT_INCLUDE}" "${RAFTKIT_COWSQL_UV_INCLUDE}")
    target_link_libraries(durable_cluster PRIVATE "${RAFTKIT_COWSQL_RAFT}" "${RAFTKIT_COWSQL_UV}")
else()
    message(NOTICE "raftkit: durable_cluster is built without cowsql's C-Raft (apt install libraft-dev libuv1-dev).")
endif()
