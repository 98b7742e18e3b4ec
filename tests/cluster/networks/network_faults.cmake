clusterd_cluster_test(network_faults 200 at_once:once partly:once)
add_test(NAME cluster/network_faults_slow COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/network_faults.sh
  $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> at_once:always partly:always hanging:once hanging:always)
set_tests_properties(cluster/network_faults_slow PROPERTIES TIMEOUT 3000 SKIP_RETURN_CODE 77)
