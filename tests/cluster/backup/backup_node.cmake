clusterd_cluster_test(backup_node 600)
set_tests_properties(cluster/backup_node PROPERTIES LABELS long)
