add_executable(library_shards data/library_shards.c)
target_link_libraries(library_shards PRIVATE clusterd_example_flags libclusterd)
clusterd_cluster_test(election_groups 200 $<TARGET_FILE:library_shards>)
