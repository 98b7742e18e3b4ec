clusterd_cluster_test(text_input 120)
