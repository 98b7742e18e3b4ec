# Every fuzz_NAME.c, with its corpus in corpus/NAME. With CLUSTERD_FUZZ (clang) it is linked with libFuzzer and a test runs it for
# some seconds; without, driver.c runs it over its corpus. New inputs and findings go to the build tree.
set(CLUSTERD_FUZZ_SECONDS 5 CACHE STRING "How long the test of each fuzz target runs (with CLUSTERD_FUZZ)")
# In a fresh build tree the same inputs each time, so that a change is not judged by chance. What is compared would tell of addresses.
set(CLUSTERD_FUZZ_OPTIONS -seed=1 -use_cmp=0 CACHE STRING "Further options of libFuzzer; none: new inputs each time")
file(GLOB targets CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/fuzz_*.c)
add_custom_target(fuzz)

foreach(source ${targets})
  get_filename_component(target ${source} NAME_WE)
  string(REPLACE fuzz_ "" name ${target})
  set(corpus ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  add_executable(${target} ${source})
  target_link_libraries(${target} PRIVATE clusterd_flags clusterd_coordinator clusterd_workflow clusterd_lang clusterd_wire
    clusterd_store clusterd_base PkgConfig::XXHASH)
  if(TARGET clusterd_faulty_fs)
    target_link_libraries(${target} PRIVATE clusterd_faulty_fs)
  endif()
  if(name STREQUAL "node")
    target_link_libraries(${target} PRIVATE node_fixture)
  endif()
  if(name STREQUAL "stream")
    target_link_libraries(${target} PRIVATE clusterd_client)
  endif()
  if(name STREQUAL "slices")
    target_link_libraries(${target} PRIVATE clusterd_discovery)
  endif()
  if(CLUSTERD_FUZZ)
    target_link_options(${target} PRIVATE -fsanitize=fuzzer)
    file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/grown/${name} ${CMAKE_CURRENT_BINARY_DIR}/found)
    add_test(NAME fuzz/${name} COMMAND ${target} -max_total_time=${CLUSTERD_FUZZ_SECONDS} -timeout=10 -print_final_stats=1
      ${CLUSTERD_FUZZ_OPTIONS}
      -artifact_prefix=${CMAKE_CURRENT_BINARY_DIR}/found/${name}- ${CMAKE_CURRENT_BINARY_DIR}/grown/${name} ${corpus})
  else()
    target_sources(${target} PRIVATE driver.c)
    add_test(NAME fuzz/${name} COMMAND ${target} ${corpus})
  endif()
  add_dependencies(fuzz ${target})
endforeach()

# Each input of this corpus starts a node, which is slow: tools/test runs the first few.
if(NOT CLUSTERD_FUZZ)
  set_tests_properties(fuzz/node PROPERTIES LABELS long TIMEOUT 600)
  file(GLOB inputs ${CMAKE_CURRENT_SOURCE_DIR}/corpus/node/*)
  list(SUBLIST inputs 0 3 inputs)
  add_test(NAME fuzz/node_short COMMAND fuzz_node ${inputs})
endif()
