# The checker of histories, also for tests of real nodes.
add_library(linear STATIC linear.c linear_search.c linear_text.c)
target_link_libraries(linear PUBLIC clusterd_flags clusterd_base)
target_include_directories(linear PUBLIC ${CMAKE_SOURCE_DIR}/tests)
add_executable(linear-check linear_check.c)
target_link_libraries(linear-check PRIVATE linear)

# A whole cluster on a virtual clock, with disks, a network, calls, workers and clients that fail by a seed.
add_executable(clusterd-sim
  flows.c
  lies.c
  pages.c
  schedule.c
  sim_answers.c
  sim_audit.c
  sim_backlog.c
  sim_bandwidth.c
  sim_bugs.c
  sim_build_tasks.c
  sim_builds.c
  sim_job_bugs.c
  sim_calls.c
  sim_cart.c
  sim_checks.c
  sim_chunks.c
  sim_clients.c
  sim_clock.c
  sim_code.c
  sim_deadlines.c
  sim_deployments.c
  sim_disk.c
  sim_due.c
  sim_faults.c
  sim_file_hosts.c
  sim_files.c
  sim_forks.c
  sim_groups.c
  sim_health.c
  sim_job_checks.c
  sim_jobs.c
  sim_keepers.c
  sim_keys.c
  sim_liveness.c
  sim_load.c
  sim_log.c
  sim_main.c
  sim_machines.c
  sim_mix.c
  sim_net.c
  sim_nodes.c
  sim_operator.c
  sim_paths.c
  sim_placing.c
  sim_plants.c
  sim_projects.c
  sim_queues.c
  sim_replacing.c
  sim_replay.c
  sim_requests.c
  sim_resets.c
  sim_restore.c
  sim_retries.c
  sim_rollouts.c
  sim_scheduler.c
  sim_server.c
  sim_settings.c
  sim_snapshot.c
  sim_step_bugs.c
  sim_step_checks.c
  sim_steps.c
  sim_storage.c
  sim_tasks.c
  sim_tell.c
  sim_told.c
  sim_topic_bugs.c
  sim_topic_checks.c
  sim_topic_watch.c
  sim_topics.c
  sim_upgrade.c
  sim_verdict_bugs.c
  sim_verdicts.c
  sim_volumes.c
  sim_workers.c
  sim_workflow_checks.c
  sim_workflows.c
  sim_room.c
  sim_room_bugs.c
  sim_room_canaries.c
  sim_room_checks.c
  sim_room_people.c
  sim_room_quotas.c
  sim_room_scenes.c
  sim_room_work.c
  simulation.c)
clusterd_precompile(clusterd-sim coordinator/state/machine.h node/node_internal.h EXCEPT sim_scheduler.c)
# Where the system has them as archives, a seed takes 7 % less time than with the shared libraries.
foreach(library sqlite3 protobuf-c)
  find_library(ARCHIVE_${library} lib${library}.a)
  if(ARCHIVE_${library})
    target_link_options(clusterd-sim PRIVATE -Wl,--whole-archive,${ARCHIVE_${library}},--no-whole-archive)
  endif()
endforeach()
target_link_libraries(clusterd-sim PRIVATE clusterd_flags clusterd_node clusterd_stored_files clusterd_faulty_fs faulty_vfs linear checked_log
  PkgConfig::SQLITE PkgConfig::XXHASH m)
# What sim_bugs.c and pages.c come between. Nothing does where calls are optimized across files (-flto): this one is linked without.
target_link_options(clusterd-sim PRIVATE -fno-lto)
foreach(function raft_step configuration_quorum cluster_number replica_applicable node_propose clock_raise clocks_heard
    node_calls_offer code_signal_arrived stops_hold catalog_queue_first catalog_queue_join
    apply_queue_limit catalog_queue_concurrency running_give_turn deadline_set deadline_restart fork_write_call fork_check_retry
    apply_start apply_starts running_is_ending instance_key_check_retry schedule_adopt_retry
    requests_end request_reply redelivery_describe catalog_build_is_used
    apply_project catalog_project_put catalog_project_read projects_turn job_run
    apply_rollout verdict_note_secrets verdict_reset verdict_judge verdict_proof_time job_new_secrets
    request_mentions_ready file_records_propose file_mention_next catalog_file_release_put step_key_compute
    action_respond replicator_written missing_fetch_failed
    dispatch_next apply_control scheduler_job_role fair_queue_remove dispatch_admitted dispatch_note_start process_is_paused
    job_room_derive job_lone_canary job_demand request_before_next_end replacement_decide scheduler_replace restraint_quota
    step_job_assign node_use_choose_ids send_window_size backpressure_admits_bulk
    machine_time_before machine_jumped_since apply_correct_clock catalog_writer_put
    stop_if_unwanted placing_lead placing_effect scheduler_allocated node_use_has_room groups_turn drains_turn periodic_turn
    updates_turn losses_turn placing_lose fences_expiry apply_stop_allocations node_use_set
    place_job step_queue_update scheduler_next placing_turn job_update_share node_gained scheduler_task_waits volumes_stamp catalog_volume_set_stamp
    apply_job_due apply_allocations machine_apply sessions_granted request_shows_secret owned_sweep node_request catalog_recent_find
    machine_topic_turn request_catalog_list request_settled leases_granted lease_clock_grant lease_clock_keep apply_put sqlite3_exec
    sqlite3_deserialize)
  target_link_options(clusterd-sim PRIVATE -Wl,--wrap=${function})
endforeach()
# The linker drops a wrapper that nothing calls, and sim/wrappers misses it.
target_compile_options(clusterd-sim PRIVATE -ffunction-sections)
target_link_options(clusterd-sim PRIVATE -Wl,--gc-sections)
get_target_property(sim_sources clusterd-sim SOURCES)
list(TRANSFORM sim_sources PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
add_test(NAME sim/wrappers COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_wrappers.sh $<TARGET_FILE:clusterd-sim> ${sim_sources})

clusterd_seeds(1 60)
add_test(NAME sim/seeds COMMAND clusterd-sim --nodes 1 --seed ${first_seed} --seeds 60)
add_test(NAME sim/bites COMMAND clusterd-sim --bite 60)
add_test(NAME sim/cluster_bites COMMAND clusterd-sim --nodes 3 --bite 40)
set(limit 600)
if(CLUSTERD_SANITIZE) # which makes each seed take some ten times as long
  set(limit 1800)
endif()
math(EXPR long_limit "3 * ${limit}")
set_tests_properties(sim/seeds sim/bites sim/cluster_bites PROPERTIES TIMEOUT ${long_limit})
# 200 seeds in small parts, so that all cores are busy to the end.
foreach(first RANGE 1 197 4)
  clusterd_seeds(${first} 4)
  add_test(NAME sim/cluster_${first} COMMAND clusterd-sim --nodes 3 --seed ${first_seed} --seeds 4)
  set_tests_properties(sim/cluster_${first} PROPERTIES TIMEOUT ${limit})
endforeach()
add_test(NAME sim/cluster_short COMMAND clusterd-sim --nodes 3 --seed 1 --seeds 3 --seconds 60)
# With this seed, one founder begins with a release that the others refuse.
add_test(NAME sim/too_old COMMAND clusterd-sim --nodes 3 --upgrade --seed 6 --seconds 20)
add_test(NAME sim/all_loads COMMAND clusterd-sim --keys --topics --drains --workflows --requests --retries --jobs --builds
  --projects --deployments --steps --files --room --upgrade --faults all --seconds 60)
add_test(NAME sim/mix COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_mix.sh $<TARGET_FILE:clusterd-sim>)
add_test(NAME sim/operated COMMAND clusterd-sim --nodes 3 --operated --seed 1)
add_test(NAME sim/replacing COMMAND clusterd-sim --replacing --seeds 6)
add_test(NAME sim/replacing_five COMMAND clusterd-sim --replacing --nodes 5 --seeds 2)
add_test(NAME sim/liveness_short COMMAND clusterd-sim --liveness --seeds 10)
clusterd_seeds(11 150)
add_test(NAME sim/liveness COMMAND clusterd-sim --liveness --seed ${first_seed} --seeds 150)
clusterd_seeds(1 50)
add_test(NAME sim/liveness_five COMMAND clusterd-sim --liveness --nodes 5 --seed ${first_seed} --seeds 50)
add_test(NAME sim/liveness_bites COMMAND clusterd-sim --liveness --bite 40)
set_tests_properties(sim/liveness sim/liveness_five sim/liveness_bites PROPERTIES TIMEOUT ${long_limit})
set_tests_properties(sim/cluster_short sim/all_loads sim/operated sim/liveness_short PROPERTIES TIMEOUT ${limit})
add_test(NAME sim/deployments_short COMMAND clusterd-sim --deployments --seconds 40 --seed 1)
# With this seed, an update that does not read a changed secret fails beside an old task that does.
add_test(NAME sim/failed_update COMMAND clusterd-sim --deployments --seconds 20 --seed 71)
clusterd_seeds(1 200)
add_test(NAME sim/deployments COMMAND clusterd-sim --deployments --seconds 20 --seed ${first_seed} --seeds 200)
add_test(NAME sim/deployments_bites COMMAND clusterd-sim --deployments --bite 40)
set_tests_properties(sim/deployments_short PROPERTIES TIMEOUT ${limit})
set_tests_properties(sim/deployments sim/deployments_bites PROPERTIES TIMEOUT ${long_limit})
add_test(NAME sim/files_short COMMAND clusterd-sim --files --seconds 90 --seeds 3)
add_test(NAME sim/files_bites COMMAND clusterd-sim --files --bite 10)
clusterd_seeds(4 100)
add_test(NAME sim/files COMMAND clusterd-sim --files --seconds 90 --seed ${first_seed} --seeds 100)
set_tests_properties(sim/files_short sim/files_bites PROPERTIES TIMEOUT ${limit})
set_tests_properties(sim/files PROPERTIES TIMEOUT ${long_limit})
add_test(NAME sim/steps_short COMMAND clusterd-sim --steps --drains --seconds 40 --seeds 4)
add_test(NAME sim/steps_bites COMMAND clusterd-sim --steps --bite 40)
clusterd_seeds(1 200)
add_test(NAME sim/steps COMMAND clusterd-sim --steps --drains --seconds 40 --seed ${first_seed} --seeds 200)
set_tests_properties(sim/steps_short sim/steps_bites PROPERTIES TIMEOUT ${limit})
set_tests_properties(sim/steps PROPERTIES TIMEOUT ${long_limit})
add_test(NAME sim/room_short COMMAND clusterd-sim --room --seconds 20 --seed 2)
add_test(NAME sim/room_bites COMMAND clusterd-sim --room --bite 40)
clusterd_seeds(1 40)
add_test(NAME sim/room COMMAND clusterd-sim --room --deployments --seconds 90 --seed ${first_seed} --seeds 40)
clusterd_seeds(1 200)
add_test(NAME sim/room_alone COMMAND clusterd-sim --room --seconds 30 --seed ${first_seed} --seeds 200)
set_tests_properties(sim/room_short sim/room_bites PROPERTIES TIMEOUT ${limit})
set_tests_properties(sim/room sim/room_alone PROPERTIES TIMEOUT ${long_limit})
add_test(NAME sim/seeds_short COMMAND clusterd-sim --nodes 1 --seed 61 --seeds 4)
set_tests_properties(sim/cluster_short sim/all_loads sim/seeds_short PROPERTIES COST 100) # the longest of tools/test start first
add_test(NAME sim/says_how_to_replay COMMAND clusterd-sim --seeds 3 --restless --plant quorum-small --tail 0)
set_tests_properties(sim/says_how_to_replay PROPERTIES
  PASS_REGULAR_EXPRESSION "to see it: clusterd-sim --seed [1-3] --restless --plant quorum-small --trace")
add_test(NAME sim/swarm COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_swarm.sh ${CMAKE_SOURCE_DIR}/tools/swarm $<TARGET_FILE:clusterd-sim>)
set_tests_properties(sim/swarm PROPERTIES TIMEOUT ${limit})
add_test(NAME sim/linear_check COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_linear_check.sh $<TARGET_FILE:linear-check>)
