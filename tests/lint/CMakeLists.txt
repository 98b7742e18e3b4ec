add_test(NAME lint/rejects COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/test_lint.sh)
set_tests_properties(lint/rejects PROPERTIES SKIP_RETURN_CODE 77)
