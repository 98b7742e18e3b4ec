clusterd_cluster_test(server_recipes 1200
  rebuild_each restart_each damage_each remove_dead replace_each lose_quorum restore_snapshot restore_backup)
set_tests_properties(cluster/server_recipes PROPERTIES COST 100) # It is among the longest, so it starts first.
