# Compiling test files together. Most of what a test costs is the kit's own headers, once more in every
# file; several files in one translation unit share that. Each file stands in a namespace of its own, so
# that helpers of the same name don't meet. That needs every header to be included before: the
# #include lines of the files are gathered at the top.
#
# RAFTKIT_TESTS_TOGETHER files make one unit; 1 compiles each alone, which is quicker while one is edited.

set(RAFTKIT_TESTS_TOGETHER 1 CACHE STRING "Test files that are compiled as one translation unit")

# All paths are relative to this folder, so that a cache of compilations serves every checkout.
function(raftkit_write_unit unit) # test files...
    set(headers "")
    set(bodies "")
    foreach(file IN LISTS ARGN)
        file(RELATIVE_PATH path "${CMAKE_CURRENT_SOURCE_DIR}" "${file}")
        get_filename_component(folder "${path}" DIRECTORY)
        file(STRINGS "${file}" includes REGEX "^#include ")
        foreach(include IN LISTS includes)
            # What lies beside the file is found from there alone.
            string(REGEX REPLACE "^#include \"(.*)\"" "${folder}/\\1" beside "${include}")
            if(folder AND EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${beside}")
                set(include "#include \"${beside}\"")
            endif()
            list(APPEND headers "${include}")
        endforeach()
        string(MAKE_C_IDENTIFIER "${path}" name)
        string(APPEND bodies "namespace in_${name} {\n#include \"${path}\"\n}\n")
    endforeach()
    list(REMOVE_DUPLICATES headers)
    list(JOIN headers "\n" headers)
    file(CONFIGURE OUTPUT "${unit}" CONTENT "${headers}\n${bodies}" @ONLY)
    # A new #include in one of the files must come to the top here.
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${ARGN})
endfunction()

# Those with the same fixture stand beside each other: what it makes of the kit's templates, a whole node
# perhaps, is then compiled once for all of them.
function(raftkit_sort_by_fixture result) # test files...
    set(sorted "")
    foreach(file IN LISTS ARGN)
        file(STRINGS "${file}" fixtures REGEX "^#include .*support/")
        list(TRANSFORM fixtures REPLACE "[<>\"]" "")
        list(JOIN fixtures " " fixtures)
        list(APPEND sorted "${fixtures}|${file}")
    endforeach()
    list(SORT sorted)
    list(TRANSFORM sorted REPLACE "^.*\\|" "")
    set(${result} "${sorted}" PARENT_SCOPE)
endfunction()

# What stands outside of namespaces, and a header that is included on a condition, want a file alone.
function(raftkit_stands_alone result file)
    file(STRINGS "${file}" reasons REGEX "operator new|^#define|^#if.*(__has_include|RAFTKIT_FUZZ_)|^RAFTKIT_NAMESPACE_BEGIN|^namespace raftkit")
    set(${result} ${reasons} PARENT_SCOPE)
endfunction()

# What to compile for these test files: themselves, or units of several.
function(raftkit_together result name) # test files...
    set(files "")
    set(sources "")
    foreach(file IN LISTS ARGN)
        raftkit_stands_alone(reasons "${file}")
        if(reasons)
            list(APPEND sources "${file}")
            if(reasons MATCHES "#define")  # The macro may configure a header.
                set_source_files_properties("${file}" PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
            endif()
        else()
            list(APPEND files "${file}")
        endif()
    endforeach()
    raftkit_sort_by_fixture(files ${files})
    list(LENGTH files count)
    if(RAFTKIT_TESTS_TOGETHER LESS 2 OR count LESS 2)
        set(${result} ${ARGN} PARENT_SCOPE)
        return()
    endif()
    # As many in each as in the others: the last one should not be compiled alone when all else is done.
    math(EXPR units "(${count} + ${RAFTKIT_TESTS_TOGETHER} - 1) / ${RAFTKIT_TESTS_TOGETHER}")
    math(EXPR size "(${count} + ${units} - 1) / ${units}")
    set(at 0)
    while(at LESS count)
        list(SUBLIST files ${at} ${size} some)
        set(unit "${CMAKE_CURRENT_BINARY_DIR}/together/${name}_${at}.cpp")
        raftkit_write_unit("${unit}" ${some})
        list(PREPEND sources "${unit}")  # The units take longest, so they must start first.
        math(EXPR at "${at} + ${size}")
    endwhile()
    set(${result} ${sources} PARENT_SCOPE)
endfunction()
