clusterd_cluster_test(lost_files 300 one)
add_test(NAME cluster/lost_files_three COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/lost_files.sh
  $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> three)
set_tests_properties(cluster/lost_files_three PROPERTIES TIMEOUT 400)
foreach(size one three)
  add_test(NAME cluster/lost_files_${size}_short COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/lost_files.sh
    $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> ${size} deleted)
  set_tests_properties(cluster/lost_files_${size}_short PROPERTIES TIMEOUT 300)
endforeach()
