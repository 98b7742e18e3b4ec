add_test(NAME editors/keywords COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_keywords.py)
