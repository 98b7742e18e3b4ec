#include "executor/tasks/allocations_internal.h"
#include "executor/calls/variables.h"

#include "os/file.h"
#include "os/log.h"
#include "process/launch.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define OWN_VARIABLES 64 /* more than task_environment sets by name */

/* Not synced: after a power cut nothing runs any more, and what is not whole is as if it had never come. */
int task_write_file(const char *directory, const char *name, struct slice text, struct error *error)
{
	char path[4096];
	snprintf(path, sizeof path, "%s/%s", directory, name);
	if (file_replace(AT_FDCWD, path, text, 0600, FILE_ATOMIC) == 0)
		return 0;
	return error_set(error, launch_error(errno), "cannot write %s: %s", path, strerror(errno));
}

/* ---- Why it was stopped ---- */

/* The file has the text and its NUL, and then the cause as one byte. Earlier releases wrote only the text. */
void task_reason_write(const char *directory, const char *text, enum end_cause cause)
{
	char path[4096];
	snprintf(path, sizeof path, "%s/reason", directory);
	int file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (file < 0 || dprintf(file, "%s%c%c", text, '\0', cause) < 0)
		log_write(LOG_WARNING, "jobs", "cannot write %s: %s", path, strerror(errno));
	if (file >= 0)
		close(file);
}

void task_reason_load(struct task *task)
{
	char path[4096], content[sizeof task->text + 2] = "";
	snprintf(path, sizeof path, "%s/reason", task->directory);
	int file = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t got = file >= 0 ? read(file, content, sizeof content - 1) : -1;
	size_t size = strlen(content);
	if (file >= 0)
		close(file);
	task->stopping = file >= 0;
	snprintf(task->text, sizeof task->text, "%.*s", (int)sizeof task->text - 1, content);
	task->report.end_cause = got == (ssize_t)size + 2 ? (enum end_cause)content[size + 1] : END_CAUSE_NONE;
}

/* ---- What the command is executed with ---- */

static void set_port(struct variables *variables, const Clusterd__Wire__TaskPort *port, uint16_t inner)
{
	struct buffer name = BUFFER_EMPTY;
	buffer_append_string(&name, "CLUSTERD_PORT_");
	for (size_t i = 0; i < port->name.len; i++) {
		char c = (char)port->name.data[i];
		buffer_append_char(&name, c >= 'a' && c <= 'z' ? (char)(c - 'a' + 'A') : c == '-' ? '_' : c);
	}
	variables_set_number(variables, buffer_string(&name), inner != 0 ? inner : port->number);
	buffer_finish(&name);
}

bool task_asks_for_dns(const Clusterd__Wire__TaskOrder *order)
{
	for (uint32_t i = 0; i < order->n_env; i++) {
		if (slice_is(to_slice(order->env[i]->name), "CLUSTERD_DNS"))
			return slice_is(to_slice(order->env[i]->value), "node");
	}
	return false;
}

static void set_task_variables(struct variables *variables, const struct allocations_options *options,
                               const Clusterd__Wire__TaskOrder *order, const char *home, bool switches_user)
{
	struct buffer hosts = BUFFER_EMPTY;
	char url[sizeof "http://127.0.0.1:65535"];
	if (order->isolation->image.len == 0)
		variables_set_host(variables, home, switches_user);
	variables_set_number(variables, "CLUSTERD_JOB", order->job);
	variables_set(variables, SLICE("CLUSTERD_JOB_NAME"), name_short(to_slice(order->job_name)));
	if (name_prefix(to_slice(order->job_name)).size != 0)
		variables_set(variables, SLICE(NAMESPACE_VARIABLE), name_namespace(to_slice(order->job_name)));
	variables_set_number(variables, "CLUSTERD_VERSION", order->version);
	variables_set_number(variables, "CLUSTERD_ALLOCATION", order->id);
	variables_set_number(variables, "CLUSTERD_TASK", order->task);
	variables_set_number(variables, "CLUSTERD_TASKS", order->count);
	variables_set_number(variables, "CLUSTERD_ATTEMPT", order->attempt);
	variables_set_number(variables, "CLUSTERD_WORKERS", order->workers);
	for (uint32_t i = 0; i < order->n_hosts; i++) {
		if (i > 0)
			buffer_append_char(&hosts, ',');
		buffer_append_slice(&hosts, to_slice(order->hosts[i]));
	}
	if (order->n_hosts > 0)
		variables_set(variables, SLICE("CLUSTERD_HOSTS"), buffer_slice(&hosts));
	buffer_finish(&hosts);
	for (uint32_t i = 0; i < order->n_ports; i++)
		set_port(variables, order->ports[i], task_inner_port(order, i));
	variables_set(variables, SLICE("CLUSTERD_NODE"), slice_of(options->node_name));
	variables_set(variables, SLICE("CLUSTERD_ADDRESS"), task_network_node_address(order, options->address, variables->arena));
	snprintf(url, sizeof url, "http://127.0.0.1:%u", options->http_port);
	if (order->keys.len != 0)
		variables_set(variables, SLICE("CLUSTERD_KEYS"), name_short(to_slice(order->keys)));
	if (order->serves || order->keys.len != 0 || (order->access > ACCESS_NONE && options->http_port != 0))
		variables_set(variables, SLICE("CLUSTERD_URL"), task_network_node_address(order, url, variables->arena));
	variables_set(variables, SLICE("CLUSTERD_SOCKET"), slice_of(options->socket));
}

const char **task_environment(const struct task *task, const char *home, struct arena *arena)
{
	const struct allocations_options *options = &task->allocations->options;
	const Clusterd__Wire__TaskOrder *order = task->order;
	size_t most = OWN_VARIABLES + order->n_ports + order->n_env + (order->resources.len != 0 ? RESOURCE_IDS_MAX : 0);
	struct variables variables = {.arena = arena, .list = arena_alloc(arena, (most + 1) * sizeof(char *))};
	if (order->call->is_step)
		task_step_set_variables(&variables, task, home);
	else
		set_task_variables(&variables, options, order, home, task->record.user.len != 0);
	if (order->cpu != 0) /* Programs take a whole number of threads. */
		variables_set_number(&variables, "CLUSTERD_CPUS", (order->cpu + 999) / 1000);
	if (order->memory != 0)
		variables_set_number(&variables, "CLUSTERD_MEMORY_MB", order->memory >> 20);
	if (options->has_gpus) /* CUDA would otherwise offer the GPUs that other work has reserved. */
		variables_set(&variables, SLICE("CUDA_VISIBLE_DEVICES"), SLICE(""));
	task_ids_set_variables(order, &variables);
	for (uint32_t i = 0; i < order->n_env; i++)
		variables_set(&variables, to_slice(order->env[i]->name), to_slice(order->env[i]->value));
	if (task->dns_address != NULL)
		variables_set(&variables, SLICE("CLUSTERD_DNS"), slice_of(task->dns_address));
	return variables.list;
}

const char *const *task_words(const ProtobufCBinaryData *words, size_t count, struct arena *arena)
{
	const char **list = arena_alloc(arena, (count + 1) * sizeof *list);
	for (uint32_t i = 0; i < count; i++)
		list[i] = arena_string(arena, to_slice(words[i]));
	return list;
}
