/* Isolated tasks: their isolation requests, those of the commands that run beside them, and their tokens.
 *
 * An isolated task cannot use the node's socket. It gets a token that only this node accepts, and only for that
 * allocation. The token is derived from the allocation's id and a random key in the directory of allocations, so it
 * survives a restart of the daemon and does not depend on the cluster secret. */
#include "base/log.h"
#include "base/memory.h"
#include "executor/files/file_io.h"
#include "executor/tasks/allocations_internal.h"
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

static bool is_isolated(const struct task_isolation *isolation)
{
	return isolation->sandbox || isolation->user.size != 0;
}

static bool uses_http(const struct task_isolation *isolation)
{
	return isolation->serves || isolation->keys.size != 0;
}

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
	task->facts.isolation.token = token;
	return 0;
}

void task_token_announce(const struct task *task, bool valid)
{
	const struct allocations *allocations = task->allocations;
	if (task->facts.isolation.token != NULL && allocations->token_changed != NULL)
		allocations->token_changed(allocations->context, task->id, slice_of(task->facts.isolation.token),
		                           task->facts.worker_job, task->facts.isolation.keys, valid);
}

void allocations_watch_tokens(struct allocations *allocations, allocations_token_changed *changed)
{
	struct error error;
	allocations->token_changed = changed;
	for (struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (task->supervised == NULL ||
		    !(is_isolated(&task->facts.isolation) || uses_http(&task->facts.isolation)))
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

int task_isolation_plan(struct task *task, const struct allocation_order *order, struct error *error)
{
	struct allocations *allocations = task->allocations;
	const struct isolation_policy *policy = &allocations->options.isolation;
	struct isolation_request request;
	task->facts.isolation.serves = order->serves;
	task->facts.isolation.keys = slice_of(arena_string(&task->arena, order->keys));
	int code = 0;
	if (uses_http(&task->facts.isolation))
		code = allocations->ask_http_port(allocations->http_context, &allocations->options.http_port, error);
	if (code == 0 && task_asks_for_dns(order) && (order->isolation.network || order->isolation.in_cluster_network))
		code = error_set(error, ERR_INVALID,
		                 "CLUSTERD_DNS needs the host's network; remove `network` and `to`");
	else if (code == 0 && task_asks_for_dns(order))
		code = allocations->ask_dns_address(allocations->dns_context, &allocations->options.dns_address, error);
	if (code != 0)
		return code;
	if (order->approved || !isolation_applies(policy, &order->isolation))
		return uses_http(&task->facts.isolation) ? derive_token(task, error) : 0;
	code = isolation_choose(policy, &order->isolation, &task->arena, &request, error);
	if (code != 0)
		return code;
	bool has_files = order->file_count != 0 || order->program.path.size != 0 || task->facts.result_path.size != 0 ||
	                 task->facts.result_files.size != 0;
	task->facts.isolation.sandbox = request.sandbox;
	task->facts.isolation.network = order->isolation.network;
	task->facts.isolation.in_cluster_network = order->isolation.in_cluster_network;
	task->facts.isolation.image = request.image;
	const struct container_settings *container = &order->isolation.container;
	task->facts.isolation.image_directory = !has_files || slice_is(order->argv[0], IMAGE_ENTRY_POINT) ||
	                                        container->image_directory || container->directory.size != 0;
	task->facts.isolation.confinement = container->confinement;
	memcpy(task->facts.isolation.ulimits, request.ulimits, sizeof request.ulimits);
	if (container->directory.size != 0)
		task->facts.isolation.directory = slice_of(arena_string(&task->arena, container->directory));
	task->facts.isolation.user = slice_of(request.user.size != 0 ? arena_string(&task->arena, request.user) : "");
	return derive_token(task, error);
}

static void describe_network(const struct allocations *allocations, const struct allocation_order *order,
                             struct isolation_request *request)
{
	const struct allocations_options *options = &allocations->options;
	for (uint32_t i = 0; i < order->port_count; i++) {
		uint16_t outer = order->ports[i].number;
		uint16_t inner = order->isolation.inner_ports[i];
		request->ports[i] = (struct isolation_port){outer, inner != 0 ? inner : outer};
	}
	request->network = true;
	request->allocation = order->isolation.in_cluster_network ? order->id : 0;
	request->port_count = order->port_count;
	request->tasks_directory = slice_of(allocations->directory);
	request->node_address = slice_of(options->address);
	request->node_http_port = order->serves || order->keys.size != 0 ? options->http_port : 0;
	request->node_dns = options->isolation.dns;
	request->port_low = options->isolation.port_low;
	request->port_high = options->isolation.port_high;
}

static void describe_container(const struct task *task, struct isolation_request *request, struct arena *arena)
{
	char *changes = mem_format("%s/" TASK_ROOT_CHANGES, task->directory);
	request->root_changes = slice_of(arena_string(arena, slice_of(changes)));
	mem_free(changes);
}

/* A host name has up to 63 letters, digits and hyphens. */
static void name_host(const struct allocation_order *order, struct isolation_request *request, struct arena *arena)
{
	char name[64];
	request->host_name = order->isolation.container.host_name;
	if (request->host_name.size != 0)
		return;
	snprintf(name, sizeof name, "%.*s-%u", order->job_name.size < 50 ? (int)order->job_name.size : 50,
	         order->job_name.data, order->task);
	for (char *at = name; *at != '\0'; at++)
		*at = isalnum((unsigned char)*at) ? *at : at == name ? 'x' : '-';
	request->host_name = slice_of(arena_string(arena, slice_of(name)));
}

void task_isolate(const struct task *task, const struct allocation_order *order, struct supervised_options *options,
                  struct arena *arena)
{
	const struct task_facts *facts = &task->facts;
	if (facts->isolation.token != NULL)
		options->env = with_token(options->env, facts->isolation.token, arena);
	if (!is_isolated(&facts->isolation))
		return;
	struct isolation_request *request = arena_alloc(arena, sizeof *request);
	int code = isolation_choose(&task->allocations->options.isolation, &order->isolation, arena, request, NULL);
	assert(code == 0);
	request->program = order->program.path;
	request->memory = facts->memory;
	request->signal_alone = order->stop_alone;
	request->is_task = true;
	request->new_volumes = ~order->created_volumes;
	if (request->image.size != 0)
		describe_container(task, request, arena);
	name_host(order, request, arena);
	request->image_directory = facts->isolation.image_directory;
	request->entry_point = request->image.size != 0 && slice_is(order->argv[0], IMAGE_ENTRY_POINT);
	task_templates_describe(task, request, arena);
	task_volumes_describe(task, order, request, arena);
	task_prepare_describe(task, order, request, arena);
	if (facts->isolation.network)
		describe_network(task->allocations, order, request);
	options->isolation = request;
	options->argv += request->entry_point;
}

static struct isolation_request request_beside(const struct task_isolation *isolation)
{
	struct isolation_request request = {.user = isolation->user,
	                                    .sandbox = isolation->sandbox,
	                                    .beside = isolation->pid,
	                                    .network = isolation->network,
	                                    .image = isolation->image,
	                                    .confinement = isolation->confinement,
	                                    .directory = isolation->directory,
	                                    .image_directory = isolation->image_directory};
	memcpy(request.ulimits, isolation->ulimits, sizeof request.ulimits);
	return request;
}

void task_isolate_check(const struct task_isolation *isolation, struct child_options *options, struct arena *arena)
{
	if (!is_isolated(isolation))
		return;
	struct isolation_request *request = arena_alloc(arena, sizeof *request);
	*request = request_beside(isolation);
	options->isolation = request;
	options->env = with_token(options->env, isolation->token, arena);
}

int allocations_find_isolation(const struct allocations *allocations, uint64_t id,
                               struct isolation_request *ret_request, struct error *error)
{
	const struct task *task;
	HASH_FIND(hh, allocations->tasks, &id, sizeof id, task);
	assert(task != NULL);
	if (task->adopted && task->facts.job == 0)
		return error_set(error, ERR_CONFLICT, "the node could not read the settings of allocation %" PRIu64,
		                 id);
	if (allocations->options.isolation.strict && !task->facts.isolation.sandbox)
		return error_set(error, ERR_DENIED,
		                 "allocation %" PRIu64
		                 " has no sandbox, but its node now has the option sandbox-strict; "
		                 "restart the job",
		                 id);
	*ret_request = is_isolated(&task->facts.isolation) ? request_beside(&task->facts.isolation)
	                                                   : (struct isolation_request){0};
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
