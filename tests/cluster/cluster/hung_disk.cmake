clusterd_cluster_test(hung_disk 300)
set_tests_properties(cluster/hung_disk PROPERTIES LABELS long)
