find_program(PYTHON3 python3 HINTS /usr/bin REQUIRED)
add_test(NAME editors/keywords COMMAND ${PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_keywords.py)
