# The list of problems in all the places that show it, and notices, against real nodes.
function(clusterd_problems_test name timeout script)
  add_test(NAME problems/${name}
    COMMAND ${CMAKE_COMMAND} -E env CLUSTERD=$<TARGET_FILE:clusterd> CLUSTERCTL=$<TARGET_FILE:clusterctl>
            PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/http:${PROJECT_SOURCE_DIR}/sdk/python
            python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
  set_tests_properties(problems/${name} PROPERTIES TIMEOUT ${timeout} SKIP_RETURN_CODE 77)
endfunction()
clusterd_problems_test(work 300 kinds_of_work.py)
clusterd_problems_test(notices 200 notices.py Notices.test_receivers)
clusterd_problems_test(notices_busy 300 notices.py Notices.test_a_busy_cluster_and_a_choosy_receiver)
clusterd_problems_test(notices_failover 200 notices.py Notices.test_grouped_retried_and_not_repeated_by_a_new_leader)
clusterd_problems_test(nodes 600 kinds_of_nodes.py $<TARGET_FILE:slow_sync> $<TARGET_FILE:wall_shift>)
clusterd_problems_test(load 300 under_load.py)
clusterd_problems_test(damage 1800 damage.py)
