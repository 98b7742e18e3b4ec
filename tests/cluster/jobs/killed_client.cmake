clusterd_cluster_test(killed_client 1800 compose deploy ingress backup)
add_test(NAME cluster/killed_client_short COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/killed_client.sh
  $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> backup)
set_tests_properties(cluster/killed_client_short PROPERTIES SKIP_RETURN_CODE 77)
