# The web UI in headless Chromium, against three real nodes.
add_test(NAME cluster/web COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>)
set_tests_properties(cluster/web PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77 PROCESSORS 3)
