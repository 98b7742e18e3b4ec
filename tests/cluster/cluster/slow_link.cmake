clusterd_cluster_test(slow_link 300)
