/* The requests that change a project. `apply_project` is a registration, so it takes the same checks, and waits for
 * images and files in the same way (requests_change.c). Its secrets are encrypted like those of `put_secret`. */
#include "node/api/requests/requests_projects.h"

#include "base/json_writer.h"
#include "base/utf8.h"
#include "coordinator/state/projects/projects.h"
#include "node/api/namespaces.h"
#include "node/api/requests/left_volumes.h"
#include "workflow/jobs/job.h"

#define AWAITED_SIZE_MAX 65536
#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name

static struct slice keep(struct arena *arena, struct buffer *text)
{
	struct slice kept = {arena_string(arena, buffer_slice(text)), text->size};
	buffer_finish(text);
	return kept;
}

static struct slice value_of(const Clusterd__Wire__ProjectSecret *secret)
{
	return (struct slice){(const char *)secret->value.data, secret->value.len};
}

bool request_seal_project(const struct request *request)
{
	Clusterd__Wire__Request message = *request->message;
	Clusterd__Wire__Register body = *message.apply_project;
	struct request sealed = *request;
	struct arena arena = {0};
	bool valid = true;
	if (body.n_secrets == 0 || body.secrets_sealed || request->node->secret == NULL)
		return false;
	body.secrets = arena_alloc(&arena, body.n_secrets * sizeof *body.secrets);
	body.secrets_sealed = true;
	for (size_t i = 0; i < body.n_secrets && valid; i++) {
		struct buffer envelope = BUFFER_EMPTY;
		Clusterd__Wire__ProjectSecret *secret = body.secrets[i] = arena_alloc(&arena, sizeof *secret);
		*secret = *message.apply_project->secrets[i];
		valid = secret_seal_received(request, slice_of(secret->name), value_of(secret), &envelope);
		struct slice kept = keep(&arena, &envelope);
		secret->value = (ProtobufCBinaryData){kept.size, (uint8_t *)(uintptr_t)kept.data};
	}
	message.idempotency_key = message.fingerprint = (char *)(uintptr_t)""; /* as for put_secret */
	message.apply_project = &body;
	sealed.message = &message;
	if (valid)
		request_to_leader(&sealed);
	arena_finish(&arena);
	return true;
}

static ProtobufCBinaryData *names_of(struct arena *arena, char *const *names, size_t count)
{
	ProtobufCBinaryData *all = arena_alloc(arena, (count + 1) * sizeof *all);
	for (size_t i = 0; i < count; i++)
		all[i] = bytes_of(names[i]);
	return all;
}

static bool add_secrets(const struct request *request, struct arena *arena, Log__ProjectChange *change)
{
	const Clusterd__Wire__Register *body = request->message->apply_project;
	Log__ProjectItem *items = arena_alloc(arena, (body->n_secrets + 1) * sizeof *items);
	bool valid = true;
	for (size_t i = 0; i < body->n_secrets && valid; i++) {
		struct buffer envelope = BUFFER_EMPTY;
		struct slice name = slice_of(body->secrets[i]->name), equal = SLICE("");
		valid = secret_seal_again(request, name, value_of(body->secrets[i]), &envelope, &equal);
		items[i] = LOG_PROJECT_ITEM(.name = to_bytes(name), .value = to_bytes(keep(arena, &envelope)),
		                            .equal = to_bytes(equal));
	}
	change->items = LOG_LIST(arena, items, body->n_secrets);
	change->n_items = body->n_secrets;
	return valid;
}

/* A check of secrets alone says for each, in order, whether storing it would change it. */
static void compare_secrets(const struct request *request, struct arena *arena, Log__ProjectChange *change)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	if (!add_secrets(request, arena, change))
		return;
	json_begin_object(&json, NULL);
	json_begin_array(&json, "secrets");
	for (size_t i = 0; i < change->n_items; i++)
		json_write_string(&json, NULL, change->items[i]->equal.len != 0 ? "unchanged" : "changed");
	json_end_array(&json);
	json_end_object(&json);
	respond_text(request, keep(arena, &text));
}

/* Returns what is wrong with the fields, or NULL. `files` is NULL for `change_project`. */
static const char *find_fault(const Clusterd__Wire__ProjectChange *body, const char *name,
                              const Clusterd__Wire__Register *files)
{
	static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.";
	if (body->dry_run && (files != NULL ? !files->plan : body->action != PROJECT_UP))
		return "a dry run is possible only for `up` and `apply`, and needs `plan`";
	if (files == NULL || body->action == PROJECT_UP)
		return NULL;
	if (name[strspn(name, allowed)] != '\0' || strchr("-.", name[0]) != NULL)
		return "the name of a project consists of ASCII letters, digits, _, - and ., and cannot begin with - "
		       "or .";
	if (body->release && body->remove_orphans)
		return "missing definitions can be pruned or released, but not both";
	return files->n_secrets > 0 || body->n_recreate > 0 ? "`apply` cannot set secrets or recreate tasks" : NULL;
}

/* The message of a revision travels as the `commit` of its registration. */
static bool check_message(const struct request *request)
{
	struct slice message = slice_of(request->message->apply_project->commit);
	if (message.size <= PROJECT_MESSAGE_SIZE_MAX && utf8_is_text(message))
		return true;
	request_refuse(request, ERR_INVALID, "the message must be UTF-8 text of at most %u bytes",
	               PROJECT_MESSAGE_SIZE_MAX);
	return false;
}

void request_project(const struct request *request)
{
	bool applies = request->message->body_case == BODY(APPLY_PROJECT);
	const Clusterd__Wire__ProjectChange *body = applies ? request->message->apply_project->project
	                                                    : request->message->change_project;
	struct arena arena = {0};
	struct buffer volumes = BUFFER_EMPTY;
	struct json_writer json = {.out = &volumes};
	bool has_sources = applies && body != NULL && (body->action == PROJECT_APPLY || body->action == PROJECT_REVERT);
	if (body == NULL || body->name[0] == '\0' || name_short(slice_of(body->name)).size > PROJECT_TEXT_SIZE_MAX ||
	    (!has_sources && body->action > (applies ? PROJECT_UP : PROJECT_REVERT))) {
		request_refuse(request, ERR_INVALID, "a project needs a name of 1 to %d bytes and a known action",
		               PROJECT_TEXT_SIZE_MAX);
		return;
	}
	const char *name = body->name + request_prefix(request, (char[NAME_PREFIX_SIZE]){0}).size;
	const char *fault = find_fault(body, name, applies ? request->message->apply_project : NULL);
	if (fault != NULL) {
		request_refuse(request, ERR_INVALID, "%s", fault);
		return;
	}
	if (has_sources && !check_message(request))
		return;
	if (has_sources && body->action == PROJECT_REVERT) {
		request_revert_applied(request);
		return;
	}
	struct slice awaited = slice_of(body->awaited);
	if (awaited.size > AWAITED_SIZE_MAX ||
	    (awaited.size != 0 && (json_check(awaited, &(struct error){0}) != 0 || awaited.data[0] != '{'))) {
		request_refuse(request, ERR_INVALID, "`awaited` must be a JSON object of at most %d bytes",
		               AWAITED_SIZE_MAX);
		return;
	}
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < body->n_volumes; i++)
		json_write_string(&json, NULL, body->volumes[i]);
	json_end_array(&json);
	Log__ProjectChange change = LOG_PROJECT_CHANGE(
			.action = (enum project_action)body->action, .name = bytes_of(body->name),
			.conditional = body->conditional, .expected = body->expected, .revert_to = body->revert_to,
			.services = names_of(&arena, body->services, body->n_services), .n_services = body->n_services,
			.remove = names_of(&arena, body->remove, body->n_remove), .n_remove = body->n_remove,
			.recreate = names_of(&arena, body->recreate, body->n_recreate), .n_recreate = body->n_recreate,
			.remove_orphans = body->remove_orphans, .strict = body->strict,
			.adopt = has_sources && body->adopt, .release = has_sources && body->release,
			.volumes = to_bytes(keep(&arena, &volumes)), .awaited = to_bytes(awaited));
	Log__Entry command = LOG_ENTRY(BODY_REGISTER(.project = &change), .audit = &LOG_AUDIT(.object = change.name));
	struct buffer warnings = BUFFER_EMPTY;
	if (!applies) {
		if (body->action != PROJECT_UP ||
		    request_passes_guard(request, &command, &(struct registration){0}, &warnings))
			request_propose_warning(request, &command, buffer_slice(&warnings));
	} else if (request->message->apply_project->check_only && request->message->apply_project->n_files == 0) {
		compare_secrets(request, &arena, &change);
	} else if (add_secrets(request, &arena, &change)) {
		request_register_as(request, command);
	}
	buffer_finish(&warnings);
	arena_finish(&arena);
}
