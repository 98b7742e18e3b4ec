clusterd_cluster_test(recover 500)
set_tests_properties(cluster/recover PROPERTIES LABELS long)
