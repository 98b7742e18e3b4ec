# The checks of packages take minutes, and are run by .ci/run and tools/check. These take seconds.
add_test(NAME install/bootstrap COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/bootstrap.sh)
add_test(NAME install/old_libraries COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/old_libraries.sh ${CMAKE_COMMAND})
add_test(NAME install/static_link COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/static_link.sh ${CMAKE_COMMAND} ${CMAKE_C_COMPILER})
add_test(NAME install/noexec_extension COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/noexec_extension.sh
  $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> $<TARGET_FILE:extension_store>)
set_tests_properties(install/noexec_extension PROPERTIES SKIP_RETURN_CODE 77)
