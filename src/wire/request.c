/* The properties of requests, from the rows of request_table.h. */
#include "wire/request.h"
#include "proto/wire_versions.h"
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

#define TYPE(type, kind, route, permission, blocks, ...) \
	[BODY(type)] = {WIRE_REQUEST_##type, REQUEST_##kind, ROUTE_##route, blocks, PERMISSION_##permission},
static const struct request_type types[] = {REQUEST_TYPES(TYPE)};

const struct request_type *request_type_find(uint32_t number)
{
	return number < sizeof types / sizeof types[0] && types[number].name != NULL ? &types[number] : NULL;
}

const struct request_type *request_type_of(const Clusterd__Wire__Request *request)
{
	static const struct request_type unknown = {"unknown", 1, REQUEST_READ, ROUTE_THIS_NODE, never, PERMISSION_ANY};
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
