/* See namespaces.h. */
#include "node/api/namespaces.h"

#include "base/utf8.h"
#include "catalog/tables/access.h"
#include "catalog/tables/jobs/personal_jobs.h"
#include "coordinator/state/cluster/namespace_deletion.h"
#include "coordinator/state/jobs/jobs.h"
#include "node/api/access.h"
#include "node/api/handlers.h"
#include "records/name_patterns.h"
#include "records/part.h"
#include "records/unknown_id.h"
#include "wire/file_rights.h"
#include "wire/message.h"
#include "wire/request_changes.h"
#include "workflow/jobs/job.h"

#include <inttypes.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define ONLY_ITS_USER "permission denied: only its user and the role admin can change the namespace %.*s"

/* A personal token acts on its user's namespace only with the requests of pipelines. */
static bool is_of_pipeline(const Clusterd__Wire__Request *message)
{
	return (request_type_of(message)->tokens & FOR_PIPELINE) != 0;
}

static struct slice token_in_namespace(struct arena *arena, struct slice name, const char *namespace)
{
	return name_with_prefix(arena, name_with_prefix(arena, name, SLICE("@")), slice_of(namespace));
}

/* --- on the node of the client --- */

struct prefixing {
	struct arena *arena;
	const char *namespace;
	struct slice prefix;
	bool may_choose; /* The request is a change, and its token could choose another namespace. */
	struct error error;
};

static bool add_prefix(void *context, enum field_kind kind, char **text, uint64_t id)
{
	struct prefixing *to = context;
	(void)id;
	if (text == NULL)
		return true;
	struct slice given = slice_of(*text), stored = given;
	struct slice shown = utf8_cut(given, 100);
	if (kind <= FIELD_PATTERNS && to->may_choose && name_prefix(given).size != 0)
		error_set(&to->error, ERR_INVALID, STORED_NAME_IN_CHANGE, SLICE_ARGS(shown),
		          SLICE_ARGS(name_namespace(shown)), SLICE_ARGS(name_short(shown)));
	else if (kind <= FIELD_PATTERNS && strchr(*text, '~') != NULL)
		error_set(&to->error, ERR_NOT_FOUND, "the namespace %s has nothing named %.*s; a name has no tilde",
		          to->namespace, SLICE_ARGS(shown));
	else if (kind == FIELD_PATTERNS)
		stored = name_patterns_with_prefix(to->arena, to->prefix, given);
	else if (kind == FIELD_TOKEN && to->prefix.size != 0)
		stored = token_in_namespace(to->arena, given, to->namespace);
	else
		stored = given.size != 0 ? name_with_prefix(to->arena, to->prefix, given) : to->prefix;
	if (to->prefix.size != 0)
		*text = (char *)(uintptr_t)stored.data;
	return to->error.code == 0;
}

/* Release 0.11 let a token without a namespace have a scope with stored names. Such a token can choose their namespace. */
static bool scope_is_in(const struct token_scope *scope, const char *namespace)
{
	bool found = strcmp(namespace, NAMESPACE_DEFAULT) == 0 ||
	             slice_is(name_namespace(slice_of(scope->keys)), namespace);
	for (struct slice rest = slice_of(scope->workflows), pattern; !found && name_patterns_next(&rest, &pattern);)
		found = slice_is(name_namespace(pattern), namespace);
	return found;
}

static int choose(const struct credential *credential, const char *chosen, struct prefixing *to)
{
	const char *own = credential->scope.namespace;
	bool has_scope = token_role_is_scoped(credential->role);
	char prefix[NAME_PREFIX_SIZE];
	if (strcmp(chosen, NAMESPACE_OWN) == 0 || (has_scope && chosen[0] == '\0'))
		chosen = own[0] != '\0' ? own : NAMESPACE_DEFAULT;
	if (chosen[0] != '\0' && namespace_check(slice_of(chosen), &to->error) != 0)
		return ERR_INVALID;
	if (own[0] != '\0' ? chosen[0] != '\0' && strcmp(chosen, own) != 0
	                   : has_scope && !scope_is_in(&credential->scope, chosen))
		return error_set(&to->error, ERR_DENIED,
		                 "permission denied: token \"%s\" is confined to the namespace %s, and cannot use %s",
		                 credential->name, own[0] != '\0' ? own : NAMESPACE_DEFAULT, chosen);
	to->namespace = arena_string(to->arena, slice_of(own[0] != '\0' ? own : chosen));
	to->prefix = slice_of(arena_string(to->arena, namespace_prefix(to->namespace, prefix)));
	return 0;
}

/* Without a prefix, no field of the body changes, so the copy can share it. */
static Clusterd__Wire__Request *copy_request(const Clusterd__Wire__Request *message, struct prefixing *to)
{
	struct buffer packed = BUFFER_EMPTY;
	ProtobufCMessage *copy = NULL;
	if (to->prefix.size == 0)
		return memcpy(arena_alloc(to->arena, sizeof *message), message, sizeof *message);
	message_append(&packed, &message->base);
	message_unpack(&clusterd__wire__request__descriptor, buffer_slice(&packed), to->arena, &copy, &to->error);
	buffer_finish(&packed);
	return (Clusterd__Wire__Request *)copy;
}

static bool lacks_prefix(void *, enum field_kind kind, char **text, uint64_t)
{
	return text == nullptr ||
	       (kind == FIELD_PATTERNS ? strchr(*text, '~') == nullptr : name_prefix(slice_of(*text)).size == 0);
}

/* A change without a namespace is one in `default`, except that it can have the ids of all namespaces. So it needs the
 * checks of `default` only if a text looks like a stored name. A server then tells that from a key with a tilde. */
bool namespace_apply(struct request *request, const struct credential *credential, struct arena *arena)
{
	const char *chosen = request->message->namespace_name, *own = credential->scope.namespace;
	if (chosen[0] == '\0' && own[0] == '\0' && !token_role_is_scoped(credential->role)) {
		if (!request_changes(request->message) || request_visit_stored_names(request->message, lacks_prefix))
			return true;
		chosen = NAMESPACE_DEFAULT;
	} else if (strcmp(chosen, NAMESPACE_ALL) == 0) {
		if (namespace_has_prefix(own)) {
			request_refuse(
				request, ERR_DENIED,
				"permission denied: token \"%s\" is confined to the namespace %s, and this command "
				"is for the whole cluster",
				credential->name, own);
			return false;
		}
		chosen = "";
	}
	struct prefixing to = {.arena = arena, .may_choose = own[0] == '\0' && request_changes(request->message)};
	Clusterd__Wire__Request *message = choose(credential, chosen, &to) == 0 ? copy_request(request->message, &to)
	                                                                        : NULL;
	if (message != NULL) {
		message->namespace_name = (char *)(uintptr_t)to.namespace;
		if (to.namespace[0] != '\0' && (credential->role != TOKEN_ROLE_SUBMIT || is_of_pipeline(message)))
			request_visit_fields(message, add_prefix, &to); /* Personal jobs are in no namespace. */
		request->message = message;
	}
	if (to.error.code != 0)
		request_refuse(request, to.error.code, "%s", to.error.text);
	return to.error.code == 0;
}

int namespace_enter_offer(const struct credential *credential, Clusterd__Wire__Offer *offer, struct arena *arena,
                          struct error *error)
{
	struct prefixing to = {.arena = arena};
	Clusterd__Wire__OfferedProcess *const *given = offer->processes;
	if (choose(credential, offer->namespace_name, &to) == 0 && namespace_is_personal(to.prefix) &&
	    credential->role != TOKEN_ROLE_SUBMIT)
		error_set(&to.error, ERR_DENIED, "permission denied: the namespace of a person has no workers");
	to.namespace = to.namespace == NULL || to.namespace[0] == '\0' ? NAMESPACE_DEFAULT : to.namespace;
	offer->processes = arena_alloc(arena, (offer->n_processes + 1) * sizeof *offer->processes);
	for (size_t i = 0; i < offer->n_processes && to.error.code == 0; i++) {
		offer->processes[i] = memcpy(arena_alloc(arena, sizeof *given[i]), given[i], sizeof *given[i]);
		add_prefix(&to, FIELD_NAME, &offer->processes[i]->name, 0);
	}
	return to.error.code == 0 ? 0 : error_set(error, to.error.code, "%s", to.error.text);
}

/* --- on every node --- */

static bool has_part_of_backups(const Clusterd__Wire__Request *message)
{
	for (size_t i = 0; i < message->n_parts; i++) {
		if (message->parts[i]->kind == PART_BACKUP_TOOL)
			return true;
	}
	return false;
}

/* Returns what makes a request one for the whole cluster although its type is open, or NULL. */
static const char *find_global_part(const Clusterd__Wire__Request *message)
{
	cluster_part_finder *find = request_handler_of(message)->cluster_part;
	if (has_part_of_backups(message))
		return "backups";
	for (size_t i = 0; i < message->n_parts; i++) {
		if (message->parts[i]->kind == PART_SECRET && is_ingress_secret(slice_of(message->parts[i]->name)))
			return "the secrets of the ingress";
	}
	return find != nullptr ? find(message) : nullptr;
}

bool namespace_check_request(const struct request *request)
{
	const Clusterd__Wire__Request *message = request->message;
	const Clusterd__Wire__Caller *caller = message->caller;
	if (message->namespace_name[0] == '\0' || request_person(request) != NULL) /* person.c decides. */
		return true;
	bool is_default = strcmp(message->namespace_name, NAMESPACE_DEFAULT) == 0;
	const struct request_type *type = request_type_of(message);
	const struct request_handler *row = request_handler_of(message);
	bool is_open = type->reach == REACH_NAMESPACE || (is_default && row->is_open_to_default);
	const char *closed = is_open ? find_global_part(message) : type->name;
	if (request_is_confined(request) && closed != NULL)
		request_refuse(request, ERR_DENIED,
		               "permission denied: token \"%s\" is confined to the namespace %s, which excludes %s",
		               caller->name, message->namespace_name, closed);
	else if (!is_default && closed != NULL && type->reach != REACH_ANYWHERE &&
	         (type->reach == REACH_STORED || request_changes(message)))
		request_refuse(request, ERR_UNSUPPORTED, CHANGES_CLUSTER, message->namespace_name);
	else
		return true;
	return false;
}

/* --- on the server that handles it --- */

struct admission {
	const struct request *request;
	struct slice prefix;
	bool is_filtered; /* The caller has a namespace. Otherwise it must only keep out of those of people. */
};

static bool admit_text(const struct admission *admission, enum field_kind kind, struct slice text)
{
	const struct request *request = admission->request;
	struct slice prefix = name_prefix(text);
	if (admission->is_filtered ? prefix.size == 0 || admission->prefix.size != 0 : !namespace_is_personal(prefix))
		return true;
	/* An agent has no catalog in which to look up the prefix. It only gets here for the ticket of a topic. */
	int is_plain = request->node->agent ? !request_is_confined(request)
	               : kind == FIELD_NAME ? 0
	                                    : catalog_text_is_in(request->node->catalog, SLICE(""), text);
	if (is_plain < 0)
		request_catalog_fails(request);
	else if (is_plain == 0 && admission->is_filtered)
		request_refuse(request, ERR_INVALID,
		               FOREIGN_TEXT "; to use that namespace, choose it and omit the prefix",
		               SLICE_ARGS(prefix));
	else if (is_plain == 0)
		request_refuse(request, ERR_DENIED, ONLY_ITS_USER, SLICE_ARGS(name_namespace(text)));
	return is_plain == 1;
}

static int find_prefix(struct node *node, enum field_kind kind, uint64_t id, char ret_prefix[NAME_PREFIX_SIZE])
{
	static const enum id_kind kinds[] = {[FIELD_INSTANCE] = ID_OF_INSTANCE,
	                                     [FIELD_JOB] = ID_OF_JOB,
	                                     [FIELD_REQUEST] = ID_OF_REQUEST,
	                                     [FIELD_LEASE] = ID_OF_LEASE};
	if (kind != FIELD_ALLOCATION)
		return catalog_prefix_of_id(node->catalog, kinds[kind], id, ret_prefix);
	const struct allocation *allocation = machine_allocation(node->machine, id);
	return allocation != NULL ? catalog_prefix_of_id(node->catalog, ID_OF_JOB, allocation->job->id, ret_prefix) : 0;
}

static void refuse_id(const struct request *request, enum field_kind kind, uint64_t id)
{
	if (kind == FIELD_INSTANCE)
		request_refuse(request, ERR_NOT_FOUND, NO_INSTANCE, id);
	else if (kind == FIELD_LEASE)
		request_refuse(request, ERR_NOT_FOUND,
		               "there is no lease %" PRIu64 ": it expired, was revoked or was never granted", id);
	else
		request_refuse(request, ERR_NOT_FOUND, "there is no %s with the id %" PRIu64,
		               kind == FIELD_JOB       ? "job"
		               : kind == FIELD_REQUEST ? "request"
		                                       : "allocation",
		               id);
}

/* In a namespace, an id that nothing has is refused here too. The responses are then equal, and the id cannot be given
 * to another namespace before the command is applied. */
static bool admit_field(void *context, enum field_kind kind, char **text, uint64_t id)
{
	const struct admission *admission = context;
	const struct request *request = admission->request;
	char prefix[NAME_PREFIX_SIZE];
	if (text != NULL)
		return admit_text(admission, kind, slice_of(*text));
	if (request->node->agent)
		return true;
	int found = find_prefix(request->node, kind, id, prefix);
	if (found < 0)
		request_catalog_fails(request);
	else if (admission->is_filtered && (found == 0 || !slice_is(admission->prefix, prefix)))
		refuse_id(request, kind, id);
	else if (!admission->is_filtered && found == 1 && namespace_is_personal(slice_of(prefix)))
		request_refuse(request, ERR_DENIED, ONLY_ITS_USER, SLICE_ARGS(name_namespace(slice_of(prefix))));
	else
		return true;
	return false;
}

/* A job that is given by name has the kind FIELD_NAME, like a secret or a volume, whose names may look the same. */
static bool spares_personal_job(void *context, enum field_kind kind, char **text, uint64_t id)
{
	const struct request *request = context;
	struct catalog_personal_job job = {0};
	int code = ERR_NOT_FOUND;
	if (kind == FIELD_JOB && id <= INT64_MAX)
		code = catalog_personal_job_read(request->node->catalog, id, false, &job);
	else if (kind == FIELD_NAME && personal_name_is(slice_of(*text)) &&
	         (request->message->body_case == BODY(START_JOB) || request->message->body_case == BODY(PRUNE_JOB) ||
	          request->message->body_case == BODY(DISPATCH_JOB)))
		code = 0;
	catalog_personal_job_finish(&job);
	if (code == 0)
		request_refuse(request, ERR_DENIED, EXCLUDES_PERSONAL_JOBS, request->message->caller->name);
	else if (code != ERR_NOT_FOUND)
		request_catalog_fails(request);
	return code == ERR_NOT_FOUND;
}

bool namespace_admits_name(const struct request *request, const char *name)
{
	if (!request_sees_name(request, slice_of(name)))
		request_refuse(request, ERR_NOT_FOUND, "the namespace %s has no such workflow",
		               request->message->namespace_name);
	return request_sees_name(request, slice_of(name));
}

bool request_sees_token(const struct request *request, struct slice namespace)
{
	const char *chosen = request->message->namespace_name;
	return chosen[0] == '\0' || slice_is(namespace.size != 0 ? namespace : SLICE(NAMESPACE_DEFAULT), chosen);
}

struct token_search {
	const struct request *request;
	const char *name;
	bool exists, is_own;
};

static void find_token(void *context, const struct catalog_token *row)
{
	struct token_search *search = context;
	if (!slice_is(row->name, search->name))
		return;
	search->exists = true;
	search->is_own = request_sees_token(search->request, row->namespace);
}

/* A stored name stands for itself in its own namespace. The tokens that release 0.11 has stored there have no suffix. */
const char *namespace_token_name(const struct request *request, const char *name, struct arena *arena)
{
	const char *chosen = request->message->namespace_name;
	struct token_search search = {.request = request, .name = name};
	int code = catalog_tokens(request->node->catalog, find_token, &search);
	if (code == 0 && !search.is_own && namespace_has_prefix(chosen)) {
		search = (struct token_search){.request = request,
		                               .name = token_in_namespace(arena, slice_of(name), chosen).data};
		code = catalog_tokens(request->node->catalog, find_token, &search);
	}
	if (code != 0)
		request_catalog_fails(request);
	else if (strlen(search.name) > TOKEN_NAME_MAX)
		request_refuse(request, ERR_INVALID, "the token's full name %s has more than %d characters; shorten it",
		               search.name, TOKEN_NAME_MAX);
	else if (search.exists && !search.is_own && request->message->body_case == BODY(REVOKE_TOKEN))
		request_refuse(request, ERR_NOT_FOUND, "token %s does not belong to the namespace %s", search.name,
		               chosen);
	else
		return search.name;
	return nullptr;
}

bool namespace_admits_instance(const struct request *request, uint64_t id)
{
	char prefix[NAME_PREFIX_SIZE];
	struct admission admission = {request, request_prefix(request, prefix), .is_filtered = true};
	return request->message->namespace_name[0] == '\0' || admit_field(&admission, FIELD_INSTANCE, nullptr, id);
}

/* An id reaches a namespace without choosing it. The state machine refuses the commands that have chosen it. */
static bool spares_deleted_namespace(void *context, enum field_kind kind, char **text, uint64_t id)
{
	const struct request *request = context;
	char prefix[NAME_PREFIX_SIZE];
	int found = text == nullptr ? find_prefix(request->node, kind, id, prefix) : 0;
	if (found == 1)
		found = machine_is_deleting(request->node->machine, name_namespace(slice_of(prefix)));
	if (found < 0)
		request_catalog_fails(request);
	else if (found == 1)
		request_refuse(request, ERR_CONFLICT, NAMESPACE_IS_BEING_DELETED,
		               SLICE_ARGS(name_namespace(slice_of(prefix))));
	return found == 0;
}

bool namespace_admits(const struct request *request)
{
	const Clusterd__Wire__Request *message = request->message;
	const Clusterd__Wire__Caller *caller = message->caller;
	struct node *node = request->node;
	char prefix[NAME_PREFIX_SIZE];
	bool is_guarded = caller != NULL && caller->role != TOKEN_ROLE_ADMIN && caller->role != TOKEN_ROLE_SUBMIT &&
	                  request_type_of(message)->kind == REQUEST_WRITE && message->body_case != BODY(CLOSE_SESSION);
	if (machine_deletions(node->machine)->open != 0 && message->namespace_name[0] == '\0' &&
	    request_changes(message) &&
	    !request_visit_fields(message, spares_deleted_namespace, (void *)(uintptr_t)request))
		return false;
	if ((message->namespace_name[0] == '\0' && !is_guarded) ||
	    (request_person(request) != NULL && !is_of_pipeline(message)))
		return true;
	struct admission admission = {request, request_prefix(request, prefix), message->namespace_name[0] != '\0'};
	if (is_guarded && namespace_is_personal(admission.prefix)) {
		request_refuse(request, ERR_DENIED, ONLY_ITS_USER, SLICE_ARGS(slice_of(message->namespace_name)));
		return false;
	}
	if (request_must_spare_personal_jobs(message) && !node->agent &&
	    !request_visit_fields(message, spares_personal_job, (void *)(uintptr_t)request))
		return false;
	if (admission.prefix.size == 0 && !node->agent && catalog_has_namespaces(node->catalog) == 0)
		return true;
	return request_visit_fields(message, admit_field, &admission);
}

bool request_sees_name(const struct request *request, struct slice name)
{
	char prefix[NAME_PREFIX_SIZE];
	return request->message->namespace_name[0] == '\0' ||
	       slice_equal(name_prefix(name), request_prefix(request, prefix));
}

bool namespace_sees_text(struct node *node, const char *namespace, struct slice text)
{
	char prefix[NAME_PREFIX_SIZE];
	int is_in = namespace[0] == '\0' ? 1
	                                 : catalog_text_is_in(node->catalog, namespace_prefix(namespace, prefix), text);
	if (is_in < 0)
		request_catalog_fails(&(struct request){.node = node});
	return is_in == 1;
}

/* A request about personal jobs is in no namespace, although its token has one. */
static bool is_in_namespace(const Clusterd__Wire__Request *message)
{
	if (message->namespace_name[0] == '\0' || strcmp(message->namespace_name, NAMESPACE_DEFAULT) == 0)
		return false;
	return message->caller == NULL || message->caller->role != TOKEN_ROLE_SUBMIT || is_of_pipeline(message);
}

static bool is_key_of_job(const char *key)
{
	return strncmp(name_short(slice_of(key)).data, JOB_KEYS_PREFIX, strlen(JOB_KEYS_PREFIX)) == 0;
}

/* A tool for the whole cluster, such as a restore, chooses no namespace and sends stored names. Only these requests store a
 * name that need not exist, so they write to the namespace of that name. */
static struct slice prefix_of_new_name(const Clusterd__Wire__Request *message)
{
	const char *name = "";
	if (message->body_case == BODY(PUT) && message->namespace_name[0] == '\0' && is_key_of_job(message->put->key))
		name = message->put->key;
	else if (message->body_case == BODY(PUT_SECRET))
		name = message->put_secret->name;
	else if (message->body_case == BODY(CREATE_VOLUME))
		name = message->create_volume->name;
	else if (message->body_case == BODY(CHANGE_VOLUME) && message->change_volume->move_to[0] != '\0')
		name = strcmp(message->change_volume->job, SHARED_VOLUME_JOB) == 0 ? message->change_volume->name
		                                                                   : message->change_volume->job;
	return name_prefix(slice_of(name));
}

/* A command that only ends something, or that is for the whole cluster, must not create the namespace. */
void request_mark_command(const struct request *request, struct arena *arena, Log__Entry *command)
{
	const Clusterd__Wire__Request *message = request->message;
	struct buffer person = BUFFER_EMPTY;
	char chosen[NAME_PREFIX_SIZE];
	struct slice prefix = is_in_namespace(message) ? request_prefix(request, chosen) : prefix_of_new_name(message);
	if (prefix.size == 0 || command_kind(command) == COMMAND_OPEN_SESSION ||
	    command_kind(command) == COMMAND_CLOSE_SESSION || command_kind(command) == COMMAND_DELETE_NAMESPACE ||
	    (request_type_of(message)->reach != REACH_NAMESPACE && !request_handler_of(message)->creates_namespace))
		return;
	command->prefix = bytes_of(arena_string(arena, prefix));
	if (request_person(request) != NULL)
		buffer_append_string(&person, request_person(request));
	else if (namespace_is_personal(prefix)) /* The state machine compares it again. */
		catalog_namespace_read(request->node->catalog, name_namespace(prefix), &person);
	command->person = bytes_of(arena_string(arena, buffer_slice(&person)));
	buffer_finish(&person);
}

/* An id in a change without a namespace can belong to any. The object of a job is its stored name already. */
struct slice namespace_of_audit(const struct request *request, char ret_prefix[NAME_PREFIX_SIZE])
{
	const Clusterd__Wire__Request *message = request->message;
	const ProtobufCFieldDescriptor *field;
	const uint64_t *instance = request_body_field(message, "instance", &field);
	if (request_type_of(message)->reach == REACH_CLUSTER || message->body_case == BODY(DELETE_NAMESPACE))
		return SLICE("");
	if (message->namespace_name[0] == '\0' && instance != nullptr && !request->node->agent &&
	    catalog_prefix_of_id(request->node->catalog, ID_OF_INSTANCE, *instance, ret_prefix) == 1)
		return slice_of(ret_prefix);
	return is_in_namespace(message) ? request_prefix(request, ret_prefix) : SLICE("");
}
