/* Confines the requests of scoped credentials. request_checks.c decides what it can from a request alone. The instances
 * and leases that a request names are checked here, on the server that is about to handle it. One that belongs to
 * somebody else gets the same response as one that does not exist. The key of an instance can change hands until a
 * command is applied, so the state machine checks that. */
#include "node/api/access.h"

#include "base/arena.h"
#include "base/utf8.h"
#include "catalog/tables/access.h"
#include "coordinator/state/cluster/access.h"
#include "coordinator/state/jobs/job_builds.h"
#include "node/api/handlers.h"
#include "records/name_patterns.h"
#include "node/api/namespace_files.h"
#include "wire/actions.h"
#include "wire/crypto/secret.h"
#include "records/unknown_id.h"
#include "wire/file_rights.h"

#include <inttypes.h>
#include <stdio.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define OWN_PREFIX "token %s: " /* of idempotency keys and the owners of leases */
#define USER_PREFIX "user %s: " /* A token's name can pass to another person, so a personal token uses this. */

bool request_is_scoped(const struct request *request)
{
	return request->message->caller != NULL && token_role_is_scoped(request->message->caller->role);
}

bool request_has_secret_receipts(const struct request *request)
{
	return request_is_scoped(request) || request_is_confined(request);
}

const struct credential *scope_credential(const struct request *request)
{
	const Clusterd__Wire__Caller *caller = request->message->caller;
	struct credential *own = &request->node->api->task_credential;
	const struct credential *credential = NULL;
	/* Only its own node knows the token of a task, and has checked it. */
	if (caller->kind == CREDENTIAL_TASK && caller->role == TOKEN_ROLE_SCOPED_WORK) {
		const struct build *build = machine_current_build(request->node->machine, slice_of(caller->job));
		struct slice scope = build != NULL ? build->definition->job->worker.workflows : (struct slice){0};
		*own = worker_task_credential(slice_of(caller->job));
		own->scope.job_has_scope = scope.data != NULL && !name_patterns_match_all(scope);
		return own;
	}
	if (caller->kind == CREDENTIAL_TASK && caller->role == TOKEN_ROLE_APP) {
		*own = (struct credential){.kind = CREDENTIAL_TASK, .role = TOKEN_ROLE_APP};
		snprintf(own->name, sizeof own->name, "%s", caller->name);
		snprintf(own->scope.keys, sizeof own->scope.keys, "%s", caller->keys);
		return own;
	}
	if (caller->identity.len == TOKEN_IDENTITY_SIZE)
		credential = node_credential(request->node, caller->identity.data);
	if (credential != NULL && credential->role == caller->role)
		return credential;
	request_refuse(request, ERR_DENIED, "authentication failed: the token has been revoked or has expired");
	return NULL;
}

const char *scope_key_prefix(const struct request *request)
{
	if (!request_is_scoped(request))
		return "";
	const struct credential *credential = scope_credential(request);
	return credential != NULL ? credential->scope.keys : NULL;
}

/* A key or an owner that is too long stays as it is, and is refused later. */
void scope_mark(struct identified *storage)
{
	Clusterd__Wire__Request *message = &storage->message;
	const struct credential *credential = &storage->credential;
	const char *name = credential_is_of_job(credential) ? credential->scope.job : credential->name;
	bool is_personal = credential->role == TOKEN_ROLE_SUBMIT;
	name = is_personal ? credential->scope.user : name;
	const char *key = message->idempotency_key;
	char digest[SECRET_TOKEN_SIZE];
	if (key[0] != '\0' && strlen(key) <= IDEMPOTENCY_KEY_MAX) {
		if (sizeof OWN_PREFIX + strlen(name) + strlen(key) > IDEMPOTENCY_KEY_MAX) {
			secret_digest(slice_of(key), digest);
			key = digest;
		}
		snprintf(storage->idempotency_key, sizeof storage->idempotency_key,
		         is_personal ? USER_PREFIX "%s" : OWN_PREFIX "%s", name, key);
		message->idempotency_key = storage->idempotency_key;
	}
	if (message->body_case == BODY(GRANT_LEASE) && strlen(message->grant_lease->owner) <= LEASE_OWNER_MAX) {
		storage->lease = *message->grant_lease;
		snprintf(storage->owner, sizeof storage->owner, OWN_PREFIX "%s", credential->name,
		         storage->lease.owner);
		storage->lease.owner = storage->owner;
		message->grant_lease = &storage->lease;
	}
}

bool scope_check(const struct request *request)
{
	const struct credential *credential = scope_credential(request);
	struct error error;
	if (credential == NULL)
		return false;
	if (scope_check_request(credential, request->message, &error) == 0)
		return scope_check_file_proof(request);
	request_refuse(request, error.code, "%s", error.text);
	return false;
}

static bool owns_lease(void *context, enum field_kind kind, char **, uint64_t lease)
{
	const struct request *request = context;
	if (kind != FIELD_LEASE)
		return true;
	char prefix[NAME_PREFIX_MAX + sizeof OWN_PREFIX + TOKEN_NAME_MAX];
	size_t size = request_prefix(request, prefix).size;
	snprintf(prefix + size, sizeof prefix - size, OWN_PREFIX, request->message->caller->name);
	int owns = catalog_lease_is_of(request->node->catalog, lease, slice_of(prefix));
	if (owns < 0)
		request_catalog_fails(request);
	else if (owns == 0)
		request_refuse(request, ERR_NOT_FOUND,
		               "there is no lease %" PRIu64 ": it expired, was revoked or was never granted", lease);
	return owns == 1;
}

bool scope_owns_leases(const struct request *request, const struct credential *)
{
	return request_visit_fields(request->message, owns_lease, (void *)(uintptr_t)request);
}

static bool owns_instance(const struct request *request, uint64_t id, struct slice workflows)
{
	int owns = instance_in_scope(request->node->machine, id, workflows);
	if (owns < 0)
		request_catalog_fails(request);
	else if (owns == 0)
		request_refuse(request, ERR_NOT_FOUND, NO_INSTANCE, id);
	return owns == 1;
}

/* The explanation of a failed instance would name the one that has its key now. */
bool scope_may_explain(const struct request *request, const struct credential *credential)
{
	int outside = lost_key_is_outside_scope(request->node->machine, request->message->explain_instance->instance,
	                                        credential_client_scope(credential));
	if (outside < 0)
		request_catalog_fails(request);
	else if (outside == 1)
		request_refuse(request, ERR_DENIED, KEY_OUTSIDE_SCOPE);
	return outside == 0;
}

/* A fork is one more instance in the queue of its origin. A bulk action continues after a conflict, but not after a denial. */
bool scope_may_fork(const struct request *request, const struct credential *credential)
{
	struct catalog_instance row;
	struct arena arena = {0};
	struct error error;
	if (catalog_instance_read(request->node->catalog, request->message->fork->instance, &row) != 0) {
		request_catalog_fails(request);
		return false;
	}
	const char *queue = row.queue.size != 0 ? arena_string(&arena, row.queue) : "";
	int code = scope_check_shared_name(credential, arena_string(&arena, row.process), "queue", queue, &error);
	if (code != 0)
		request_refuse(request, request->message->fork->once ? ERR_CONFLICT : code, "%s", error.text);
	arena_finish(&arena);
	return code == 0;
}

/* A build owned all the names that it declares when it became current. */
static bool build_has_owned(const struct request *request, struct slice name)
{
	const struct machine *machine = request->node->machine;
	const struct allocation *task = machine_allocation(machine, request->message->caller->allocation);
	const struct build *build = task != NULL ? machine_build(machine, task->definition) : NULL;
	return build != NULL && build->promoted != 0 && build_name(build, name) != NULL;
}

/* Only a server knows what a job declares. An old build can still start a name that has passed to another job. Its
 * scope does not grow, so the state machine refuses the key of any instance of that job. */
bool scope_may_start(const struct request *request, const struct credential *credential)
{
	const Clusterd__Wire__Start *start = request->message->start;
	struct slice name = slice_of(start->process);
	if (!credential_is_of_job(credential) ||
	    scope_has_workflow(request->node->machine, credential_client_scope(credential), name) ||
	    (!start->wait && !start->ask && build_has_owned(request, name)))
		return true;
	if (build_has_owned(request, name)) {
		request_refuse(request, ERR_DENIED,
		               "permission denied: %.*s now belongs to another job; this build can start it, but "
		               "cannot wait for its result or for a reply",
		               SLICE_ARGS(name));
		return false;
	}
	request_refuse(request, ERR_DENIED,
	               "permission denied: %.*s is not among the workflows and tasks that job %s has deployed; for "
	               "those of others, deploy it with --workflows and --token-env, and use that token",
	               SLICE_ARGS(utf8_cut(name, 128)), request->message->caller->job);
	return false;
}

bool scope_may_control(const struct request *request, const struct credential *)
{
	const struct request_action *action = request_action_of(request->message);
	if (action == NULL || action->scopes_cannot == NULL)
		return true;
	request_refuse(request, ERR_DENIED,
	               "permission denied: a scoped token cannot %s; use a token with the role write",
	               action->scopes_cannot);
	return false;
}

bool scope_admits(const struct request *request)
{
	const Clusterd__Wire__Request *message = request->message;
	struct link_claims link;
	const ProtobufCFieldDescriptor *field;
	if (request_link(request, &link))
		return link_admits(request, &link);
	if (!namespace_admits(request))
		return false;
	if (request_has_only_own_files(message) && !request_is_scoped(request) && !namespace_admits_files(request))
		return false;
	if (request_person(request) != NULL)
		return person_admits(request);
	if (!request_is_scoped(request))
		return true;
	const struct credential *credential = scope_credential(request);
	if (credential == NULL)
		return false;
	struct slice served = slice_of(credential->scope.workflows);
	/* A request that is open to workers is about a call that they serve. */
	struct slice workflows = request_type_of(message)->tokens & FOR_WORKER ? served
	                                                                       : credential_client_scope(credential);
	const struct request_handler *row = request_handler_of(message);
	const uint64_t *id = request_body_field(message, "instance", &field);
	bool names_instance = id != nullptr && field->type == PROTOBUF_C_TYPE_UINT64 &&
	                      (*id != 0 || !row->may_name_no_instance);
	return (!names_instance || owns_instance(request, *id, workflows)) && scope_admits_files(request, served) &&
	       (row->scope_admits == nullptr || row->scope_admits(request, credential));
}
