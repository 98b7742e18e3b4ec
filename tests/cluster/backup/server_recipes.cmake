clusterd_cluster_test(server_recipes 1200
  rebuild_each_bare restart_each damage_each remove_dead replace_each lose_quorum restore_snapshot restore_backup)
set_tests_properties(cluster/server_recipes PROPERTIES COST 100) # It is among the longest, so it starts first.
add_test(NAME cluster/server_recipes_slow_link
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/backup/server_recipes.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>
          --hosts rebuild_each_slowly remove_beside_lagging)
set_tests_properties(cluster/server_recipes_slow_link PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 COST 100)
