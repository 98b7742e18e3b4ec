/* The requests that are open to the scoped roles. Any other type is refused, including a new one. */
#include "node/api/scope_rules.h"

#include "base/json.h"
#include "base/arena.h"
#include "base/utf8.h"
#include "catalog/tables/backups.h"
#include "coordinator/problems/notice.h"
#include "queries/instance_statements.h"
#include "records/name_patterns.h"
#include "records/version.h"
#include "workflow/code/declaration.h"
#include "workflow/code/start_rules.h"

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define LOCK_DIRECTORY "lock/"
#define SHARED_RECEIPT "outbox/receipt"
#define DECLARATIONS_SIZE_MAX (1u << 20)

static bool starts_with(const char *text, const char *prefix)
{
	return prefix[0] != '\0' && strncmp(text, prefix, strlen(prefix)) == 0;
}

static int deny_name(const struct credential *credential, const char *what, const char *name, struct error *error)
{
	if (credential->scope.keys[0] == '\0')
		return token_scope_deny(credential, "all keys, locks, leases and queues", error);
	return error_set(error, ERR_DENIED,
	                 "permission denied: token \"%s\" can use only %s that start with \"%s\", not \"%.*s\"",
	                 credential->name, what, credential->scope.keys, SLICE_ARGS(utf8_cut(slice_of(name), 100)));
}

static bool is_under(struct slice key, const char *prefix)
{
	return prefix[0] != '\0' && key.size >= strlen(prefix) && memcmp(key.data, prefix, strlen(prefix)) == 0;
}

/* A prefix as short as "c" must not reach the cluster's own state by accident. */
static bool prefix_matches(const char *prefix, struct slice name)
{
	static const char *const reserved[] = {LOCK_DIRECTORY, "clusterd/", BACKUP_KEY_PREFIX};
	for (size_t i = 0; i < sizeof reserved / sizeof *reserved; i++) {
		if (is_under(name, reserved[i]) && !starts_with(prefix, reserved[i]))
			return false;
	}
	return is_under(name, prefix);
}

bool scope_has_key(const char *prefix, struct slice key)
{
	const size_t skip = strlen(LOCK_DIRECTORY);
	struct slice own = name_prefix(slice_of(prefix));
	if (own.size != 0 && prefix[own.size] != '\0' && slice_equal(name_prefix(key), own))
		return scope_has_key(prefix + own.size, name_short(key));
	return prefix_matches(prefix, key) ||
	       (is_under(key, LOCK_DIRECTORY) &&
	        prefix_matches(prefix, (struct slice){key.data + skip, key.size - skip}));
}

/* It also checks the prefix of a list or a watch, whose handler then skips the keys that the scope lacks. */
static int check_key(const struct credential *credential, const char *key, struct error *error)
{
	if (scope_has_key(credential->scope.keys, slice_of(key)))
		return 0;
	if (starts_with(key, credential->scope.keys))
		return error_set(error, ERR_DENIED,
		                 "permission denied: token \"%s\" cannot use keys under \"%.*s/\", because its prefix "
		                 "does not start with that whole name",
		                 credential->name, (int)strcspn(key, "/"), key);
	return deny_name(credential, "keys and locks", key, error);
}

/* The keys of backups decide which of them expire. */
static int check_written_key(const struct credential *credential, const char *key, struct error *error)
{
	int code = check_key(credential, key, error);
	if (code == 0 && starts_with(key, BACKUP_KEY_PREFIX))
		return error_set(error, ERR_DENIED,
		                 "permission denied: token \"%s\" cannot write under %s, which belongs to the backups",
		                 credential->name, BACKUP_KEY_PREFIX);
	return code;
}

static int check_transaction(const struct credential *credential, const Clusterd__Wire__Transact *body,
                             struct error *error)
{
	int code = 0;
	for (size_t i = 0; i < body->n_comparisons && code == 0; i++)
		code = check_key(credential, body->comparisons[i]->key, error);
	for (size_t i = 0; i < body->n_writes && code == 0; i++)
		code = check_written_key(credential, body->writes[i]->key, error);
	for (size_t i = 0; i < body->n_otherwise && code == 0; i++)
		code = check_written_key(credential, body->otherwise[i]->key, error);
	return code;
}

/* All workflows share the keys and queues of instances. Whoever takes a key keeps other workflows from starting with it,
 * and an instance holds up all later ones in its queue. */
int scope_check_shared_name(const struct credential *credential, const char *workflow, const char *what,
                            const char *name, struct error *error)
{
	const char *prefix = credential_is_of_job(credential) ? "" : credential->scope.keys;
	if (strcmp(name, NOTICE_QUEUE) == 0 || strcmp(name, NOTICE_TEST_QUEUE) == 0)
		prefix = "";
	if (name[0] == '\0' || starts_with(name, prefix) || name_begins(slice_of(workflow), slice_of(name)) ||
	    (name_patterns_match_all(slice_of(credential->scope.workflows)) && !credential->scope.job_has_scope))
		return 0;
	return error_set(
		error, ERR_DENIED,
		"permission denied: token \"%s\" cannot use the %s \"%.*s\"; it must start with %s%s%sthe name "
		"of the workflow in any case, as in \"%s-7\"",
		credential->name, what, SLICE_ARGS(utf8_cut(slice_of(name), 100)), prefix[0] != '\0' ? "\"" : "",
		prefix, prefix[0] != '\0' ? "\" or with " : "", workflow);
}

static int check_start(const struct credential *credential, const Clusterd__Wire__Start *body, struct error *error)
{
	if (body->keep_failed)
		return token_scope_deny(credential, "keeping failed steps", error);
	int code = token_scope_check_name(credential, slice_of(body->process), error);
	if (code == 0)
		code = scope_check_shared_name(credential, body->process, "key", body->key, error);
	return code != 0 ? code : scope_check_shared_name(credential, body->process, "queue", body->queue, error);
}

static int check_query(const struct credential *credential, const Clusterd__Wire__Query *body, struct error *error)
{
	if (instance_statement_is_known(body->sql, (const char *const *)body->parameters, body->n_parameters))
		return 0;
	return token_scope_deny(credential,
	                        "SQL and the commands that need it; if clusterctl is older than release " RELEASE_OLDEST
	                        ", upgrade it",
	                        error);
}

static int check_declaration(const struct credential *credential, struct slice prefix,
                             const Clusterd__Wire__Register *body, struct error *error)
{
	struct arena arena = {0};
	struct definition *definitions;
	uint32_t count = 0;
	bool newest;
	if (body->n_files != 1 || strcmp(body->files[0]->path, DECLARATION_PATH) != 0 || body->n_attachments != 0 ||
	    body->run_jobs || body->plan)
		return token_scope_deny(credential, "registering .flow files", error);
	struct slice json = {(const char *)body->files[0]->text.data, body->files[0]->text.len};
	if (json.size > DECLARATIONS_SIZE_MAX)
		return error_set(error, ERR_LIMIT, "declarations can have at most 1 MiB");
	if (credential->kind == CREDENTIAL_TASK)
		return 0; /* The leader checks which job owns the names. */
	int code = declarations_read(&arena, MACHINE_VERSION, json.size != 0 ? json : SLICE(""), &definitions, &count,
	                             &newest, error);
	struct slice program; /* It could end the subscriptions of workflows outside the scope. */
	if (code == 0 && json_member(json_trim(json), SLICE("program"), &program))
		code = token_scope_deny(credential, "declaring the name of a program", error);
	for (uint32_t i = 0; i < count && code == 0; i++) {
		code = token_scope_check_name(credential, name_with_prefix(&arena, prefix, definitions[i].name), error);
		if (code == 0)
			code = start_rules_check_scope(&definitions[i], prefix, slice_of(credential->scope.workflows),
			                               error);
	}
	arena_finish(&arena);
	return code;
}

bool scope_instance_of(const Clusterd__Wire__Request *message, uint64_t *ret_id)
{
	const ProtobufCFieldDescriptor *field;
	switch (message->body_case) {
	case BODY(ASK):
		*ret_id = message->ask->instance;
		return *ret_id != 0;
	case BODY(WAIT):
	case BODY(CANCEL):
	case BODY(RETRY):
	case BODY(FORK):
	case BODY(SIGNAL):
	case BODY(CONTROL):
	case BODY(EXPLAIN_INSTANCE):
	case BODY(READ_JOURNAL):
	case BODY(READ_LOGS):
	case BODY(READ_CHUNKS):
	case BODY(CREATE_LINK):
	case BODY(CREATE_CALL_LINK):
	case BODY(WATCH):
		*ret_id = *(const uint64_t *)request_body_field(message, "instance", &field);
		return message->body_case != BODY(WATCH) || *ret_id != 0;
	default:
		return false;
	}
}

bool scope_is_start(const Clusterd__Wire__Request *message)
{
	return message->body_case == BODY(START) || message->body_case == BODY(START_WITH) ||
	       message->body_case == BODY(START_EXTENDED) || message->body_case == BODY(START_DEBOUNCED) ||
	       message->body_case == BODY(START_MANY);
}

bool scope_is_request_of_worker(const Clusterd__Wire__Request *message)
{
	return message->body_case == BODY(READ_JOURNAL) || message->body_case == BODY(APPEND_CHUNKS) ||
	       message->body_case == BODY(CREATE_CALL_LINK);
}

static int deny(const struct credential *credential, const Clusterd__Wire__Request *message, struct error *error)
{
	return token_scope_deny(credential, request_type_of(message)->name, error);
}

static int check_app(const struct credential *credential, const Clusterd__Wire__Request *message, bool from_http,
                     struct error *error)
{
	uint64_t instance;
	if (scope_is_start(message)) /* The handler of many starts checks their keys. */
		return check_start(credential, message->start, error);
	switch (message->body_case) {
	case BODY(ASK): /* The handlers of these two check the instance of a key and of a request. */
	case BODY(AWAIT_REPLY):
	case BODY(FIND_WAITING): /* Its handler leaves out the instances of other workflows. */
	case BODY(EMIT):         /* Its handler compares the event with the patterns of the token or of its job. */
		return 0;
	case BODY(QUERY):
		return from_http ? 0 : check_query(credential, message->query, error);
	case BODY(WATCH): /* A watch of all instances tells their ids, which the HTTP server does not pass on. */
		return from_http || message->watch->instance != 0 ? 0 : deny(credential, message, error);
	case BODY(CREATE_LINK): /* A start link would let the token pass on its right to start, for years. */
		return message->create_link->workflow[0] == '\0' ? 0
		                                                 : token_scope_deny(credential, "start links", error);
	case BODY(CREATE_CALL_LINK):
		return deny(credential, message, error);
	case BODY(PUT):
		return check_written_key(credential, message->put->key, error);
	case BODY(GET):
		return check_key(credential, message->get->key, error);
	case BODY(DELETE_KEY):
		return check_written_key(credential, message->delete_key->key, error);
	case BODY(LIST_KEYS):
		return check_key(credential, message->list_keys->prefix, error);
	case BODY(WATCH_KEYS):
		return check_key(credential, message->watch_keys->key, error);
	case BODY(TRANSACT):
		return check_transaction(credential, message->transact, error);
	case BODY(STATUS): /* The cluster's id tells a task whether a restore has brought its keys back. */
		return credential->kind == CREDENTIAL_TASK ? 0 : deny(credential, message, error);
	case BODY(GRANT_LEASE):
	case BODY(KEEP_LEASE):
	case BODY(REVOKE_LEASE):
		return credential->scope.keys[0] != '\0' ? 0 : deny_name(credential, "leases", "", error);
	default:
		return scope_instance_of(message, &instance) ? 0 : deny(credential, message, error);
	}
}

/* The task of a worker job is also an application. scope.c confines it to the workflows of its job. */
static int check_worker(const struct credential *credential, const Clusterd__Wire__Request *message, bool from_http,
                        struct error *error)
{
	if (scope_is_request_of_worker(message)) /* Their handlers need the receipt of a call. */
		return 0;
	switch (message->body_case) {
	case BODY(REGISTER):
		return check_declaration(credential,
		                         namespace_prefix(message->namespace_name, (char[NAME_PREFIX_SIZE]){0}),
		                         message->register_, error);
	case BODY(GET): /* Relays with other tokens have recorded their deliveries there. */
		if (credential_is_of_job(credential) &&
		    slice_is(name_short(slice_of(message->get->key)), SHARED_RECEIPT) &&
		    names_share_namespace(slice_of(message->get->key), slice_of(credential->scope.keys)))
			return 0;
		break;
	case BODY(CREATE_LINK): /* These would belong to the task, and not to its job. */
	case BODY(GRANT_LEASE):
	case BODY(STATUS):
		return deny(credential, message, error);
	default:
		break;
	}
	return credential_is_of_job(credential) ? check_app(credential, message, from_http, error)
	                                        : deny(credential, message, error);
}

int scope_check_request(const struct credential *credential, const Clusterd__Wire__Request *message, bool from_http,
                        struct error *error)
{
	switch (message->body_case) {
	case BODY(OPEN_SESSION):
	case BODY(CLOSE_SESSION):
	case BODY(KEEP_SESSION):
	case BODY(UPLOAD_PROGRAM):
	case BODY(CLAIM_FILE): /* scope_files.c checks these four. */
	case BODY(OPEN_FILE):
	case BODY(FIND_FILE):
	case BODY(READ_PROGRAM):
		return 0;
	case BODY(GET_LINK_URL):
		return credential->role == TOKEN_ROLE_APP ? 0 : deny(credential, message, error);
	case BODY(INSPECT): /* Only the signature, which says where the files are in a value. */
		if (request_permission(message) != PERMISSION_READ_OR_WORK)
			return deny(credential, message, error);
		if (message->inspect->process->name[0] == '\0')
			return 0;
		return token_scope_check_name(credential, slice_of(message->inspect->process->name), error);
	default:
		return credential->role == TOKEN_ROLE_APP ? check_app(credential, message, from_http, error)
		                                          : check_worker(credential, message, from_http, error);
	}
}
