# Checks the symbols in the object file of a node. ../CMakeLists.txt builds the unit tests.

# The node's state machine and policies cannot use these features, so it must not contain them.
set(unused_features "::next_entry_time" "append_clock_entry" "witness_transfer::"
    "request_forwarder<" "once::table::" "binary_format::" "log_archiver<" "work_pool::")
list(JOIN unused_features "|" unused_features)
add_library(raftkit_node_object OBJECT object/node.cpp)
target_link_libraries(raftkit_node_object PRIVATE raftkit::raftkit)
add_test(NAME node/object
    COMMAND sh "${CMAKE_CURRENT_SOURCE_DIR}/object/check.sh" $<TARGET_OBJECTS:raftkit_node_object>
        "${unused_features}")
set_tests_properties(node/object PROPERTIES LABELS "node;extended")

# A node without a snapshot store must contain no snapshot code.
add_library(raftkit_plain_node_object OBJECT object/no_snapshots.cpp)
target_link_libraries(raftkit_plain_node_object PRIVATE raftkit::raftkit)
add_test(NAME node/object_without_snapshots
    COMMAND sh "${CMAKE_CURRENT_SOURCE_DIR}/object/check.sh"
        $<TARGET_OBJECTS:raftkit_plain_node_object>
        "(save|send|receive|restore|store)_job<|sender<|receiver<")
set_tests_properties(node/object_without_snapshots PROPERTIES LABELS "node;extended")

# The test defines clang's coverage hooks itself, so it cannot be linked with a sanitizer. It is not
# optimized, because a call must be direct without the optimizer's help.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND TARGET raftkit_tests_main
        AND NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize=")
    add_executable(raftkit_indirect_calls indirect_calls/count.cpp)
    target_link_libraries(raftkit_indirect_calls PRIVATE raftkit::raftkit raftkit_tests_main)
    target_include_directories(raftkit_indirect_calls PRIVATE "${PROJECT_SOURCE_DIR}/tests")
    target_compile_definitions(raftkit_indirect_calls PRIVATE
        RAFTKIT_BINARY_DIRECTORY="${PROJECT_BINARY_DIR}")
    target_compile_options(raftkit_indirect_calls PRIVATE
        -O0 -fsanitize-coverage=func,trace-pc,indirect-calls)
    target_link_options(raftkit_indirect_calls PRIVATE -no-pie)
    add_test(NAME node/indirect_calls COMMAND raftkit_indirect_calls)
    set_tests_properties(node/indirect_calls PROPERTIES LABELS "node;extended")
endif()

# One translation unit compiles the standard components, and the others see only declarations.
file(GLOB parts CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/compiled_parts/*.cpp")
add_executable(raftkit_compiled_parts ${parts})
target_link_libraries(raftkit_compiled_parts PRIVATE raftkit::raftkit)
target_compile_definitions(raftkit_compiled_parts PRIVATE RAFTKIT_COMPILED)
add_test(NAME node/compiled_parts
    COMMAND raftkit_compiled_parts "${CMAKE_CURRENT_BINARY_DIR}/parts")
set_tests_properties(node/compiled_parts PROPERTIES LABELS "node;extended")
