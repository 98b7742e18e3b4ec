clusterd_cluster_test(watch_replay 600)
clusterd_seeds(2 1)
add_test(NAME cluster/watch_replay_long COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/watch_replay.sh $<TARGET_FILE:clusterd>
  $<TARGET_FILE:clusterctl> ${first_seed} 15)
set_tests_properties(cluster/watch_replay_long PROPERTIES TIMEOUT 1500 SKIP_RETURN_CODE 77)
