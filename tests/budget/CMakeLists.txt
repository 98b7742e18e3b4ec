# What a workflow, a function, a put, an exec step and a task cost a node, against the budget in counts.txt.
add_executable(clusterd-counts main.c server.c)
target_link_libraries(clusterd-counts PRIVATE clusterd_flags clusterd_node PkgConfig::SQLITE)
target_link_options(clusterd-counts PRIVATE -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc)

# Everything that decides how many instructions the same source executes. Debug information does not.
string(TOUPPER "${CMAKE_BUILD_TYPE}" configuration)
string(REGEX REPLACE " (-g[^ ]*|-pipe)" "" flags
  " ${CMAKE_C_FLAGS} ${CMAKE_C_FLAGS_${configuration}} ${CLUSTERD_SANITIZE}")
set(toolchain "${CMAKE_SYSTEM_PROCESSOR}, ${CMAKE_C_COMPILER_ID} ${CMAKE_C_COMPILER_VERSION} ${flags}")
string(APPEND toolchain ", SQLite ${SQLITE_VERSION}, protobuf-c ${PROTOBUF_C_VERSION},")

set(check ${CMAKE_CURRENT_SOURCE_DIR}/check.py $<TARGET_FILE:clusterd-counts> ${CMAKE_CURRENT_SOURCE_DIR}/counts.txt
  ${toolchain})
add_test(NAME budget/counts COMMAND ${check})
add_test(NAME budget/detects COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_check.sh $<TARGET_FILE:clusterd-counts>)
set_tests_properties(budget/counts PROPERTIES TIMEOUT 600)

# What a function and a task cost the workers of both SDKs, against the budget in workers.txt.
set(workers bash ${CMAKE_CURRENT_SOURCE_DIR}/workers.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>)
add_test(NAME budget/workers COMMAND ${workers})
set_tests_properties(budget/workers PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77)

# The system calls of a real node for the task of a worker, and for starting a program. Sanitizers add their own.
if(NOT CLUSTERD_SANITIZE)
  add_test(NAME budget/system_calls COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/system_calls.py $<TARGET_FILE:clusterd>)
  add_test(NAME budget/program_calls COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/program_calls.py $<TARGET_FILE:clusterd>
    $<TARGET_FILE:clusterctl>)
  set_tests_properties(budget/system_calls budget/program_calls PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77
    ENVIRONMENT PYTHONPATH=${CMAKE_SOURCE_DIR}/sdk/python)
endif()

set(with_python ${CMAKE_COMMAND} -E env --modify PATH=path_list_prepend:${CMAKE_SOURCE_DIR}/build/python/bin)
add_custom_target(budget COMMAND ${with_python} ${check} --rewrite COMMAND ${with_python} ${workers} --rewrite
  DEPENDS clusterd-counts VERBATIM USES_TERMINAL)
