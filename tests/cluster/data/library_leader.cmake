add_executable(library_leader data/library_leader.c)
target_link_libraries(library_leader PRIVATE clusterd_example_flags libclusterd)
clusterd_cluster_test(library_leader 200 $<TARGET_FILE:library_leader>)
