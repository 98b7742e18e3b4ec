add_test(NAME cluster/own_network_unprivileged COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/own_network.sh
  $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> unprivileged)
set_tests_properties(cluster/own_network_unprivileged PROPERTIES TIMEOUT 200 SKIP_RETURN_CODE 77)
