/* The request table. A new type of request needs a row here and one in node/api/handlers.c. */
#include "wire/request.h"
#include "workflow/jobs/backup_jobs.h"

#include <assert.h>
#include <string.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name

static bool never(const Clusterd__Wire__Request *request)
{
	(void)request;
	return false;
}

static bool always(const Clusterd__Wire__Request *request)
{
	(void)request;
	return true;
}

static bool start_blocks(const Clusterd__Wire__Request *request)
{
	return request->start->wait;
}

static bool ask_blocks(const Clusterd__Wire__Request *request)
{
	return request->body_case == BODY(ASK) ? request->ask->wait : request->await_reply->wait;
}

static bool chunks_block(const Clusterd__Wire__Request *request)
{
	return request->read_chunks->wait;
}

static bool lookup_blocks(const Clusterd__Wire__Request *request)
{
	return request->lookup_topic->wait;
}

static bool status_blocks(const Clusterd__Wire__Request *request)
{
	return request->status->seen != 0;
}

static bool members_blocks(const Clusterd__Wire__Request *request)
{
	return request->members->seen != 0;
}

/* clang-format off */
static const struct request_type types[] = {
	/* Sessions */
	[BODY(OPEN_SESSION)]     = {"open_session",   REQUEST_CONTROL, ROUTE_LEADER,     never,          PERMISSION_ANY},
	[BODY(CLOSE_SESSION)]    = {"close_session",  REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_ANY},
	[BODY(KEEP_SESSION)]     = {"keep_session",   REQUEST_CONTROL, ROUTE_LEADER,     never,          PERMISSION_ANY},

	/* Workflows */
	[BODY(REGISTER)]         = {"register",       REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(START)]            = {"start",          REQUEST_WRITE,   ROUTE_LEADER,     start_blocks,   PERMISSION_WRITE},
	[BODY(START_WITH)]       = {"start_with",     REQUEST_WRITE,   ROUTE_LEADER,     start_blocks,   PERMISSION_WRITE},
	[BODY(WAIT)]             = {"wait",           REQUEST_READ,    ROUTE_CONSISTENT, always,         PERMISSION_READ},
	[BODY(CANCEL)]           = {"cancel",         REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(RETRY)]            = {"retry",          REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(FORK)]             = {"fork",           REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(ACKNOWLEDGE_PROBLEM)] = {"acknowledge_problem", REQUEST_WRITE, ROUTE_LEADER, never,        PERMISSION_WRITE},
	[BODY(SET_QUEUE_LIMIT)]  = {"set_queue_limit", REQUEST_WRITE,  ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(PAUSE_PROCESS)]    = {"pause_process",  REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(EXPLAIN_WORKLOAD)] = {"explain_workload", REQUEST_READ,  ROUTE_LEADER,     never,          PERMISSION_READ},
	[BODY(FIND_WAITING)]     = {"find_waiting",   REQUEST_READ,    ROUTE_LEADER,     never,          PERMISSION_READ},
	[BODY(MOVE_INSTANCE)]    = {"move_instance",  REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(SIGNAL)]           = {"signal",         REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(ASK)]              = {"ask",            REQUEST_WRITE,   ROUTE_LEADER,     ask_blocks,     PERMISSION_WRITE},
	[BODY(START_EXTENDED)]   = {"start_extended", REQUEST_WRITE,   ROUTE_LEADER,     start_blocks,   PERMISSION_WRITE},
	[BODY(START_DEBOUNCED)]  = {"start_debounced", REQUEST_WRITE,  ROUTE_LEADER,     start_blocks,   PERMISSION_WRITE},
	[BODY(START_MANY)]       = {"start_many",     REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(AWAIT_REPLY)]      = {"await_reply",    REQUEST_READ,    ROUTE_CONSISTENT, ask_blocks,     PERMISSION_READ},
	[BODY(CONTROL)]          = {"control",        REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(EXPLAIN_INSTANCE)] = {"explain_instance", REQUEST_READ,  ROUTE_LEADER,     never,          PERMISSION_READ},
	[BODY(READ_JOURNAL)]     = {"read_journal",   REQUEST_READ,    ROUTE_CONSISTENT, never,          PERMISSION_READ_OR_WORK},
	[BODY(APPEND_CHUNKS)]    = {"append_chunks",  REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WORK},
	[BODY(READ_CHUNKS)]      = {"read_chunks",    REQUEST_READ,    ROUTE_CONSISTENT, chunks_block,   PERMISSION_READ},
	[BODY(LIST_WORKERS)]     = {"list_workers",   REQUEST_READ,    ROUTE_LEADER,     never,          PERMISSION_READ},
	[BODY(WATCH)]            = {"watch",          REQUEST_READ,    ROUTE_CONSISTENT, always,         PERMISSION_READ},
	[BODY(INSPECT)]          = {"inspect",        REQUEST_READ,    ROUTE_CONSISTENT, never,          PERMISSION_READ},

	/* The catalog */
	[BODY(CORRECT_TIME)]     = {"correct_time",   REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(SET_SETTING)]      = {"set_setting",    REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(QUERY)]            = {"query",          REQUEST_READ,    ROUTE_CONSISTENT, never,          PERMISSION_READ},
	[BODY(SAVE_SNAPSHOT)]    = {"save_snapshot",  REQUEST_READ,    ROUTE_CONSISTENT, never,          PERMISSION_ADMIN},
	[BODY(CATALOG_LIST)]     = {"catalog_list",   REQUEST_READ,    ROUTE_ANY_SERVER, never,          PERMISSION_READ},
	[BODY(CATALOG_WATCH)]    = {"catalog_watch",  REQUEST_READ,    ROUTE_ANY_SERVER, always,         PERMISSION_READ},

	/* Secrets */
	[BODY(PUT_SECRET)]       = {"put_secret",     REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(DELETE_SECRET)]    = {"delete_secret",  REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(OPEN_INGRESS_SECRET)] = {"open_ingress_secret", REQUEST_READ, ROUTE_THIS_NODE, never,      PERMISSION_ADMIN},
	[BODY(LIST_SECRETS)]     = {"list_secrets",   REQUEST_READ,    ROUTE_CONSISTENT, never,          PERMISSION_READ},

	/* Keys and leases */
	[BODY(PUT)]              = {"put",            REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(GET)]              = {"get",            REQUEST_READ,    ROUTE_CONSISTENT, never,          PERMISSION_READ},
	[BODY(DELETE_KEY)]       = {"delete_key",     REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(LIST_KEYS)]        = {"list_keys",      REQUEST_READ,    ROUTE_CONSISTENT, never,          PERMISSION_READ},
	[BODY(WATCH_KEYS)]       = {"watch_keys",     REQUEST_READ,    ROUTE_CONSISTENT, always,         PERMISSION_READ},
	[BODY(TRANSACT)]         = {"transact",       REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(GRANT_LEASE)]      = {"grant_lease",    REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(KEEP_LEASE)]       = {"keep_lease",     REQUEST_CONTROL, ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(REVOKE_LEASE)]     = {"revoke_lease",   REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},

	/* The cluster */
	[BODY(STATUS)]           = {"status",         REQUEST_READ,    ROUTE_THIS_NODE,  status_blocks,  PERMISSION_READ_OR_WORK},
	[BODY(MEMBERS)]          = {"members",        REQUEST_READ,    ROUTE_THIS_NODE,  members_blocks, PERMISSION_READ},
	[BODY(DIAGNOSE)]         = {"diagnose",       REQUEST_READ,    ROUTE_NAMED_NODE, never,          PERMISSION_READ},
	[BODY(CREATE_LOGIN_CODE)] = {"create_login_code", REQUEST_CONTROL, ROUTE_THIS_NODE, never,       PERMISSION_READ},
	[BODY(LIST_SECRET_KEYS)] = {"list_secret_keys", REQUEST_READ,  ROUTE_THIS_NODE,  never,          PERMISSION_READ},
	[BODY(LEAVE)]            = {"leave",          REQUEST_CONTROL, ROUTE_THIS_NODE,  never,          PERMISSION_ADMIN},
	[BODY(HAND_OVER_FILES)]  = {"hand_over_files", REQUEST_CONTROL, ROUTE_THIS_NODE, never,          PERMISSION_ADMIN},
	[BODY(LIST_HOLDINGS)]    = {"list_holdings",  REQUEST_READ,    ROUTE_LEADER,     never,          PERMISSION_READ},
	[BODY(LIST_COPIES)]      = {"list_copies",    REQUEST_READ,    ROUTE_LEADER,     never,          PERMISSION_READ},
	[BODY(FORGET_REPLICA)]   = {"forget_replica", REQUEST_CONTROL, ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(REMOVE)]           = {"remove",         REQUEST_CONTROL, ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(PROMOTE)]          = {"promote",        REQUEST_CONTROL, ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(TRANSFER)]         = {"transfer",       REQUEST_CONTROL, ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(SET_ELIGIBLE)]     = {"set_eligible",   REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(DRAIN_NODE)]       = {"drain_node",     REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_ADMIN},

	/* Tokens and the audit table */
	[BODY(CREATE_TOKEN)]     = {"create_token",   REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(REVOKE_TOKEN)]     = {"revoke_token",   REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(LIST_TOKENS)]      = {"list_tokens",    REQUEST_READ,    ROUTE_CONSISTENT, never,          PERMISSION_READ},
	[BODY(RECORD_AUDIT)]     = {"record_audit",   REQUEST_CONTROL, ROUTE_LEADER,     never,          PERMISSION_NODE},

	/* Links */
	[BODY(CREATE_LINK)]      = {"create_link",    REQUEST_READ,    ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(CREATE_CALL_LINK)] = {"create_call_link", REQUEST_READ,  ROUTE_LEADER,     never,          PERMISSION_WORK},
	[BODY(CHECK_LINK)]       = {"check_link",     REQUEST_READ,    ROUTE_CONSISTENT, never,          PERMISSION_READ},
	[BODY(REVOKE_LINKS)]     = {"revoke_links",   REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(GET_LINK_URL)]     = {"get_link_url",   REQUEST_READ,    ROUTE_THIS_NODE,  never,          PERMISSION_READ},

	/* Jobs */
	[BODY(DISPATCH_JOB)]     = {"dispatch_job",   REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(START_JOB)]        = {"start_job",      REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(PRUNE_JOB)]        = {"prune_job",      REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(APPLY_PROJECT)]    = {"apply_project",  REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(CHANGE_PROJECT)]   = {"change_project", REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(STOP_JOB)]         = {"stop_job",       REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(SCALE_JOB)]        = {"scale_job",      REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(ROLLOUT_JOB)]      = {"rollout_job",    REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(CONTROL_SCHEDULE)] = {"control_schedule", REQUEST_WRITE, ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(CHANGE_VOLUME)]    = {"change_volume",  REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(PLAN_MOVE)]        = {"plan_move",      REQUEST_READ,    ROUTE_LEADER,     never,          PERMISSION_READ},
	[BODY(MOVE_VOLUMES)]     = {"move_volumes",   REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(CREATE_VOLUME)]    = {"create_volume",  REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(PREPARE_VOLUME)]   = {"prepare_volume", REQUEST_CONTROL, ROUTE_NAMED_NODE, never,          PERMISSION_WRITE},
	[BODY(CONTINUE_UPLOAD)]  = {"continue_upload", REQUEST_CONTROL, ROUTE_NAMED_NODE, never,         PERMISSION_WRITE},
	[BODY(MEASURE_VOLUME)]   = {"measure_volume", REQUEST_READ,    ROUTE_NAMED_NODE, never,          PERMISSION_READ},
	[BODY(BEGIN_VOLUME)]     = {"begin_volume",   REQUEST_CONTROL, ROUTE_NAMED_NODE, never,          PERMISSION_ADMIN},
	[BODY(CONTINUE_VOLUME)]  = {"continue_volume", REQUEST_CONTROL, ROUTE_NAMED_NODE, never,         PERMISSION_ADMIN},
	[BODY(AWAIT_JOB)]        = {"await_job",      REQUEST_READ,    ROUTE_CONSISTENT, always,         PERMISSION_READ},
	[BODY(DESCRIBE_IMAGE)]   = {"describe_image", REQUEST_READ,    ROUTE_LEADER,     always,         PERMISSION_WRITE},
	[BODY(EXPLAIN_JOB)]      = {"explain_job",    REQUEST_READ,    ROUTE_LEADER,     never,          PERMISSION_READ},
	[BODY(TASK_READY)]       = {"task_ready",     REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},

	/* Tasks and programs on one node */
	[BODY(READ_OUTPUT)]      = {"read_output",    REQUEST_READ,    ROUTE_NAMED_NODE, never,          PERMISSION_READ},
	[BODY(READ_LOGS)]        = {"read_logs",      REQUEST_READ,    ROUTE_NAMED_NODE, never,          PERMISSION_READ},
	[BODY(FETCH_STEP)]       = {"fetch_step",     REQUEST_CONTROL, ROUTE_NAMED_NODE, never,          PERMISSION_ADMIN},
	[BODY(READ_USAGE)]       = {"read_usage",     REQUEST_READ,    ROUTE_NAMED_NODE, never,          PERMISSION_READ},
	[BODY(FIND_FILE)]        = {"find_file",      REQUEST_READ,    ROUTE_THIS_NODE,  never,          PERMISSION_READ_OR_WORK},
	[BODY(CLAIM_FILE)]       = {"claim_file",     REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WORK},
	[BODY(RECORD_FILES)]     = {"record_files",   REQUEST_CONTROL, ROUTE_LEADER,     never,          PERMISSION_NODE},
	[BODY(FORGET_FILE)]      = {"forget_file",    REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_ADMIN},
	[BODY(OPEN_FILE)]        = {"open_file",      REQUEST_READ,    ROUTE_CONSISTENT, never,          PERMISSION_READ_OR_WORK},
	[BODY(BEGIN_EXEC)]       = {"begin_exec",     REQUEST_CONTROL, ROUTE_NAMED_NODE, never,          PERMISSION_ADMIN},
	[BODY(CONTINUE_EXEC)]    = {"continue_exec",  REQUEST_CONTROL, ROUTE_NAMED_NODE, never,          PERMISSION_ADMIN},
	[BODY(ATTACH_TASK)]      = {"attach_task",    REQUEST_CONTROL, ROUTE_NAMED_NODE, never,          PERMISSION_WRITE},
	[BODY(SIGNAL_TASK)]      = {"signal_task",    REQUEST_CONTROL, ROUTE_NAMED_NODE, never,          PERMISSION_WRITE},
	[BODY(LIST_PROCESSES)]   = {"list_processes", REQUEST_READ,    ROUTE_NAMED_NODE, never,          PERMISSION_ADMIN},
	[BODY(CALL_SERVICE)]     = {"call_service",   REQUEST_CONTROL, ROUTE_THIS_NODE,  never,          PERMISSION_ADMIN},
	[BODY(UPLOAD_PROGRAM)]   = {"upload_program", REQUEST_CONTROL, ROUTE_THIS_NODE,  never,          PERMISSION_WORK},
	[BODY(KEEP_PROGRAM)]     = {"keep_program",   REQUEST_CONTROL, ROUTE_NAMED_NODE, never,          PERMISSION_WRITE},
	[BODY(READ_PROGRAM)]     = {"read_program",   REQUEST_READ,    ROUTE_NAMED_NODE, never,          PERMISSION_READ_OR_WORK},

	/* Topics */
	[BODY(PUBLISH)]          = {"publish",        REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(UNPUBLISH)]        = {"unpublish",      REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_WRITE},
	[BODY(SUBSCRIBE)]        = {"subscribe",      REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_READ},
	[BODY(UNSUBSCRIBE)]      = {"unsubscribe",    REQUEST_WRITE,   ROUTE_LEADER,     never,          PERMISSION_READ},
	[BODY(LOOKUP_TOPIC)]     = {"lookup_topic",   REQUEST_READ,    ROUTE_CONSISTENT, lookup_blocks,  PERMISSION_READ},
	[BODY(GET_PUBLICATION_KEYS)] = {"get_publication_keys", REQUEST_READ, ROUTE_THIS_NODE, never,    PERMISSION_WRITE},
	[BODY(GET_STREAM_TICKET)] = {"get_stream_ticket", REQUEST_READ, ROUTE_THIS_NODE, never,          PERMISSION_READ},
	[BODY(GET_SERVICE_TICKET)] = {"get_service_ticket", REQUEST_READ, ROUTE_THIS_NODE, never,        PERMISSION_WRITE},
	[BODY(WATCH_TOPIC)]      = {"watch_topic",    REQUEST_READ,    ROUTE_CONSISTENT, always,         PERMISSION_READ},
};
/* clang-format on */

const struct request_type *request_type_find(uint32_t number)
{
	return number < sizeof types / sizeof types[0] && types[number].name != NULL ? &types[number] : NULL;
}

const struct request_type *request_type_of(const Clusterd__Wire__Request *request)
{
	static const struct request_type unknown = {"unknown", REQUEST_READ, ROUTE_THIS_NODE, never, PERMISSION_ANY};
	const struct request_type *type = request_type_find(request->body_case);
	return type != NULL ? type : &unknown;
}

static enum request_permission service_permission(const Clusterd__Wire__CallService *call)
{
	static const char *const reports[] = {"extensions", "services", "clock", "stats"};
	if (strcmp(call->service, "clusterd") != 0)
		return PERMISSION_WRITE;
	for (size_t i = 0; i < sizeof reports / sizeof reports[0]; i++) {
		if (strcmp(call->method, reports[i]) == 0)
			return PERMISSION_READ;
	}
	return PERMISSION_ADMIN;
}

enum request_permission request_permission(const Clusterd__Wire__Request *request)
{
	if (request->body_case == BODY(CALL_SERVICE))
		return service_permission(request->call_service);
	if (request->body_case == BODY(APPLY_PROJECT) && request->apply_project->n_secrets > 0)
		return PERMISSION_ADMIN;
	if (request->body_case == BODY(DISPATCH_JOB) && strcmp(request->dispatch_job->name, BACKUP_TOOL_JOB) == 0 &&
	    strncmp(request->dispatch_job->key, BACKUP_ADMIN_KEY, strlen(BACKUP_ADMIN_KEY)) == 0)
		return PERMISSION_ADMIN;
	if (request->body_case == BODY(OPEN_INGRESS_SECRET) && request->open_ingress_secret->without_key)
		return PERMISSION_READ;
	/* A worker needs the signature of its process, but not the source. */
	if (request->body_case == BODY(INSPECT) &&
	    request->inspect->what_case == CLUSTERD__WIRE__INSPECT__WHAT_PROCESS && request->inspect->process->files)
		return PERMISSION_READ_OR_WORK;
	return request_type_of(request)->permission;
}

const void *request_body_field(const Clusterd__Wire__Request *request, const char *name,
                               const ProtobufCFieldDescriptor **ret_field)
{
	const ProtobufCFieldDescriptor *body = protobuf_c_message_descriptor_get_field(
		&clusterd__wire__request__descriptor, request->body_case);
	const char *message;
	*ret_field = protobuf_c_message_descriptor_get_field_by_name(body->descriptor, name);
	assert(*ret_field != NULL);
	memcpy(&message, (const char *)request + body->offset, sizeof message);
	return message + (*ret_field)->offset;
}

uint64_t request_named_node(const Clusterd__Wire__Request *request)
{
	const ProtobufCFieldDescriptor *field;
	const uint64_t *node = request_body_field(request, "node", &field);
	assert(field->type == PROTOBUF_C_TYPE_UINT64);
	return *node;
}
