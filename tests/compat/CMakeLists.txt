# What was written against earlier releases. The tests of formats and messages (*_test.cpp) are built
# by ../CMakeLists.txt.

if(TARGET kvd AND TARGET kvload)
    add_test(NAME compat/servers COMMAND bash "${PROJECT_SOURCE_DIR}/tests/e2e/run.sh"
        ../compat/servers "$<TARGET_FILE:kvd>" "$<TARGET_FILE:kvload>")
    set_tests_properties(compat/servers PROPERTIES LABELS compat COST 60 SKIP_RETURN_CODE 77)
    foreach(program IN ITEMS kvd kvload sqlited inspect backup)
        if(TARGET ${program} AND TARGET raftkit_layer_compat)
            add_dependencies(raftkit_layer_compat ${program})
        endif()
    endforeach()
    foreach(program IN ITEMS sqlited inspect backup)
        if(TARGET ${program})
            string(TOUPPER ${program} variable)
            set_property(TEST compat/servers APPEND PROPERTY ENVIRONMENT
                "${variable}=$<TARGET_FILE:${program}>")
        endif()
    endforeach()
endif()

# Each user program is compiled by its test, so most of them run only in `tests/run.sh --long`, or with
# ctest -C Long -L '^compat$'
if(CMAKE_CXX_FLAGS MATCHES "-fsanitize=")
    return()
endif()
set(always judged policies 0.3/services)
function(raftkit_kept_program name source) # -- command expected
    set(when CONFIGURATIONS Long)
    if(name IN_LIST always)
        set(when "")
    endif()
    add_test(NAME "compat/${name}" ${when}
        COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/program.sh" "${source}"
            "${CMAKE_CURRENT_BINARY_DIR}/${name}" ${CMAKE_CXX_COMPILER_LAUNCHER}
            "${CMAKE_CXX_COMPILER}" ${ARGN})
    set_tests_properties("compat/${name}" PROPERTIES LABELS "compat;extended" COST 50 SKIP_RETURN_CODE 77)
endfunction()

file(GLOB programs CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/programs/*.cpp")
foreach(source IN LISTS programs)
    get_filename_component(name "${source}" NAME_WE)
    raftkit_kept_program("${name}" "${source}")
endforeach()
set(examples "${CMAKE_CURRENT_SOURCE_DIR}/programs/examples")
raftkit_kept_program(hello "${examples}/hello.cpp" --
    "printf 'to be\\nor not\\n' | ../program 1 127.0.0.1:7001"
    "to be \\nto be or not ")
raftkit_kept_program(counter "${examples}/counter.cpp" --
    "../program && ../program" "started 1 times\\nstarted 2 times")
raftkit_kept_program(custom_policies "${examples}/custom_policies/main.cpp" --
    "../program >../checks && ! grep '^FAIL' ../checks && echo passed" "passed")

set(release_0_2 "${CMAKE_CURRENT_SOURCE_DIR}/programs/0.2")
raftkit_kept_program(0.2/handle "${release_0_2}/handle.cpp")
raftkit_kept_program(0.2/hello "${release_0_2}/hello.cpp" --
    "printf 'to be\\nor not\\n' | ../program 1 127.0.0.1:7001"
    "to be \\nto be or not ")
raftkit_kept_program(0.2/counter "${release_0_2}/counter.cpp" --
    "../program && ../program" "started 1 times\\nstarted 2 times")
raftkit_kept_program(0.2/ask_again "${release_0_2}/ask_again.cpp" --
    "../program" "200 deposits, and the balance is 200")

set(release_0_3 "${CMAKE_CURRENT_SOURCE_DIR}/programs/0.3")
foreach(name IN ITEMS custom hosts simulated typed)
    raftkit_kept_program(0.3/${name} "${release_0_3}/${name}.cpp")
endforeach()
foreach(name IN ITEMS locks shards)
    raftkit_kept_program(0.3/${name} "${release_0_3}/examples/${name}/main.cpp" --
        "python3 -B '${PROJECT_SOURCE_DIR}/tests/examples/${name}_test.py' \"$PWD/../program\" && echo passed" "passed")
endforeach()
raftkit_kept_program(0.3/locks_simulation "${release_0_3}/examples/locks/simulation.cpp" --
    "../program && echo passed" "passed")
# The first run opens the data of 0.3, adds a row and takes snapshots. The second run loads those snapshots.
set(services "${CMAKE_CURRENT_SOURCE_DIR}/data/0.3-services")
raftkit_kept_program(0.3/services "${release_0_3}/services.cpp" --
    "cmake -E tar xf '${services}.tar.zst' && ../program more . >first && ../program read . >second && \
     diff first second && grep -vx 'note later=yes' second | diff '${services}.txt' - && grep -cx 'note later=yes' second"
    "3")
