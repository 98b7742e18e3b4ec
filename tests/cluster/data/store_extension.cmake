add_executable(library_store data/library_store.c)
target_link_libraries(library_store PRIVATE clusterd_example_flags libclusterd)
clusterd_cluster_test(store_extension 300 $<TARGET_FILE:library_store>)
