add_test(NAME cluster/old_copy_of_leader COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/old_copy.sh
  $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> leader)
