foreach(name cases failover mpi one_node policy rights several_nodes)
  add_test(NAME slurm/${name}
    COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/${name}.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>)
  set_tests_properties(slurm/${name} PROPERTIES TIMEOUT 400 SKIP_RETURN_CODE 77)
endforeach()
# The longest tests start first, so that no core is idle at the end of a run.
set_tests_properties(slurm/cases PROPERTIES COST 200)
foreach(name failover policy rights several_nodes)
  set_tests_properties(slurm/${name} PROPERTIES COST 40)
endforeach()
