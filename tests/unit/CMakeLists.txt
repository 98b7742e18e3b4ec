# Unit tests mirror the directories of src. Each directory lists its tests with the libraries that they need:
#   clusterd_unit_test(wal clusterd_store)      for store/test_wal.c
# The tests of a directory are linked into one program, such as unit_store. A test that wraps or replaces a function, or has
# arguments or flags of its own, needs the program test_NAME:
#   clusterd_unit_test(loop ALONE clusterd_net)
# Fixtures are in support/.
set(support ${CMAKE_CURRENT_SOURCE_DIR}/support)
add_library(unit_main OBJECT ${support}/unit_main.c)
target_link_libraries(unit_main PRIVATE clusterd_flags)

function(clusterd_unit_test name)
  cmake_parse_arguments(PARSE_ARGV 1 ARG ALONE "" "")
  cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME directory)
  if(ARG_ALONE)
    set(program test_${name})
    add_executable(${program})
    add_test(NAME unit/${name} COMMAND ${program})
  else()
    set(program unit_${directory})
    if(NOT TARGET ${program})
      add_executable(${program} $<TARGET_OBJECTS:unit_main>)
      # A macro must be the same for the precompiled header, and so must each name in it. Pasting keeps UNIT_MAIN out of it.
      target_compile_options(${program} PRIVATE "-DUNIT_PASTE(a,b)=a##b" "-Dmain=UNIT_PASTE(UNIT_,MAIN)")
      clusterd_precompile(${program} stddef.h setjmp.h cmocka.h ${common_headers_${directory}})
    endif()
    set_source_files_properties(test_${name}.c PROPERTIES
      COMPILE_DEFINITIONS UNIT_MAIN=main_${name} COMPILE_OPTIONS -Wno-missing-prototypes)
    target_link_options(${program} PRIVATE LINKER:--export-dynamic-symbol=main_${name})
    add_test(NAME unit/${name} COMMAND ${program} ${name})
  endif()
  target_sources(${program} PRIVATE test_${name}.c)
  target_link_libraries(${program} PRIVATE clusterd_flags clusterd_unoptimized ${ARG_UNPARSED_ARGUMENTS} PkgConfig::CMOCKA)
  target_link_options(${program} PRIVATE ${quick_linker})
endfunction()

set(common_headers_catalog sqlite3.h catalog/catalog.h)
set(common_headers_client proto/wire.pb-c.h)
set(common_headers_coordinator coordinator/state/machine.h)
set(common_headers_daemon node/node.h)
set(common_headers_node node/node_internal.h)
set(common_headers_workflow workflow/registry/registry.h)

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
