clusterd_cluster_test(client_failover 400 $<TARGET_FILE:slow_sync>)
