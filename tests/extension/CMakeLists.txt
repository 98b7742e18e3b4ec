# Extensions for the tests, and the tests that load them into real nodes.
clusterd_extension(probe TEST SOURCES probe.c probe_traffic.c USES PkgConfig::XXHASH pthread)
clusterd_extension(future TEST SOURCES unusable.c)
target_compile_definitions(extension_future PRIVATE FUTURE_API)
clusterd_extension(plain TEST SOURCES unusable.c)
clusterd_extension(space TEST SOURCES ${CMAKE_SOURCE_DIR}/examples/free-space/space.c)
foreach(release 1 2)
  foreach(name removable_${release} resident_${release})
    clusterd_extension(${name} TEST SOURCES numbered.c)
    target_compile_definitions(extension_${name} PRIVATE RELEASE="${release}")
  endforeach()
  target_link_options(extension_resident_${release} PRIVATE -Wl,-z,nodelete)
endforeach()
# Without clusterd_flags, because a preloaded library must not depend on a sanitizer.
add_library(wall_shift MODULE wall_shift.c)
set_target_properties(wall_shift PROPERTIES PREFIX "")
add_executable(rpc_caller caller.c)
target_link_libraries(rpc_caller PRIVATE clusterd_flags libclusterd)

foreach(name loading reloading rpc membership free_space)
  add_test(NAME extension/${name} COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/${name}.sh $<TARGET_FILE:clusterd>
    $<TARGET_FILE:clusterctl> ${CMAKE_CURRENT_BINARY_DIR} $<TARGET_FILE:mischief>)
  set_tests_properties(extension/${name} PROPERTIES TIMEOUT 200 SKIP_RETURN_CODE 77)
endforeach()
