clusterd_cluster_test(forked_servers 200)
add_test(NAME cluster/forked_servers_snapshot
  COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/forked_servers.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> snapshot)
set_tests_properties(cluster/forked_servers_snapshot PROPERTIES TIMEOUT 500)
