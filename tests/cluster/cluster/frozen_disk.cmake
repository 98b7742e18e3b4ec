# It needs loop devices, which containers lack.
clusterd_cluster_test(frozen_disk 400)
