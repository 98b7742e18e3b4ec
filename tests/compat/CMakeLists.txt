# What the releases offered and stored keeps working. generate.sh wrote the files in released/.
add_executable(compat_refusals refusals.c)
target_link_libraries(compat_refusals PRIVATE clusterd_example_flags libclusterd)
clusterd_extension(older TEST SOURCES extension_0.2.c) # only for its warnings: the test compiles it against older headers

add_executable(compat_statements statements.c)
target_link_libraries(compat_statements PRIVATE clusterd_flags clusterd_queries)
foreach(release 0.5 0.6 0.7 0.8 0.9)
  add_test(NAME compat/statements_${release}
    COMMAND compat_statements ${CMAKE_CURRENT_SOURCE_DIR}/released/${release}/statements.txt)
endforeach()

# A program that links checked_log aborts at a log entry that a server of the entry's version cannot read.
add_library(log_check OBJECT log_check.c)
add_library(log_wrapper OBJECT checked_log.c)
foreach(target log_check log_wrapper)
  target_link_libraries(${target} PUBLIC clusterd_wire)
  target_include_directories(${target} PUBLIC ${CMAKE_SOURCE_DIR}/tests)
endforeach()
set(log_objects $<TARGET_OBJECTS:log_check> $<TARGET_OBJECTS:log_wrapper>)
add_library(checked_log INTERFACE)
target_sources(checked_log INTERFACE ${log_objects})
target_link_options(checked_log INTERFACE -Wl,--wrap=command_encode)
target_include_directories(checked_log INTERFACE ${CMAKE_SOURCE_DIR}/tests)

option(CLUSTERD_CHECK_LOG "The daemon checks each log entry against the versions in log.proto (for tests)" OFF)
if(CLUSTERD_CHECK_LOG)
  # It does not link checked_log, because the self-contained daemon takes over its libraries.
  target_sources(clusterd PRIVATE older_machine.c ${log_objects})
  target_link_options(clusterd PRIVATE -Wl,--wrap=command_encode,--wrap=node_create)
  add_test(NAME compat/older_versions
    COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/older_versions.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>)
  add_test(NAME compat/routes
    COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/routes.py $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>)
endif()
add_executable(compat_requests requests.c older_machine.c)
target_link_libraries(compat_requests PRIVATE node_fixture)
target_link_options(compat_requests PRIVATE -Wl,--wrap=node_create)
add_test(NAME compat/requests COMMAND bash -o pipefail -c [["$0" "$1" | diff -u "$1" -]] $<TARGET_FILE:compat_requests>
  ${CMAKE_CURRENT_SOURCE_DIR}/requests.txt)
add_test(NAME compat/log_versions COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/log_versions.sh ${CMAKE_COMMAND} ${CMAKE_C_COMPILER})

set(programs $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>)
foreach(release 0.1 0.2 0.3 0.4 0.5 0.6 0.7 0.8 0.9)
  add_test(NAME compat/interfaces_${release} COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/interfaces.sh ${release} ${programs}
    $<TARGET_FILE:libclusterd> ${CMAKE_C_COMPILER})
  add_test(NAME compat/stored_data_${release}
    COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/stored_data.sh ${release} ${programs})
endforeach()
add_test(NAME compat/typescript_names COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/typescript_names.sh 0.2 0.3 0.4 0.5 0.6 0.7 0.8 0.9)
set_tests_properties(compat/typescript_names PROPERTIES SKIP_RETURN_CODE 77)
foreach(release 0.3 0.4 0.5 0.6 0.7 0.8 0.9)
  add_test(NAME compat/released_sdks_${release}
    COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/workers.sh ${release} ${programs} released released)
  set_tests_properties(compat/stored_data_${release} compat/released_sdks_${release} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 400)
endforeach()
# The tests of the last release make all the checks of these, with its own data and SDKs.
foreach(release 0.3 0.4 0.5 0.6 0.7 0.8 0.9)
  add_test(NAME compat/stored_rows_${release} COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/stored_data.sh ${release} ${programs} rows)
endforeach()
foreach(name cluster_0.7 branches_0.7 cluster_0.8 branches_0.8 pipelines_0.8 cluster_0.9 branches_0.9 pipelines_0.9
    outputs_0.9)
  string(REPLACE "_" ".sh;" arguments ${name})
  add_test(NAME compat/stored_${name} COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/stored_${arguments} ${programs})
  set_tests_properties(compat/stored_${name} PROPERTIES SKIP_RETURN_CODE 77)
endforeach()
foreach(release 0.8 0.9)
  add_test(NAME compat/tables_${release} COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/tables.sh ${release} ${programs})
  set_tests_properties(compat/tables_${release} PROPERTIES SKIP_RETURN_CODE 77)
endforeach()
add_test(NAME compat/column_names COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/column_names.sh 0.9 ${programs})
# The longest tests start first, so that none of them runs alone at the end.
foreach(release 0.7 0.8 0.9)
  set_tests_properties(compat/stored_data_${release} PROPERTIES COST 100)
endforeach()

add_test(NAME compat/upgrade COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/upgrade_short.sh 0.9 ${programs}
  $<TARGET_FILE:compat_refusals>)
set_tests_properties(compat/upgrade PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1800 COST 200)
add_test(NAME compat/scoped_commands COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/scoped_commands.sh $<TARGET_FILE:clusterctl> 0.9)
add_test(NAME compat/mixed_files COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/mixed_files.sh 0.9 ${programs})
add_test(NAME compat/mixed_files_0.8 COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/mixed_files.sh 0.8 ${programs})
set(compare ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/generated/compare.sh)
add_test(NAME compat/generated COMMAND ${compare} 0.9 ${programs} 1-3)
add_test(NAME compat/generated_long COMMAND ${compare} 0.9 ${programs} 4-40)
add_test(NAME compat/generated_0.8 COMMAND ${compare} 0.8 ${programs} 1-10)
set_tests_properties(compat/mixed_files compat/mixed_files_0.8 compat/scoped_commands
  compat/generated compat/generated_long compat/generated_0.8
  PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1800 DEPENDS compat/upgrade)
