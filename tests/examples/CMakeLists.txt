# The examples in header comments must compile. check.py defines what counts as an example.

add_test(NAME examples/compile COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/check.py"
    "${CMAKE_CXX_COMPILER}" "${PROJECT_SOURCE_DIR}" "${CMAKE_CURRENT_BINARY_DIR}")
set_tests_properties(examples/compile PROPERTIES LABELS "project;extended" COST 100)

add_test(NAME examples/unique_names COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/unique_names_test.py")
set_tests_properties(examples/unique_names PROPERTIES LABELS "project;unit")
