# The Asio drive and its example, on the compiled part.
find_path(RAFTKIT_ASIO_INCLUDE asio.hpp)
mark_as_advanced(RAFTKIT_ASIO_INCLUDE)
if(COMMAND raftkit_adapter_test AND RAFTKIT_ASIO_INCLUDE)
    add_executable(raftkit_asio_drive_tests ../adapters/asio_drive_test.cpp)
    target_include_directories(raftkit_asio_drive_tests SYSTEM PRIVATE "${RAFTKIT_ASIO_INCLUDE}")
    target_link_libraries(raftkit_asio_drive_tests PRIVATE raftkit::compiled raftkit_tests_main)
    add_dependencies(raftkit_threaded_tests raftkit_asio_drive_tests)
    add_test(NAME adapters/asio_drive COMMAND raftkit_asio_drive_tests)
    set_tests_properties(adapters/asio_drive PROPERTIES LABELS "adapters;threads" TIMEOUT 300)
elseif(COMMAND raftkit_adapter_test)
    raftkit_adapter_test(asio_drive "" libasio-dev)
endif()
# The same cases with Boost's Asio.
find_path(RAFTKIT_BOOST_INCLUDE boost/asio.hpp)
mark_as_advanced(RAFTKIT_BOOST_INCLUDE)
if(COMMAND raftkit_adapter_test AND RAFTKIT_BOOST_INCLUDE)
    add_executable(raftkit_boost_asio_drive_tests ../adapters/asio_drive_test.cpp)
    target_compile_definitions(raftkit_boost_asio_drive_tests PRIVATE RAFTKIT_BOOST_ASIO)
    target_include_directories(raftkit_boost_asio_drive_tests SYSTEM PRIVATE
        "${RAFTKIT_BOOST_INCLUDE}")
    target_link_libraries(raftkit_boost_asio_drive_tests PRIVATE
        raftkit::compiled raftkit_tests_main)
    add_test(NAME adapters/boost_asio_drive COMMAND raftkit_boost_asio_drive_tests)
    set_tests_properties(adapters/boost_asio_drive PROPERTIES LABELS adapters TIMEOUT 300)
elseif(COMMAND raftkit_adapter_test)
    raftkit_adapter_test(boost_asio_drive "" libboost-dev)
endif()
if(TARGET asio_tickets)
    add_test(NAME example_asio COMMAND python3
        "${PROJECT_SOURCE_DIR}/tests/adapters/asio_tickets.py" $<TARGET_FILE:asio_tickets>)
    set_tests_properties(example_asio PROPERTIES LABELS examples TIMEOUT 300)
endif()

# The runs that this build makes of some seeds, and those of another compiler without optimisation.
if(NOT TARGET raftkit_testing_tests OR CMAKE_CXX_FLAGS MATCHES "-fsanitize=")
    return()
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    find_program(RAFTKIT_GCC NAMES g++-12 g++)
    set(other "${RAFTKIT_GCC}")
else()
    find_program(RAFTKIT_CLANG NAMES clang++-16 clang++)
    set(other "${RAFTKIT_CLANG}")
endif()
add_test(NAME testing/same_runs_elsewhere
    COMMAND "${CMAKE_COMMAND}" "-DOTHER=${other}" "-DLAUNCHER=${CMAKE_CXX_COMPILER_LAUNCHER}"
        "-DPROGRAM=$<TARGET_FILE:raftkit_testing_tests>" "-DSOURCE=${PROJECT_SOURCE_DIR}"
        "-DWORK=${CMAKE_CURRENT_BINARY_DIR}/same_runs"
        "-DDOCTEST=$<TARGET_PROPERTY:doctest::doctest,INTERFACE_INCLUDE_DIRECTORIES>"
        -P "${CMAKE_CURRENT_SOURCE_DIR}/same_runs.cmake")
set_tests_properties(testing/same_runs_elsewhere PROPERTIES LABELS testing TIMEOUT 900 COST 900
    SKIP_REGULAR_EXPRESSION "raftkit: not run: ")
