/* The properties of requests, from the rows of request_table.h. */
#include "wire/request.h"
#include "wire/request_changes.h"
#include "base/json.h"
#include "proto/request_fields.h"
#include "proto/wire_versions.h"
#include "records/part.h"
#include "wire/request_table.h"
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

#define TYPE(type, kind, route, permission, reach, tokens, blocks, ...)                 \
	[BODY(type)] = {WIRE_REQUEST_##type,     REQUEST_##kind, ROUTE_##route, blocks, \
	                PERMISSION_##permission, REACH_##reach,  tokens},
static const struct request_type types[] = {REQUEST_TYPES(TYPE)};

const struct request_type *request_type_find(uint32_t number)
{
	return number < sizeof types / sizeof types[0] && types[number].name != NULL ? &types[number] : NULL;
}

const struct request_type *request_type_of(const Clusterd__Wire__Request *request)
{
	static const struct request_type unknown = {
		"unknown", 1, REQUEST_READ, ROUTE_THIS_NODE, never, PERMISSION_ANY, REACH_CLUSTER, FOR_ROLES};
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
	if (request->body_case == BODY(MEMBERS) && request->members->backups)
		return PERMISSION_READ;
	/* A worker needs the signature of its process, but not the source. */
	if (request->body_case == BODY(INSPECT) &&
	    request->inspect->what_case == CLUSTERD__WIRE__INSPECT__WHAT_PROCESS && request->inspect->process->files)
		return PERMISSION_READ_OR_WORK;
	return request_type_of(request)->permission;
}

static bool reads_volume(const Clusterd__Wire__VolumeFiles *body)
{
	return body->action == CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_MEASURE ||
	       body->action == CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_EXPORT ||
	       body->action == CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_IMPORT_STATE ||
	       body->action == CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_FIND_PATH;
}

/* A node cannot tell what the methods of other extensions do. */
static bool reads_store(const Clusterd__Wire__CallService *call)
{
	return strcmp(call->service, "store") == 0 &&
	       (strcmp(call->method, "get") == 0 || strcmp(call->method, "backup") == 0);
}

bool request_changes(const Clusterd__Wire__Request *request)
{
	switch (request->body_case) {
	case BODY(CREATE_LINK): /* A link is not stored, but it grants a right. */
		return true;
	case BODY(FETCH_STEP):
	case BODY(FETCH_TASK_FILES):
	case BODY(CONTINUE_VOLUME): /* The request that has begun the transfer decides. */
		return false;
	case BODY(BEGIN_VOLUME):
	case BODY(PREPARE_VOLUME):
		return !reads_volume(request->begin_volume); /* The two share a message. */
	case BODY(CALL_SERVICE):
		return request_permission(request) != PERMISSION_READ && !reads_store(request->call_service);
	default:
		const struct request_type *type = request_type_of(request);
		return type->kind != REQUEST_READ && !token_role_allows(TOKEN_ROLE_READ, type->permission);
	}
}

unsigned request_tokens_of_scope(const struct credential *credential)
{
	if (credential->role == TOKEN_ROLE_APP)
		return credential->kind == CREDENTIAL_TASK ? FOR_APP | FOR_APP_TASK : FOR_APP;
	return credential_is_of_job(credential) ? FOR_JOB : FOR_WORKER;
}

const void *request_body_field(const Clusterd__Wire__Request *request, const char *name,
                               const ProtobufCFieldDescriptor **ret_field)
{
	const ProtobufCFieldDescriptor *body = protobuf_c_message_descriptor_get_field(
		&clusterd__wire__request__descriptor, request->body_case);
	const char *message;
	*ret_field = protobuf_c_message_descriptor_get_field_by_name(body->descriptor, name);
	if (*ret_field == nullptr)
		return nullptr;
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

/* --- the names and ids in a request --- */

#define SHARED_VOLUMES "all-jobs"
#define IS(message, type) ((message)->descriptor == &clusterd__wire__##type##__descriptor)
#define NAMED_FIELD(descriptor, number, kind) {&descriptor, number, kind},

static const struct named_field {
	const ProtobufCMessageDescriptor *message;
	uint32_t number;
	enum field_kind kind;
} fields[] = {REQUEST_NAMED_FIELDS(NAMED_FIELD)};

struct walk {
	named_field_visitor *visit;
	void *context;
	bool only_stored; /* It visits only the texts that have a tilde. */
};

static enum field_kind kind_of_part(const Clusterd__Wire__Part *part)
{
	if (part->kind == PART_SECRET || part->kind == PART_VOLUME || part->kind == PART_STOP ||
	    part->kind == PART_RESTART)
		return FIELD_NAME;
	return part->kind == PART_TOKEN ? FIELD_TOKEN : FIELD_TEXT;
}

/* A shared volume has the prefix in its own name, and any other in that of its job. */
static bool needs_prefix(char *const *text, char *const *job, char *const *user)
{
	bool is_shared = (*job)[0] == '\0' || strcmp(*job, SHARED_VOLUMES) == 0;
	return text == user || (text == job) != is_shared;
}

static bool visit_text(const struct walk *walk, const ProtobufCMessage *message, enum field_kind kind, char **text)
{
	const Clusterd__Wire__Part *part = (const Clusterd__Wire__Part *)message;
	const Clusterd__Wire__VolumeFiles *files = (const Clusterd__Wire__VolumeFiles *)message;
	long long id;
	if (IS(message, part) && text == &part->name)
		kind = kind_of_part(part);
	else if (IS(message, watch_keys) && ((const Clusterd__Wire__WatchKeys *)message)->prefix)
		kind = FIELD_PREFIX;
	else if (IS(message, start_job) && json_integer(slice_of(*text), 1, INT64_MAX, &id) == 0)
		return walk->visit(walk->context, FIELD_JOB, NULL, (uint64_t)id);
	else if ((IS(message, lookup_topic) || IS(message, subscribe)) && (*text)[0] == '$')
		return true; /* It is a service of the node. */
	else if (IS(message, volume_files) && !needs_prefix(text, &files->job, &files->user))
		return true;
	else if (IS(message, change_volume) &&
	         !needs_prefix(text, &((const Clusterd__Wire__ChangeVolume *)message)->job, NULL))
		return true;
	return ((*text)[0] == '\0' && kind != FIELD_PREFIX) || walk->visit(walk->context, kind, text, 0);
}

static const struct named_field *find_field(const ProtobufCMessage *message, uint32_t number)
{
	for (const struct named_field *field = fields; field < fields + sizeof fields / sizeof *fields; field++) {
		if (field->message == message->descriptor && field->number == number)
			return field;
	}
	return NULL;
}

/* Every change is walked, so this spares most fields the search of the table. */
static bool is_wanted(const struct walk *walk, const ProtobufCFieldDescriptor *field, void *values, size_t index)
{
	if (field->type != PROTOBUF_C_TYPE_STRING)
		return field->type == PROTOBUF_C_TYPE_UINT64 && !walk->only_stored && ((uint64_t *)values)[index] != 0;
	const char *text = ((char **)values)[index];
	return !walk->only_stored || (text[0] != '\0' && strchr(text, '~') != nullptr);
}

static bool visit_message(const struct walk *walk, const ProtobufCMessage *message)
{
	bool goes_on = true;
	for (unsigned i = 0; message != NULL && i < message->descriptor->n_fields && goes_on; i++) {
		const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
		const void *quantifier = (const char *)message + field->quantifier_offset;
		void *values = (char *)(uintptr_t)message + field->offset;
		bool is_repeated = field->label == PROTOBUF_C_LABEL_REPEATED;
		const struct named_field *named;
		size_t count = is_repeated ? *(const size_t *)quantifier
		                           : (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0 ||
		                                     *(const uint32_t *)quantifier == field->id;
		values = is_repeated ? *(void **)values : values;
		for (size_t k = 0; k < count && goes_on; k++) {
			if (field->type == PROTOBUF_C_TYPE_MESSAGE)
				goes_on = visit_message(walk, ((ProtobufCMessage **)values)[k]);
			else if (!is_wanted(walk, field, values, k) || (named = find_field(message, field->id)) == NULL)
				continue;
			else if (field->type == PROTOBUF_C_TYPE_STRING)
				goes_on = visit_text(walk, message, named->kind, (char **)values + k);
			else
				goes_on = walk->visit(walk->context, named->kind, NULL, ((uint64_t *)values)[k]);
		}
	}
	return goes_on;
}

static bool visit_request(const Clusterd__Wire__Request *request, struct walk walk)
{
	bool goes_on = visit_text(&walk, &request->base, FIELD_TEXT, (char **)(uintptr_t)&request->idempotency_key);
	for (size_t i = 0; i < request->n_parts && goes_on; i++)
		goes_on = visit_message(&walk, &request->parts[i]->base);
	/* All members of the union are pointers to messages. */
	return goes_on && (request->body_case == 0 || visit_message(&walk, (const ProtobufCMessage *)request->start));
}

bool request_visit_fields(const Clusterd__Wire__Request *request, named_field_visitor *visit, void *context)
{
	return visit_request(request, (struct walk){visit, context, false});
}

bool request_visit_stored_names(const Clusterd__Wire__Request *request, named_field_visitor *visit)
{
	return visit_request(request, (struct walk){visit, nullptr, true});
}
