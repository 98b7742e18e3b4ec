add_test(NAME cluster/namespace_delete_200
  COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/security/namespace_delete.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> 200)
set_tests_properties(cluster/namespace_delete_200 PROPERTIES TIMEOUT 1200)
