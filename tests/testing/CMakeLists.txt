# The runs that this build makes of some seeds, and those of another compiler without optimisation.
if(NOT TARGET raftkit_exhaustive_tests OR CMAKE_CXX_FLAGS MATCHES "-fsanitize=")
    return()
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    find_program(RAFTKIT_GCC NAMES g++-12 g++)
    set(other "${RAFTKIT_GCC}")
else()
    find_program(RAFTKIT_CLANG NAMES clang++-16 clang++)
    set(other "${RAFTKIT_CLANG}")
endif()
add_test(NAME testing/same_runs_elsewhere CONFIGURATIONS Long
    COMMAND "${CMAKE_COMMAND}" "-DOTHER=${other}" "-DLAUNCHER=${CMAKE_CXX_COMPILER_LAUNCHER}"
        "-DPROGRAM=$<TARGET_FILE:raftkit_exhaustive_tests>" "-DSOURCE=${PROJECT_SOURCE_DIR}"
        "-DWORK=${CMAKE_CURRENT_BINARY_DIR}/same_runs"
        "-DDOCTEST=$<TARGET_PROPERTY:doctest::doctest,INTERFACE_INCLUDE_DIRECTORIES>"
        -P "${CMAKE_CURRENT_SOURCE_DIR}/same_runs.cmake")
set_tests_properties(testing/same_runs_elsewhere PROPERTIES LABELS "testing;extended" COST 100
    SKIP_REGULAR_EXPRESSION "raftkit: not run: ")
