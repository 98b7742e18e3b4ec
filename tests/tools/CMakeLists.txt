# Tests of tools/demo, tools/check and tools/bench/features, and of the scripts behind tools/test.
add_test(NAME tools/targets COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/targets.sh)
add_test(NAME tools/each_test COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/each_test.sh $<TARGET_FILE:test-cost>)
add_test(NAME tools/skips COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/skips.sh)
add_test(NAME tools/check COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/check.sh)
set_tests_properties(tools/skips tools/check PROPERTIES SKIP_RETURN_CODE 77)
add_test(NAME tools/demo
  COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/demo.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>)
add_test(NAME tools/features
  COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/features.py ${CMAKE_BINARY_DIR} $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>
          $<TARGET_FILE:extension_store> $<TARGET_FILE:bench-native> $<TARGET_FILE:bench-sqlite>)
set_tests_properties(tools/features PROPERTIES TIMEOUT 300)

if(CLUSTERD_CHECK_LOG) # a test build
  add_library(recorded_commands OBJECT recorded_commands.c)
  target_include_directories(recorded_commands PRIVATE ${CMAKE_SOURCE_DIR}/tools/clusterctl)
  target_link_libraries(recorded_commands PRIVATE clusterd_client)
  target_sources(clusterctl PRIVATE $<TARGET_OBJECTS:recorded_commands>)
  target_link_options(clusterctl PRIVATE -Wl,--wrap=arguments_check_text)
endif()
