# cluster/namespace_sharing runs the daemon without privileges. This is the same test with a root daemon.
add_test(NAME cluster/namespace_sharing_root
  COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/security/namespace_sharing.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> root)
set_tests_properties(cluster/namespace_sharing_root PROPERTIES TIMEOUT 200 SKIP_RETURN_CODE 77)
