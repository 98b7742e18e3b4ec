clusterd_library(executor
  SOURCES
    allocations.c
    allocations_look.c
    attachments.c
    capacity.c
    command_line.c
    complaints.c
    exec.c
    executor.c
    health.c
    output.c
    piped.c
    pool.c
    pool_child.c
    retention.c
    task_file.c
    task_hold.c
    task_limits.c
    task_output.c
    task_starts.c
    variables.c
    workdir.c
  USES clusterd_base clusterd_net clusterd_workflow)

clusterd_library(restore
  SOURCES restore.c
  USES clusterd_base clusterd_catalog clusterd_store)

clusterd_library(node
  SOURCES
    answers.c
    call_frames.c
    calls.c
    clocks.c
    cluster.c
    comparing.c
    consistency.c
    decisions.c
    drains.c
    updates.c
    effects.c
    followers.c
    forming.c
    forward.c
    groups.c
    job_zones.c
    key_page.c
    lease_clock.c
    leases.c
    leaving.c
    log_facts.c
    node.c
    parked.c
    peering.c
    periodic.c
    placing.c
    plan.c
    presence.c
    reads.c
    replica.c
    requests.c
    requests_catalog.c
    requests_change.c
    requests_jobs.c
    requests_keys.c
    requests_local.c
    requests_cluster.c
    requests_read.c
    requests_sessions.c
    requests_topics.c
    roster.c
    runner.c
    sending.c
    sites.c
    standing.c
    standstill.c
    status.c
    supply.c
    tags.c
    tail.c
    task_order.c
    tasks.c
    tenants.c
    versions.c
    waiters.c
    watches.c
    workers.c
  USES clusterd_base clusterd_election clusterd_membership clusterd_workflow clusterd_coordinator clusterd_catalog clusterd_wire clusterd_store)

clusterd_library(daemon
  SOURCES
    config.c
    data_dir.c
    desk.c
    disk.c
    disk_catalog.c
    exchanges.c
    guests.c
    host.c
    host_open.c
    host_wishes.c
    host_world.c
    link.c
    network.c
    notify.c
    peers.c
    program_fetch.c
    program_part.c
    program_upload.c
    programs.c
    reader.c
    resolver.c
    salvage.c
    service.c
    short_syncs.c
    signals.c
    snapshots.c
    tidings.c
    upkeep.c
    zones.c
  USES clusterd_node clusterd_executor clusterd_net clusterd_discovery clusterd_lang)

add_executable(clusterd main.c)
target_compile_definitions(clusterd PRIVATE CLUSTERD_VERSION="${PROJECT_VERSION}")
target_link_libraries(clusterd PRIVATE clusterd_daemon)
install(TARGETS clusterd RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
