add_executable(clusterd-bench
  definitions.c
  directory.c
  idle.c
  keys.c
  line.c
  load.c
  machine.c
  main.c
  node.c
  process.c
  puts.c
  report.c
  rows.c
  starts.c
  status.c
  targets.c
  worker.c
  workflows.c)
target_include_directories(clusterd-bench PRIVATE ${CMAKE_SOURCE_DIR}/tools)
target_link_libraries(clusterd-bench PRIVATE clusterd_client clusterd_wire clusterd_net clusterd_base PkgConfig::SQLITE m)
add_dependencies(clusterd-bench clusterd)

# For failover.sh.
add_executable(clusterd-failover failover.c input.c line.c process.c)
target_include_directories(clusterd-failover PRIVATE ${CMAKE_SOURCE_DIR}/tools)
target_link_libraries(clusterd-failover PRIVATE clusterd_client clusterd_wire clusterd_net clusterd_base)

# For compare; only where libnghttp2-dev is.
pkg_check_modules(NGHTTP2 QUIET IMPORTED_TARGET libnghttp2)
if(NGHTTP2_FOUND)
  add_executable(etcd-puts etcd_puts.c process.c)
  target_link_libraries(etcd-puts PRIVATE clusterd_base PkgConfig::NGHTTP2 PkgConfig::SSL)
endif()

# For membership.sh.
add_executable(clusterd-members members.c input.c line.c process.c)
target_include_directories(clusterd-members PRIVATE ${CMAKE_SOURCE_DIR}/tools)
target_link_libraries(clusterd-members PRIVATE clusterd_client clusterd_wire clusterd_net clusterd_base)

# For tasks.sh.
add_executable(clusterd-asks asks.c line.c process.c)
target_include_directories(clusterd-asks PRIVATE ${CMAKE_SOURCE_DIR}/tools)
target_link_libraries(clusterd-asks PRIVATE clusterd_client clusterd_wire clusterd_net clusterd_base)

# For personal_jobs.sh.
add_executable(clusterd-submissions submissions.c ../clusterctl/client.c)
target_include_directories(clusterd-submissions PRIVATE ${CMAKE_SOURCE_DIR}/tools)
target_link_libraries(clusterd-submissions PRIVATE clusterd_client clusterd_wire clusterd_net clusterd_base)

# For rpc.sh.
add_executable(clusterd-rpc-baseline rpc_baseline.c)
target_link_libraries(clusterd-rpc-baseline PRIVATE clusterd_flags PkgConfig::LIBEVENT)

# The scheduler of jobs alone.
add_executable(clusterd-bench-scheduler scheduler.c)
target_link_libraries(clusterd-bench-scheduler PRIVATE clusterd_coordinator clusterd_base)
add_executable(clusterd-bench-quotas quotas.c)
target_link_libraries(clusterd-bench-quotas PRIVATE clusterd_coordinator clusterd_base)
add_executable(clusterd-bench-day day.c)
target_link_libraries(clusterd-bench-day PRIVATE clusterd_coordinator clusterd_base)

# Streams against a plain copy and a TLS copy; what others may use of the library, and nothing else.
add_executable(clusterd-bench-streams streams.c)
target_link_libraries(clusterd-bench-streams PRIVATE clusterd_flags libclusterd PkgConfig::SSL)

# For usage.sh.
add_executable(clusterd-bench-usage usage.c)
target_link_libraries(clusterd-bench-usage PRIVATE clusterd_daemon)

# For features. The target bench-features builds all that it runs.
add_executable(bench-native timing/drivers/native.c)
target_link_libraries(bench-native PRIVATE clusterd_flags libclusterd)
add_executable(bench-sqlite timing/drivers/sqlite_server.c)
target_link_libraries(bench-sqlite PRIVATE clusterd_flags PkgConfig::LIBEVENT_HTTPS PkgConfig::LIBEVENT PkgConfig::SQLITE)
add_custom_target(bench-features DEPENDS clusterd clusterctl extension_store bench-native bench-sqlite)
