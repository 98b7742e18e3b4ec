# cluster/default_isolation runs the daemon without privileges. This is the same test with a root daemon.
add_test(NAME cluster/default_isolation_root
  COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/security/default_isolation.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> root)
set_tests_properties(cluster/default_isolation_root PROPERTIES TIMEOUT 200 SKIP_RETURN_CODE 77)
