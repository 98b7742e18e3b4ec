clusterd_cluster_test(image_faults 600)
set_tests_properties(cluster/image_faults PROPERTIES LABELS long)
