/* The one place where permissions are enforced. The node that receives a request from a client records the client's
 * credential in Request.caller, replacing whatever the client put there. That node and every node that the request is
 * forwarded to then check the caller against the request table, or against its scope (scope.c), or against
 * the rules for personal tokens (person.c). */
#include "node/api/access.h"

#include "coordinator/state/jobs/jobs.h"
#include "node/api/credentials.h"
#include "node/api/handlers.h"
#include "node/api/namespace_files.h"
#include "node/cluster/cluster.h"
#include "records/version.h"
#include "wire/pool_users.h"
#include "wire/request.h"
#include "wire/file_rights.h"

#include <stdio.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name

static const struct credential local = {.kind = CREDENTIAL_CLUSTER, .role = TOKEN_ROLE_ADMIN, .name = LOCAL_TOKEN_NAME};

static bool is_from_peer(const struct request *request)
{
	return (request->connection & NODE_PEER_CONNECTION) != 0;
}

static void set_caller(struct request *request, Clusterd__Wire__Caller *caller, struct identified *storage)
{
	if (caller == request->message->caller)
		return;
	storage->message = *request->message;
	storage->message.caller = caller;
	request->message = &storage->message;
}

/* A request without a caller has all rights, so the cluster's own clients need one only where their name matters. */
static bool needs_caller(const struct request *request, const struct credential *credential)
{
	const Clusterd__Wire__Request *message = request->message;
	bool is_from_daemon = (request->connection & (NODE_HOST_CONNECTION | OWN_CONNECTION)) != 0;
	const struct request_handler *handler = request_handler_of(message);
	return credential->kind != CREDENTIAL_CLUSTER || handler->audit.action != NULL || handler->starts_work ||
	       message->body_case == BODY(CREATE_LOGIN_CODE) || message->body_case == BODY(LOG_OUT) ||
	       (request_uses_pool(message) && !is_from_daemon);
}

/* All tasks of a job are one user of a pool. `connection` is 0 unless it is one of the Unix socket. */
static void name_job(struct node *node, uint64_t connection, Clusterd__Wire__Caller *caller,
                     char storage[NAME_PREFIX_MAX + JOB_SCOPE_NAME_MAX + 1])
{
	if (node->host->clients.job_name == NULL || (connection == 0 && caller->allocation == 0))
		return;
	struct slice job = node->host->clients.job_name(node->context, connection, caller->allocation);
	snprintf(storage, NAME_PREFIX_MAX + JOB_SCOPE_NAME_MAX + 1, "%.*s", SLICE_ARGS(job));
	caller->job = storage;
}

struct pool_user node_pool_user(struct node *node, const struct credential *credential)
{
	Clusterd__Wire__Caller caller = CLUSTERD__WIRE__CALLER__INIT;
	char job[NAME_PREFIX_MAX + JOB_SCOPE_NAME_MAX + 1];
	caller.name = (char *)(uintptr_t)credential->name;
	caller.kind = credential->kind;
	caller.allocation = credential->allocation;
	name_job(node, 0, &caller, job);
	return pool_user_of(&caller);
}

static bool refuse_ended(const struct request *request)
{
	request_refuse(request, ERR_DENIED, "authentication failed: the token has been revoked or has expired");
	return false;
}

bool access_identify(struct request *request, const unsigned char *identity, struct identified *storage)
{
	struct node *node = request->node;
	const struct credential *credential = &local;
	if (is_from_peer(request))
		return true;
	if (identity != NULL)
		credential = node_credential(node, identity);
	else
		credentials_of_connection(node, request->connection, &credential);
	if (credential == NULL)
		return refuse_ended(request);
	if (!needs_caller(request, credential)) {
		set_caller(request, NULL, storage);
		return namespace_apply(request, credential, &storage->arena);
	}
	Clusterd__Wire__Caller *caller = &storage->caller;
	storage->credential = *credential;
	explicit_bzero(storage->credential.key.key, TOKEN_KEY_SIZE);
	clusterd__wire__caller__init(caller);
	caller->name = storage->credential.name;
	caller->kind = credential->kind;
	caller->role = credential->role;
	caller->allocation = credential->allocation;
	caller->shared_session = identity != NULL;
	caller->confined = credential->scope.namespace[0] != '\0';
	caller->user = storage->credential.scope.user;
	caller->group = credential->scope.group;
	if (credential_is_of_job(credential))
		caller->job = storage->credential.scope.job + strlen(JOB_SCOPE_PREFIX);
	else if (credential->kind == CREDENTIAL_TASK)
		caller->keys = storage->credential.scope.keys;
	/* For a worker, `job` grants rights, so only its credential may set it. */
	if (credential->role != TOKEN_ROLE_SCOPED_WORK && request_uses_pool(request->message))
		name_job(node, credential == &local ? request->connection : 0, caller, storage->job);
	if (credential != &local)
		caller->identity = (ProtobufCBinaryData){TOKEN_IDENTITY_SIZE, storage->credential.key.identity};
	set_caller(request, caller, storage);
	if (token_role_is_scoped(credential->role) || credential->role == TOKEN_ROLE_SUBMIT)
		scope_mark(storage);
	return namespace_apply(request, credential, &storage->arena);
}

/* Whether the request concerns only the task's own allocation: 1, 0, or ERR_BUSY if this node cannot tell yet. */
static int is_own_allocation(const struct request *request, uint64_t allocation)
{
	const Clusterd__Wire__Request *message = request->message;
	const ProtobufCFieldDescriptor *field;
	if ((request_type_of(message)->tokens & FOR_TASK) == 0)
		return 0;
	const uint64_t *named = request_body_field(message, "allocation", &field);
	if (named != nullptr)
		return *named == allocation;
	const uint64_t *job = request_body_field(message, "job", &field);
	if (job == nullptr || request->node->agent) /* The session has what it names, or the leader decides. */
		return 1;
	const struct allocation *own = machine_allocation(request->node->machine, allocation);
	return own != NULL ? own->job->id == *job : ERR_BUSY;
}

/* The node that forwarded the request may have missed a revocation, so this node's table decides. */
static bool check_named_token(const struct request *request, const Clusterd__Wire__Caller *caller)
{
	struct node *node = request->node;
	const Clusterd__Wire__Request *message = request->message;
	const struct credential *credential = NULL;
	if (caller->identity.len == TOKEN_IDENTITY_SIZE)
		credential = node_credential(node, caller->identity.data);
	if (credential == NULL && node_credentials_pending(node)) {
		request_refuse(request, ERR_BUSY, "node %s has not received the list of tokens yet", node->name);
		return false;
	}
	if (credential == NULL || credential->role != caller->role || strcmp(credential->scope.user, caller->user) != 0)
		return refuse_ended(request);
	if (node_leader(node) == 0 && credential->role == TOKEN_ROLE_ADMIN &&
	    request_type_of(message)->route != ROUTE_LEADER && request_permission(message) == PERMISSION_ADMIN &&
	    message->body_case != BODY(CONTINUE_EXEC)) {
		request_refuse(request, ERR_NOT_LEADER,
		               "node %s has no leader and cannot confirm that token \"%s\" is still valid; use the "
		               "Unix socket or DIR/token",
		               node->name, caller->name);
		return false;
	}
	return true;
}

/* Returns what the request asks for that the default token of a task excludes, if a task with `write` has sent it. */
static const char *job_part_of(const Clusterd__Wire__Request *message)
{
	const Clusterd__Wire__Caller *caller = message->caller;
	job_part_finder *find = request_handler_of(message)->job_part;
	bool is_writing_task = caller != nullptr && caller->allocation != 0 && caller->role == TOKEN_ROLE_WRITE;
	return is_writing_task && find != nullptr ? find(message) : nullptr;
}

/* Under a leader of an older release, no token is limited, and that leader would not pass the request on. */
bool access_needs_server(const struct request *request)
{
	struct node *node = request->node;
	struct gossip_member leader;
	if (job_part_of(request->message) == nullptr)
		return false;
	bool is_known = gossip_find(node->gossip, node_leader(node), &leader);
	return !is_known || versions_of_member(&leader) >= FEATURE_TASK_LIMITS;
}

static bool refuse_unknown_task(const struct request *request)
{
	request_refuse(request, ERR_BUSY, "allocation %" PRIu64 " is not known on this node yet",
	               request->message->caller->allocation);
	return false;
}

/* Only a server knows the version of the task's job. So the limit also holds on an agent of an older release. */
static bool check_task_limit(const struct request *request)
{
	const char *excluded = job_part_of(request->message);
	if (excluded == nullptr || request->node->agent)
		return true;
	uint64_t id = request->message->caller->allocation;
	const struct allocation *task = machine_allocation(request->node->machine, id);
	if (task == nullptr)
		return refuse_unknown_task(request);
	if (!task->definition->job->has_limited_token)
		return true;
	request_refuse(request, ERR_DENIED,
	               "permission denied: the default token of a task excludes %s; to allow that, give the job %.*s "
	               "`access = write`",
	               excluded, SLICE_ARGS(name_short(task->definition->name)));
	return false;
}

bool access_check(const struct request *request)
{
	const Clusterd__Wire__Request *message = request->message;
	const Clusterd__Wire__Caller *caller = message->caller;
	enum request_permission permission = request_permission(message);
	const char *what = request_type_of(message)->name;
	const char *name = caller != NULL ? caller->name : CLUSTER_TOKEN_NAME;
	enum token_role role = caller != NULL ? caller->role : TOKEN_ROLE_ADMIN;
	struct error error;
	if (caller == NULL && permission == PERMISSION_NODE &&
	    (is_from_peer(request) || request->connection == NODE_HOST_CONNECTION))
		return true;
	if (caller != NULL && caller->kind == CREDENTIAL_NAMED && !check_named_token(request, caller))
		return false;
	if (role == TOKEN_ROLE_LINK)
		return link_check(request);
	if (!namespace_check_request(request) || !check_task_limit(request))
		return false;
	if (token_role_is_scoped(role))
		return scope_check(request);
	if (role == TOKEN_ROLE_SUBMIT)
		return person_check(request) && namespace_check_file(request);
	bool is_task = caller != NULL && caller->allocation != 0;
	int own = is_task && (role == TOKEN_ROLE_TASK || !token_role_allows(role, permission))
	                  ? is_own_allocation(request, caller->allocation)
	                  : 0;
	if (own < 0)
		return refuse_unknown_task(request);
	int code = own ? 0 : token_role_check(name, role, permission, what, &error);
	/* All tokens share one set of idempotency keys, so a reader could otherwise use up those of a writer. */
	if (code == 0 && message->idempotency_key[0] != '\0')
		code = token_role_check(name, role, PERMISSION_WRITE, "an idempotency key", &error);
	if (code != 0)
		request_refuse(request, code, "%s", error.text);
	if (code == 0 && request_has_only_own_files(message))
		return namespace_check_file(request);
	return code == 0 && (role != TOKEN_ROLE_READ || reader_check_file(request));
}

enum registrar request_registrar(const struct request *request)
{
	const Clusterd__Wire__Caller *caller = request->message->caller;
	return caller == NULL || (caller->role == TOKEN_ROLE_ADMIN && !caller->confined) ? REGISTRAR_ADMIN
	                                                                                 : REGISTRAR_WRITER;
}

static int scoped_worker_offer(struct node *node, uint64_t connection, const struct credential *credential,
                               const Clusterd__Wire__Offer *offer, struct error *error)
{
	int code = credential->role == TOKEN_ROLE_SCOPED_WORK
	                   ? 0
	                   : token_scope_deny(credential, "serving processes", error);
	for (size_t i = 0; i < offer->n_processes && code == 0; i++)
		code = token_scope_check_name(credential, slice_of(offer->processes[i]->name), error);
	if (code == 0 && credential->allocation != 0)
		code = task_check_offer(node, credential->allocation, offer, error);
	return code != 0 ? code
	                 : worker_offer(node, connection, offer, credential->scope.workflows, credential->allocation,
	                                error);
}

/* A confined worker counts as one with a scope, so that it cannot compute the receipts of other calls. */
static int take_offer(struct node *node, uint64_t connection, const struct credential *credential,
                      const Clusterd__Wire__Offer *offer, struct error *error)
{
	char all[NAME_PREFIX_SIZE + 1];
	if (token_role_is_scoped(credential->role))
		return scoped_worker_offer(node, connection, credential, offer, error);
	memcpy(all + namespace_prefix(credential->scope.namespace, all).size, "*", sizeof "*");
	int code = token_role_check(credential->name, credential->role, PERMISSION_WORK, "serving processes", error);
	return code != 0 ? code
	                 : worker_offer(node, connection, offer, credential->scope.namespace[0] != '\0' ? all : NULL, 0,
	                                error);
}

int node_worker_offer(struct node *node, uint64_t connection, const Clusterd__Wire__Offer *offer, struct error *error)
{
	const struct credential *credential = &local;
	Clusterd__Wire__Offer stored = *offer;
	struct arena arena = {0};
	credentials_of_connection(node, connection, &credential);
	if (credential == NULL)
		return error_set(error, ERR_DENIED, "authentication failed: the token has been revoked or has expired");
	int code = namespace_enter_offer(credential, &stored, &arena, error);
	if (code == 0)
		code = take_offer(node, connection, credential, &stored, error);
	arena_finish(&arena);
	return code;
}
