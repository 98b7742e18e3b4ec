clusterd_cluster_test(recover 500)
