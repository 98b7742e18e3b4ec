clusterd_cluster_test(store_faults 300 $<TARGET_FILE:wall_shift>)
