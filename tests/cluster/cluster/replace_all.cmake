clusterd_cluster_test(replace_all 600)
set_tests_properties(cluster/replace_all PROPERTIES REQUIRED_FILES $<TARGET_FILE:extension_store>)
