clusterd_cluster_test(backup_paths 600)
set_tests_properties(cluster/backup_paths PROPERTIES LABELS long)
