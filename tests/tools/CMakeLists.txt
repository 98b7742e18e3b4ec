# Tests of the scripts behind tools/test.
add_test(NAME tools/targets COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/targets.sh)
add_test(NAME tools/skips COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/skips.sh)
set_tests_properties(tools/skips PROPERTIES SKIP_RETURN_CODE 77)
