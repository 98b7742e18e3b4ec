# Unit tests mirror the directories of src. Each directory lists its tests with the libraries that they need:
#   clusterd_unit_test(wal clusterd_store)      for store/test_wal.c
# Fixtures are in support/.
set(support ${CMAKE_CURRENT_SOURCE_DIR}/support)

function(clusterd_unit_test name)
  add_executable(test_${name} test_${name}.c)
  target_link_libraries(test_${name} PRIVATE clusterd_flags ${ARGN} PkgConfig::CMOCKA)
  # Compiled in half the time; what they test is optimized as ever.
  target_compile_options(test_${name} PRIVATE $<IF:$<CONFIG:Debug>,-O0,-Og>)
  target_link_options(test_${name} PRIVATE ${quick_linker})
  add_test(NAME unit/${name} COMMAND test_${name})
endfunction()

# clusterd_fixture(NAME USED…) makes a library of support/NAME.c, so that it is compiled once.
function(clusterd_fixture name)
  add_library(${name} STATIC ${support}/${name}.c)
  target_link_libraries(${name} PUBLIC clusterd_flags ${ARGN} PkgConfig::CMOCKA)
endfunction()

clusterd_fixture(catalog_fixture clusterd_catalog faulty_vfs)
clusterd_fixture(code_fixture machine_fixture)
clusterd_fixture(fake_node clusterd_client)
clusterd_fixture(gossip_fixture clusterd_membership clusterd_wire)
clusterd_fixture(instance_fixture program_builder)
clusterd_fixture(job_fixture machine_fixture)
clusterd_fixture(machine_fixture clusterd_coordinator PkgConfig::SQLITE)
clusterd_fixture(peers_fixture clusterd_daemon)
clusterd_fixture(program_builder clusterd_workflow)
clusterd_fixture(program_random program_builder)
clusterd_fixture(registry_fixture clusterd_workflow)
clusterd_fixture(scheduler_fixture clusterd_coordinator)

foreach(directory base records os lang cron overlay workflow election membership catalog store wire net process client discovery coordinator node
    stored_files executor daemon sim compose clusterctl)
  add_subdirectory(${directory})
endforeach()
