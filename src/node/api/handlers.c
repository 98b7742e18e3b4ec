/* The handler table. A new type of request needs a row here and one in wire/request.c. */
#include "node/api/handlers.h"

#include "coordinator/state/keys/audited_keys.h"
#include "workflow/jobs/backup_jobs.h"
#include "node/api/consistency.h"

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name

static const struct request_handler handlers[] = {
	/* Sessions */
	[BODY(OPEN_SESSION)] = {.handle = request_open_session, .via = request_change, .frees_space = true},
	[BODY(CLOSE_SESSION)] = {.handle = request_close_session, .frees_space = true},
	/* A keep-alive is not logged. The leader answers it only after confirming that it still led when the request
	 * arrived: another leader may have ended the session, or the lease (KEEP_LEASE). */
	[BODY(KEEP_SESSION)] = {.handle = request_keep_session, .via = request_keep_session_arrived},

	/* Workflows */
	[BODY(REGISTER)] = {.handle = request_register, .form = ANSWER_REGISTERED, .audit = {"register", NULL}},
	[BODY(START)] = {.handle = request_start, .starts_work = true},
	[BODY(START_WITH)] = {.handle = request_start, .starts_work = true},
	[BODY(WAIT)] = {.handle = request_wait_instance},
	[BODY(CANCEL)] = {.handle = request_cancel},
	[BODY(RETRY)] = {.handle = request_retry},
	[BODY(FORK)] = {.handle = request_fork, .starts_work = true},
	[BODY(SET_QUEUE_LIMIT)] = {.handle = request_set_queue_limit, .audit = {"queue limit", "pattern"}},
	[BODY(PAUSE_PROCESS)] = {.handle = request_pause_process,
                                 .frees_space = true,
                                 .audit = {"process pause", "name"}},
	[BODY(FIND_WAITING)] = {.handle = request_find_waiting},
	[BODY(EXPLAIN_WORKLOAD)] = {.handle = request_explain_workload},
	[BODY(SIGNAL)] = {.handle = request_signal},
	[BODY(ASK)] = {.handle = request_ask_instance},
	[BODY(START_EXTENDED)] = {.handle = request_start_extended, .starts_work = true},
	[BODY(START_DEBOUNCED)] = {.handle = request_start, .starts_work = true},
	[BODY(START_MANY)] = {.handle = request_start, .starts_work = true},
	[BODY(AWAIT_REPLY)] = {.handle = request_await_reply},
	[BODY(CONTROL)] = {.handle = request_control, .audit = {"workflow keep", "instance"}},
	[BODY(EXPLAIN_INSTANCE)] = {.handle = request_explain_instance},
	[BODY(WATCH)] = {.handle = request_watch},
	[BODY(READ_JOURNAL)] = {.handle = request_read_journal},
	[BODY(APPEND_CHUNKS)] = {.handle = request_append_chunks},
	[BODY(READ_CHUNKS)] = {.handle = request_read_chunks},
	[BODY(LIST_WORKERS)] = {.handle = request_list_workers},
	[BODY(MOVE_INSTANCE)] = {.handle = request_move_instance},
	[BODY(INSPECT)] = {.handle = request_inspect},

	/* The catalog */
	[BODY(CORRECT_TIME)] = {.handle = request_correct_time, .frees_space = true, .audit = {"time correct", NULL}},
	[BODY(ACKNOWLEDGE_PROBLEM)] = {.handle = request_acknowledge_problem,
                                       .frees_space = true,
                                       .audit = {"problems acknowledge", "subject"}},
	[BODY(SET_SETTING)] = {.handle = request_set_setting, .frees_space = true, .audit = {"setting set", "name"}},
	[BODY(QUERY)] = {.handle = request_query},
	[BODY(SAVE_SNAPSHOT)] = {.handle = request_save_snapshot, .audit = {"snapshot save", NULL}},
	[BODY(CATALOG_LIST)] = {.handle = request_catalog_list},
	[BODY(CATALOG_WATCH)] = {.handle = request_catalog_watch},

	/* Secrets */
	[BODY(PUT_SECRET)] = {.handle = request_put_secret,
                              .intercept = request_seal_secret,
                              .audit = {"secret put", "name"}},
	[BODY(DELETE_SECRET)] = {.handle = request_delete_secret,
                                 .frees_space = true,
                                 .audit = {"secret delete", "name"}},
	[BODY(LIST_SECRETS)] = {.handle = request_list_secrets},
	[BODY(OPEN_INGRESS_SECRET)] = {.handle = request_open_ingress_secret},

	/* Keys and leases */
	[BODY(PUT)] = {.handle = request_put, .form = ANSWER_WRITTEN, .audit = {TAKE_OVER_ACTION, "key"}},
	[BODY(GET)] = {.handle = request_get},
	[BODY(DELETE_KEY)] = {.handle = request_delete_key, .form = ANSWER_WRITTEN, .frees_space = true},
	[BODY(LIST_KEYS)] = {.handle = request_list_keys},
	[BODY(WATCH_KEYS)] = {.handle = request_watch_keys},
	[BODY(TRANSACT)] = {.handle = request_transact, .form = ANSWER_WRITTEN, .audit = {TAKE_OVER_ACTION}},
	[BODY(GRANT_LEASE)] = {.handle = request_grant_lease, .form = ANSWER_LEASE},
	[BODY(KEEP_LEASE)] = {.handle = request_keep_lease, .via = request_keep_lease_arrived},
	[BODY(REVOKE_LEASE)] = {.handle = request_revoke_lease, .form = ANSWER_WRITTEN, .frees_space = true},

	/* The cluster */
	[BODY(STATUS)] = {.handle = request_status, .via = request_read},
	[BODY(LIST_SECRET_KEYS)] = {.handle = request_list_secret_keys},
	[BODY(MEMBERS)] = {.handle = request_members, .intercept = request_members_forwarded},
	[BODY(DIAGNOSE)] = {.handle = request_local, .service = HOST_DOCTOR},
	[BODY(CREATE_LOGIN_CODE)] = {.handle = request_local, .service = HOST_LOGIN},
	[BODY(LIST_HOLDINGS)] = {.handle = request_list_holdings},
	[BODY(LIST_COPIES)] = {.handle = request_list_copies},
	[BODY(FORGET_REPLICA)] = {.handle = request_forget_replica, .audit = {"store forget", "member"}},
	[BODY(HAND_OVER_FILES)] = {.handle = request_hand_over_files, .audit = {"member hand over", NULL}},
	[BODY(LEAVE)] = {.handle = request_leave, .audit = {"member leave", NULL}},
	[BODY(REMOVE)] = {.handle = request_remove, .audit = {"member remove", "member"}},
	[BODY(PROMOTE)] = {.handle = request_promote, .audit = {"member promote", "member"}},
	[BODY(TRANSFER)] = {.handle = request_transfer, .audit = {"leader transfer", "member"}},
	[BODY(SET_ELIGIBLE)] = {.handle = request_set_eligible, .audit = {"node disable", "member"}},
	[BODY(DRAIN_NODE)] = {.handle = request_drain_node, .audit = {"node drain", "member"}},

	/* Tokens and the audit table */
	[BODY(CREATE_TOKEN)] = {.handle = request_create_token,
                                .form = ANSWER_TOKENS,
                                .audit = {"token create", "name"}},
	[BODY(REVOKE_TOKEN)] = {.handle = request_revoke_token,
                                .form = ANSWER_TOKENS,
                                .frees_space = true,
                                .audit = {"token revoke", "name"}},
	[BODY(LIST_TOKENS)] = {.handle = request_list_tokens},
	[BODY(RECORD_AUDIT)] = {.handle = request_record_audit},

	/* Links */
	[BODY(CREATE_LINK)] = {.handle = request_create_link},
	[BODY(CREATE_CALL_LINK)] = {.handle = request_create_link},
	[BODY(CHECK_LINK)] = {.handle = request_check_link},
	[BODY(REVOKE_LINKS)] = {.handle = request_revoke_links, .frees_space = true, .audit = {"link revoke", NULL}},
	[BODY(GET_LINK_URL)] = {.handle = request_local, .service = HOST_LOGIN},

	/* Jobs */
	[BODY(DISPATCH_JOB)] = {.handle = request_dispatch_job,
                                .starts_work = true,
                                .audit = {RESTORE_FILES_ACTION, "name"}},
	[BODY(START_JOB)] = {.handle = request_start_job, .audit = {"job start", "job"}},
	[BODY(PRUNE_JOB)] = {.handle = request_prune_job, .frees_space = true, .audit = {"job prune", "name"}},
	[BODY(STOP_JOB)] = {.handle = request_stop_job, .frees_space = true, .audit = {"job stop", "job"}},
	[BODY(SCALE_JOB)] = {.handle = request_scale_job, .audit = {"job scale", "job"}},
	[BODY(ROLLOUT_JOB)] = {.handle = request_rollout_job, .audit = {"job rollout", "job"}},
	[BODY(CONTROL_SCHEDULE)] = {.handle = request_control_schedule, .audit = {"job schedule", "job"}},
	[BODY(CHANGE_VOLUME)] = {.handle = request_change_volume,
                                 .frees_space = true,
                                 .audit = {"volume forget", "job"}},
	[BODY(PLAN_MOVE)] = {.handle = request_plan_move},
	[BODY(MOVE_VOLUMES)] = {.handle = request_move_volumes, .frees_space = true, .audit = {"volume move", "job"}},
	[BODY(CREATE_VOLUME)] = {.handle = request_create_volume, .audit = {"volume create", "name"}},
	[BODY(PREPARE_VOLUME)] = {.handle = request_prepare_volume, .service = HOST_VOLUMES},
	[BODY(CONTINUE_UPLOAD)] = {.handle = request_local, .service = HOST_VOLUMES},
	[BODY(MEASURE_VOLUME)] = {.handle = request_local, .service = HOST_VOLUMES},
	[BODY(BEGIN_VOLUME)] = {.handle = request_begin_volume,
                                .service = HOST_VOLUMES,
                                .frees_space = true,
                                .audit = {"volume measure", "job"}},
	[BODY(CONTINUE_VOLUME)] = {.handle = request_local, .service = HOST_VOLUMES},
	[BODY(AWAIT_JOB)] = {.handle = request_await_job},
	[BODY(DESCRIBE_IMAGE)] = {.handle = request_describe_image},
	[BODY(EXPLAIN_JOB)] = {.handle = request_explain_job},
	[BODY(TASK_READY)] = {.handle = request_task_ready},

	/* Projects */
	[BODY(APPLY_PROJECT)] = {.handle = request_project,
                                 .intercept = request_seal_project,
                                 .audit = {"compose up", NULL}},
	[BODY(CHANGE_PROJECT)] = {.handle = request_project, .audit = {"compose up", NULL}},

	/* Tasks and programs on one node */
	[BODY(READ_OUTPUT)] = {.handle = request_local, .service = HOST_OUTPUT},
	[BODY(SIGNAL_TASK)] = {.handle = request_local, .service = HOST_OUTPUT, .audit = {"task signal", "allocation"}},
	[BODY(LIST_PROCESSES)] = {.handle = request_local, .service = HOST_OUTPUT, .audit = {"task top", "allocation"}},
	[BODY(READ_LOGS)] = {.handle = request_local, .service = HOST_LOGS},
	[BODY(FETCH_STEP)] = {.handle = request_local,
                              .service = HOST_VOLUMES,
                              .audit = {"workflow recreate --kept", NULL}},
	[BODY(READ_USAGE)] = {.handle = request_local, .service = HOST_LOGS},
	[BODY(FIND_FILE)] = {.handle = request_local, .service = HOST_FILES},
	[BODY(CLAIM_FILE)] = {.handle = request_claim_file},
	[BODY(RECORD_FILES)] = {.handle = request_record_files},
	[BODY(FORGET_FILE)] = {.handle = request_forget_file, .frees_space = true, .audit = {"file forget", "hash"}},
	[BODY(OPEN_FILE)] = {.handle = request_open_file},
	[BODY(BEGIN_EXEC)] = {.handle = request_local,
                              .service = HOST_EXEC,
                              .audit = {"allocation exec", "allocation"}},
	[BODY(CONTINUE_EXEC)] = {.handle = request_local, .service = HOST_EXEC},
	[BODY(ATTACH_TASK)] = {.handle = request_local, .service = HOST_EXEC},
	[BODY(CALL_SERVICE)] = {.handle = request_local,
                                .service = HOST_EXTENSIONS,
                                .intercept = request_resumes_store_too_late,
                                .audit = {"extension load", NULL}},
	[BODY(UPLOAD_PROGRAM)] = {.handle = request_local, .service = HOST_FILES},
	[BODY(KEEP_PROGRAM)] = {.handle = request_local, .service = HOST_FILES},
	[BODY(READ_PROGRAM)] = {.handle = request_local, .service = HOST_FILES},

	/* Topics */
	[BODY(PUBLISH)] = {.handle = request_publish, .form = ANSWER_PUBLISHED},
	[BODY(UNPUBLISH)] = {.handle = request_unpublish, .frees_space = true},
	[BODY(SUBSCRIBE)] = {.handle = request_subscribe,
                             .form = ANSWER_SUBSCRIBED,
                             .intercept = request_catalog_topic},
	[BODY(UNSUBSCRIBE)] = {.handle = request_unsubscribe, .frees_space = true},
	[BODY(LOOKUP_TOPIC)] = {.handle = request_lookup_topic, .intercept = request_catalog_topic},
	[BODY(GET_PUBLICATION_KEYS)] = {.handle = request_get_publication_keys},
	[BODY(GET_STREAM_TICKET)] = {.handle = request_get_stream_ticket},
	[BODY(GET_SERVICE_TICKET)] = {.handle = request_get_service_ticket},
	[BODY(WATCH_TOPIC)] = {.handle = request_watch_topic},
};

static void refuse_unknown(const struct request *request)
{
	request_refuse(request, ERR_UNSUPPORTED,
	               "unknown request type; this node may run an older version of clusterd");
}

const struct request_handler *request_handler_find(uint32_t number)
{
	return number < sizeof handlers / sizeof handlers[0] && handlers[number].handle != NULL ? &handlers[number]
	                                                                                        : NULL;
}

const struct request_handler *request_handler_of(const Clusterd__Wire__Request *message)
{
	static const struct request_handler unknown = {.handle = refuse_unknown, .via = request_read};
	const struct request_handler *handler = request_handler_find(message->body_case);
	return handler != NULL ? handler : &unknown;
}
