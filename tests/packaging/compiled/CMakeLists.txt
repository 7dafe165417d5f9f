# A user's project with a compiled part. WAY says how it finds raftkit.
cmake_minimum_required(VERSION 3.25)
project(compiled LANGUAGES CXX)

if(WAY STREQUAL "find_package")
    find_package(raftkit REQUIRED)
else()
    add_subdirectory("${RAFTKIT_SOURCE}" raftkit EXCLUDE_FROM_ALL)
endif()

if(NOT TARGET raftkit::compiled_groups)
    message(FATAL_ERROR "the target raftkit::compiled_groups is missing")
endif()

add_executable(app main.cpp other.cpp)
target_link_libraries(app PRIVATE raftkit::compiled)
target_compile_options(app PRIVATE -Wall -Wextra -Wpedantic -Wconversion -Wshadow -Werror)
