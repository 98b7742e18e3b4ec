/* Makes the records of the audit table, for the request types that have `.audit` in wire/request_table.h. The record of
 * a write is part of its log entry, so it exists exactly if the write took effect. Other requests must work without a leader.
 * The node that accepts one sends the record to the leader afterwards, and keeps it in memory while there is none. */
#include "node/api/access.h"

#include "base/utf8.h"
#include "coordinator/state/cluster/access.h"
#include "coordinator/state/jobs/jobs.h"
#include "coordinator/state/keys/audited_keys.h"
#include "node/api/handlers.h"
#include "wire/actions.h"
#include "records/bytes.h"
#include "wire/request.h"
#include "workflow/jobs/backup_jobs.h"

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define RECORD_KEPT_MS (24 * 3600 * 1000)

/* Cuts the text to the limit, and at the first byte that is not valid UTF-8. */
static struct slice audit_text(struct slice text)
{
	if (text.size > AUDIT_TEXT_MAX)
		text.size = AUDIT_TEXT_MAX;
	while (!utf8_is_text(text))
		text.size--;
	return text;
}

/* Returns the first audited key of either branch, or NULL. The state machine records those of the branch that it takes. */
static const char *audited_key(const Clusterd__Wire__Transact *body)
{
	for (size_t i = 0; i < body->n_writes + body->n_otherwise; i++) {
		const Clusterd__Wire__Write *write = i < body->n_writes ? body->writes[i]
		                                                        : body->otherwise[i - body->n_writes];
		if (!write->remove && put_is_take_over(slice_of(write->key), to_slice(write->value)))
			return write->key;
	}
	return NULL;
}

/* A dispatch is audited only if it needs the admin role, as a restore of files does. */
const char *audit_dispatch(const struct request *request, const char *action)
{
	return request_permission(request->message) == PERMISSION_ADMIN ? action : NULL;
}

const char *audit_put(const struct request *request, const char *action)
{
	if (strcmp(request->message->put->key, RESTORE_FILES_KEY) == 0)
		return RESTORE_FILES_ACTION;
	return put_is_take_over(slice_of(request->message->put->key), request->payload) ? action : NULL;
}

/* The record is of an administrator who reads what is private to somebody else. */
const char *audit_job_input(const struct request *request, const char *action)
{
	return request_person(request) == NULL ? action : NULL;
}

const char *audit_transaction(const struct request *request, const char *action)
{
	return audited_key(request->message->transact) != NULL ? action : NULL;
}

/* A known action has its own row in wire/actions.c. */
const char *audit_unknown_action(const struct request *, const char *)
{
	return NULL;
}

const char *audit_project(const struct request *request, const char *action)
{
	const Clusterd__Wire__ProjectChange *project = request->message->apply_project->project;
	if (project == NULL || project->action == PROJECT_UP)
		return action;
	return project->revert_to != 0 ? "project revert" : "apply";
}

const char *audit_hand_over(const struct request *request, const char *action)
{
	return request->message->hand_over_files->begin ? action : NULL;
}

const char *audit_extension(const struct request *request, const char *action)
{
	const char *method = request->message->call_service->method;
	if (request_permission(request->message) != PERMISSION_ADMIN)
		return NULL;
	return strcmp(method, "unload") == 0 ? "extension unload" : strcmp(method, "load") == 0 ? action : NULL;
}

/* Some request types stand for several actions. NULL: this request is not audited. */
static const char *action_of(const struct request *request)
{
	const Clusterd__Wire__Request *message = request->message;
	const struct request_action *action = request_action_of(message);
	const struct request_handler *row = request_handler_of(message);
	const ProtobufCFieldDescriptor *field;
	if (action != NULL)
		return action->audit;
	if (row->audit.flag != NULL &&
	    *(const protobuf_c_boolean *)request_body_field(message, row->audit.flag, &field))
		return row->audit.flagged_action;
	return row->audit.choose != NULL ? row->audit.choose(request, row->audit.action) : row->audit.action;
}

static void append_field(const struct request *request, const char *name, struct buffer *out)
{
	const ProtobufCFieldDescriptor *field;
	const void *place = request_body_field(request->message, name, &field);
	if (field->type == PROTOBUF_C_TYPE_STRING) {
		buffer_append_string(out, *(const char *const *)place);
		return;
	}
	uint64_t id = *(const uint64_t *)place;
	const struct job *job = strcmp(name, "job") == 0 ? machine_job(request->node->machine, id) : NULL;
	if (job != NULL && !job_is_personal(job)) /* All personal jobs of an owner share one name. */
		buffer_append_slice(out, job->definition->name);
	else
		buffer_format(out, "%" PRIu64, id);
}

static void append_object(const struct request *request, struct buffer *out)
{
	const Clusterd__Wire__Request *message = request->message;
	const char *field = request_handler_of(message)->audit.object;
	if (message->body_case == BODY(CALL_SERVICE)) {
		/* The extension's options follow its name after a NUL, and may contain passwords. */
		struct slice name = audit_text(request->payload);
		const char *member = message->call_service->member;
		buffer_format(out, "%.*s on %s", SLICE_ARGS(name), member[0] != '\0' ? member : request->node->name);
	} else if (message->body_case == BODY(TRANSACT)) {
		buffer_append_string(out, audited_key(message->transact));
	} else if (message->body_case == BODY(FETCH_STEP)) {
		buffer_format(out, "%" PRIu64 ", call %u", message->fetch_step->instance, message->fetch_step->ref);
	} else if (field != NULL) {
		append_field(request, field, out);
	} else {
		buffer_append_string(out, request->node->name);
	}
}

/* The prefix of its object tells to which namespace a row belongs, so an id or the name of a token gets one too. */
static void add_prefix(const struct request *request, struct buffer *object)
{
	struct slice prefix = namespace_of_audit(request, (char[NAME_PREFIX_SIZE]){0});
	struct buffer whole = BUFFER_EMPTY;
	if (prefix.size == 0 || slice_equal(name_prefix(buffer_slice(object)), prefix))
		return;
	buffer_append_slice(&whole, prefix);
	namespace_omit(prefix, buffer_slice(object), &whole);
	buffer_finish(object);
	*object = whole;
}

static const char *token_of(const Clusterd__Wire__Request *message)
{
	return message->caller != NULL ? message->caller->name : CLUSTER_TOKEN_NAME;
}

Log__Audit audit_describe(const struct request *request, const Log__Audit *given, struct buffer *storage)
{
	const char *action = action_of(request);
	if (action == NULL)
		return LOG_AUDIT();
	if (given == NULL)
		append_object(request, storage);
	else
		buffer_append_slice(storage, to_slice(given->object));
	add_prefix(request, storage);
	return LOG_AUDIT(.token = to_bytes(audit_text(slice_of(token_of(request->message)))),
	                 .action = bytes_of(action), .object = to_bytes(audit_text(buffer_slice(storage))));
}

static void send_record(struct node *node, const char *token, const char *action, const char *object)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__RecordAudit body = CLUSTERD__WIRE__RECORD_AUDIT__INIT;
	body.token = (char *)(uintptr_t)token;
	body.action = (char *)(uintptr_t)action;
	body.object = (char *)(uintptr_t)object;
	message.timeout_ms = RECORD_KEPT_MS;
	message.body_case = BODY(RECORD_AUDIT);
	message.record_audit = &body;
	request_to_leader(&(struct request){node, OWN_CONNECTION, ++node->api->own_stream, &message, SLICE("")});
}

void audit_handle(const struct request *request)
{
	struct node *node = request->node;
	const struct request_handler *handler = request_handler_of(request->message);
	const char *action = handler->audit.action != NULL ? action_of(request) : NULL;
	struct buffer object = BUFFER_EMPTY;
	uint64_t refused = node->counts.refused;
	if (scope_admits(request) && request_needs_are_met(request))
		handler->handle(request);
	if (action == NULL || node->counts.refused != refused || node->failed)
		return;
	append_object(request, &object);
	add_prefix(request, &object);
	object.size = audit_text(buffer_slice(&object)).size;
	send_record(node, token_of(request->message), action, buffer_string(&object));
	buffer_finish(&object);
}

void request_record_audit(const struct request *request)
{
	const Clusterd__Wire__RecordAudit *body = request->message->record_audit;
	Log__Entry command = LOG_ENTRY(BODY_NOOP(), .audit = &LOG_AUDIT());
	command.audit->token = to_bytes(audit_text(slice_of(body->token)));
	command.audit->action = to_bytes(audit_text(slice_of(body->action)));
	command.audit->object = to_bytes(audit_text(slice_of(body->object)));
	node_propose(request->node, &command, true);
	respond_text(request, SLICE(""));
}
