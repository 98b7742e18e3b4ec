clusterd_cluster_test(procedures 300 1 3)
foreach(seed RANGE 2 13)
  add_test(NAME cluster/procedures_${seed}
    COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/procedures.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> ${seed} 15)
  set_tests_properties(cluster/procedures_${seed} PROPERTIES TIMEOUT 900 SKIP_RETURN_CODE 77)
endforeach()
