# What the first release offered and stored keeps working. generate.sh wrote the files in released/; upgrade.sh runs in tools/check.
add_executable(compat_refusals refusals.c)
target_link_libraries(compat_refusals PRIVATE clusterd_example_flags libclusterd)

set(programs $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>)
add_test(NAME compat/interfaces COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/interfaces.sh ${programs} $<TARGET_FILE:libclusterd>
  ${CMAKE_C_COMPILER})
add_test(NAME compat/stored_data COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/stored_data.sh ${programs})
