# The checks of packages take minutes, and are run by .ci/run and tools/check. These take seconds.
add_test(NAME install/bootstrap COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/bootstrap.sh)
add_test(NAME install/old_libraries COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/old_libraries.sh ${CMAKE_COMMAND})
