# Real nodes under load while they are killed, held, cut off, and robbed of their disk.
add_executable(chaos-load
  chaos_client.c
  chaos_load.c
  chaos_operation.c
  ${CMAKE_SOURCE_DIR}/tools/bench/line.c
  ${CMAKE_SOURCE_DIR}/tools/bench/process.c)
target_include_directories(chaos-load PRIVATE ${CMAKE_SOURCE_DIR}/tools)
target_link_libraries(chaos-load PRIVATE clusterd_client clusterd_wire clusterd_net clusterd_base)

# Where no namespaces may be made, with fewer classes of faults. For ten minutes: chaos.sh … 3 600.
function(clusterd_chaos_test name nodes seconds seed)
  add_test(NAME chaos/${name}
    COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/chaos.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>
      $<TARGET_FILE:chaos-load> $<TARGET_FILE:linear-check> ${nodes} ${seconds} ${seed})
  set_tests_properties(chaos/${name} PROPERTIES TIMEOUT 600)
endfunction()

clusterd_seeds(2 2)
clusterd_chaos_test(three 3 40 ${first_seed})
clusterd_chaos_test(five 5 40 ${last_seed})
clusterd_chaos_test(short 3 15 1)
