# It waits 10 s for the handshake deadline.
clusterd_cluster_test(stalled_handshakes 200)
