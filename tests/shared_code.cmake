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

# Makes those of the targets that exist use `library`, which must have the same compilation mode.
function(raftkit_share_code library) # targets...
    foreach(target IN LISTS ARGN)
        if(TARGET ${library} AND TARGET ${target})
            target_precompile_headers(${target} REUSE_FROM ${library})
            target_link_libraries(${target} PUBLIC ${library})
        endif()
    endforeach()
endfunction()
