# What the releases offered and stored keeps working. generate.sh wrote the files in released/; upgrade.sh runs in tools/check.
add_executable(compat_refusals refusals.c)
target_link_libraries(compat_refusals PRIVATE clusterd_example_flags libclusterd)
clusterd_extension(older TEST SOURCES extension_0.2.c) # only for its warnings: the test compiles it against older headers

add_executable(compat_statements statements.c)
target_link_libraries(compat_statements PRIVATE clusterd_flags clusterd_queries)
foreach(release 0.5 0.6 0.7)
  add_test(NAME compat/statements_${release}
    COMMAND compat_statements ${CMAKE_CURRENT_SOURCE_DIR}/released/${release}/statements.txt)
endforeach()

add_library(released_log STATIC released_log.c)
target_link_libraries(released_log PUBLIC clusterd_flags clusterd_wire)
target_include_directories(released_log PUBLIC ${CMAKE_SOURCE_DIR}/tests)

set(programs $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>)
foreach(release 0.1 0.2 0.3 0.4 0.5 0.6 0.7)
  add_test(NAME compat/interfaces_${release} COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/interfaces.sh ${release} ${programs}
    $<TARGET_FILE:libclusterd> ${CMAKE_C_COMPILER})
  add_test(NAME compat/stored_data_${release}
    COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/stored_data.sh ${release} ${programs})
endforeach()
add_test(NAME compat/typescript_names COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/typescript_names.sh 0.2 0.3 0.4 0.5 0.6 0.7)
set_tests_properties(compat/typescript_names PROPERTIES SKIP_RETURN_CODE 77)
foreach(release 0.3 0.4 0.5 0.6 0.7)
  add_test(NAME compat/released_sdks_${release}
    COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/workers.sh ${release} ${programs} released released)
  set_tests_properties(compat/stored_data_${release} compat/released_sdks_${release} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 400)
endforeach()
# The tests of the last release make all the checks of these, with its own data and SDKs.
foreach(release 0.3 0.4 0.5 0.6)
  add_test(NAME compat/stored_rows_${release} COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/stored_data.sh ${release} ${programs} rows)
endforeach()
add_test(NAME compat/stored_rows_0.7 COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/stored_data.sh 0.7 ${programs} rows)
foreach(test stored_cluster stored_branches)
  add_test(NAME compat/${test}_0.7 COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/${test}.sh 0.7 ${programs})
  set_tests_properties(compat/${test}_0.7 PROPERTIES SKIP_RETURN_CODE 77)
endforeach()
# The longest tests start first, so that none of them runs alone at the end.
set_tests_properties(compat/stored_data_0.7 PROPERTIES COST 100)
