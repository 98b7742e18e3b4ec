clusterd_cluster_test(killed_client 1800 compose deploy ingress backup)
set_tests_properties(cluster/killed_client PROPERTIES LABELS long)
