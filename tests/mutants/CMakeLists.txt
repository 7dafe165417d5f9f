# Tests of the mutant runner and of its list. The mutants themselves run in `tests/run.sh --long`.

add_test(NAME mutants/watch COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/watch_test.py")
set_tests_properties(mutants/watch PROPERTIES LABELS "project;extended")

add_test(NAME mutants/schemata
    COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/schemata_test.py" "${CMAKE_CXX_COMPILER}")
set_tests_properties(mutants/schemata PROPERTIES LABELS "project;extended")

add_test(NAME mutants/places COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run.sh" --moved)
set_tests_properties(mutants/places PROPERTIES LABELS "project;extended")
