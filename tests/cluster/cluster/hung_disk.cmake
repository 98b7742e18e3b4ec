clusterd_cluster_test(hung_disk 300)
