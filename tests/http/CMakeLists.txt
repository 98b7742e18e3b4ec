# Tests of the HTTP API against real nodes. They use only Python's standard library.
add_executable(send_requests send_requests.c)
target_link_libraries(send_requests PRIVATE clusterd_client)
file(GLOB scripts CONFIGURE_DEPENDS test_*.py)
foreach(script ${scripts})
  cmake_path(GET script STEM name)
  string(REPLACE "test_" "http/" name ${name})
  set(sender)
  if(name STREQUAL http/boundaries)
    set(sender SEND_REQUESTS=$<TARGET_FILE:send_requests>)
  endif()
  add_test(NAME ${name}
    COMMAND ${own_network} ${CMAKE_COMMAND} -E env CLUSTERD=$<TARGET_FILE:clusterd> CLUSTERCTL=$<TARGET_FILE:clusterctl>
            ${sender} python3 -B ${script})
  set_tests_properties(${name} PROPERTIES TIMEOUT 200)
endforeach()
# It requires that its floods cause no election, which only holds while the nodes have the processors to themselves.
set_tests_properties(http/limits PROPERTIES RUN_SERIAL ON)
add_test(NAME http/requests_failover_1000
  COMMAND ${own_network} ${CMAKE_COMMAND} -E env CLUSTERD=$<TARGET_FILE:clusterd> CLUSTERCTL=$<TARGET_FILE:clusterctl>
          CLUSTERD_TEST_REQUESTS=1000 python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_requests_failover.py)
set_tests_properties(http/requests_failover_1000 PROPERTIES TIMEOUT 1200)
add_test(NAME http/worker_failover_30s
  COMMAND ${own_network} ${CMAKE_COMMAND} -E env CLUSTERD=$<TARGET_FILE:clusterd> CLUSTERCTL=$<TARGET_FILE:clusterctl>
          CLUSTERD_TEST_STEP_SECONDS=30 python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_worker_failover.py FiveBuilds)
set_tests_properties(http/worker_failover_30s PROPERTIES TIMEOUT 600)
clusterd_seeds(2 20)
add_test(NAME http/generated_partitions_20
  COMMAND ${own_network} ${CMAKE_COMMAND} -E env CLUSTERD=$<TARGET_FILE:clusterd> CLUSTERCTL=$<TARGET_FILE:clusterctl>
          SEEDS=${first_seed}-${last_seed} python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_generated_partitions.py)
set_tests_properties(http/generated_partitions_20 PROPERTIES TIMEOUT 1200)
clusterd_seeds(4 50)
add_test(NAME http/generated_deployments_50
  COMMAND ${own_network} ${CMAKE_COMMAND} -E env CLUSTERD=$<TARGET_FILE:clusterd> CLUSTERCTL=$<TARGET_FILE:clusterctl>
          SEEDS=${first_seed}-${last_seed} python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_generated_deployments.py)
set_tests_properties(http/generated_deployments_50 PROPERTIES TIMEOUT 1200)
clusterd_seeds(2 50)
add_test(NAME http/apply_generated_50
  COMMAND ${own_network} ${CMAKE_COMMAND} -E env CLUSTERD=$<TARGET_FILE:clusterd> CLUSTERCTL=$<TARGET_FILE:clusterctl>
          SEEDS=${first_seed}-${last_seed} python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_apply_generated.py)
set_tests_properties(http/apply_generated_50 PROPERTIES TIMEOUT 1200)
clusterd_seeds(2 4)
add_test(NAME http/generated_files_4
  COMMAND ${own_network} ${CMAKE_COMMAND} -E env CLUSTERD=$<TARGET_FILE:clusterd> CLUSTERCTL=$<TARGET_FILE:clusterctl>
          SEEDS=${first_seed}-${last_seed} python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_generated_files.py)
set_tests_properties(http/backup_files http/generated_files_4 PROPERTIES TIMEOUT 1200)
clusterd_seeds(3 30)
add_test(NAME http/generated_reuse_30
  COMMAND ${own_network} ${CMAKE_COMMAND} -E env CLUSTERD=$<TARGET_FILE:clusterd> CLUSTERCTL=$<TARGET_FILE:clusterctl>
          SEEDS=${first_seed}-${last_seed} python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_generated_reuse.py)
set_tests_properties(http/generated_reuse_30 PROPERTIES TIMEOUT 1200)
clusterd_seeds(3 40)
add_test(NAME http/generated_resume_40
  COMMAND ${own_network} ${CMAKE_COMMAND} -E env CLUSTERD=$<TARGET_FILE:clusterd> CLUSTERCTL=$<TARGET_FILE:clusterctl>
          SEEDS=${first_seed}-${last_seed} python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_generated_resume.py)
set_tests_properties(http/generated_resume_40 PROPERTIES TIMEOUT 1200)
set_tests_properties(http/boundaries http/generated_files http/stored_files PROPERTIES TIMEOUT 400)
add_test(NAME http/undecided_requests
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/undecided_requests.sh ${CMAKE_COMMAND} ${PROJECT_SOURCE_DIR})
