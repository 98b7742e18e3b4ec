/* The table of requests. A row is the whole description of a request: where it is served, who may send it, what its
 * fields name, and how it is audited. wire/request.c takes from a row what servers and clients both need, and
 * node/api/handlers.c takes the rest. An HTTP route has the access of the request that it sends. The name and the first
 * version of a request come from wire.proto.
 *
 *	X(TYPE, kind, route, permission, reach, tokens, blocks, handler, (fields), options)
 *
 * wire/request.h explains the kind, the route, the reach, the tokens and `blocks`, which is a function of wire/request.c.
 * The handler is a function below node/api, and the row declares it. The options are members of struct request_handler,
 * and may be empty. They name the functions of node/api/request_checks.h, which limit what a token may ask for.
 *
 * The fields say what each string and each unsigned 64-bit integer of the body holds, except times (NAME_ms, NAME_us).
 * NAME(a, b.c) gives the kind FIELD_NAME to the field `a`, and to `c` of the message in `b`. Besides the kinds of enum
 * field_kind, there are these two:
 *
 *	CHECKED  The field can refer to something in another namespace, and the code that serves the request prevents that.
 *	PLAIN    The field is a value, or names something that is in no namespace.
 *
 * The first row that uses a message decides its fields. proto/request_fields.cmake reads the decisions, and fails the
 * build if a request has no row or a field has no decision. */
#ifndef CLUSTERD_WIRE_REQUEST_TABLE_H
#define CLUSTERD_WIRE_REQUEST_TABLE_H

/* clang-format off */
/* These are the fields that a request has besides its body. */
#define REQUEST_COMMON_FIELDS \
	(TEXT(idempotency_key, parts.name) PATTERNS(parts.scope) CHECKED(session, namespace_name) PLAIN(sequence, \
	 answered_below, fingerprint, traceparent, caller.name, caller.allocation, caller.keys, caller.job, \
	 caller.user, caller.group))

#define START_CHECKS .scope = scope_check_start, .scope_admits = scope_may_start, .person = person_check_start

#define REQUEST_TYPES(X) \
	/* Sessions */ \
	X(OPEN_SESSION, CONTROL, LEADER, ANY, NAMESPACE, FOR_SCOPES | FOR_PERSON, never, request_open_session, \
	  (CHECKED(allocation)), .via = request_change, .frees_space = true) \
	X(CLOSE_SESSION, WRITE, LEADER, ANY, NAMESPACE, FOR_SCOPES | FOR_PERSON, never, request_close_session, (), \
	  .frees_space = true) \
	/* A keep-alive is not logged. The leader answers it only after confirming that it still led when the request \
	 * arrived: another leader may have ended the session, or the lease (KEEP_LEASE). */ \
	X(KEEP_SESSION, CONTROL, LEADER, ANY, NAMESPACE, FOR_SCOPES | FOR_PERSON, never, request_keep_session, (), \
	  .via = request_keep_session_arrived) \
	/* Workflows */ \
	X(REGISTER, WRITE, LEADER, WRITE, NAMESPACE, FOR_WORKERS | FOR_SOME_ROUTES | FOR_PIPELINE, never, \
	  request_register, (TEXT(project.name) NAME(secrets.name) CHECKED(attachments.hash, project.services, \
	  project.remove, project.recreate, project.volumes, project.awaited, abandon_volumes, \
	  project.volume_check.abandoned, project.volume_check.renewed, project.volume_check.dropped) \
	  PLAIN(files.path, attachments.path, commit, project.expected, project.revert_to)), \
	  .intercept = request_define_own_jobs, .form = ANSWER_REGISTERED, \
	  .audit = {"register", NULL, "run_jobs", "job run"}, \
	  .scope = scope_check_declaration, .person = person_check_register, .job_part = job_part_register) \
	X(START, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE | FOR_LINK, start_blocks, request_start, \
	  (NAME(process) TEXT(key, queue) PLAIN(words, labels, signal, signal_key, rerun)), .starts_work = true, \
	  START_CHECKS, .link = link_allows_start) \
	X(START_WITH, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, start_blocks, request_start, (), \
	  .starts_work = true, START_CHECKS) \
	X(WAIT, READ, CONSISTENT, READ, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, always, request_wait_instance, \
	  (INSTANCE(instance))) \
	X(CANCEL, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, never, request_cancel, \
	  (INSTANCE(instance))) \
	X(RETRY, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, never, request_retry, \
	  (INSTANCE(instance))) \
	X(FORK, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, never, request_fork, \
	  (INSTANCE(instance)), .starts_work = true, .scope_admits = scope_may_fork) \
	X(PURGE, WRITE, LEADER, ADMIN, CLUSTER, FOR_ROLES, never, request_purge, (), .frees_space = true, \
	  .audit = {"workflow purge", NULL}) \
	X(ACKNOWLEDGE_PROBLEM, WRITE, LEADER, WRITE, NAMESPACE, FOR_ROLES, never, request_acknowledge_problem, \
	  (TEXT(subject) PLAIN(kind)), .frees_space = true, .audit = {"problems acknowledge", "subject"}, \
	  .cluster_part = cluster_part_problem) \
	X(SET_QUEUE_LIMIT, WRITE, LEADER, WRITE, NAMESPACE, FOR_PIPELINE, never, request_set_queue_limit, \
	  (TEXT(pattern)), .audit = {"queue limit", "pattern"}) \
	X(PAUSE_PROCESS, WRITE, LEADER, WRITE, NAMESPACE, FOR_PIPELINE, never, request_pause_process, (NAME(name)), \
	  .frees_space = true, .audit = {"process resume", "name", "paused", "process pause"}) \
	/* The handlers of this and of EXPLAIN_JOB tell a person only the kind of reason for other people's work. */ \
	X(EXPLAIN_WORKLOAD, READ, LEADER, VIEW, NAMESPACE, FOR_PERSON, never, request_explain_workload, ()) \
	/* Its handler leaves out the instances that a scope lacks. */ \
	X(FIND_WAITING, READ, LEADER, READ, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, never, request_find_waiting, \
	  (PLAIN(reason))) \
	X(MOVE_INSTANCE, WRITE, LEADER, WRITE, NAMESPACE, FOR_ROLES, never, request_move_instance, \
	  (INSTANCE(instance))) \
	X(SIGNAL, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE | FOR_LINK, never, request_signal, \
	  (INSTANCE(instance) TEXT(instance_key) PLAIN(name, key)), .link = link_allows_signal) \
	/* Its handler compares the event with the patterns of the token or of its job. */ \
	X(EMIT, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS, never, request_emit, \
	  (NAME(name) PLAIN(key) CHECKED(again)), .starts_work = true) \
	/* The handlers of this and of AWAIT_REPLY check that a scope has the instance of a key or of a request. */ \
	X(ASK, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, ask_blocks, request_ask_instance, (), \
	  .may_name_no_instance = true) \
	X(START_EXTENDED, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, start_blocks, \
	  request_start_extended, (), .starts_work = true, START_CHECKS) \
	X(START_DEBOUNCED, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, start_blocks, request_start, \
	  (), .starts_work = true, START_CHECKS) \
	X(START_MANY, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, never, request_start, (), \
	  .starts_work = true, START_CHECKS) \
	X(AWAIT_REPLY, READ, CONSISTENT, READ, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, ask_blocks, \
	  request_await_reply, (REQUEST(request))) \
	X(CONTROL, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, never, request_control, \
	  (INSTANCE(instance)), .audit = {"workflow keep", "instance", .choose = audit_unknown_action}, \
	  .scope_admits = scope_may_control) \
	X(EXPLAIN_INSTANCE, READ, LEADER, READ, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, never, \
	  request_explain_instance, (INSTANCE(instance)), .scope_admits = scope_may_explain) \
	/* A worker needs the receipt of a call for this, for APPEND_CHUNKS and for CREATE_CALL_LINK. */ \
	X(READ_JOURNAL, READ, CONSISTENT, READ_OR_WORK, NAMESPACE, FOR_SCOPES, never, request_read_journal, \
	  (INSTANCE(instance) PLAIN(after, worker, attempt, receipt, parameters))) \
	X(APPEND_CHUNKS, WRITE, LEADER, WORK, NAMESPACE, FOR_WORKERS, never, request_append_chunks, \
	  (INSTANCE(batches.instance) PLAIN(worker, batches.attempt, batches.receipt, batches.seq, batches.offset, \
	  batches.stream))) \
	X(READ_CHUNKS, READ, CONSISTENT, READ, NAMESPACE, FOR_CLIENTS | FOR_LINK, chunks_block, request_read_chunks, \
	  (INSTANCE(instance) PLAIN(stream, after)), .link = link_allows_chunks) \
	X(LIST_WORKERS, READ, LEADER, READ, NAMESPACE, FOR_ROLES, never, request_list_workers, ()) \
	X(WATCH, READ, CONSISTENT, VIEW, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, always, request_watch, \
	  (INSTANCE(instance) PLAIN(after)), .scope = scope_check_watch, .may_name_no_instance = true, \
	  .person = person_check_watch, .cluster_part = cluster_part_watch) \
	X(INSPECT, READ, CONSISTENT, READ, NAMESPACE, FOR_SCOPES | FOR_SOME_ROUTES | FOR_PIPELINE, never, \
	  request_inspect, (NAME(process.name, graph.name) INSTANCE(instance.instance, call.instance) \
	  PLAIN(graph.format, call.attachment)), .scope = scope_check_inspect) \
	/* The catalog */ \
	X(CORRECT_TIME, WRITE, LEADER, ADMIN, CLUSTER, FOR_ROLES, never, request_correct_time, (), \
	  .frees_space = true, .audit = {"time correct", NULL}) \
	X(SKIP_TIME, WRITE, LEADER, ADMIN, CLUSTER, FOR_ROLES, never, request_skip_time, (), \
	  .audit = {"time skip", NULL}) \
	X(SET_SETTING, WRITE, LEADER, ADMIN, CLUSTER, FOR_ROLES, never, request_set_setting, (PLAIN(name, value)), \
	  .frees_space = true, .audit = {"setting set", "name"}) \
	X(DELETE_NAMESPACE, WRITE, LEADER, ADMIN, NAMESPACE, FOR_ROLES, never, request_delete_namespace, \
	  (CHECKED(name)), .frees_space = true, .audit = {"namespace delete", "name"}) \
	X(QUERY, READ, CONSISTENT, VIEW, NAMESPACE, \
	  FOR_CLIENTS | FOR_SOME_ROUTES | FOR_PERSON | FOR_GROUP | FOR_LINK, never, request_query, \
	  (CHECKED(sql) PLAIN(parameters, parameter_types)), .scope = scope_check_query, .link = link_allows_query) \
	X(SAVE_SNAPSHOT, READ, CONSISTENT, ADMIN, CLUSTER, FOR_ROLES, never, request_save_snapshot, (), \
	  .audit = {"snapshot save", NULL}) \
	X(CATALOG_LIST, READ, ANY_SERVER, READ, NAMESPACE, FOR_ROLES, never, request_catalog_list, \
	  (CHECKED(table) PLAIN(after))) \
	X(CATALOG_WATCH, READ, ANY_SERVER, READ, NAMESPACE, FOR_ROLES, always, request_catalog_watch, \
	  (CHECKED(tables) PLAIN(from))) \
	/* Secrets */ \
	X(PUT_SECRET, WRITE, LEADER, ADMIN, NAMESPACE, FOR_PIPELINE, never, request_put_secret, (NAME(name)), \
	  .intercept = request_seal_secret, .audit = {"secret put", "name"}, .cluster_part = cluster_part_secret) \
	X(DELETE_SECRET, WRITE, LEADER, ADMIN, NAMESPACE, FOR_PIPELINE, never, request_delete_secret, (NAME(name)), \
	  .frees_space = true, .audit = {"secret delete", "name"}, .cluster_part = cluster_part_secret) \
	X(OPEN_INGRESS_SECRET, READ, THIS_NODE, ADMIN, CLUSTER, FOR_ROLES, never, request_open_ingress_secret, \
	  (PLAIN(name))) \
	X(LIST_SECRETS, READ, CONSISTENT, READ, NAMESPACE, FOR_PIPELINE, never, request_list_secrets, ()) \
	/* Keys and leases */ \
	X(PUT, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS, never, request_put, \
	  (TEXT(key) LEASE(lease) PLAIN(version)), .form = ANSWER_WRITTEN, \
	  .audit = {TAKE_OVER_ACTION, "key", .choose = audit_put}, .scope = scope_check_written_key, \
	  .scope_admits = scope_owns_leases) \
	X(GET, READ, CONSISTENT, READ, NAMESPACE, FOR_CLIENTS, never, request_get, (TEXT(key)), \
	  .scope = scope_check_get) \
	X(DELETE_KEY, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS, never, request_delete_key, \
	  (TEXT(key) PLAIN(version)), .form = ANSWER_WRITTEN, .frees_space = true, .scope = scope_check_written_key) \
	X(LIST_KEYS, READ, CONSISTENT, READ, NAMESPACE, FOR_CLIENTS, never, request_list_keys, \
	  (PREFIX(prefix) TEXT(after)), .scope = scope_check_list) \
	X(WATCH_KEYS, READ, CONSISTENT, READ, NAMESPACE, FOR_CLIENTS, always, request_watch_keys, \
	  (TEXT(key) PLAIN(from)), .scope = scope_check_key) \
	X(TRANSACT, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS, never, request_transact, \
	  (TEXT(comparisons.key, writes.key) LEASE(writes.lease) PLAIN(comparisons.version)), .form = ANSWER_WRITTEN, \
	  .audit = {TAKE_OVER_ACTION, NULL, .choose = audit_transaction}, .scope = scope_check_transaction, \
	  .scope_admits = scope_owns_leases) \
	/* A job's task may create neither a lease nor a link, because it would belong to the task and not to the job. */ \
	X(GRANT_LEASE, WRITE, LEADER, WRITE, NAMESPACE, FOR_APP, never, request_grant_lease, \
	  (PREFIX(owner) CHECKED(allocation)), .form = ANSWER_LEASE, .scope = scope_check_lease) \
	X(KEEP_LEASE, CONTROL, LEADER, WRITE, NAMESPACE, FOR_CLIENTS, never, request_keep_lease, (LEASE(lease)), \
	  .via = request_keep_lease_arrived, .scope = scope_check_lease, .scope_admits = scope_owns_leases) \
	X(REVOKE_LEASE, WRITE, LEADER, WRITE, NAMESPACE, FOR_CLIENTS, never, request_revoke_lease, (LEASE(lease)), \
	  .form = ANSWER_WRITTEN, .frees_space = true, .scope = scope_check_lease, .scope_admits = scope_owns_leases) \
	/* The cluster */ \
	/* The cluster's id tells a task whether a restore has brought its keys back. */ \
	X(STATUS, READ, THIS_NODE, VIEW_OR_WORK, NAMESPACE, FOR_APP_TASK | FOR_SOME_ROUTES | FOR_PERSON | FOR_GROUP, \
	  status_blocks, request_status, (PLAIN(seen)), .via = request_read) \
	X(MEMBERS, READ, THIS_NODE, VIEW, NAMESPACE, FOR_PERSON, members_blocks, request_members, (PLAIN(seen)), \
	  .intercept = request_members_forwarded, .person = person_check_members, \
	  .cluster_part = cluster_part_backups) \
	X(DIAGNOSE, READ, NAMED_NODE, READ, CLUSTER, FOR_ROLES, never, request_local, (PLAIN(node, member)), \
	  .service = HOST_DOCTOR) \
	X(CREATE_LOGIN_CODE, CONTROL, THIS_NODE, VIEW, NAMESPACE, FOR_ROLES, never, request_local, (), \
	  .service = HOST_LOGIN) \
	X(LIST_SECRET_KEYS, READ, THIS_NODE, READ, CLUSTER, FOR_ROLES, never, request_list_secret_keys, (), \
	  .intercept = request_secret_keys_forwarded) \
	X(LEAVE, CONTROL, THIS_NODE, ADMIN, CLUSTER, FOR_ROLES, never, request_leave, (), \
	  .audit = {"member leave", NULL}) \
	X(HAND_OVER_FILES, CONTROL, THIS_NODE, ADMIN, CLUSTER, FOR_ROLES, never, request_hand_over_files, (), \
	  .audit = {"member hand over", NULL, .choose = audit_hand_over}) \
	X(LIST_HOLDINGS, READ, LEADER, READ, CLUSTER, FOR_ROLES, never, request_list_holdings, (PLAIN(member))) \
	X(LIST_COPIES, READ, LEADER, READ, CLUSTER, FOR_ROLES, never, request_list_copies, (), \
	  .service = HOST_COPIES) \
	X(CHECK_COPIES, READ, NAMED_NODE, ADMIN, CLUSTER, FOR_ROLES, never, request_local, (PLAIN(node, index)), \
	  .service = HOST_COPIES) \
	X(ADOPT_HOST_PATH, WRITE, LEADER, ADMIN, ANYWHERE, FOR_ROLES, never, request_change_host_path, \
	  (PLAIN(member, path)), .audit = {"host-path adopt", "path"}) \
	X(FORGET_HOST_PATH, WRITE, LEADER, ADMIN, ANYWHERE, FOR_ROLES, never, request_change_host_path, (), \
	  .frees_space = true, .audit = {"host-path forget", "path"}) \
	X(FORGET_REPLICA, CONTROL, LEADER, ADMIN, CLUSTER, FOR_ROLES, never, request_forget_replica, (PLAIN(member)), \
	  .audit = {"store forget", "member"}) \
	X(REMOVE, CONTROL, LEADER, ADMIN, CLUSTER, FOR_ROLES, never, request_remove, (PLAIN(member)), \
	  .audit = {"member remove", "member"}) \
	X(PROMOTE, CONTROL, LEADER, ADMIN, CLUSTER, FOR_ROLES, never, request_promote, (PLAIN(member, instead_of)), \
	  .audit = {"member promote", "member"}) \
	X(TRANSFER, CONTROL, LEADER, ADMIN, CLUSTER, FOR_ROLES, never, request_transfer, (PLAIN(member, from)), \
	  .audit = {"leader transfer", "member"}) \
	X(SET_ELIGIBLE, WRITE, LEADER, ADMIN, CLUSTER, FOR_ROLES, never, request_set_eligible, (PLAIN(member)), \
	  .audit = {"node disable", "member", "eligible", "node enable"}) \
	X(DRAIN_NODE, WRITE, LEADER, ADMIN, CLUSTER, FOR_ROLES, never, request_drain_node, (PLAIN(member)), \
	  .audit = {"node drain", "member", "cancel", "node drain cancel"}) \
	/* Tokens and the audit table */ \
	X(CREATE_TOKEN, WRITE, LEADER, ADMIN, ANYWHERE, FOR_ROLES, never, request_create_token, \
	  (PATTERNS(workflows) TEXT(keys) PLAIN(name, role, user)), .form = ANSWER_TOKENS, \
	  .audit = {"token create", "name"}, .creates_namespace = true) \
	X(REVOKE_TOKEN, WRITE, LEADER, ADMIN, ANYWHERE, FOR_ROLES, never, request_revoke_token, (PLAIN(name)), \
	  .form = ANSWER_TOKENS, .frees_space = true, .audit = {"token revoke", "name"}) \
	X(LOG_OUT, WRITE, LEADER, VIEW, NAMESPACE, FOR_ROLES, never, request_log_out, (), .form = ANSWER_TOKENS, \
	  .frees_space = true) \
	X(LIST_TOKENS, READ, CONSISTENT, READ, CLUSTER, FOR_ROLES, never, request_list_tokens, ()) \
	X(RECORD_AUDIT, CONTROL, LEADER, NODE, CLUSTER, FOR_ROLES, never, request_record_audit, \
	  (PLAIN(token, action, object))) \
	/* Links */ \
	X(CREATE_LINK, READ, LEADER, WRITE, NAMESPACE, FOR_APP, never, request_create_link, \
	  (INSTANCE(instance) NAME(workflow) PLAIN(signal, key, worker, attempt, receipt)), \
	  .scope = scope_check_link) \
	X(CREATE_CALL_LINK, READ, LEADER, WORK, NAMESPACE, FOR_WORKERS, never, request_create_link, ()) \
	X(CHECK_LINK, READ, CONSISTENT, READ, CLUSTER, FOR_LINK, never, request_check_link, ()) \
	X(REVOKE_LINKS, WRITE, LEADER, ADMIN, NAMESPACE, FOR_ROLES, never, request_revoke_links, \
	  (INSTANCE(instance) NAME(workflow) CHECKED(link, issuer)), .frees_space = true, \
	  .audit = {"link revoke", NULL}, .cluster_part = cluster_part_links) \
	X(GET_LINK_URL, READ, THIS_NODE, READ, NAMESPACE, FOR_APP, never, request_local, (), .service = HOST_LOGIN) \
	/* Jobs */ \
	X(DISPATCH_JOB, WRITE, LEADER, WRITE, NAMESPACE, FOR_ROLES, never, request_dispatch_job, \
	  (NAME(name) TEXT(key) PLAIN(words)), .starts_work = true, \
	  .audit = {RESTORE_FILES_ACTION, "name", .choose = audit_dispatch}, .job_part = job_part_dispatch) \
	/* Its handler makes a personal token's user the owner. */ \
	X(SUBMIT_JOB, WRITE, LEADER, WRITE, STORED, FOR_PERSON, never, request_submit_job, \
	  (PLAIN(owner, label, settings)), .intercept = request_seal_submission, .starts_work = true, \
	  .is_open_to_default = true, .job_part = job_part_change) \
	X(SET_PARTITION, WRITE, LEADER, ADMIN, CLUSTER, FOR_ROLES, never, request_set_partition, (PLAIN(name, tag)), \
	  .audit = {"partition set", "name", "remove", "partition delete"}) \
	X(SET_QUOTA, WRITE, LEADER, ADMIN, CLUSTER, FOR_ROLES, never, request_set_quota, (PLAIN(owner)), \
	  .audit = {"quota set", "owner", "remove", "quota delete"}) \
	X(LIST_QUOTAS, READ, LEADER, VIEW, NAMESPACE, FOR_PERSON, never, request_list_quotas, ()) \
	X(READ_JOB_INPUT, READ, CONSISTENT, ADMIN, CLUSTER, FOR_PERSON, never, request_read_job_input, (PLAIN(job)), \
	  .audit = {"job input", "job", .choose = audit_job_input}, .person = person_check_job) \
	X(START_JOB, WRITE, LEADER, WRITE, NAMESPACE, FOR_PERSON, never, request_start_job, \
	  (NAME(job) PLAIN(settings)), .audit = {"job start", "job"}, .person = person_check_retry, \
	  .job_part = job_part_change) \
	X(PRUNE_JOB, WRITE, LEADER, WRITE, NAMESPACE, FOR_ROLES, never, request_prune_job, (NAME(name)), \
	  .frees_space = true, .audit = {"job prune", "name"}, .job_part = job_part_change) \
	X(APPLY_PROJECT, WRITE, LEADER, WRITE, NAMESPACE, FOR_ROLES, never, request_project, (), \
	  .intercept = request_seal_project, .audit = {"compose up", NULL, .choose = audit_project}, \
	  .job_part = job_part_change) \
	X(CHANGE_PROJECT, WRITE, LEADER, WRITE, NAMESPACE, FOR_ROLES, never, request_project, (), \
	  .audit = {"compose up", NULL}, .job_part = job_part_change) \
	X(STOP_JOB, WRITE, LEADER, WRITE, NAMESPACE, FOR_PERSON, never, request_stop_job, (JOB(job)), \
	  .frees_space = true, .audit = {"job stop", "job"}, .person = person_check_job, \
	  .job_part = job_part_change) \
	X(SCALE_JOB, WRITE, LEADER, WRITE, NAMESPACE, FOR_ROLES, never, request_scale_job, (JOB(job)), \
	  .form = ANSWER_REGISTERED, .audit = {"job scale", "job"}, .job_part = job_part_change) \
	X(ROLLOUT_JOB, WRITE, LEADER, WRITE, NAMESPACE, FOR_ROLES, never, request_rollout_job, (JOB(job) PLAIN(env)), \
	  .audit = {"job rollout", "job"}, .job_part = job_part_change) \
	X(CONTROL_SCHEDULE, WRITE, LEADER, WRITE, NAMESPACE, FOR_PERSON, never, request_control_schedule, \
	  (JOB(job) PLAIN(settings)), .audit = {"job schedule", "job"}, .person = person_check_schedule, \
	  .job_part = job_part_change) \
	X(CHANGE_VOLUME, WRITE, LEADER, ADMIN, NAMESPACE, FOR_ROLES, never, request_change_volume, \
	  (NAME(job, name) PLAIN(move_to, stamp)), .frees_space = true, .audit = {"volume forget", "job"}) \
	X(PLAN_MOVE, READ, LEADER, READ, STORED, FOR_ROLES, never, request_plan_move, (PLAIN(job, name, to))) \
	X(MOVE_VOLUMES, WRITE, LEADER, ADMIN, STORED, FOR_ROLES, never, request_move_volumes, \
	  (NAME(job) PLAIN(id, to)), .frees_space = true, .audit = {"volume move", "job"}) \
	X(CREATE_VOLUME, WRITE, LEADER, WRITE, NAMESPACE, FOR_ROLES, never, request_create_volume, (), \
	  .audit = {"volume create", "name"}) \
	X(PREPARE_VOLUME, CONTROL, NAMED_NODE, WRITE, NAMESPACE, FOR_ROLES, never, request_prepare_volume, \
	  (NAME(job, name, user, other) CHECKED(host_path) PLAIN(node, import, stamp)), .service = HOST_VOLUMES, \
	  .cluster_part = cluster_part_host_files) \
	X(CONTINUE_UPLOAD, CONTROL, NAMED_NODE, WRITE, NAMESPACE, FOR_ROLES, never, request_local, \
	  (CHECKED(transfer) PLAIN(node, offset)), .service = HOST_VOLUMES) \
	X(MEASURE_VOLUME, READ, NAMED_NODE, READ, NAMESPACE, FOR_ROLES, never, request_local, (), \
	  .service = HOST_VOLUMES, .cluster_part = cluster_part_host_files) \
	X(BEGIN_VOLUME, CONTROL, NAMED_NODE, ADMIN, NAMESPACE, FOR_ROLES, never, request_begin_volume, (), \
	  .service = HOST_VOLUMES, .frees_space = true, .audit = {"volume measure", "job"}, \
	  .cluster_part = cluster_part_host_files) \
	X(CONTINUE_VOLUME, CONTROL, NAMED_NODE, ADMIN, NAMESPACE, FOR_ROLES, never, request_local, (), \
	  .service = HOST_VOLUMES) \
	X(AWAIT_JOB, READ, CONSISTENT, READ, NAMESPACE, FOR_PERSON | FOR_TASK, always, request_await_job, (JOB(job)), \
	  .person = person_check_job) \
	X(DESCRIBE_IMAGE, READ, LEADER, WRITE, NAMESPACE, FOR_ROLES, always, request_describe_image, \
	  (NAME(secret, jobs) PLAIN(name)), .job_part = job_part_image) \
	X(EXPLAIN_JOB, READ, LEADER, VIEW, NAMESPACE, FOR_PERSON, never, request_explain_job, (JOB(job))) \
	X(TASK_READY, WRITE, LEADER, WRITE, NAMESPACE, FOR_TASK, never, request_task_ready, (ALLOCATION(allocation))) \
	/* Tasks and programs on one node */ \
	X(READ_OUTPUT, READ, NAMED_NODE, READ, NAMESPACE, FOR_PERSON | FOR_TASK, never, request_local, \
	  (NAME(prepared_of_job) CHECKED(allocation, usage_of_job) PLAIN(node, lines.text)), .service = HOST_OUTPUT) \
	X(READ_LOGS, READ, NAMED_NODE, READ, NAMESPACE, FOR_CLIENTS | FOR_PIPELINE, never, request_local, \
	  (INSTANCE(instance) PLAIN(node, after)), .service = HOST_LOGS) \
	X(FETCH_STEP, CONTROL, NAMED_NODE, ADMIN, CLUSTER, FOR_ROLES, never, request_local, (PLAIN(node, instance)), \
	  .service = HOST_VOLUMES, .audit = {"workflow recreate --kept", NULL}) \
	X(FETCH_TASK_FILES, CONTROL, NAMED_NODE, WRITE, NAMESPACE, FOR_ROLES, never, request_local, \
	  (CHECKED(allocation) PLAIN(node)), .service = HOST_VOLUMES) \
	X(DELETE_TASK_FILES, CONTROL, NAMED_NODE, WRITE, NAMESPACE, FOR_ROLES, never, request_local, \
	  (CHECKED(job, allocations) PLAIN(node)), .service = HOST_VOLUMES, .frees_space = true, \
	  .audit = {"job files --delete", "job"}) \
	X(READ_USAGE, READ, NAMED_NODE, READ, NAMESPACE, FOR_ROLES, never, request_local, \
	  (NAME(job) PLAIN(node, node_name)), .service = HOST_LOGS) \
	/* scope_files.c checks which files a scope may find, claim, open and read. */ \
	X(FIND_FILE, READ, THIS_NODE, READ_OR_WORK, NAMESPACE, FOR_SCOPES | FOR_PIPELINE, never, request_local, \
	  (CHECKED(hash) PLAIN(proof)), .service = HOST_FILES) \
	X(CLAIM_FILE, WRITE, LEADER, WORK, NAMESPACE, FOR_SCOPES | FOR_PIPELINE, never, request_claim_file, \
	  (CHECKED(hash) PLAIN(proof))) \
	X(RECORD_FILES, CONTROL, LEADER, NODE, CLUSTER, FOR_ROLES, never, request_record_files, \
	  (PLAIN(hashes, sizes))) \
	X(FORGET_FILE, WRITE, LEADER, ADMIN, CLUSTER, FOR_ROLES, never, request_forget_file, (PLAIN(hash)), \
	  .frees_space = true, .audit = {"file forget", "hash"}) \
	X(OPEN_FILE, READ, CONSISTENT, READ_OR_WORK, NAMESPACE, FOR_SCOPES | FOR_PIPELINE, never, request_open_file, \
	  (CHECKED(hash))) \
	/* An agent has no catalog, so for the requests about one task, that task's node checks its owner and namespace. */ \
	X(BEGIN_EXEC, CONTROL, NAMED_NODE, ADMIN, NAMESPACE, FOR_PERSON | FOR_GROUP, never, request_local, \
	  (CHECKED(allocation, exec) PLAIN(node, argv, terminal.name, options.argv, options.user, options.directory, \
	  options.env)), .service = HOST_EXEC, .audit = {"allocation exec", "allocation"}) \
	X(CONTINUE_EXEC, CONTROL, NAMED_NODE, ADMIN, NAMESPACE, FOR_PERSON | FOR_GROUP, never, request_local, \
	  (CHECKED(exec, allocation) PLAIN(node, input_offset, out_taken, err_taken)), .service = HOST_EXEC) \
	X(ATTACH_TASK, CONTROL, NAMED_NODE, WRITE, NAMESPACE, FOR_PERSON, never, request_local, (), \
	  .service = HOST_EXEC, .job_part = job_part_attach) \
	X(SIGNAL_TASK, CONTROL, NAMED_NODE, WRITE, NAMESPACE, FOR_PERSON, never, request_local, \
	  (CHECKED(allocation) PLAIN(node)), .service = HOST_OUTPUT, .audit = {"task signal", "allocation"}) \
	X(LIST_PROCESSES, READ, NAMED_NODE, ADMIN, NAMESPACE, FOR_ROLES, never, request_local, (), \
	  .service = HOST_OUTPUT, .audit = {"task top", "allocation"}) \
	X(CALL_SERVICE, CONTROL, THIS_NODE, ADMIN, CLUSTER, FOR_ROLES, never, request_local, \
	  (PLAIN(member, service, method)), .service = HOST_EXTENSIONS, .intercept = request_resumes_store_too_late, \
	  .audit = {"extension load", NULL, .choose = audit_extension}, .is_open_to_default = true) \
	X(UPLOAD_PROGRAM, CONTROL, THIS_NODE, WORK, NAMESPACE, FOR_SCOPES | FOR_PIPELINE, never, request_local, \
	  (CHECKED(upload) PLAIN(hash, size, offset)), .service = HOST_FILES) \
	X(KEEP_PROGRAM, CONTROL, NAMED_NODE, WRITE, NAMESPACE, FOR_ROLES, never, request_local, \
	  (CHECKED(hash) PLAIN(node, size, at)), .service = HOST_FILES) \
	X(READ_PROGRAM, READ, NAMED_NODE, READ_OR_WORK, NAMESPACE, FOR_SCOPES | FOR_PIPELINE, never, request_local, \
	  (CHECKED(hash) PLAIN(node, offset, proof)), .service = HOST_FILES) \
	/* Topics */ \
	X(PUBLISH, WRITE, LEADER, WRITE, NAMESPACE, FOR_TASK, never, request_publish, \
	  (TEXT(topic) ALLOCATION(allocation) PLAIN(schema, address)), .form = ANSWER_PUBLISHED) \
	X(UNPUBLISH, WRITE, LEADER, WRITE, NAMESPACE, FOR_TASK, never, request_unpublish, (CHECKED(publication)), \
	  .frees_space = true) \
	X(SUBSCRIBE, WRITE, LEADER, READ, NAMESPACE, FOR_ROLES, never, request_subscribe, \
	  (TEXT(topic) PLAIN(schema)), .form = ANSWER_SUBSCRIBED, .intercept = request_catalog_topic) \
	X(UNSUBSCRIBE, WRITE, LEADER, READ, NAMESPACE, FOR_ROLES, never, request_unsubscribe, \
	  (CHECKED(subscription)), .frees_space = true) \
	X(LOOKUP_TOPIC, READ, CONSISTENT, READ, NAMESPACE, FOR_ROLES, lookup_blocks, request_lookup_topic, \
	  (TEXT(topic)), .intercept = request_catalog_topic) \
	X(GET_PUBLICATION_KEYS, READ, THIS_NODE, WRITE, NAMESPACE, FOR_TASK, never, request_get_publication_keys, \
	  (TEXT(topic) CHECKED(allocation) PLAIN(address, holders_hash))) \
	X(GET_STREAM_TICKET, READ, THIS_NODE, READ, NAMESPACE, FOR_ROLES, never, request_get_stream_ticket, \
	  (TEXT(topic) CHECKED(allocation) PLAIN(address))) \
	X(GET_SERVICE_TICKET, READ, THIS_NODE, WRITE, NAMESPACE, FOR_ROLES, never, request_get_service_ticket, ()) \
	X(AWAIT_PUBLISHERS, READ, LEADER, READ, NAMESPACE, FOR_ROLES, always, request_await_publishers, \
	  (TEXT(topic) PLAIN(subscriber))) \
	X(WATCH_TOPIC, READ, CONSISTENT, READ, NAMESPACE, FOR_ROLES, always, request_watch_topic, \
	  (TEXT(topic) PLAIN(version)))
/* clang-format on */

#endif
