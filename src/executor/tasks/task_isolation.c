/* Isolated tasks: their isolation requests, those of the commands that run beside them, and their tokens.
 *
 * An isolated task cannot use the node's socket. It gets a token that only this node accepts, with the role
 * of its job's `access`. The token is derived from the allocation's id and a random key in the directory of allocations, so it
 * survives a restart of the daemon and does not depend on the cluster secret. */
#include "base/memory.h"
#include "executor/calls/variables.h"
#include "executor/files/file_io.h"
#include "executor/tasks/allocations_internal.h"
#include "executor/tasks/start_check.h"
#include "os/log.h"
#include "process/strays.h"
#include "sandbox/check.h"
#include "sandbox/words.h"
#include "wire/crypto/cipher.h"

#include "base/hex.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>
#include <unistd.h>

#define KEY_FILE "token-key"
#define SOCKET_VARIABLE "CLUSTERD_SOCKET="
#define TOKEN_VARIABLE "CLUSTERD_TOKEN="

_Static_assert(JOB_PORTS_MAX == ISOLATION_FORWARDED_MAX, "every port can be forwarded");

static bool uses_http(const Clusterd__Wire__TaskOrder *order)
{
	return order->serves || order->keys.len != 0;
}

static bool has_token(const struct task *task)
{
	const Clusterd__Wire__TaskOrder *order = task->order;
	if (order->personal != NULL)
		return order->personal->nodes.len != 0;
	return !order->call->is_step && (task_is_isolated(task) || uses_http(order) || order->access != ACCESS_UNSET);
}

/* ---- Tokens ---- */

/* The file is not synced. If a power failure leaves it incomplete, no task is running that needs the old key. */
static int load_key(struct allocations *allocations, struct error *error)
{
	struct slice key = {allocations->token_key, sizeof allocations->token_key};
	if (allocations->has_token_key)
		return 0;
	char *path = mem_format("%s/" KEY_FILE, allocations->directory);
	int file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	ssize_t size = file >= 0 ? file_read_all(file, allocations->token_key, key.size) : -1;
	if (size >= 0 && (size_t)size < key.size && getrandom(allocations->token_key, key.size, 0) == (ssize_t)key.size)
		size = pwrite(file, key.data, key.size, 0);
	allocations->has_token_key = size == (ssize_t)key.size;
	int code = allocations->has_token_key
	                   ? 0
	                   : error_set(error, launch_error(errno), "cannot use %s: %s", path, strerror(errno));
	if (file >= 0)
		close(file);
	mem_free(path);
	return code;
}

static int derive_token(struct task *task, struct error *error)
{
	struct allocations *allocations = task->allocations;
	unsigned char bytes[TASK_TOKEN_BYTES];
	char id[24];
	int code = load_key(allocations, error);
	if (code != 0)
		return code;
	snprintf(id, sizeof id, "%" PRIu64, task->id);
	derive_key((struct slice){allocations->token_key, sizeof allocations->token_key}, "allocation token",
	           slice_of(id), bytes, sizeof bytes);
	char *token = arena_alloc(&task->arena, 2 * sizeof bytes + 1);
	hex_encode(bytes, sizeof bytes, token);
	task->token = token;
	return 0;
}

void task_token_announce(const struct task *task, bool valid)
{
	const struct allocations *allocations = task->allocations;
	const Clusterd__Wire__TaskOrder *order = task->order;
	if (task->token == NULL || allocations->token_changed == NULL)
		return;
	const struct task_token token = {
		.text = slice_of(task->token),
		.worker_job = order->serves ? to_slice(order->job_name) : SLICE(""),
		.keys = to_slice(order->keys),
		.access = (enum job_access)order->access,
		.job = to_slice(order->job_name),
		.group = order->personal != NULL ? order->job : 0,
		.owner = order->personal != NULL ? to_slice(order->personal->owner) : SLICE(""),
	};
	allocations->token_changed(allocations->context, task->id, &token, valid);
}

int task_token_derive(struct task *task, struct error *error)
{
	return has_token(task) ? derive_token(task, error) : 0;
}

void allocations_watch_tokens(struct allocations *allocations, allocations_token_changed *changed)
{
	struct error error;
	allocations->token_changed = changed;
	for (struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (task->supervised == NULL || !has_token(task))
			continue;
		if (derive_token(task, &error) != 0)
			log_write(LOG_WARNING, "jobs", "allocation %" PRIu64 " has lost its token: %s", task->id,
			          error.text);
		task_token_announce(task, true);
	}
}

/* Puts the token in the place of the socket. A token that the job sets itself takes precedence. */
static const char *const *with_token(const char *const *env, const char *token, struct arena *arena)
{
	size_t count = 0;
	for (; env[count] != NULL; count++) {
		if (strncmp(env[count], TOKEN_VARIABLE, strlen(TOKEN_VARIABLE)) == 0)
			token = NULL;
	}
	const char **changed = arena_alloc(arena, (count + 1) * sizeof *changed);
	for (const char **next = changed; *env != NULL; env++) {
		if (strncmp(*env, SOCKET_VARIABLE, strlen(SOCKET_VARIABLE)) != 0) {
			*next++ = *env;
		} else if (token != NULL) {
			size_t size = sizeof TOKEN_VARIABLE + strlen(token);
			char *variable = arena_alloc(arena, size);
			snprintf(variable, size, TOKEN_VARIABLE "%s", token);
			*next++ = variable;
		}
	}
	return changed;
}

/* ---- Requests ---- */

static struct slice *slices_of(const ProtobufCBinaryData *texts, size_t count, struct arena *arena)
{
	struct slice *slices = arena_alloc(arena, count * sizeof *slices);
	for (size_t i = 0; i < count; i++)
		slices[i] = to_slice(texts[i]);
	return slices;
}

#define UNPACK(type, name, refusal) .name = (type)packed->name,

static struct container_settings container_of(const Clusterd__Wire__TaskIsolation *packed, struct arena *arena)
{
	struct container_settings container = {
		.mounts = arena_alloc(arena, packed->n_mounts * sizeof *container.mounts),
		.ulimits = arena_alloc(arena, packed->n_ulimits * sizeof *container.ulimits),
		.sysctls = arena_alloc(arena, packed->n_sysctls * sizeof *container.sysctls),
		.confinement = {CONFINEMENT_SETTINGS(UNPACK)},
		.directory = to_slice(packed->directory),
		.hosts = to_slice(packed->hosts),
	};
	for (size_t i = 0; i < packed->n_mounts; i++)
		container.mounts[container.mount_count++] = task_mount(packed->mounts[i]);
	for (size_t i = 0; i < packed->n_ulimits; i++) {
		const Clusterd__Wire__TaskUlimit *limit = packed->ulimits[i];
		container.ulimits[container.ulimit_count++] = (struct container_ulimit){limit->resource, limit->soft,
		                                                                        limit->hard};
	}
	for (size_t i = 0; i < packed->n_sysctls; i++) {
		const Clusterd__Wire__TaskVariable *one = packed->sysctls[i];
		container.sysctls[container.sysctl_count++] = (struct container_sysctl){to_slice(one->name),
		                                                                        to_slice(one->value)};
	}
	return container;
}

struct isolation_settings task_isolation_settings(const Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	const Clusterd__Wire__TaskIsolation *packed = order->isolation;
	return (struct isolation_settings){
		.registrar = (enum registrar)order->registrar,
		.trusted = order->trusted,
		.is_of_person = namespace_is_personal(name_prefix(to_slice(order->job_name))),
		.user = to_slice(packed->user),
		.namespace = name_namespace(to_slice(order->job_name)),
		.sandbox = (enum sandbox_setting)packed->sandbox,
		.read_only = slices_of(packed->read_only, packed->n_read_only, arena),
		.writable = slices_of(packed->writable, packed->n_writable, arena),
		.read_only_count = (uint32_t)packed->n_read_only,
		.writable_count = (uint32_t)packed->n_writable,
		.image = {to_slice(packed->image), to_slice(packed->image_pin),
	                  .own_stop_signal = packed->own_stop_signal},
		.container = container_of(packed, arena),
		.init = (enum init_setting)packed->init,
		.root_disk = packed->root_disk,
	};
}

#define NO_VALUE(...) false,
#define IS_SET(name, kind, ...) order->SETTING_##kind##_FIELD(name) != 0,

static int check_strict(const Clusterd__Wire__TaskOrder *order, struct error *error)
{
	const bool is_set[] = {JOB_SETTINGS(NO_VALUE, IS_SET, NO_VALUE)};
	for (size_t i = 0; i < job_rule_count; i++) {
		if (is_set[i] && (job_rules[i].flags & NOT_STRICT) != 0)
			return error_set(error, ERR_DENIED,
			                 "`%s` is not allowed on this node, which has the option sandbox-strict",
			                 job_rules[i].name);
	}
	return 0;
}

int allocations_check_start(const struct allocations *allocations, struct slice packed, struct error *error)
{
	const struct isolation_policy *policy = &allocations->options.isolation;
	Clusterd__Wire__TaskOrder *order = clusterd__wire__task_order__unpack(NULL, packed.size,
	                                                                      (const uint8_t *)packed.data);
	struct isolation_request request;
	struct arena arena = {0};
	assert(order != NULL && order->isolation != NULL);
	const struct isolation_settings settings = task_isolation_settings(order, &arena);
	int code = policy->strict && !order->approved ? check_strict(order, error) : 0;
	if (code == 0 && !order->approved && isolation_applies(policy, &settings) &&
	    (code = isolation_choose(policy, &settings, &arena, &request, error)) == 0 &&
	    (!request.sandbox || (code = task_ids_check_sandbox(order, &settings, error)) == 0))
		code = isolation_check(&request, error);
	arena_finish(&arena);
	clusterd__wire__task_order__free_unpacked(order, NULL);
	return code;
}

/* A task with a role can do without HTTP, so a node that has none gives it only the token. */
static int make_token(struct task *task, struct error *error)
{
	struct allocations *allocations = task->allocations;
	int code = task->order->access > ACCESS_NONE && allocations->ask_http_port != NULL
	                   ? allocations->ask_http_port(allocations->http_context, &allocations->options.http_port,
	                                                error)
	                   : 0;
	if (code != 0 && code != ERR_UNSUPPORTED)
		return code;
	return task_token_derive(task, error);
}

int task_isolation_plan(struct task *task, struct error *error)
{
	struct allocations *allocations = task->allocations;
	const struct isolation_policy *policy = &allocations->options.isolation;
	const Clusterd__Wire__TaskOrder *order = task->order;
	const struct isolation_settings settings = task_isolation_settings(order, &task->hold);
	struct isolation_request request;
	int code = policy->strict && !order->approved ? check_strict(order, error) : 0;
	if (code == 0 && uses_http(order))
		code = allocations->ask_http_port(allocations->http_context, &allocations->options.http_port, error);
	if (code == 0 && task_asks_for_dns(order) && task_has_network(order))
		code = error_set(error, ERR_INVALID,
		                 "CLUSTERD_DNS needs the host's network; remove `network` and `to`");
	else if (code == 0 && task_asks_for_dns(order))
		code = allocations->ask_dns_address(allocations->dns_context, settings.namespace, &task->dns_address,
		                                    error);
	if (code != 0)
		return code;
	if (order->approved || !isolation_applies(policy, &settings))
		return make_token(task, error);
	code = isolation_choose(policy, &settings, &task->arena, &request, error);
	if (code == 0 && request.sandbox)
		code = task_ids_check_sandbox(order, &settings, error);
	if (code != 0)
		return code;
	bool has_files = order->n_files + order->program->path.len + order->call->result_path.len +
	                         order->call->result_files.len + order->call->prepare.len !=
	                 0;
	task->record.sandbox = request.sandbox;
	task->record.hiding = request.hiding;
	task->record.has_own_tmp = request.own_tmp.size != 0;
	task->record.image = to_bytes(request.image);
	task->record.image_directory = !has_files || slice_is(to_slice(order->argv[0]), IMAGE_ENTRY_POINT) ||
	                               order->isolation->image_directory || order->isolation->directory.len != 0;
	task->record.user = to_bytes(slice_of(request.user.size != 0 ? arena_string(&task->arena, request.user) : ""));
	/* This role replaces the socket, which a task has if nothing else isolates it. */
	if (order->access == ACCESS_UNSET && !order->call->is_step && !uses_http(order) &&
	    !isolation_is_requested(policy, &settings))
		task->order->access = ACCESS_WRITE;
	return make_token(task, error);
}

static void describe_network(const struct allocations *allocations, const Clusterd__Wire__TaskOrder *order,
                             struct isolation_request *request)
{
	const struct allocations_options *options = &allocations->options;
	for (uint32_t i = 0; i < order->n_ports; i++) {
		uint16_t outer = (uint16_t)order->ports[i]->number;
		uint16_t inner = task_inner_port(order, i);
		request->ports[i] = (struct isolation_port){outer, inner != 0 ? inner : outer};
	}
	request->network = true;
	request->allocation = task_in_cluster_network(order) ? order->id : 0;
	request->port_count = (uint32_t)order->n_ports;
	request->tasks_directory = slice_of(allocations->directory);
	request->node_address = slice_of(options->address);
	request->node_http_port = uses_http(order) || order->access > ACCESS_NONE ? options->http_port : 0;
	request->node_dns = options->isolation.dns;
	request->port_low = options->isolation.port_low;
	request->port_high = options->isolation.port_high;
}

/* A host name has up to 63 letters, digits and hyphens. */
static void name_host(const Clusterd__Wire__TaskOrder *order, struct isolation_request *request, struct arena *arena)
{
	char name[64];
	request->host_name = to_slice(order->isolation->host_name);
	if (request->host_name.size != 0)
		return;
	struct slice job = name_short(to_slice(order->job_name));
	snprintf(name, sizeof name, "%.*s-%u", job.size < 50 ? (int)job.size : 50, job.data, order->task);
	for (char *at = name; *at != '\0'; at++)
		*at = isalnum((unsigned char)*at) ? *at : at == name ? 'x' : '-';
	request->host_name = slice_of(arena_string(arena, slice_of(name)));
}

void task_isolate(const struct task *task, struct supervised_options *options, struct arena *arena)
{
	const Clusterd__Wire__TaskOrder *order = task->order;
	if (task->token != NULL)
		options->env = with_token(options->env, task->token, arena);
	if (!task_is_isolated(task) || order->call->is_step)
		return;
	const struct isolation_settings settings = task_isolation_settings(order, arena);
	struct isolation_request *request = arena_alloc(arena, sizeof *request);
	int code = isolation_choose(&task->allocations->options.isolation, &settings, arena, request, NULL);
	assert(code == 0);
	request->program = to_slice(order->program->path);
	request->memory = order->memory;
	request->signal_alone = order->stop_alone;
	request->is_batch = options->is_batch;
	request->is_task = true;
	request->new_volumes = ~order->created_volumes;
	request->given_volumes = order->given_volumes;
	if (request->image.size != 0) {
		char *changes = mem_format("%s/" TASK_ROOT_CHANGES, task->directory);
		request->root_changes = slice_of(arena_string(arena, slice_of(changes)));
		mem_free(changes);
	}
	name_host(order, request, arena);
	request->image_directory = task->record.image_directory;
	request->entry_point = request->image.size != 0 && slice_is(to_slice(order->argv[0]), IMAGE_ENTRY_POINT);
	task_templates_describe(task, request, arena);
	task_volumes_describe(task, request, arena);
	task_prepare_describe(task, request, arena);
	if (task_has_network(order))
		describe_network(task->allocations, order, request);
	options->isolation = request;
	options->argv += request->entry_point;
}

static struct isolation_request request_beside(const struct task *task, struct arena *arena)
{
	const Clusterd__Wire__TaskIsolation *packed = task->order->isolation;
	struct isolation_request request = {.user = to_slice(task->record.user),
	                                    .sandbox = task->record.sandbox,
	                                    .beside = task->pid,
	                                    .network = task_has_network(task->order),
	                                    .image = to_slice(task->record.image),
	                                    .confinement = {CONFINEMENT_SETTINGS(UNPACK)},
	                                    .directory = to_slice(packed->directory),
	                                    .image_directory = task->record.image_directory};
	for (size_t i = 0; i < packed->n_ulimits; i++) {
		const Clusterd__Wire__TaskUlimit *limit = packed->ulimits[i];
		if (limit->resource < ISOLATION_ULIMITS) /* it may come from a damaged file */
			request.ulimits[limit->resource] = (struct isolation_ulimit){true, limit->soft, limit->hard};
	}
	/* Without an init to join, the command gets namespaces of its own, because the task may have left its first ones. */
	request.hiding = (enum isolation_hiding)task->record.hiding;
	if (request.hiding == HIDING_NONE)
		return request;
	request.hidden = task->allocations->options.isolation.hidden;
	if (task->record.has_own_tmp) {
		const struct isolation_settings settings = task_isolation_settings(task->order, arena);
		isolation_choose_temporary(&task->allocations->options.isolation, &settings, arena, &request);
	}
	request.program = to_slice(task->order->program->path);
	task_volumes_describe(task, &request, arena);
	task_prepare_describe(task, &request, arena);
	return request;
}

static const char *const *environment_beside(const struct task *task, bool uses_token, struct arena *arena)
{
	const char *const *env = task_words(task->record.check_env, task->record.n_check_env, arena);
	return secret_values_environment(task->secrets, uses_token ? with_token(env, task->token, arena) : env, arena);
}

const char *const *allocations_environment(struct allocations *allocations, uint64_t id, struct arena *arena)
{
	const struct task *task = task_find(allocations, id);
	if (task->personal != NULL)
		return task_personal_environment(task, arena);
	if (task->record.n_check_env == 0 || task->secrets_lost)
		return NULL;
	const char *const *env = environment_beside(task, task->token != NULL, arena);
	if (task->order->prepare.len != 0)
		env = variables_with(env, text_format(arena, "HOME=%s/files", task_prepared_path(task, arena)), arena);
	char *mark = strays_mark(task->directory);
	env = variables_with(env, arena_string(arena, slice_of(mark)), arena);
	mem_free(mark);
	return env;
}

void task_isolate_check(const struct task *task, struct child_options *options, struct arena *arena)
{
	options->env = environment_beside(task, task_is_isolated(task) || task->order->access != ACCESS_UNSET, arena);
	if (!task_is_isolated(task))
		return;
	struct isolation_request *request = arena_alloc(arena, sizeof *request);
	*request = request_beside(task, arena);
	options->isolation = request;
}

int allocations_find_isolation(const struct allocations *allocations, uint64_t id, struct arena *arena,
                               struct isolation_request *ret_request, struct error *error)
{
	const struct task *task;
	HASH_FIND(hh, allocations->tasks, &id, sizeof id, task);
	assert(task != NULL);
	if (task->adopted && task->order->job == 0)
		return error_set(error, ERR_CONFLICT, "the node could not read the settings of allocation %" PRIu64,
		                 id);
	if (allocations->options.isolation.strict && !task->record.sandbox)
		return error_set(error, ERR_DENIED,
		                 "allocation %" PRIu64
		                 " has no sandbox, but its node now has the option sandbox-strict; "
		                 "restart the job",
		                 id);
	if (task->order->personal != NULL)
		return task_personal_beside(task, ret_request, error);
	*ret_request = task_is_isolated(task) ? request_beside(task, arena) : (struct isolation_request){0};
	return 0;
}

int allocations_adjust_isolation(const struct allocations *allocations, struct slice user, struct slice directory,
                                 struct isolation_request *request, struct error *error)
{
	const struct isolation_policy *policy = &allocations->options.isolation;
	if (user.size + directory.size != 0 && request->image.size == 0)
		return error_set(error, ERR_INVALID, "--user and --workdir need a task with an image");
	if (user.size != 0 && !isolation_image_user_is_valid(user))
		return error_set(error, ERR_INVALID, "--user takes USER or USER:GROUP, as names or numbers");
	if (user.size != 0 && geteuid() != 0)
		return error_set(error, ERR_DENIED, "--user needs a node whose daemon runs as root");
	if (user.size != 0 && policy->strict && !policy->image_root)
		return error_set(error, ERR_DENIED,
		                 "a node with sandbox-strict allows --user only with the option sandbox-image-root");
	if (directory.size != 0 && directory.data[0] != '/')
		return error_set(error, ERR_INVALID, "--workdir takes an absolute path");
	if (user.size != 0) {
		request->user = user;
		request->other_user = true;
	}
	if (directory.size != 0) {
		request->directory = directory;
		request->image_directory = true;
	}
	return 0;
}
