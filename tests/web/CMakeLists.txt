# The web UI in headless Chromium, against three real nodes.
add_test(NAME cluster/web COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>)
set_tests_properties(cluster/web PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77 PROCESSORS 3 COST 200)
# Its other pages, and accessibility, against one node.
add_test(NAME cluster/web_pages
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> pages)
set_tests_properties(cluster/web_pages PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 PROCESSORS 2 COST 200)
add_test(NAME cluster/web_accessibility
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> pages)
set_tests_properties(cluster/web_accessibility PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 PROCESSORS 2 ENVIRONMENT LONG=1)
# Finding and repairing many instances, the charts, and an instance's requests, streams and links.
add_test(NAME cluster/web_many
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> many)
set_tests_properties(cluster/web_many PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77 PROCESSORS 2)
# Projects, routes and networks.
add_test(NAME cluster/web_projects
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> projects)
set_tests_properties(cluster/web_projects PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 PROCESSORS 2 COST 100)
# Finding and repairing a crashing build of a worker job.
add_test(NAME cluster/web_builds
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> builds)
set_tests_properties(cluster/web_builds PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77 PROCESSORS 2)
# Finding a service that leaks memory, the health of jobs, and a signal of the wrong type.
add_test(NAME cluster/web_operator
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> operator)
set_tests_properties(cluster/web_operator PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77 PROCESSORS 2)
# A pipeline of 300 samples, the workload, the control of an array, and the rules of rules.js.
add_test(NAME cluster/web_pipeline
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> pipeline)
set_tests_properties(cluster/web_pipeline PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 PROCESSORS 2)
# A reverse proxy, a login that expires, backups on another node, and a change of leader during a bulk action.
add_test(NAME cluster/web_deployed
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> deployed)
set_tests_properties(cluster/web_deployed PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 PROCESSORS 3)
