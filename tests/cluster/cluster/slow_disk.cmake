add_library(slow_sync MODULE lib/slow_sync.c)
target_compile_definitions(slow_sync PRIVATE _GNU_SOURCE)
clusterd_cluster_test(slow_disk 200 $<TARGET_FILE:slow_sync> 300)

add_test(NAME cluster/slowest_disk COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/slow_disk.sh $<TARGET_FILE:clusterd>
  $<TARGET_FILE:clusterctl> $<TARGET_FILE:slow_sync> 5000)
set_tests_properties(cluster/slowest_disk PROPERTIES TIMEOUT 900)
# Other load would cause elections, and make the wrong disk look slow.
set_tests_properties(cluster/slow_disk cluster/slowest_disk PROPERTIES RUN_SERIAL ON)
