# The programs that run.sh builds for a sweep. Each contains one simulator, in one translation unit.
if(NOT TARGET raftkit_tests_main)
    return()
endif()

function(raftkit_sweep_program simulator) # test files...
    set(program raftkit_sweep_${simulator})
    add_executable(${program} EXCLUDE_FROM_ALL ${ARGN})
    # The compilation database already lists these files, as parts of the test programs.
    set_target_properties(${program} PROPERTIES UNITY_BUILD ON EXPORT_COMPILE_COMMANDS OFF)
    target_link_libraries(${program} PRIVATE raftkit::raftkit raftkit_tests_main)
    target_include_directories(${program} PRIVATE "${PROJECT_SOURCE_DIR}/tests")
    target_compile_definitions(${program} PRIVATE RAFTKIT_SOURCE_DIRECTORY="${PROJECT_SOURCE_DIR}")
endfunction()

raftkit_sweep_program(nodes ../testing/cluster_test.cpp ../testing/wiped_members_test.cpp)
raftkit_sweep_program(hosts ../testing/hosts_test.cpp ../testing/recovered_groups_test.cpp)
raftkit_sweep_program(clients ../remote/simulated_calls_test.cpp)
raftkit_sweep_program(cores ../core/sim_test.cpp)
