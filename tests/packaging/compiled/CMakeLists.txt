# A user's project with a compiled part. WAY says how it finds raftkit.
cmake_minimum_required(VERSION 3.25)
project(compiled LANGUAGES CXX)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)

if(WAY STREQUAL "find_package")
    find_package(raftkit REQUIRED)
else()
    set(RAFTKIT_INSTALL ON)
    add_subdirectory("${RAFTKIT_SOURCE}" raftkit EXCLUDE_FROM_ALL)
endif()

# Both names must refer to the archives themselves.
file(GENERATE OUTPUT archives.txt
     CONTENT "$<TARGET_FILE:raftkit::compiled> $<TARGET_FILE:raftkit::compiled_groups>")

add_library(service SHARED other.cpp)
target_link_libraries(service PUBLIC raftkit::compiled)

# Generating the build fails if a library cannot be exported, so this one is never built.
add_library(archive STATIC EXCLUDE_FROM_ALL other.cpp)
target_link_libraries(archive PRIVATE raftkit::compiled_groups)
install(TARGETS service archive EXPORT service)
install(EXPORT service DESTINATION lib/cmake/service)

add_executable(app main.cpp)
target_link_libraries(app PRIVATE service)
target_compile_options(service PUBLIC -Wall -Wextra -Wpedantic -Wconversion -Wshadow -Werror)
