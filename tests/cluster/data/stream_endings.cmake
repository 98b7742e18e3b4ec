clusterd_cluster_test(stream_endings 300 $<TARGET_FILE_DIR:example_publisher>)
