# One program a target, for libFuzzer: clang 16 only (preset `fuzz`, target raftkit_fuzzers). The
# stored corpora are replayed by a plain test under every compiler; see tests/CMakeLists.txt.
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang" OR CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
    message(FATAL_ERROR "raftkit: the fuzzers need clang++-16 (libFuzzer is a part of it).")
endif()

add_custom_target(raftkit_fuzzers)
foreach(target IN LISTS raftkit_fuzz_targets)
    set(program raftkit_fuzz_${target})
    add_executable(${program} EXCLUDE_FROM_ALL entry.cpp ${target}.cpp
        ${raftkit_fuzz_sources_${target}})
    target_link_libraries(${program} PRIVATE raftkit::raftkit ${raftkit_fuzz_libraries_${target}})
    target_include_directories(${program} PRIVATE "${PROJECT_SOURCE_DIR}/examples"
        "${PROJECT_SOURCE_DIR}/tests")
    target_compile_definitions(${program} PRIVATE RAFTKIT_FUZZ_TARGET=${target}_target)
    target_compile_options(${program} PRIVATE -O1 -g1 -fno-omit-frame-pointer
        -fsanitize=fuzzer,address,undefined -fno-sanitize-recover=all)
    target_link_options(${program} PRIVATE -fsanitize=fuzzer,address,undefined)
    add_dependencies(raftkit_fuzzers ${program})
endforeach()
target_link_libraries(raftkit_fuzz_logins PRIVATE crypt)
