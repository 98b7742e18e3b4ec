# The comparison itself is `tools/check docker`.
add_test(NAME docs/docker_table COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_table.py)
