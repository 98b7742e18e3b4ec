# What the releases offered and stored keeps working. generate.sh wrote the files in released/.
set(last 0.11)
add_executable(compat_refusals refusals.c)
target_link_libraries(compat_refusals PRIVATE clusterd_example_flags libclusterd)
clusterd_extension(older TEST SOURCES older_extension.c) # only for its warnings: the test compiles it against older headers

add_executable(compat_statements statements.c)
target_link_libraries(compat_statements PRIVATE clusterd_flags clusterd_queries)
add_test(NAME compat/statements WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/released/${last}
  COMMAND bash -c [["$0" <(grep -vxFf <(sed -n 's/^statements.txt: //p' removed.txt) statements.txt)]] $<TARGET_FILE:compat_statements>)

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
function(add_compat_test name script)
  add_test(NAME compat/${name} COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
  set_tests_properties(compat/${name} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 400)
endfunction()

# What every release has stored. The longest tests start first, so that none of them runs alone at the end.
foreach(number RANGE 1 11)
  set(release 0.${number})
  add_compat_test(stored_data_${release} stored_data.sh ${release} ${programs} stored)
  add_compat_test(stored_servers_${release} stored_data.sh ${release} ${programs} servers)
  set_tests_properties(compat/stored_data_${release} compat/stored_servers_${release} PROPERTIES COST 100)
  if(number GREATER 2)
    add_compat_test(stored_rows_${release} stored_data.sh ${release} ${programs} stored rows)
  endif()
  foreach(subject cluster branches pipelines outputs namespaces)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/released/${release}/${subject}.tar.xz)
      add_compat_test(stored_${subject}_${release} stored_${subject}.sh ${release} ${programs})
    endif()
  endforeach()
endforeach()

# The programs of the last release
add_compat_test(interfaces interfaces.sh ${last} ${programs} $<TARGET_FILE:libclusterd> ${CMAKE_C_COMPILER})
add_compat_test(typescript_names typescript_names.sh ${last})
add_compat_test(released_sdks workers.sh ${last} ${programs} released released)
add_compat_test(tables tables.sh ${last} ${programs})
add_compat_test(column_names column_names.sh ${last} ${programs})

# The programs in its manual and its examples, each run by that release's own test
set(tree ${CMAKE_CURRENT_BINARY_DIR}/programs)
add_test(NAME compat/unpack_programs
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/unpack_programs.sh ${last} ${tree} $<TARGET_FILE:libclusterd> ${CMAKE_C_COMPILER})
set_tests_properties(compat/unpack_programs PROPERTIES FIXTURES_SETUP released_programs)
set(environment PKG_CONFIG_PATH=${CMAKE_BINARY_DIR}/src/client LD_LIBRARY_PATH=${CMAKE_BINARY_DIR}/src/client RUN_DOCS_SECONDS=300)
function(add_program_test name script)
  add_test(NAME compat/${name} COMMAND ${own_network} bash ${tree}/tests/${script} ${ARGN})
  set_tests_properties(compat/${name} PROPERTIES
    SKIP_RETURN_CODE 77 TIMEOUT 330 FIXTURES_REQUIRED released_programs ENVIRONMENT "${environment}")
endfunction()
file(STRINGS released/${last}/pages.txt pages)
foreach(page ${pages})
  string(REGEX REPLACE "^(docs/)?(.*)\\.md$" "manual/\\2" name ${page})
  add_program_test(${name} docs/run_docs.sh ${tree}/${page} ${tree} $<TARGET_FILE_DIR:clusterd> $<TARGET_FILE_DIR:clusterctl>)
endforeach()
foreach(script cluster/workflows/examples cluster/workflows/everyday_examples cluster/workflows/map_reduce cluster/workflows/variants
    cluster/data/word_count cluster/jobs/job_workflow sdk/python sdk/typescript sdk/typescript_code)
  cmake_path(GET script FILENAME name)
  add_program_test(examples/${name} ${script}.sh ${programs})
endforeach()
add_program_test(examples/python_code sdk/one_file.sh ${programs} test_examples.py)
add_program_test(examples/c cluster/data/library.sh ${programs} ${tree}/c-examples $<TARGET_FILE:library_away>)

# Its nodes, which the first of these tests builds
add_compat_test(upgrade upgrade_short.sh ${last} ${programs} $<TARGET_FILE:compat_refusals>)
add_compat_test(scoped_commands scoped_commands.sh $<TARGET_FILE:clusterctl> ${last})
add_compat_test(mixed_files mixed_files.sh ${last} ${programs})
add_compat_test(running_logs running_logs.sh ${last} ${programs})
add_compat_test(compose_mode compose_mode.sh ${programs})
add_compat_test(left_volumes left_volumes.sh ${programs})
add_compat_test(own_jobs own_jobs.sh ${programs})
add_compat_test(task_tokens task_tokens.sh ${programs})
set_tests_properties(compat/upgrade PROPERTIES TIMEOUT 1800 COST 200)
set_tests_properties(compat/mixed_files compat/running_logs compat/scoped_commands compat/compose_mode compat/left_volumes
  compat/own_jobs compat/task_tokens PROPERTIES TIMEOUT 1800 DEPENDS compat/upgrade)
