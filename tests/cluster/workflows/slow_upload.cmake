clusterd_cluster_test(slow_upload 120 $<TARGET_FILE:slow_sync>)
