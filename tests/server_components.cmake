# The source files of the example servers that work without a node. The unit tests of kvd and the fuzz
# targets share one build of them, which does not depend on RAFTKIT_BUILD_EXAMPLES.

function(raftkit_example_library name) # source files below examples/, without .cpp
    list(TRANSFORM ARGN REPLACE "^.+$" "${PROJECT_SOURCE_DIR}/examples/\\0.cpp" OUTPUT_VARIABLE sources)
    add_library(${name} STATIC EXCLUDE_FROM_ALL ${sources})
    target_link_libraries(${name} PUBLIC raftkit::raftkit)
    target_include_directories(${name} PUBLIC "${PROJECT_SOURCE_DIR}/examples")
    if(RAFTKIT_EXAMPLES_TOGETHER)
        set_target_properties(${name} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
    endif()
endfunction()

raftkit_example_library(raftkit_server_components
    kvd/commands kvd/data_commands kvd/database kvd/expiry_commands kvd/help kvd/keyspace kvd/once_args
    kvd/options kvd/resp kvd/slot_map kvd/snapshot_format load/options
    serving/clients/client_address
    serving/security/client_auth serving/security/password_checker serving/security/periodic_yield
    serving/security/users)
include("${PROJECT_SOURCE_DIR}/examples/serving/options.cmake")
target_sources(raftkit_server_components PRIVATE ${serving_options_sources}
    "${CMAKE_CURRENT_LIST_DIR}/kvd/no_session.cpp")
target_link_libraries(raftkit_server_components PUBLIC crypt)
include("${PROJECT_SOURCE_DIR}/examples/serving/http/beast.cmake")
if(TARGET serving_beast)
    target_link_libraries(raftkit_server_components PUBLIC serving_beast)
endif()
