# Traces: text that a person can read, run by a program that says the same again or fails. Each directory has its runner,
# and every *.trace in it is a test. After a change that is meant: <runner> --rewrite FILE…, then read the difference.
function(clusterd_trace_tests directory runner)
  file(GLOB traces CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${directory}/*.trace)
  foreach(trace ${traces})
    cmake_path(GET trace STEM name)
    add_test(NAME trace/${directory}/${name} COMMAND ${runner} ${trace})
  endforeach()
endfunction()

add_executable(trace_workflow trace_workflow.c)
target_include_directories(trace_workflow PRIVATE ../unit/support)
target_link_libraries(trace_workflow PRIVATE program_builder)
clusterd_trace_tests(workflow trace_workflow)

add_executable(trace_raft trace_raft.c ../sim/raft_print.c)
target_include_directories(trace_raft PRIVATE ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(trace_raft PRIVATE clusterd_flags clusterd_election)
clusterd_trace_tests(raft trace_raft)
