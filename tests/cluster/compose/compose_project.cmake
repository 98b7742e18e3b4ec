clusterd_cluster_test(compose_project 400)
add_test(NAME cluster/compose_project_three_nodes
  COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/compose_project.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> b c)
set_tests_properties(cluster/compose_project_three_nodes PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77)
