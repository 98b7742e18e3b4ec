# The rehearsal itself runs in tools/check.
find_program(PYTHON3 python3 HINTS /usr/bin REQUIRED)
add_test(NAME rehearsal/faults COMMAND ${PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/faults/check.py)
