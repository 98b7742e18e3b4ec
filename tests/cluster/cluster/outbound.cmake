clusterd_cluster_test(outbound 200 $<TARGET_FILE:extension_store>)
