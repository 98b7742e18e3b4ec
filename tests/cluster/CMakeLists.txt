# Tests of real processes: shell scripts that get the programs as arguments. A script TOPIC/NAME.sh is the test cluster/NAME and
# needs no line here; see the end of this file.
function(clusterd_cluster_test name timeout)
  file(GLOB script ${CMAKE_SOURCE_DIR}/tests/cluster/*/${name}.sh)
  add_test(NAME cluster/${name}
    COMMAND ${own_network} bash ${script} $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> ${ARGN})
  set_tests_properties(cluster/${name} PROPERTIES TIMEOUT ${timeout} SKIP_RETURN_CODE 77)
endfunction()

clusterd_cluster_test(workflows 400)
clusterd_cluster_test(workers 120)
clusterd_cluster_test(calls 300)
clusterd_cluster_test(jobs 400)
clusterd_cluster_test(bad_jobs 300)
clusterd_cluster_test(output 300)
clusterd_cluster_test(job_workflow 400)
clusterd_cluster_test(jobs_survive 400)
clusterd_cluster_test(job_kinds 600)
clusterd_cluster_test(submit 400)
clusterd_cluster_test(groups 400)
clusterd_cluster_test(drain 400)
clusterd_cluster_test(plan 300)
clusterd_cluster_test(command_line 120)
clusterd_cluster_test(first_use 120)
clusterd_cluster_test(exec 200)
clusterd_cluster_test(agents 200)
clusterd_cluster_test(store 300)
clusterd_cluster_test(no_room 200)
clusterd_cluster_test(surroundings 200)
clusterd_cluster_test(mending 120)
clusterd_cluster_test(package 120)
clusterd_cluster_test(keys 300)
clusterd_cluster_test(keys_failover 400)
clusterd_cluster_test(restore 300)
clusterd_cluster_test(lost_quorum 300)
clusterd_cluster_test(old_copy 120)
clusterd_cluster_test(crash 900 200)
add_test(NAME cluster/crash_short
  COMMAND ${own_network} bash ${CMAKE_CURRENT_SOURCE_DIR}/workflows/crash.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> 20)
clusterd_cluster_test(streams 500 $<TARGET_FILE_DIR:example_publisher>)
clusterd_cluster_test(forming 300)
clusterd_cluster_test(members 300)
clusterd_cluster_test(compare 200)
clusterd_cluster_test(emptied 200)
clusterd_cluster_test(replaced 200)
clusterd_cluster_test(forward 600)

add_executable(far_away lib/far_away.c)
target_link_libraries(far_away PRIVATE clusterd_flags)
clusterd_cluster_test(printing 200 $<TARGET_FILE:far_away>)

add_executable(mischief security/mischief.c security/mischief_peer.c)
target_link_libraries(mischief PRIVATE clusterd_client clusterd_wire clusterd_net)
clusterd_cluster_test(mischief 300 $<TARGET_FILE:mischief>)
clusterd_cluster_test(strangers 120 $<TARGET_FILE:mischief>)

# Programs that use libclusterd; and the same ones compiled as others do, against what is installed.
foreach(program library_tour library_away)
  add_executable(${program} data/${program}.c)
  target_link_libraries(${program} PRIVATE clusterd_example_flags libclusterd)
endforeach()
clusterd_cluster_test(library 300 $<TARGET_FILE_DIR:example_leader> $<TARGET_FILE:library_away>)
clusterd_cluster_test(library_members 200 $<TARGET_FILE_DIR:example_members>)
clusterd_cluster_test(library_tour 120 $<TARGET_FILE:library_tour>)
clusterd_cluster_test(library_installed 120 ${CMAKE_BINARY_DIR} ${CMAKE_COMMAND} ${CMAKE_C_COMPILER} ${CMAKE_INSTALL_FULL_LIBDIR})
if(CLUSTERD_SANITIZE) # Its programs are not linked with the sanitizer's runtime.
  set_tests_properties(cluster/library_installed PROPERTIES DISABLED TRUE)
endif()
clusterd_cluster_test(install 120 ${CMAKE_BINARY_DIR} ${CMAKE_COMMAND})

add_executable(topic_client lib/topic_client.c)
target_link_libraries(topic_client PRIVATE clusterd_client)
clusterd_cluster_test(topics 400 $<TARGET_FILE:topic_client>)
clusterd_cluster_test(topics_many 400 $<TARGET_FILE:topic_client>)
clusterd_cluster_test(catalog 300 $<TARGET_FILE:topic_client>)

# What stands for Kubernetes, and for a name server.
add_library(fake_api STATIC lib/fake_api.c)
target_include_directories(fake_api INTERFACE ${CMAKE_CURRENT_SOURCE_DIR}/lib)
target_link_libraries(fake_api PUBLIC clusterd_flags PkgConfig::LIBEVENT PkgConfig::LIBEVENT_HTTPS)
add_executable(fake_api_server lib/fake_api_main.c)
target_link_libraries(fake_api_server PRIVATE fake_api)
add_executable(fake_dns lib/fake_dns.c)
target_link_libraries(fake_dns PRIVATE clusterd_flags PkgConfig::LIBEVENT PkgConfig::LIBEVENT_HTTPS)
clusterd_cluster_test(discovery 300 $<TARGET_FILE:fake_api_server>)

# Those that need networks of their own end with 77 where they may not have them.
clusterd_cluster_test(namespaces 300)
clusterd_cluster_test(partitions 600)
clusterd_cluster_test(names 300 $<TARGET_FILE:fake_dns>)

# That these happen at all; how fast they are is measured where nothing else runs.
foreach(name failover membership)
  add_test(NAME bench/${name} COMMAND bash ${CMAKE_SOURCE_DIR}/tools/bench/${name}.sh ${CMAKE_BINARY_DIR} 2)
  set_tests_properties(bench/${name} PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77)
endforeach()
add_test(NAME bench/deadlines COMMAND bash ${CMAKE_SOURCE_DIR}/tools/bench/deadlines.sh ${CMAKE_BINARY_DIR})
set_tests_properties(bench/deadlines PROPERTIES SKIP_RETURN_CODE 77 RUN_SERIAL ON
  REQUIRED_FILES $<TARGET_FILE:extension_probe>)

# A test that needs a helper program, more arguments or another timeout calls clusterd_cluster_test in its own NAME.cmake.
file(GLOB fragments CONFIGURE_DEPENDS */*.cmake)
foreach(fragment ${fragments})
  include(${fragment})
endforeach()

# Every other script that starts with "#!" is a test, too. Files that are only sourced have no such line, or are named *_lib.sh.
file(GLOB scripts CONFIGURE_DEPENDS */*.sh)
foreach(script ${scripts})
  cmake_path(GET script STEM name)
  file(READ ${script} start LIMIT 2)
  if(start MATCHES "^#!" AND NOT name MATCHES "_lib$" AND NOT TEST cluster/${name})
    clusterd_cluster_test(${name} 200)
  endif()
endforeach()

