# Defines the targets of precompiled mode: raftkit::compiled, and raftkit::compiled_groups, which
# adds the hosts of groups.hpp. Each compiles one source file with the flags of the directory that
# includes this file, and only if another target links it.
get_property(raftkit_languages GLOBAL PROPERTY ENABLED_LANGUAGES)
if("CXX" IN_LIST raftkit_languages AND NOT TARGET raftkit_compiled)
    add_library(raftkit_compiled STATIC EXCLUDE_FROM_ALL "${CMAKE_CURRENT_LIST_DIR}/impl.cpp")
    add_library(raftkit::compiled ALIAS raftkit_compiled)
    target_compile_definitions(raftkit_compiled PUBLIC RAFTKIT_COMPILED)
    target_link_libraries(raftkit_compiled PUBLIC raftkit::raftkit)

    add_library(raftkit_compiled_groups STATIC EXCLUDE_FROM_ALL
                "${CMAKE_CURRENT_LIST_DIR}/impl_groups.cpp")
    add_library(raftkit::compiled_groups ALIAS raftkit_compiled_groups)
    target_link_libraries(raftkit_compiled_groups PUBLIC raftkit_compiled)
endif()
unset(raftkit_languages)
