clusterd_cluster_test(network_route 400)
set_tests_properties(cluster/network_route PROPERTIES LABELS long)
