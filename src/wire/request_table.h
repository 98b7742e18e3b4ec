/* The table of requests. wire/request.c takes from a row what servers and clients both need, and node/api/handlers.c takes
 * the rest. The name and the first version of a request come from wire.proto.
 *
 *	X(TYPE, kind, route, permission, blocks, handler, options)
 *
 * wire/request.h explains the kind, the route and `blocks`, which is a function of wire/request.c. The handler is a function
 * below node/api, and the row declares it. The options are members of struct request_handler, and may be empty. */
#ifndef CLUSTERD_WIRE_REQUEST_TABLE_H
#define CLUSTERD_WIRE_REQUEST_TABLE_H

/* clang-format off */
#define REQUEST_TYPES(X) \
	/* Sessions */ \
	X(OPEN_SESSION, CONTROL, LEADER, ANY, never, request_open_session, .via = request_change, .frees_space = true, \
	  .in_namespace = true) \
	X(CLOSE_SESSION, WRITE, LEADER, ANY, never, request_close_session, .frees_space = true, .in_namespace = true) \
	/* A keep-alive is not logged. The leader answers it only after confirming that it still led when the request \
	 * arrived: another leader may have ended the session, or the lease (KEEP_LEASE). */ \
	X(KEEP_SESSION, CONTROL, LEADER, ANY, never, request_keep_session, .via = request_keep_session_arrived, \
	  .in_namespace = true) \
	/* Workflows */ \
	X(REGISTER, WRITE, LEADER, WRITE, never, request_register, \
	  .form = ANSWER_REGISTERED, .audit = {"register", NULL}, .in_namespace = true) \
	X(START, WRITE, LEADER, WRITE, start_blocks, request_start, .starts_work = true, .in_namespace = true) \
	X(START_WITH, WRITE, LEADER, WRITE, start_blocks, request_start, .starts_work = true, .in_namespace = true) \
	X(WAIT, READ, CONSISTENT, READ, always, request_wait_instance, .in_namespace = true) \
	X(CANCEL, WRITE, LEADER, WRITE, never, request_cancel, .in_namespace = true) \
	X(RETRY, WRITE, LEADER, WRITE, never, request_retry, .in_namespace = true) \
	X(FORK, WRITE, LEADER, WRITE, never, request_fork, .starts_work = true, .in_namespace = true) \
	X(PURGE, WRITE, LEADER, ADMIN, never, request_purge, .frees_space = true, .audit = {"workflow purge", NULL}) \
	X(ACKNOWLEDGE_PROBLEM, WRITE, LEADER, WRITE, never, request_acknowledge_problem, \
	  .frees_space = true, .audit = {"problems acknowledge", "subject"}) \
	X(SET_QUEUE_LIMIT, WRITE, LEADER, WRITE, never, request_set_queue_limit, .audit = {"queue limit", "pattern"}, \
	  .in_namespace = true) \
	X(PAUSE_PROCESS, WRITE, LEADER, WRITE, never, request_pause_process, \
	  .frees_space = true, .audit = {"process pause", "name"}, .in_namespace = true) \
	X(EXPLAIN_WORKLOAD, READ, LEADER, VIEW, never, request_explain_workload, .in_namespace = true) \
	X(FIND_WAITING, READ, LEADER, READ, never, request_find_waiting, .in_namespace = true) \
	X(MOVE_INSTANCE, WRITE, LEADER, WRITE, never, request_move_instance, .in_namespace = true) \
	X(SIGNAL, WRITE, LEADER, WRITE, never, request_signal, .in_namespace = true) \
	X(EMIT, WRITE, LEADER, WRITE, never, request_emit, .starts_work = true, .in_namespace = true) \
	X(ASK, WRITE, LEADER, WRITE, ask_blocks, request_ask_instance, .in_namespace = true) \
	X(START_EXTENDED, WRITE, LEADER, WRITE, start_blocks, request_start_extended, .starts_work = true, \
	  .in_namespace = true) \
	X(START_DEBOUNCED, WRITE, LEADER, WRITE, start_blocks, request_start, .starts_work = true, \
	  .in_namespace = true) \
	X(START_MANY, WRITE, LEADER, WRITE, never, request_start, .starts_work = true, .in_namespace = true) \
	X(AWAIT_REPLY, READ, CONSISTENT, READ, ask_blocks, request_await_reply, .in_namespace = true) \
	X(CONTROL, WRITE, LEADER, WRITE, never, request_control, .audit = {"workflow keep", "instance"}, \
	  .in_namespace = true) \
	X(EXPLAIN_INSTANCE, READ, LEADER, READ, never, request_explain_instance, .in_namespace = true) \
	X(READ_JOURNAL, READ, CONSISTENT, READ_OR_WORK, never, request_read_journal, .in_namespace = true) \
	X(APPEND_CHUNKS, WRITE, LEADER, WORK, never, request_append_chunks, .in_namespace = true) \
	X(READ_CHUNKS, READ, CONSISTENT, READ, chunks_block, request_read_chunks, .in_namespace = true) \
	X(LIST_WORKERS, READ, LEADER, READ, never, request_list_workers, .in_namespace = true) \
	X(WATCH, READ, CONSISTENT, VIEW, always, request_watch, .in_namespace = true) \
	X(INSPECT, READ, CONSISTENT, READ, never, request_inspect, .in_namespace = true) \
	/* The catalog */ \
	X(CORRECT_TIME, WRITE, LEADER, ADMIN, never, request_correct_time, \
	  .frees_space = true, .audit = {"time correct", NULL}) \
	X(SET_SETTING, WRITE, LEADER, ADMIN, never, request_set_setting, \
	  .frees_space = true, .audit = {"setting set", "name"}) \
	X(DELETE_NAMESPACE, WRITE, LEADER, ADMIN, never, request_delete_namespace, \
	  .frees_space = true, .audit = {"namespace delete", "name"}) \
	X(QUERY, READ, CONSISTENT, VIEW, never, request_query, .in_namespace = true) \
	X(SAVE_SNAPSHOT, READ, CONSISTENT, ADMIN, never, request_save_snapshot, .audit = {"snapshot save", NULL}) \
	X(CATALOG_LIST, READ, ANY_SERVER, READ, never, request_catalog_list, .in_namespace = true) \
	X(CATALOG_WATCH, READ, ANY_SERVER, READ, always, request_catalog_watch, .in_namespace = true) \
	/* Secrets */ \
	X(PUT_SECRET, WRITE, LEADER, ADMIN, never, request_put_secret, \
	  .intercept = request_seal_secret, .audit = {"secret put", "name"}, .in_namespace = true) \
	X(DELETE_SECRET, WRITE, LEADER, ADMIN, never, request_delete_secret, \
	  .frees_space = true, .audit = {"secret delete", "name"}, .in_namespace = true) \
	X(OPEN_INGRESS_SECRET, READ, THIS_NODE, ADMIN, never, request_open_ingress_secret, ) \
	X(LIST_SECRETS, READ, CONSISTENT, READ, never, request_list_secrets, .in_namespace = true) \
	/* Keys and leases */ \
	X(PUT, WRITE, LEADER, WRITE, never, request_put, .form = ANSWER_WRITTEN, .audit = {TAKE_OVER_ACTION, "key"}, \
	  .in_namespace = true) \
	X(GET, READ, CONSISTENT, READ, never, request_get, .in_namespace = true) \
	X(DELETE_KEY, WRITE, LEADER, WRITE, never, request_delete_key, .form = ANSWER_WRITTEN, .frees_space = true, \
	  .in_namespace = true) \
	X(LIST_KEYS, READ, CONSISTENT, READ, never, request_list_keys, .in_namespace = true) \
	X(WATCH_KEYS, READ, CONSISTENT, READ, always, request_watch_keys, .in_namespace = true) \
	X(TRANSACT, WRITE, LEADER, WRITE, never, request_transact, .form = ANSWER_WRITTEN, .audit = {TAKE_OVER_ACTION, NULL}, \
	  .in_namespace = true) \
	X(GRANT_LEASE, WRITE, LEADER, WRITE, never, request_grant_lease, .form = ANSWER_LEASE, .in_namespace = true) \
	X(KEEP_LEASE, CONTROL, LEADER, WRITE, never, request_keep_lease, .via = request_keep_lease_arrived, \
	  .in_namespace = true) \
	X(REVOKE_LEASE, WRITE, LEADER, WRITE, never, request_revoke_lease, .form = ANSWER_WRITTEN, .frees_space = true, \
	  .in_namespace = true) \
	/* The cluster */ \
	X(STATUS, READ, THIS_NODE, VIEW_OR_WORK, status_blocks, request_status, .via = request_read, \
	  .in_namespace = true) \
	X(MEMBERS, READ, THIS_NODE, VIEW, members_blocks, request_members, .intercept = request_members_forwarded, \
	  .in_namespace = true) \
	X(DIAGNOSE, READ, NAMED_NODE, READ, never, request_local, .service = HOST_DOCTOR) \
	X(CREATE_LOGIN_CODE, CONTROL, THIS_NODE, VIEW, never, request_local, .service = HOST_LOGIN, \
	  .in_namespace = true) \
	X(LIST_SECRET_KEYS, READ, THIS_NODE, READ, never, request_list_secret_keys, .intercept = request_secret_keys_forwarded) \
	X(LEAVE, CONTROL, THIS_NODE, ADMIN, never, request_leave, .audit = {"member leave", NULL}) \
	X(HAND_OVER_FILES, CONTROL, THIS_NODE, ADMIN, never, request_hand_over_files, \
	  .audit = {"member hand over", NULL}) \
	X(LIST_HOLDINGS, READ, LEADER, READ, never, request_list_holdings, ) \
	X(LIST_COPIES, READ, LEADER, READ, never, request_list_copies, .service = HOST_COPIES) \
	X(CHECK_COPIES, READ, NAMED_NODE, ADMIN, never, request_local, .service = HOST_COPIES) \
	X(ADOPT_HOST_PATH, WRITE, LEADER, ADMIN, never, request_change_host_path, .audit = {"host-path adopt", "path"}) \
	X(FORGET_HOST_PATH, WRITE, LEADER, ADMIN, never, request_change_host_path, \
	  .frees_space = true, .audit = {"host-path forget", "path"}) \
	X(FORGET_REPLICA, CONTROL, LEADER, ADMIN, never, request_forget_replica, .audit = {"store forget", "member"}) \
	X(REMOVE, CONTROL, LEADER, ADMIN, never, request_remove, .audit = {"member remove", "member"}) \
	X(PROMOTE, CONTROL, LEADER, ADMIN, never, request_promote, .audit = {"member promote", "member"}) \
	X(TRANSFER, CONTROL, LEADER, ADMIN, never, request_transfer, .audit = {"leader transfer", "member"}) \
	X(SET_ELIGIBLE, WRITE, LEADER, ADMIN, never, request_set_eligible, .audit = {"node disable", "member"}) \
	X(DRAIN_NODE, WRITE, LEADER, ADMIN, never, request_drain_node, .audit = {"node drain", "member"}) \
	/* Tokens and the audit table */ \
	X(CREATE_TOKEN, WRITE, LEADER, ADMIN, never, request_create_token, \
	  .form = ANSWER_TOKENS, .audit = {"token create", "name"}) \
	X(REVOKE_TOKEN, WRITE, LEADER, ADMIN, never, request_revoke_token, \
	  .form = ANSWER_TOKENS, .frees_space = true, .audit = {"token revoke", "name"}) \
	X(LOG_OUT, WRITE, LEADER, VIEW, never, request_log_out, .form = ANSWER_TOKENS, .frees_space = true, \
	  .in_namespace = true) \
	X(LIST_TOKENS, READ, CONSISTENT, READ, never, request_list_tokens, ) \
	X(RECORD_AUDIT, CONTROL, LEADER, NODE, never, request_record_audit, ) \
	/* Links */ \
	X(CREATE_LINK, READ, LEADER, WRITE, never, request_create_link, .in_namespace = true) \
	X(CREATE_CALL_LINK, READ, LEADER, WORK, never, request_create_link, .in_namespace = true) \
	X(CHECK_LINK, READ, CONSISTENT, READ, never, request_check_link, ) \
	X(REVOKE_LINKS, WRITE, LEADER, ADMIN, never, request_revoke_links, \
	  .frees_space = true, .audit = {"link revoke", NULL}, .in_namespace = true) \
	X(GET_LINK_URL, READ, THIS_NODE, READ, never, request_local, .service = HOST_LOGIN, .in_namespace = true) \
	/* Jobs */ \
	X(DISPATCH_JOB, WRITE, LEADER, WRITE, never, request_dispatch_job, \
	  .starts_work = true, .audit = {RESTORE_FILES_ACTION, "name"}, .in_namespace = true) \
	X(SUBMIT_JOB, WRITE, LEADER, WRITE, never, request_submit_job, .intercept = request_seal_submission, .starts_work = true) \
	X(SET_PARTITION, WRITE, LEADER, ADMIN, never, request_set_partition, .audit = {"partition set", "name"}) \
	X(SET_QUOTA, WRITE, LEADER, ADMIN, never, request_set_quota, .audit = {"quota set", "owner"}) \
	X(LIST_QUOTAS, READ, LEADER, VIEW, never, request_list_quotas, ) \
	X(READ_JOB_INPUT, READ, CONSISTENT, ADMIN, never, request_read_job_input, .audit = {"job input", "job"}) \
	X(START_JOB, WRITE, LEADER, WRITE, never, request_start_job, .audit = {"job start", "job"}, \
	  .in_namespace = true) \
	X(PRUNE_JOB, WRITE, LEADER, WRITE, never, request_prune_job, \
	  .frees_space = true, .audit = {"job prune", "name"}, .in_namespace = true) \
	X(APPLY_PROJECT, WRITE, LEADER, WRITE, never, request_project, \
	  .intercept = request_seal_project, .audit = {"compose up", NULL}, .in_namespace = true) \
	X(CHANGE_PROJECT, WRITE, LEADER, WRITE, never, request_project, .audit = {"compose up", NULL}, \
	  .in_namespace = true) \
	X(STOP_JOB, WRITE, LEADER, WRITE, never, request_stop_job, .frees_space = true, .audit = {"job stop", "job"}, \
	  .in_namespace = true) \
	X(SCALE_JOB, WRITE, LEADER, WRITE, never, request_scale_job, \
	  .form = ANSWER_REGISTERED, .audit = {"job scale", "job"}, .in_namespace = true) \
	X(ROLLOUT_JOB, WRITE, LEADER, WRITE, never, request_rollout_job, .audit = {"job rollout", "job"}, \
	  .in_namespace = true) \
	X(CONTROL_SCHEDULE, WRITE, LEADER, WRITE, never, request_control_schedule, .audit = {"job schedule", "job"}, \
	  .in_namespace = true) \
	X(CHANGE_VOLUME, WRITE, LEADER, ADMIN, never, request_change_volume, \
	  .frees_space = true, .audit = {"volume forget", "job"}, .in_namespace = true) \
	X(PLAN_MOVE, READ, LEADER, READ, never, request_plan_move, ) \
	X(MOVE_VOLUMES, WRITE, LEADER, ADMIN, never, request_move_volumes, \
	  .frees_space = true, .audit = {"volume move", "job"}) \
	X(CREATE_VOLUME, WRITE, LEADER, WRITE, never, request_create_volume, .audit = {"volume create", "name"}, \
	  .in_namespace = true) \
	X(PREPARE_VOLUME, CONTROL, NAMED_NODE, WRITE, never, request_prepare_volume, .service = HOST_VOLUMES, \
	  .in_namespace = true) \
	X(CONTINUE_UPLOAD, CONTROL, NAMED_NODE, WRITE, never, request_local, .service = HOST_VOLUMES, \
	  .in_namespace = true) \
	X(MEASURE_VOLUME, READ, NAMED_NODE, READ, never, request_local, .service = HOST_VOLUMES, .in_namespace = true) \
	X(BEGIN_VOLUME, CONTROL, NAMED_NODE, ADMIN, never, request_begin_volume, \
	  .service = HOST_VOLUMES, .frees_space = true, .audit = {"volume measure", "job"}, .in_namespace = true) \
	X(CONTINUE_VOLUME, CONTROL, NAMED_NODE, ADMIN, never, request_local, .service = HOST_VOLUMES, \
	  .in_namespace = true) \
	X(AWAIT_JOB, READ, CONSISTENT, READ, always, request_await_job, .in_namespace = true) \
	X(DESCRIBE_IMAGE, READ, LEADER, WRITE, always, request_describe_image, .in_namespace = true) \
	X(EXPLAIN_JOB, READ, LEADER, VIEW, never, request_explain_job, .in_namespace = true) \
	X(TASK_READY, WRITE, LEADER, WRITE, never, request_task_ready, .in_namespace = true) \
	/* Tasks and programs on one node */ \
	X(READ_OUTPUT, READ, NAMED_NODE, READ, never, request_local, .service = HOST_OUTPUT, .in_namespace = true) \
	X(READ_LOGS, READ, NAMED_NODE, READ, never, request_local, .service = HOST_LOGS, .in_namespace = true) \
	X(FETCH_STEP, CONTROL, NAMED_NODE, ADMIN, never, request_local, \
	  .service = HOST_VOLUMES, .audit = {"workflow recreate --kept", NULL}) \
	X(FETCH_TASK_FILES, CONTROL, NAMED_NODE, WRITE, never, request_local, .service = HOST_VOLUMES, \
	  .in_namespace = true) \
	X(DELETE_TASK_FILES, CONTROL, NAMED_NODE, WRITE, never, request_local, \
	  .service = HOST_VOLUMES, .frees_space = true, .audit = {"job files --delete", "job"}, .in_namespace = true) \
	X(READ_USAGE, READ, NAMED_NODE, READ, never, request_local, .service = HOST_LOGS) \
	X(FIND_FILE, READ, THIS_NODE, READ_OR_WORK, never, request_local, .service = HOST_FILES, .in_namespace = true) \
	X(CLAIM_FILE, WRITE, LEADER, WORK, never, request_claim_file, .in_namespace = true) \
	X(RECORD_FILES, CONTROL, LEADER, NODE, never, request_record_files, ) \
	X(FORGET_FILE, WRITE, LEADER, ADMIN, never, request_forget_file, \
	  .frees_space = true, .audit = {"file forget", "hash"}) \
	X(OPEN_FILE, READ, CONSISTENT, READ_OR_WORK, never, request_open_file, .in_namespace = true) \
	X(BEGIN_EXEC, CONTROL, NAMED_NODE, ADMIN, never, request_local, \
	  .service = HOST_EXEC, .audit = {"allocation exec", "allocation"}, .in_namespace = true) \
	X(CONTINUE_EXEC, CONTROL, NAMED_NODE, ADMIN, never, request_local, .service = HOST_EXEC, .in_namespace = true) \
	X(ATTACH_TASK, CONTROL, NAMED_NODE, WRITE, never, request_local, .service = HOST_EXEC, .in_namespace = true) \
	X(SIGNAL_TASK, CONTROL, NAMED_NODE, WRITE, never, request_local, \
	  .service = HOST_OUTPUT, .audit = {"task signal", "allocation"}, .in_namespace = true) \
	X(LIST_PROCESSES, READ, NAMED_NODE, ADMIN, never, request_local, \
	  .service = HOST_OUTPUT, .audit = {"task top", "allocation"}, .in_namespace = true) \
	X(CALL_SERVICE, CONTROL, THIS_NODE, ADMIN, never, request_local, \
	  .service = HOST_EXTENSIONS, .intercept = request_resumes_store_too_late, .audit = {"extension load", NULL}) \
	X(UPLOAD_PROGRAM, CONTROL, THIS_NODE, WORK, never, request_local, .service = HOST_FILES, .in_namespace = true) \
	X(KEEP_PROGRAM, CONTROL, NAMED_NODE, WRITE, never, request_local, .service = HOST_FILES, .in_namespace = true) \
	X(READ_PROGRAM, READ, NAMED_NODE, READ_OR_WORK, never, request_local, .service = HOST_FILES, \
	  .in_namespace = true) \
	/* Topics */ \
	X(PUBLISH, WRITE, LEADER, WRITE, never, request_publish, .form = ANSWER_PUBLISHED, .in_namespace = true) \
	X(UNPUBLISH, WRITE, LEADER, WRITE, never, request_unpublish, .frees_space = true, .in_namespace = true) \
	X(SUBSCRIBE, WRITE, LEADER, READ, never, request_subscribe, \
	  .form = ANSWER_SUBSCRIBED, .intercept = request_catalog_topic, .in_namespace = true) \
	X(UNSUBSCRIBE, WRITE, LEADER, READ, never, request_unsubscribe, .frees_space = true, .in_namespace = true) \
	X(LOOKUP_TOPIC, READ, CONSISTENT, READ, lookup_blocks, request_lookup_topic, \
	  .intercept = request_catalog_topic, .in_namespace = true) \
	X(GET_PUBLICATION_KEYS, READ, THIS_NODE, WRITE, never, request_get_publication_keys, .in_namespace = true) \
	X(GET_STREAM_TICKET, READ, THIS_NODE, READ, never, request_get_stream_ticket, .in_namespace = true) \
	X(GET_SERVICE_TICKET, READ, THIS_NODE, WRITE, never, request_get_service_ticket, .in_namespace = true) \
	X(AWAIT_PUBLISHERS, READ, LEADER, READ, always, request_await_publishers, .in_namespace = true) \
	X(WATCH_TOPIC, READ, CONSISTENT, READ, always, request_watch_topic, .in_namespace = true)
/* clang-format on */

#endif
