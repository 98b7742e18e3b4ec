# Random well-typed workflows against a direct evaluation of their syntax trees. For longer: clusterd-property --runs 100000.
add_library(property_trials STATIC choices.c trial.c registration.c run.c call_log.c
  generate.c generate_shape.c generate_constant.c generate_scope.c generate_expression.c generate_value.c
  world.c plain.c oracle.c untidy.c evaluate.c)
target_link_libraries(property_trials PUBLIC clusterd_flags clusterd_workflow clusterd_lang clusterd_base)
add_executable(clusterd-property main.c shrink.c)
target_link_libraries(clusterd-property PRIVATE property_trials)
add_test(NAME property/workflows COMMAND clusterd-property --seed 1 --runs 2000)

add_executable(clusterd-property-released released.c)
target_link_libraries(clusterd-property-released PRIVATE property_trials)
add_test(NAME property/released COMMAND clusterd-property-released ${CMAKE_CURRENT_SOURCE_DIR}/released.txt)

add_executable(clusterd-property-scopes scopes_run.c scopes_generate.c scopes_evaluate.c)
target_link_libraries(clusterd-property-scopes PRIVATE clusterd_flags clusterd_workflow clusterd_lang clusterd_base)
add_test(NAME property/scopes COMMAND clusterd-property-scopes 1 2000)

add_executable(clusterd-property-retries scopes_retry.c scopes_generate.c)
target_link_libraries(clusterd-property-retries PRIVATE clusterd_flags clusterd_workflow clusterd_lang clusterd_base)
add_test(NAME property/retries COMMAND clusterd-property-retries 1 1000)
