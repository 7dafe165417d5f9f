# Defines the library serving_beast if Boost's headers are installed. sqlited, the unit tests and the fuzz
# targets share it, so Boost.Beast is compiled only once.
find_path(RAFTKIT_BEAST_INCLUDE boost/beast/http/basic_parser.hpp)
mark_as_advanced(RAFTKIT_BEAST_INCLUDE)
if(RAFTKIT_BEAST_INCLUDE AND NOT TARGET serving_beast)
    add_library(serving_beast STATIC EXCLUDE_FROM_ALL "${CMAKE_CURRENT_LIST_DIR}/beast_parser.cpp")
    target_include_directories(serving_beast SYSTEM PRIVATE "${RAFTKIT_BEAST_INCLUDE}")
    target_include_directories(serving_beast INTERFACE "${CMAKE_CURRENT_LIST_DIR}/../..")
    target_link_libraries(serving_beast PRIVATE raftkit::raftkit)
    target_compile_definitions(serving_beast INTERFACE SERVING_BEAST)
endif()
