/* See parts.h. Each part needs the same role, and passes the same checks, as a request of its own would. */
#include "node/api/parts.h"

#include "base/json.h"
#include "base/utf8.h"
#include "node/api/access.h"
#include "node/api/handlers.h"
#include "node/cluster/cluster.h"
#include "queries/projects.h"
#include "records/part.h"
#include "records/bytes.h"
#include "workflow/steps/secret_use.h"

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define PARTS_MAX 4096
#define WAITING_PARTS_MAX 8 /* They are looked at after each log entry. */

static bool runs_job(const Clusterd__Wire__Request *message)
{
	return message->body_case == BODY(DISPATCH_JOB) ||
	       (message->body_case == BODY(REGISTER) && message->register_->run_jobs);
}

static int check_role(const Clusterd__Wire__Caller *caller, enum part_kind kind, struct error *error)
{
	const char *what = kind == PART_SECRET ? "put_secret" : kind == PART_TOKEN ? "create_token" : NULL;
	if (caller != NULL && caller->confined && kind == PART_TOKEN)
		return error_set(
			error, ERR_DENIED,
			"permission denied: token \"%s\" is confined to a namespace, which excludes creating tokens",
			caller->name);
	return caller == NULL ? 0
	                      : token_role_check(caller->name, caller->role,
	                                         what != NULL ? PERMISSION_ADMIN : PERMISSION_WRITE,
	                                         what != NULL ? what : "a part of a request", error);
}

bool parts_intercept(const struct request *request)
{
	Clusterd__Wire__Request message = *request->message;
	struct arena arena = {0};
	bool valid = true;
	if (message.n_parts > PARTS_MAX || !(runs_job(&message) || message.body_case == BODY(APPLY_PROJECT) ||
	                                     message.body_case == BODY(CHANGE_PROJECT))) {
		request_refuse(request, ERR_INVALID,
		               "only a request that runs a job or changes a project can have parts, and at most %d",
		               PARTS_MAX);
		return true;
	}
	if (message.parts_sealed || request->node->secret == NULL)
		return false;
	message.parts_sealed = true;
	message.parts = arena_alloc(&arena, message.n_parts * sizeof *message.parts);
	for (size_t i = 0; i < message.n_parts && valid; i++) {
		struct buffer envelope = BUFFER_EMPTY;
		Clusterd__Wire__Part *part = message.parts[i] = arena_alloc(&arena, sizeof *part);
		*part = *request->message->parts[i];
		if (part->kind != PART_SECRET)
			continue;
		valid = secret_seal_received(request, slice_of(part->name), to_slice(part->value), &envelope);
		part->value = to_bytes((struct slice){arena_string(&arena, buffer_slice(&envelope)), envelope.size});
		message.idempotency_key = message.fingerprint = (char *)(uintptr_t)""; /* as for put_secret */
		buffer_finish(&envelope);
	}
	if (valid)
		request_resume(&(struct request){request->node, request->connection, request->stream, &message,
		                                 request->payload});
	arena_finish(&arena);
	return true;
}

static bool is_valid(const struct request *request, const Clusterd__Wire__Part *part)
{
	const struct machine *machine = request->node->machine;
	struct slice value = to_slice(part->value);
	if (part->time >= (runs_job(request->message) ? PART_TIME_END : PART_NOW + 1))
		return false;
	switch (part->kind) {
	case PART_RENEWAL:
		return strncmp(name_short(slice_of(part->name)).data, RENEWAL_KEY, strlen(RENEWAL_KEY)) == 0 &&
		       json_integer(value, 1, (long long)machine_applied_index(machine) + 1, &(long long){0}) == 0;
	case PART_SECRET: /* A project has its own list of secrets, and the limit on their number is not checked later. */
		return runs_job(request->message) &&
		       (part->time == PART_NOW || is_ingress_secret(slice_of(part->name)));
	case PART_VOLUME:
		return part->time == PART_NOW && volume_name_is_valid(slice_of(part->name));
	case PART_TOKEN:
	case PART_BACKUP_TOOL:
		return part->time == PART_NOW;
	case PART_OPTIONS: /* Only a warning depends on it, so a small value_max must not refuse the command. */
		return value.size <= UINT16_MAX;
	default:
		return part->kind < PART_KIND_END && value.size <= machine_settings(machine)->value_max;
	}
}

/* Older clients approved the jobs of the backups and of the ingress. Only stored jobs still depend on an approval. */
static bool is_approval(const Clusterd__Wire__Part *part)
{
	static const char prefix[] = INGRESS_SECRET_PREFIX INGRESS_APPROVAL;
	return part->kind == PART_BACKUP_APPROVAL ||
	       (part->kind == PART_SECRET && strncmp(part->name, prefix, strlen(prefix)) == 0);
}

/* Appends the value that the log gets. Returns false after refusing the request. */
static bool convert_value(const struct request *request, struct arena *arena, const Clusterd__Wire__Part *part,
                          struct buffer *out)
{
	struct slice value = to_slice(part->value);
	struct gossip_member member;
	if (part->kind == PART_SECRET)
		return secret_seal_again(request, slice_of(part->name), value, out, &(struct slice){0});
	if (part->kind == PART_TOKEN)
		return token_seal_part(request, part, out);
	if (part->kind == PART_VOLUME && !cluster_find(request->node, arena_string(arena, value), &member)) {
		request_refuse(request, ERR_NOT_FOUND, "the node of the volume %s is not a member", part->name);
		return false;
	}
	buffer_append_slice(out, part->kind == PART_VOLUME ? slice_of(member.name) : value);
	return true;
}

bool parts_add(const struct request *request, struct arena *arena, Log__Entry *command)
{
	const Clusterd__Wire__Request *message = request->message;
	Log__Part *parts = arena_alloc(arena, message->n_parts * sizeof *parts);
	size_t waiting = 0;
	bool valid = true;
	command->parts = LOG_LIST(arena, parts, message->n_parts);
	for (size_t i = 0; i < message->n_parts && valid; i++) {
		const Clusterd__Wire__Part *part = message->parts[i];
		struct buffer value = BUFFER_EMPTY;
		struct error error = {0};
		if (is_approval(part))
			error_set(&error, ERR_UNSUPPORTED,
			          "this clusterctl is older than release 0.11, and cannot make a job trusted; upgrade "
			          "it");
		else
			check_role(message->caller, part->kind, &error);
		waiting += part->time != PART_NOW;
		if (error.code == 0 && (!is_valid(request, part) || waiting > WAITING_PARTS_MAX))
			error_set(&error, ERR_INVALID,
			          "part %zu of the request has an invalid kind, time, name or value", i + 1);
		if (error.code != 0)
			request_refuse(request, error.code, "%s", error.text);
		valid = error.code == 0 && request_key_fits(request, part->name) &&
		        convert_value(request, arena, part, &value);
		parts[command->n_parts++] =
			LOG_PART(.kind = part->kind, .time = part->time, .name = bytes_of(part->name),
		                 .value = to_bytes(
					 (struct slice){arena_string(arena, buffer_slice(&value)), value.size}),
		                 .scope = bytes_of(part->scope),
		                 .registrar = part->kind == PART_BACKUP_TOOL ? request_registrar(request) : 0,
		                 .author = bytes_of(message->caller != NULL ? message->caller->name
		                                                            : CLUSTER_TOKEN_NAME));
		buffer_finish(&value);
	}
	return valid;
}
