# It needs loop devices, which containers lack.
clusterd_cluster_test(hung_disk 400)
set_tests_properties(cluster/hung_disk PROPERTIES LABELS long)
