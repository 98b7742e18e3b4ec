add_library(heap_probe MODULE security/heap_probe.c)
target_compile_definitions(heap_probe PRIVATE _GNU_SOURCE)
add_test(NAME cluster/namespace_delete_200
  COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/security/namespace_delete.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> 200
          $<TARGET_FILE:heap_probe>)
set_tests_properties(cluster/namespace_delete_200 PROPERTIES TIMEOUT 1200)
