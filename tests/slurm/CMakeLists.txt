foreach(name cases failover mpi one_node policy rights several_nodes)
  add_test(NAME slurm/${name}
    COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/${name}.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>)
  set_tests_properties(slurm/${name} PROPERTIES TIMEOUT 400 SKIP_RETURN_CODE 77)
endforeach()
