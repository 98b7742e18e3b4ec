# It needs loop devices, which containers lack.
clusterd_cluster_test(frozen_disk 400)
set_tests_properties(cluster/frozen_disk PROPERTIES LABELS long)
