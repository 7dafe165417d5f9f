# I-15 across compilers: PROGRAM, the tests of this build, writes the fingerprints of its runs; the
# same test compiled by OTHER has to make the same ones.
if(NOT OTHER)
    message(NOTICE "raftkit: not run: there is no other compiler (apt install g++ clang-16)")
    return()
endif()
file(REMOVE_RECURSE "${WORK}")
file(MAKE_DIRECTORY "${WORK}/runs")

function(run)
    execute_process(COMMAND ${ARGV} WORKING_DIRECTORY "${SOURCE}" COMMAND_ECHO STDOUT
        RESULT_VARIABLE status OUTPUT_VARIABLE output ERROR_VARIABLE output)
    message(NOTICE "${output}")
    if(NOT status EQUAL 0)
        message(FATAL_ERROR "the last command failed: ${status}")
    endif()
endfunction()

set(ENV{RAFTKIT_RUNS} "${WORK}/runs")
run("${PROGRAM}" "--source-file=*/testing/same_runs_test.cpp")
foreach(name IN ITEMS cluster cores)
    file(READ "${WORK}/runs/${name}" runs)
    if(NOT runs MATCHES "^1 [0-9]+ [0-9]+\n2 ")
        message(FATAL_ERROR "these are no runs: ${runs}")
    endif()
endforeach()

set(ENV{GLIBC_TUNABLES} glibc.malloc.hugetlb=1)  # Huge pages save the compiler page faults.
set(objects "")
foreach(file IN ITEMS main testing/same_runs_test)
    cmake_path(GET file FILENAME name)
    # Relative paths: a cache of compilations then serves every checkout.
    run(${LAUNCHER} "${OTHER}" -std=c++20 -O0 -Iinclude -Itests "-I${DOCTEST}"
        "-DRAFTKIT_SOURCE_DIRECTORY=\".\"" -c "tests/${file}.cpp" -o "${WORK}/${name}.o")
    list(APPEND objects "${WORK}/${name}.o")
endforeach()
run("${OTHER}" ${objects} -pthread -o "${WORK}/other")
run("${WORK}/other")
