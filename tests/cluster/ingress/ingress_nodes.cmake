clusterd_cluster_test(ingress_nodes 600)
set_tests_properties(cluster/ingress_nodes PROPERTIES LABELS long)
