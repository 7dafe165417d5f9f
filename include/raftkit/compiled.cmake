# Defines the targets of precompiled mode: raftkit::compiled, and raftkit::compiled_groups, which
# adds the hosts of groups.hpp. Each compiles one source file with the flags of the directory that
# includes this file, and only if another target links it.
get_property(raftkit_languages GLOBAL PROPERTY ENABLED_LANGUAGES)
if("CXX" IN_LIST raftkit_languages AND NOT TARGET raftkit_compiled)
    add_library(raftkit_compiled STATIC EXCLUDE_FROM_ALL "${CMAKE_CURRENT_LIST_DIR}/impl.cpp")
    target_compile_definitions(raftkit_compiled PUBLIC RAFTKIT_COMPILED)
    target_link_libraries(raftkit_compiled PUBLIC raftkit::raftkit)

    add_library(raftkit_compiled_groups STATIC EXCLUDE_FROM_ALL
                "${CMAKE_CURRENT_LIST_DIR}/impl_groups.cpp")
    target_link_libraries(raftkit_compiled_groups PUBLIC raftkit_compiled)

    foreach(raftkit_name IN ITEMS compiled compiled_groups)
        # A shared library can link the archive. The option lets g++ inline as it does without -fPIC.
        set_target_properties(raftkit_${raftkit_name} PROPERTIES POSITION_INDEPENDENT_CODE ON)
        target_compile_options(raftkit_${raftkit_name} PRIVATE
            $<$<CXX_COMPILER_ID:GNU>:-fno-semantic-interposition>)
        # Unlike an alias, an imported target need not be in the export set of a library that links it.
        add_library(raftkit::${raftkit_name} INTERFACE IMPORTED GLOBAL)
        set_target_properties(raftkit::${raftkit_name} PROPERTIES
            INTERFACE_LINK_LIBRARIES raftkit_${raftkit_name} SYSTEM OFF)
    endforeach()
endif()
unset(raftkit_languages)
