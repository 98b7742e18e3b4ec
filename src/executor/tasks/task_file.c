#include "executor/tasks/allocations_internal.h"
#include "executor/calls/variables.h"

#include "base/json.h"
#include "base/json_reader.h"
#include "base/log.h"
#include "process/launch.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_SIZE_MAX (1 << 20)
#define DEFAULT_PATH "/usr/local/bin:/usr/bin:/bin"
#define OWN_VARIABLES 20

/* ---- What is kept ---- */

static struct job_check keep_check(const struct allocation_order *order, const struct job_check *given, struct arena *arena)
{
	struct job_check check = *given;
	check.exec = arena_alloc(arena, check.exec_count * sizeof *check.exec);
	for (uint32_t i = 0; i < check.exec_count; i++) {
		struct slice word = given->exec[i].literal;
		check.exec[i] = (struct command_word){{arena_string(arena, word), word.size}, -1, NULL};
	}
	check.path = (struct slice){arena_string(arena, check.path), check.path.size};
	if (check.private_port == 0 && check.port < order->port_count) {
		uint16_t inner = order->isolation.in_cluster_network ? order->isolation.inner_ports[check.port] : 0;
		check.private_port = inner != 0 ? inner : order->ports[check.port].number;
	}
	return check;
}

void task_facts_of(const struct allocations_options *options, const struct allocation_order *order, const char *home,
                   struct arena *arena, struct task_facts *ret_facts)
{
	struct task_facts facts = {.job = order->job,
	                           .job_name = slice_of(arena_string(arena, order->job_name)),
	                           .version = order->version,
	                           .task = order->task,
	                           .timeout = order->timeout,
	                           .check = keep_check(order, &order->check, arena),
	                           .serving_check = keep_check(order, &order->serving_check, arena),
	                           .output = order->output,
	                           .output_max = order->output_max,
	                           .cpu = order->cpu,
	                           .cpu_limit = order->cpu_limit,
	                           .memory = order->memory,
	                           .processes = order->processes > 0 ? order->processes : options->processes,
	                           .disk = order->disk > 0 ? order->disk : options->disk};
	if (order->isolation.image.name.size != 0)
		facts.root_disk = order->isolation.root_disk > 0 ? order->isolation.root_disk : options->disk;
	if (order->prepare.command.size != 0) {
		facts.prepared_job = slice_of(arena_string(arena, order->job_name));
		facts.prepared_version = order->version;
	}
	if (order->serves)
		facts.worker_job = slice_of(arena_string(arena, order->job_name));
	if (order->volume_count > 0)
		facts.volume_job = slice_of(arena_string(arena, order->job_name));
	facts.shared_volumes = arena_alloc(arena, order->volume_count * sizeof *facts.shared_volumes);
	for (const struct job_volume *one = order->volumes; one < order->volumes + order->volume_count; one++) {
		if (one->shared)
			facts.shared_volumes[facts.shared_volume_count++] = slice_of(arena_string(arena, one->name));
	}
	facts.result_path = slice_of(arena_string(arena, order->call.result_path));
	facts.result_files = slice_of(arena_string(arena, order->call.result_files));
	if (task_checks_by_command(&facts) || facts.check.kind == JOB_CHECK_IMAGE)
		facts.check_env = task_environment(options, order, home, arena);
	*ret_facts = facts;
}

static void print_check(struct buffer *out, const char *name, const struct job_check *check, const char **env)
{
	buffer_format(out,
	              ",\"%s\":{\"kind\":%d,\"port\":%d,\"interval_ms\":%lld,\"timeout_ms\":%lld,\"failures\":%u,"
	              "\"grace_ms\":%lld",
	              name, (int)check->kind, (int)check->private_port, (long long)check->interval,
	              (long long)check->timeout, check->failures, (long long)check->grace);
	if (check->no_restart)
		buffer_append_string(out, ",\"no_restart\":1");
	buffer_append_string(out, ",\"path\":");
	json_quote(out, check->path);
	buffer_append_string(out, ",\"exec\":[");
	for (uint32_t i = 0; i < check->exec_count; i++) {
		if (i > 0)
			buffer_append_char(out, ',');
		json_quote(out, check->exec[i].literal);
	}
	buffer_append_string(out, "],\"env\":[");
	for (size_t i = 0; env != NULL && env[i] != NULL; i++) {
		if (i > 0)
			buffer_append_char(out, ',');
		json_quote(out, slice_of(env[i]));
	}
	buffer_append_string(out, "]}");
}

/* Each member is named by the number of its resource. -1 is unlimited. */
static void print_ulimits(struct buffer *out, const struct isolation_ulimit *limits)
{
	for (int i = 0; i < ISOLATION_ULIMITS; i++) {
		if (limits[i].set)
			buffer_format(out, ",\"ulimit_%d\":{\"soft\":%lld,\"hard\":%lld}", i, (long long)limits[i].soft,
			              (long long)limits[i].hard);
	}
}

int task_make_directories(const char *directory, const char *work, struct error *error)
{
	if (mkdir(directory, 0700) == 0 && mkdir(work, 0700) == 0)
		return 0;
	return error_set(error, launch_error(errno), "cannot create %s: %s", work, strerror(errno));
}

/* Not synced: after a power cut nothing runs any more, and what is not whole is as if it had never come. */
int task_write_file(const char *directory, const char *name, struct slice text, struct error *error)
{
	char path[4096];
	char fresh[4110];
	snprintf(path, sizeof path, "%s/%s", directory, name);
	snprintf(fresh, sizeof fresh, "%s.new", path);
	int file = open(fresh, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	ssize_t written = file >= 0 ? write(file, text.data, text.size) : -1;
	int failure = written >= 0 && (size_t)written < text.size ? ENOSPC : errno;
	if (file >= 0)
		close(file);
	if (written == (ssize_t)text.size && rename(fresh, path) == 0)
		return 0;
	return error_set(error, launch_error(failure), "cannot write %s: %s", path, strerror(failure));
}

int task_facts_write(const char *directory, const struct allocation_order *order, const struct task_facts *facts,
                     struct error *error)
{
	struct buffer text = BUFFER_EMPTY;
	buffer_format(&text, "{\"allocation\":%llu,\"job\":%llu,\"name\":", (unsigned long long)order->id,
	              (unsigned long long)order->job);
	json_quote(&text, order->job_name);
	buffer_format(&text, ",\"version\":%u,\"task\":%u,\"attempt\":%u,\"timeout_ms\":%lld", order->version,
	              order->task, order->attempt, (long long)order->timeout);
	if (facts->output != TASK_OUTPUT_NONE)
		buffer_format(&text, ",\"output\":%d,\"output_max\":%llu", (int)facts->output,
		              (unsigned long long)facts->output_max);
	buffer_format(&text, ",\"processes\":%llu,\"disk\":%llu", (unsigned long long)facts->processes,
	              (unsigned long long)facts->disk);
	buffer_format(&text, ",\"cpu\":%u,\"memory\":%llu", facts->cpu, (unsigned long long)facts->memory);
	if (facts->cpu_limit != 0)
		buffer_format(&text, ",\"cpu_limit\":%u", facts->cpu_limit);
	if (facts->root_disk != 0)
		buffer_format(&text, ",\"root_disk\":%llu", (unsigned long long)facts->root_disk);
	if (facts->prepared_job.size != 0)
		buffer_append_string(&text, ",\"prepared\":1");
	if (facts->volume_job.size != 0)
		buffer_append_string(&text, ",\"volumes\":1");
	for (uint32_t i = 0; i < facts->shared_volume_count; i++) {
		buffer_append_string(&text, i == 0 ? ",\"shared_volumes\":[" : ",");
		json_quote(&text, facts->shared_volumes[i]);
		buffer_append_string(&text, i + 1 == facts->shared_volume_count ? "]" : "");
	}
	if (facts->isolation.sandbox)
		buffer_append_string(&text, ",\"sandbox\":1");
	if (facts->isolation.network)
		buffer_append_string(&text, ",\"network\":1");
	if (facts->isolation.serves)
		buffer_append_string(&text, ",\"serves\":1");
	if (facts->isolation.in_cluster_network)
		buffer_append_string(&text, ",\"cluster_network\":1");
#define WRITE(type, name, refusal) \
	if (facts->isolation.confinement.name != 0) \
		buffer_format(&text, ",\"" #name "\":%llu", (unsigned long long)facts->isolation.confinement.name);
	CONFINEMENT_SETTINGS(WRITE)
	print_ulimits(&text, facts->isolation.ulimits);
	if (facts->isolation.image_directory)
		buffer_append_string(&text, ",\"image_directory\":1");
	if (facts->isolation.directory.size != 0) {
		buffer_append_string(&text, ",\"start_directory\":");
		json_quote(&text, facts->isolation.directory);
	}
	if (facts->isolation.image.size != 0) {
		buffer_append_string(&text, ",\"image\":");
		json_quote(&text, facts->isolation.image);
	}
	if (facts->isolation.user.size != 0) {
		buffer_append_string(&text, ",\"user\":");
		json_quote(&text, facts->isolation.user);
	}
	if (facts->result_path.size != 0) {
		buffer_append_string(&text, ",\"result_path\":");
		json_quote(&text, facts->result_path);
	}
	if (facts->result_files.size != 0)
		buffer_format(&text, ",\"result_files\":%.*s", SLICE_ARGS(facts->result_files));
	if (facts->isolation.keys.size != 0) {
		buffer_append_string(&text, ",\"keys\":");
		json_quote(&text, facts->isolation.keys);
	}
	print_check(&text, "check", &facts->check, facts->check_env);
	if (facts->serving_check.kind != JOB_CHECK_NONE)
		print_check(&text, "serving_check", &facts->serving_check, NULL);
	buffer_append_string(&text, "}\n");
	int code = task_write_file(directory, "order", buffer_slice(&text), error);
	buffer_finish(&text);
	return code;
}

static long long number(struct slice object, const char *name)
{
	struct slice value;
	long long result = 0;
	if (json_member(object, slice_of(name), &value))
		json_integer(value, 0, INT64_MAX, &result);
	return result;
}

static struct slice string(struct slice value, struct arena *arena)
{
	struct buffer text = BUFFER_EMPTY;
	json_unquote(&text, value);
	struct slice copy = {arena_string(arena, buffer_slice(&text)), text.size};
	buffer_finish(&text);
	return copy;
}

/* Texts of a list, with their number. */
static struct slice *strings(struct slice object, const char *name, struct arena *arena, uint32_t *ret_count)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice value;
	*ret_count = 0;
	if (!json_member(object, slice_of(name), &value) || json_kind(value) != JSON_ARRAY)
		return NULL;
	struct slice *list = arena_alloc(arena, (json_count(value) + 1) * sizeof *list);
	json_iterate(&iterator, value);
	while (json_next(&iterator, &key, &value)) {
		if (json_kind(value) == JSON_STRING)
			list[(*ret_count)++] = string(value, arena);
	}
	return list;
}

static void parse_check(struct slice object, struct arena *arena, struct job_check *check)
{
	struct slice value;
	check->kind = (enum job_check_kind)number(object, "kind");
	check->private_port = (uint16_t)number(object, "port");
	check->interval = number(object, "interval_ms");
	check->timeout = number(object, "timeout_ms");
	check->failures = (uint32_t)number(object, "failures");
	check->grace = number(object, "grace_ms");
	check->no_restart = number(object, "no_restart") != 0;
	if (json_member(object, SLICE("path"), &value) && json_kind(value) == JSON_STRING)
		check->path = string(value, arena);
	const struct slice *words = strings(object, "exec", arena, &check->exec_count);
	check->exec = arena_alloc(arena, (check->exec_count + 1) * sizeof *check->exec);
	for (uint32_t i = 0; i < check->exec_count; i++)
		check->exec[i] = (struct command_word){words[i], -1, NULL};
}

static void parse_checks(struct slice order, struct arena *arena, struct task_facts *facts)
{
	struct slice object;
	uint32_t count;
	if (json_member(order, SLICE("serving_check"), &object) && json_kind(object) == JSON_OBJECT)
		parse_check(object, arena, &facts->serving_check);
	if (!json_member(order, SLICE("check"), &object) || json_kind(object) != JSON_OBJECT)
		return;
	parse_check(object, arena, &facts->check);
	const struct slice *env = strings(object, "env", arena, &count);
	facts->check_env = arena_alloc(arena, ((size_t)count + 1) * sizeof *facts->check_env);
	for (uint32_t i = 0; i < count; i++)
		facts->check_env[i] = env[i].data;
}

static void parse_ulimits(struct slice object, struct isolation_ulimit *ret_limits)
{
	for (int i = 0; i < ISOLATION_ULIMITS; i++) {
		char name[32];
		struct slice limit;
		long long soft = -1;
		long long hard = -1;
		snprintf(name, sizeof name, "ulimit_%d", i);
		if (!json_member(object, slice_of(name), &limit))
			continue;
		json_integer(json_get(limit, "soft"), -1, INT64_MAX, &soft);
		json_integer(json_get(limit, "hard"), -1, INT64_MAX, &hard);
		ret_limits[i] = (struct isolation_ulimit){true, (uint64_t)soft, (uint64_t)hard};
	}
}

int task_facts_read(const char *directory, struct arena *arena, struct task_facts *ret_facts, struct error *error)
{
	char path[4096];
	struct buffer text = BUFFER_EMPTY;
	struct slice check;
	ssize_t size;
	snprintf(path, sizeof path, "%s/order", directory);
	int file = open(path, O_RDONLY | O_CLOEXEC);
	while (file >= 0 && text.size < FILE_SIZE_MAX && (size = read(file, buffer_reserve(&text, 4096), 4096)) > 0)
		text.size += (size_t)size;
	if (file >= 0)
		close(file);
	struct slice object = json_trim(buffer_slice(&text));
	int code = json_check(object, error) != 0 || json_kind(object) != JSON_OBJECT ? ERR_CORRUPT : 0;
	if (code == 0) {
		struct task_facts facts = {
			.job = (uint64_t)number(object, "job"),
			.job_name = slice_of(json_keep(arena, json_get(object, "name"))),
			.version = (uint32_t)number(object, "version"),
			.task = (uint32_t)number(object, "task"),
			.timeout = number(object, "timeout_ms"),
			.output = (enum task_output)number(object, "output"),
			.output_max = (uint64_t)number(object, "output_max"),
			.cpu = (uint32_t)number(object, "cpu"),
			.cpu_limit = (uint32_t)number(object, "cpu_limit"),
			.memory = (uint64_t)number(object, "memory"),
			.processes = (uint64_t)number(object, "processes"),
			.disk = (uint64_t)number(object, "disk"),
			.root_disk = (uint64_t)number(object, "root_disk"),
		};
		parse_checks(object, arena, &facts);
		if (json_member(object, SLICE("keys"), &check) && json_kind(check) == JSON_STRING)
			facts.isolation.keys = string(check, arena);
		if (number(object, "volumes") != 0 && json_member(object, SLICE("name"), &check) &&
		    json_kind(check) == JSON_STRING)
			facts.volume_job = string(check, arena);
		if (number(object, "prepared") != 0 && json_member(object, SLICE("name"), &check) &&
		    json_kind(check) == JSON_STRING) {
			facts.prepared_job = string(check, arena);
			facts.prepared_version = (uint32_t)number(object, "version");
		}
		facts.shared_volumes = strings(object, "shared_volumes", arena, &facts.shared_volume_count);
		facts.isolation.sandbox = number(object, "sandbox") != 0;
		facts.isolation.network = number(object, "network") != 0;
		facts.isolation.serves = number(object, "serves") != 0;
		if (facts.isolation.serves && json_member(object, SLICE("name"), &check) && json_kind(check) == JSON_STRING)
			facts.worker_job = string(check, arena);
		facts.isolation.in_cluster_network = number(object, "cluster_network") != 0;
#define READ(type, name, refusal) facts.isolation.confinement.name = (type)number(object, #name);
		CONFINEMENT_SETTINGS(READ)
		parse_ulimits(object, facts.isolation.ulimits);
		facts.isolation.image_directory = number(object, "image_directory") != 0;
		if (json_member(object, SLICE("start_directory"), &check) && json_kind(check) == JSON_STRING)
			facts.isolation.directory = string(check, arena);
		if (json_member(object, SLICE("image"), &check) && json_kind(check) == JSON_STRING)
			facts.isolation.image = string(check, arena);
		if (json_member(object, SLICE("user"), &check) && json_kind(check) == JSON_STRING)
			facts.isolation.user = string(check, arena);
		if (json_member(object, SLICE("result_path"), &check) && json_kind(check) == JSON_STRING)
			facts.result_path = string(check, arena);
		if (json_member(object, SLICE("result_files"), &check))
			facts.result_files = slice_of(arena_string(arena, check));
		*ret_facts = facts;
	} else {
		code = error_set(error, ERR_CORRUPT, "%s is incomplete or damaged", path);
	}
	buffer_finish(&text);
	return code;
}

/* ---- Why it was stopped ---- */

void task_reason_write(const char *directory, const char *text)
{
	char path[4096];
	snprintf(path, sizeof path, "%s/reason", directory);
	int file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	size_t size = strlen(text);
	if (file < 0 || write(file, text, size) != (ssize_t)size)
		log_write(LOG_WARNING, "jobs", "cannot write %s: %s", path, strerror(errno));
	if (file >= 0)
		close(file);
}

bool task_reason_read(const char *directory, char *ret_text, size_t size)
{
	char path[4096];
	snprintf(path, sizeof path, "%s/reason", directory);
	int file = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t got = file >= 0 ? read(file, ret_text, size - 1) : -1;
	if (file >= 0)
		close(file);
	ret_text[got > 0 ? got : 0] = '\0';
	return file >= 0;
}

/* ---- What the command is executed with ---- */

static void set_port(struct variables *variables, const struct job_port *port, uint16_t inner)
{
	struct buffer name = BUFFER_EMPTY;
	buffer_append_string(&name, "CLUSTERD_PORT_");
	for (size_t i = 0; i < port->name.size; i++) {
		char c = port->name.data[i];
		buffer_append_char(&name, c >= 'a' && c <= 'z' ? (char)(c - 'a' + 'A') : c == '-' ? '_' : c);
	}
	variables_set_number(variables, buffer_string(&name), inner != 0 ? inner : port->number);
	buffer_finish(&name);
}

bool task_asks_for_dns(const struct allocation_order *order)
{
	for (uint32_t i = 0; i < order->env_count; i++) {
		if (slice_is(order->env[i].name, "CLUSTERD_DNS"))
			return slice_is(order->env[i].value, "node");
	}
	return false;
}

const char **task_environment(const struct allocations_options *options, const struct allocation_order *order,
                              const char *home, struct arena *arena)
{
	const char *path = getenv("PATH");
	struct buffer hosts = BUFFER_EMPTY;
	char url[sizeof "http://127.0.0.1:65535"];
	size_t most = OWN_VARIABLES + order->port_count + order->env_count;
	struct variables variables = {.arena = arena, .list = arena_alloc(arena, (most + 1) * sizeof(char *))};
	if (order->isolation.image.name.size == 0) {
		variables_set(&variables, SLICE("PATH"), slice_of(path != NULL ? path : DEFAULT_PATH));
		variables_set(&variables, SLICE("HOME"), slice_of(home));
	}
	variables_set_number(&variables, "CLUSTERD_JOB", order->job);
	variables_set(&variables, SLICE("CLUSTERD_JOB_NAME"), order->job_name);
	variables_set_number(&variables, "CLUSTERD_VERSION", order->version);
	variables_set_number(&variables, "CLUSTERD_ALLOCATION", order->id);
	variables_set_number(&variables, "CLUSTERD_TASK", order->task);
	variables_set_number(&variables, "CLUSTERD_TASKS", order->count);
	variables_set_number(&variables, "CLUSTERD_ATTEMPT", order->attempt);
	variables_set_number(&variables, "CLUSTERD_WORKERS", order->workers);
	for (uint32_t i = 0; i < order->host_count; i++) {
		if (i > 0)
			buffer_append_char(&hosts, ',');
		buffer_append_slice(&hosts, order->hosts[i]);
	}
	if (order->host_count > 0)
		variables_set(&variables, SLICE("CLUSTERD_HOSTS"), buffer_slice(&hosts));
	buffer_finish(&hosts);
	for (uint32_t i = 0; i < order->port_count; i++)
		set_port(&variables, &order->ports[i], order->isolation.inner_ports[i]);
	variables_set(&variables, SLICE("CLUSTERD_NODE"), slice_of(options->node_name));
	variables_set(&variables, SLICE("CLUSTERD_ADDRESS"), task_network_node_address(order, options->address, arena));
	snprintf(url, sizeof url, "http://127.0.0.1:%u", options->http_port);
	if (order->keys.size != 0)
		variables_set(&variables, SLICE("CLUSTERD_KEYS"), order->keys);
	if (order->serves || order->keys.size != 0)
		variables_set(&variables, SLICE("CLUSTERD_URL"), task_network_node_address(order, url, arena));
	variables_set(&variables, SLICE("CLUSTERD_SOCKET"), slice_of(options->socket));
	for (uint32_t i = 0; i < order->env_count; i++)
		variables_set(&variables, order->env[i].name, order->env[i].value);
	if (options->dns_address != NULL && task_asks_for_dns(order))
		variables_set(&variables, SLICE("CLUSTERD_DNS"), slice_of(options->dns_address));
	return variables.list;
}

const char *const *task_words(const struct slice *words, uint32_t count, struct arena *arena)
{
	const char **list = arena_alloc(arena, ((size_t)count + 1) * sizeof *list);
	for (uint32_t i = 0; i < count; i++)
		list[i] = arena_string(arena, words[i]);
	return list;
}
