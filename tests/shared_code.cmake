# Compiles the code that many programs have in common only once for each compilation mode. clang
# precompiles a header, emits its functions into one object file, and omits them from all others.

option(RAFTKIT_TESTS_SHARE_CODE "Compile the common code of the tests only once (clang and lld)" OFF)

# Builds the library raftkit_<name> from support/<name>.hpp.
function(raftkit_shared_library name mode)
    set(library raftkit_${name})
    set(source "${CMAKE_CURRENT_BINARY_DIR}/${name}.cpp")
    file(CONFIGURE OUTPUT "${source}" CONTENT "")
    set_source_files_properties("${source}" PROPERTIES COMPILE_OPTIONS "-Xclang;-building-pch-with-obj")
    add_library(${library} STATIC EXCLUDE_FROM_ALL "${source}")
    target_link_libraries(${library} PUBLIC ${mode})
    target_precompile_headers(${library} PRIVATE support/${name}.hpp)
    target_compile_options(${library} PRIVATE "SHELL:-Xclang -fmodules-codegen")
    # Some of the unused functions call others that no library defines.
    target_link_options(${library} INTERFACE LINKER:--gc-sections)
endfunction()

if(RAFTKIT_TESTS_SHARE_CODE)
    if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
        message(FATAL_ERROR "raftkit: RAFTKIT_TESTS_SHARE_CODE needs clang. Turn it off for "
            "${CMAKE_CXX_COMPILER}.")
    endif()
    set(CMAKE_PCH_PROLOGUE "")  # The default marks it as a system header, which would hide warnings.
    raftkit_shared_library(shared_code raftkit::raftkit)
    raftkit_shared_library(shared_precompiled_code raftkit::compiled_groups)
endif()

if(RAFTKIT_TESTS_SHARE_CODE AND CMAKE_CXX_FLAGS MATCHES "-fsanitize=address")
    raftkit_shared_library(hot_code raftkit::raftkit)
    target_compile_options(raftkit_hot_code PRIVATE -O1 -fno-optimize-sibling-calls)
    target_link_libraries(raftkit_shared_code INTERFACE raftkit_hot_code)
    # The linker keeps the first copy of an inline function, and options precede the object files.
    target_link_options(raftkit_hot_code INTERFACE
        "LINKER:--whole-archive,$<TARGET_FILE:raftkit_hot_code>,--no-whole-archive")
endif()

# The two source files of precompiled mode instantiate much of the same code, so the sanitizer builds
# compile them as one translation unit. The other builds keep them apart, as applications do.
if(RAFTKIT_TESTS_SHARE_CODE AND CMAKE_CXX_FLAGS MATCHES "-fsanitize=")
    get_target_property(groups_source raftkit_compiled_groups SOURCES)
    target_sources(raftkit_compiled PRIVATE "${groups_source}")
    set_target_properties(raftkit_compiled PROPERTIES UNITY_BUILD ON)
    file(CONFIGURE OUTPUT empty.cpp CONTENT "")
    set_target_properties(raftkit_compiled_groups PROPERTIES SOURCES "${CMAKE_CURRENT_BINARY_DIR}/empty.cpp")
endif()

# Makes those of the targets that exist use `library`, which must have the same compilation mode.
function(raftkit_share_code library) # targets...
    foreach(target IN LISTS ARGN)
        if(TARGET ${library} AND TARGET ${target})
            target_precompile_headers(${target} REUSE_FROM ${library})
            target_link_libraries(${target} PUBLIC ${library})
        endif()
    endforeach()
endfunction()
