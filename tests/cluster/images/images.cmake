foreach(name images image_network image_kills image_layers image_volumes)
  add_test(NAME cluster/${name}_unprivileged COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/${name}.sh
    $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> unprivileged)
  set_tests_properties(cluster/${name}_unprivileged PROPERTIES TIMEOUT 200 SKIP_RETURN_CODE 77)
endforeach()
clusterd_cluster_test(image_kills 400)
set_tests_properties(cluster/image_kills cluster/image_kills_unprivileged PROPERTIES TIMEOUT 400)
add_test(NAME cluster/images_bubblewrap COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/images.sh
  $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> bubblewrap)
set_tests_properties(cluster/images_bubblewrap PROPERTIES TIMEOUT 200 SKIP_RETURN_CODE 77)
foreach(mode unprivileged bubblewrap)
  add_test(NAME cluster/container_settings_${mode} COMMAND ${own_network} bash ${CMAKE_CURRENT_LIST_DIR}/container_settings.sh
    $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> ${mode})
  set_tests_properties(cluster/container_settings_${mode} PROPERTIES TIMEOUT 200 SKIP_RETURN_CODE 77)
endforeach()
