/* The checks that need only the request and its credential. See request_checks.h. */
#include "node/api/request_checks.h"

#include "base/json.h"
#include "base/arena.h"
#include "base/utf8.h"
#include "catalog/tables/backups.h"
#include "coordinator/problems/notice.h"
#include "node/api/handlers.h"
#include "queries/instance_statements.h"
#include "records/bytes.h"
#include "records/name_patterns.h"
#include "records/problem_owner.h"
#include "records/version.h"
#include "wire/actions.h"
#include "workflow/code/declaration.h"
#include "workflow/code/schedule.h"
#include "workflow/code/start_rules.h"
#include "workflow/jobs/backup_jobs.h"

#define PERSON_PRIORITY_MAX 50
#define LOCK_DIRECTORY "lock/"
#define SHARED_RECEIPT "outbox/receipt"
#define DECLARATIONS_SIZE_MAX (1u << 20)

static const char *text_field(const Clusterd__Wire__Request *message, const char *name)
{
	const ProtobufCFieldDescriptor *field;
	return *(const char *const *)request_body_field(message, name, &field);
}

/* The HTTP server has made such a request, so the client has chosen neither its SQL nor what it learns from it. */
static bool is_from_http(const Clusterd__Wire__Request *message)
{
	return message->caller != nullptr && message->caller->shared_session;
}

/* A watch of all instances tells their ids, which the HTTP server does not pass on. */
static bool reveals_all_instances(const Clusterd__Wire__Request *message)
{
	return message->watch->instance == 0 && !is_from_http(message);
}

/* --- scoped tokens --- */

static int deny_type(const struct credential *credential, const Clusterd__Wire__Request *message, struct error *error)
{
	return token_scope_deny(credential, request_type_of(message)->name, error);
}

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

int scope_check_key(const struct credential *credential, const Clusterd__Wire__Request *message, struct error *error)
{
	return check_key(credential, text_field(message, "key"), error);
}

int scope_check_written_key(const struct credential *credential, const Clusterd__Wire__Request *message,
                            struct error *error)
{
	return check_written_key(credential, text_field(message, "key"), error);
}

int scope_check_list(const struct credential *credential, const Clusterd__Wire__Request *message, struct error *error)
{
	return check_key(credential, message->list_keys->prefix, error);
}

/* A job may also read the shared receipt, where relays with other tokens have recorded their deliveries. */
int scope_check_get(const struct credential *credential, const Clusterd__Wire__Request *message, struct error *error)
{
	struct slice key = slice_of(message->get->key);
	if (credential_is_of_job(credential) && slice_is(name_short(key), SHARED_RECEIPT) &&
	    names_share_namespace(key, slice_of(credential->scope.keys)))
		return 0;
	return check_key(credential, message->get->key, error);
}

int scope_check_lease(const struct credential *credential, const Clusterd__Wire__Request *, struct error *error)
{
	return credential->scope.keys[0] != '\0' ? 0 : deny_name(credential, "leases", "", error);
}

int scope_check_transaction(const struct credential *credential, const Clusterd__Wire__Request *message,
                            struct error *error)
{
	const Clusterd__Wire__Transact *body = message->transact;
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

/* The handler of many starts checks their keys. */
int scope_check_start(const struct credential *credential, const Clusterd__Wire__Request *message, struct error *error)
{
	const Clusterd__Wire__Start *body = message->start;
	if (body->keep_failed)
		return token_scope_deny(credential, "keeping failed steps", error);
	int code = token_scope_check_name(credential, slice_of(body->process), error);
	if (code == 0)
		code = scope_check_shared_name(credential, body->process, "key", body->key, error);
	return code != 0 ? code : scope_check_shared_name(credential, body->process, "queue", body->queue, error);
}

int scope_check_query(const struct credential *credential, const Clusterd__Wire__Request *message, struct error *error)
{
	const Clusterd__Wire__Query *body = message->query;
	if (is_from_http(message) ||
	    instance_statement_is_known(body->sql, (const char *const *)body->parameters, body->n_parameters))
		return 0;
	return token_scope_deny(credential,
	                        "SQL and the commands that need it; if clusterctl is older than release " RELEASE_OLDEST
	                        ", upgrade it",
	                        error);
}

int scope_check_declaration(const struct credential *credential, const Clusterd__Wire__Request *message,
                            struct error *error)
{
	const Clusterd__Wire__Register *body = message->register_;
	struct slice prefix = namespace_prefix(message->namespace_name, (char[NAME_PREFIX_SIZE]){0});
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

int scope_check_watch(const struct credential *credential, const Clusterd__Wire__Request *message, struct error *error)
{
	return reveals_all_instances(message) ? deny_type(credential, message, error) : 0;
}

/* A start link would let the token pass on its right to start, for years. */
int scope_check_link(const struct credential *credential, const Clusterd__Wire__Request *message, struct error *error)
{
	return message->create_link->workflow[0] == '\0' ? 0 : token_scope_deny(credential, "start links", error);
}

/* A scope may read only the signature, which says where the files are in a value. */
int scope_check_inspect(const struct credential *credential, const Clusterd__Wire__Request *message,
                        struct error *error)
{
	if (request_permission(message) != PERMISSION_READ_OR_WORK)
		return deny_type(credential, message, error);
	const char *name = message->inspect->process->name;
	return name[0] == '\0' ? 0 : token_scope_check_name(credential, slice_of(name), error);
}

int scope_check_request(const struct credential *credential, const Clusterd__Wire__Request *message,
                        struct error *error)
{
	scope_rule *rule = request_handler_of(message)->scope;
	if ((request_type_of(message)->tokens & request_tokens_of_scope(credential)) == 0)
		return deny_type(credential, message, error);
	return rule != nullptr ? rule(credential, message, error) : 0;
}

/* --- personal tokens --- */

static int deny_person(const Clusterd__Wire__Request *message, const char *what, struct error *error)
{
	return error_set(error, ERR_DENIED, "permission denied: token \"%s\" is a personal token, which excludes %s",
	                 message->caller->name, what);
}

/* A request must name its job by id, because a name could mean another person's job by the time that it is applied. */
int person_check_job(const Clusterd__Wire__Request *message, struct person_claim *claim, struct error *)
{
	const ProtobufCFieldDescriptor *field;
	*claim = (struct person_claim){.names_job = true,
	                               .job = *(const uint64_t *)request_body_field(message, "job", &field)};
	return 0;
}

int person_check_retry(const Clusterd__Wire__Request *message, struct person_claim *claim, struct error *error)
{
	long long id;
	if (!message->start_job->retry || message->start_job->latest)
		return deny_person(message,
		                   "`job start` and `--latest`; run `submit --here` again, or `job retry` for "
		                   "unfinished tasks",
		                   error);
	if (json_integer(slice_of(message->start_job->job), 0, INT64_MAX, &id) != 0)
		return deny_person(message, "jobs other than its user's own", error);
	*claim = (struct person_claim){.names_job = true, .job = (uint64_t)id};
	return 0;
}

static bool steers_batch_job(const Clusterd__Wire__ControlSchedule *body)
{
	return body->action == SCHEDULE_ON_WIRE(PAUSE) || body->action == SCHEDULE_ON_WIRE(RESUME) ||
	       body->action == SCHEDULE_ON_WIRE(SET_PRIORITY) || body->action == SCHEDULE_ON_WIRE(REQUEUE) ||
	       body->action == SCHEDULE_ON_WIRE(REQUEUE_TASK) || body->action == SCHEDULE_ON_WIRE(STOP_TASK) ||
	       body->action == SCHEDULE_ON_WIRE(UPDATE);
}

int person_check_schedule(const Clusterd__Wire__Request *message, struct person_claim *claim, struct error *error)
{
	return steers_batch_job(message->control_schedule) ? person_check_job(message, claim, error)
	                                                   : deny_person(message, "schedules", error);
}

int person_check_members(const Clusterd__Wire__Request *message, struct person_claim *, struct error *error)
{
	return message->members->backups ? deny_person(message, "backups", error) : 0;
}

int person_check_watch(const Clusterd__Wire__Request *message, struct person_claim *, struct error *error)
{
	return reveals_all_instances(message) ? deny_person(message, "watching all instances", error) : 0;
}

int person_check_start(const Clusterd__Wire__Request *message, struct person_claim *, struct error *error)
{
	if (message->start->priority > PERSON_PRIORITY_MAX)
		return deny_person(message, "priorities above 50", error);
	if (message->start->keep_failed)
		return deny_person(message, "--keep-failed, because only an admin can fetch a kept directory", error);
	return 0;
}

/* The checker refuses jobs in the namespace of a person, and makes all its processes run as that person. */
int person_check_register(const Clusterd__Wire__Request *message, struct person_claim *, struct error *error)
{
	for (size_t i = 0; i < message->register_->n_files; i++) {
		const char *path = message->register_->files[i]->path;
		if (strcmp(path, DECLARATION_PATH) == 0 || strcmp(path, SCHEDULE_PATH) == 0)
			return deny_person(message, "workers and schedules", error);
	}
	return 0;
}

int person_check_request(const Clusterd__Wire__Request *message, struct person_claim *claim, struct error *error)
{
	const struct request_type *type = request_type_of(message);
	person_rule *rule = request_handler_of(message)->person;
	*claim = (struct person_claim){0};
	if (message->caller->group != 0 && (type->tokens & FOR_GROUP) == 0)
		return error_set(error, ERR_DENIED, "permission denied: token \"%s\" can only run the steps of its job",
		                 message->caller->name);
	if (message->n_parts != 0)
		return deny_person(message, "changes of secrets, tokens and keys", error);
	if ((type->tokens & (FOR_PERSON | FOR_PIPELINE)) == 0)
		return deny_person(message, type->name, error);
	if ((type->tokens & FOR_PIPELINE) != 0 && !namespace_is_personal(slice_of(message->namespace_name)))
		return deny_person(message, "workflows outside its user's namespace", error);
	return rule != nullptr ? rule(message, claim, error) : 0;
}

/* --- links --- */

/* Only the HTTP server makes requests for a link, so the holder does not choose the SQL. It sees only its instance. */
bool link_allows_query(const struct link_claims *link, const Clusterd__Wire__Request *)
{
	return link->kind == LINK_READ && link->instance != 0;
}

bool link_allows_chunks(const struct link_claims *link, const Clusterd__Wire__Request *message)
{
	return link->kind == LINK_READ && message->read_chunks->instance == link->instance;
}

bool link_allows_signal(const struct link_claims *link, const Clusterd__Wire__Request *message)
{
	return link->kind == LINK_SIGNAL && message->signal->instance == link->instance &&
	       strcmp(message->signal->name, link->name) == 0 && strcmp(message->signal->key, link->key) == 0;
}

bool link_allows_start(const struct link_claims *link, const Clusterd__Wire__Request *message)
{
	return link->kind == LINK_START && strcmp(message->start->process, link->name) == 0 &&
	       message->start->key[0] == '\0' && message->start->queue[0] == '\0' && !message->start->wait &&
	       !message->start->keep_failed;
}

bool link_allows(const struct link_claims *link, const Clusterd__Wire__Request *message)
{
	link_rule *rule = request_handler_of(message)->link;
	return (request_type_of(message)->tokens & FOR_LINK) != 0 && (rule == nullptr || rule(link, message));
}

/* --- namespaces --- */

const char *cluster_part_backups(const Clusterd__Wire__Request *message)
{
	return message->members->backups ? "backups" : nullptr;
}

const char *cluster_part_links(const Clusterd__Wire__Request *message)
{
	const Clusterd__Wire__RevokeLinks *body = message->revoke_links;
	if (body->link[0] != '\0' && !link_find(slice_of(body->link), &(struct link_claims){0}))
		return "revoking a link by its id, which does not tell its namespace; give its URL";
	return body->all || body->issuer[0] != '\0' ? "revoking the links of other namespaces" : nullptr;
}

const char *cluster_part_problem(const Clusterd__Wire__Request *message)
{
	const Clusterd__Wire__AcknowledgeProblem *body = message->acknowledge_problem;
	return problem_is_of_cluster(slice_of(body->kind), slice_of(body->subject)) ? "the problems of the cluster"
	                                                                            : nullptr;
}

const char *cluster_part_watch(const Clusterd__Wire__Request *message)
{
	return reveals_all_instances(message) ? "watching all instances" : nullptr;
}

/* Clients look for the paths "" and "/" only to learn about the node. Any other answer would tell what files it has. */
const char *cluster_part_host_files(const Clusterd__Wire__Request *message)
{
	const Clusterd__Wire__VolumeFiles *body = message->begin_volume; /* The three requests share this message. */
	bool finds_path = body->action == CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_FIND_PATH &&
	                  body->host_path[0] != '\0' && strcmp(body->host_path, "/") != 0;
	return finds_path || body->name[0] == '/' ? "the files of a node" : nullptr;
}

const char *cluster_part_secret(const Clusterd__Wire__Request *message)
{
	return is_ingress_secret(slice_of(text_field(message, "name"))) ? "the secrets of the ingress" : nullptr;
}

/* --- the default token of a task --- */

const char *job_part_change(const Clusterd__Wire__Request *)
{
	return "creating and changing jobs";
}

/* A declaration has neither commands nor secrets. The registry takes any text but an object for a .flow file. */
const char *job_part_register(const Clusterd__Wire__Request *message)
{
	const Clusterd__Wire__Register *body = message->register_;
	if (body->run_jobs || message->n_parts != 0)
		return job_part_change(message);
	bool declares = body->n_files == 1 && strcmp(body->files[0]->path, DECLARATION_PATH) == 0;
	struct slice text = declares ? json_trim(to_slice(body->files[0]->text)) : SLICE("");
	return text.size != 0 && text.data[0] == '{' ? nullptr : "registering .flow files and schedules";
}

/* A part can define or stop a job. The jobs of backups are trusted, and their argument says what they do. */
const char *job_part_dispatch(const Clusterd__Wire__Request *message)
{
	const char *name = message->dispatch_job->name;
	if (strcmp(name, BACKUP_TOOL_JOB) == 0 || strcmp(name, BACKUP_SETUP_JOB) == 0)
		return "the jobs of backups";
	return message->n_parts != 0 ? job_part_change(message) : nullptr;
}

/* The leader would send the secret to the registry that the caller has named. */
const char *job_part_image(const Clusterd__Wire__Request *message)
{
	return message->describe_image->secret[0] != '\0' ? "using a secret for a registry" : nullptr;
}

/* An attached task may be a shell with the secrets of its job. */
const char *job_part_attach(const Clusterd__Wire__Request *)
{
	return "attaching to tasks";
}
