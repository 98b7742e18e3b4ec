# The rehearsal itself runs in tools/check.
add_test(NAME rehearsal/faults COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/faults/check.py)
