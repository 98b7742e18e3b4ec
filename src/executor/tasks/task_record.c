/* The order of a task. The task holds all of it until it runs. After that it keeps only what its checks, its limits and its
 * report need. That part is also in the file `order`, with what the node has decided, for a daemon that restarts. Secrets
 * and templates are never part of either. */
#include "executor/tasks/allocations_internal.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "os/file.h"
#include "records/link_mask.h"
#include "wire/message.h"

#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

static void *allocate(void *arena, size_t size)
{
	return arena_alloc(arena, size);
}

static void ignore(void *arena, void *pointer)
{
	(void)arena;
	(void)pointer;
}

/* Unlike message_unpack, this has no limit on the elements, because the bytes are the node's own. */
static void *unpack(const ProtobufCMessageDescriptor *descriptor, struct slice bytes, struct arena *arena)
{
	ProtobufCAllocator allocator = {allocate, ignore, arena};
	return protobuf_c_message_unpack(descriptor, &allocator, bytes.size, (const uint8_t *)bytes.data);
}

static void *or_empty(void *message, const ProtobufCMessageDescriptor *descriptor, struct arena *arena)
{
	return message != NULL ? message : unpack(descriptor, SLICE(""), arena);
}

static void add_parts(Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	order->isolation = or_empty(order->isolation, &clusterd__wire__task_isolation__descriptor, arena);
	order->check = or_empty(order->check, &clusterd__wire__task_check__descriptor, arena);
	order->serving_check = or_empty(order->serving_check, &clusterd__wire__task_check__descriptor, arena);
	order->call = or_empty(order->call, &clusterd__wire__task_call__descriptor, arena);
	order->program = or_empty(order->program, &clusterd__wire__task_program__descriptor, arena);
}

static void set_order(struct task *task, const Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	struct buffer bytes = BUFFER_EMPTY;
	message_append(&bytes, &order->base);
	task->order = unpack(&clusterd__wire__task_order__descriptor, buffer_slice(&bytes), arena);
	assert(task->order != NULL);
	add_parts(task->order, arena);
	buffer_finish(&bytes);
}

static void find_port(const Clusterd__Wire__TaskOrder *order, Clusterd__Wire__TaskCheck *check)
{
	if (check->private_port != 0 || check->port >= order->n_ports)
		return;
	uint16_t inner = task_in_cluster_network(order) ? task_inner_port(order, check->port) : 0;
	check->private_port = inner != 0 ? inner : order->ports[check->port]->number;
}

void task_hold_order(struct task *task, const Clusterd__Wire__TaskOrder *given)
{
	const struct allocations_options *options = &task->allocations->options;
	Clusterd__Wire__TaskOrder held = *given;
	held.secrets = to_bytes(SLICE(""));
	held.templates = NULL;
	if (held.call != NULL && (held.call->output > TASK_OUTPUT_UNIT ||
	                          (held.call->outputs.len != 0 && json_check(to_slice(held.call->outputs), NULL) != 0)))
		held.call = NULL;
	held.output = held.call != NULL ? held.call->output : held.output;
	held.disk = held.disk != 0 ? held.disk : options->disk;
	set_order(task, &held, &task->hold);
	task->holds_order = true;
	find_port(task->order, task->order->check);
	find_port(task->order, task->order->serving_check);
	const Clusterd__Wire__TaskIsolation *isolation = task->order->isolation;
	task->record.processes = held.processes != 0 ? held.processes : options->processes;
	if (isolation->image.len != 0)
		task->record.root_disk = isolation->root_disk != 0 ? isolation->root_disk : options->disk;
}

/* The command, its input and its environment may contain links, which work like passwords. */
static Clusterd__Wire__TaskOrder lasting_part(const Clusterd__Wire__TaskOrder *order, Clusterd__Wire__TaskCall *call,
                                              Clusterd__Wire__TaskPersonal *personal)
{
	Clusterd__Wire__TaskOrder part = *order;
	if (order->personal != NULL) {
		*personal = *order->personal;
		personal->envelope.len = 0;
		part.personal = personal;
	}
	if (order->call != NULL) {
		*call = *order->call;
		call->input.len = call->failure.len = 0;
		part.call = call;
	}
	assert(order->secrets.len == 0 && order->templates == NULL); /* invariant 267 */
	part.n_argv = part.n_env = part.n_files = part.n_hosts = part.n_kept_builds = 0;
	return part;
}

void task_keep_order(struct task *task, const Clusterd__Wire__TaskOrder *order)
{
	Clusterd__Wire__TaskCall call;
	Clusterd__Wire__TaskPersonal personal;
	const Clusterd__Wire__TaskOrder part = lasting_part(order, &call, &personal);
	set_order(task, &part, &task->arena);
	arena_finish(&task->hold);
	task->holds_order = false;
}

int task_record_write(const struct task *task, struct error *error)
{
	struct buffer bytes = BUFFER_EMPTY;
	Clusterd__Wire__TaskCall call;
	Clusterd__Wire__TaskPersonal personal;
	Clusterd__Wire__TaskOrder part = lasting_part(task->order, &call, &personal);
	Clusterd__Wire__TaskRecord record = task->record;
	record.order = &part;
	/* A link works like a password, so it is stored only for a check, which must go on after a restart. */
	for (size_t i = 0; i < record.n_check_env && !task_checks_by_command(task); i++) {
		if (memmem(record.check_env[i].data, record.check_env[i].len, LINK_PREFIX, strlen(LINK_PREFIX)) != NULL)
			record.n_check_env = 0;
	}
	message_append(&bytes, &record.base);
	int code = task_write_file(task->directory, "order", buffer_slice(&bytes), error);
	buffer_finish(&bytes);
	return code;
}

/* ---- The JSON that releases up to 0.5 wrote, for tasks that outlive an upgrade ---- */

#define OLD_NUMBER(message, object, name) \
	((message)->name = (__typeof__((message)->name))json_get_number(object, #name))

static ProtobufCBinaryData old_text(struct slice value, struct arena *arena)
{
	return to_bytes(slice_of(json_kind(value) == JSON_STRING ? json_keep(arena, value) : ""));
}

static void *room_for(struct slice list, size_t size, struct arena *arena)
{
	return arena_alloc(arena, ((json_kind(list) == JSON_ARRAY ? json_count(list) : 0) + 1) * size);
}

static void read_old_check(struct slice object, struct arena *arena, Clusterd__Wire__TaskCheck *check)
{
	OLD_NUMBER(check, object, kind);
	OLD_NUMBER(check, object, interval_ms);
	OLD_NUMBER(check, object, timeout_ms);
	OLD_NUMBER(check, object, failures);
	OLD_NUMBER(check, object, grace_ms);
	OLD_NUMBER(check, object, no_restart);
	check->private_port = (uint32_t)json_get_number(object, "port");
	check->path = old_text(json_get(object, "path"), arena);
	check->exec = room_for(json_get(object, "exec"), sizeof *check->exec, arena);
	JSON_EACH (word, json_get(object, "exec"))
		check->exec[check->n_exec++] = old_text(word, arena);
}

static uint64_t old_limit(struct slice value)
{
	return slice_is(value, "-1") ? ULIMIT_UNLIMITED : (uint64_t)json_number(value);
}

static void read_old_isolation(struct slice object, struct arena *arena, Clusterd__Wire__TaskIsolation *isolation)
{
#define READ(type, name, refusal) OLD_NUMBER(isolation, object, name);
	CONFINEMENT_SETTINGS(READ)
	isolation->directory = old_text(json_get(object, "start_directory"), arena);
	isolation->in_cluster_network = json_get_number(object, "cluster_network") != 0;
	isolation->inner_ports = arena_alloc(arena, sizeof *isolation->inner_ports);
	isolation->n_inner_ports = json_get_number(object, "network") != 0;
	isolation->ulimits = arena_alloc(arena, ISOLATION_ULIMITS * sizeof(void *));
	for (uint32_t resource = 0; resource < ISOLATION_ULIMITS; resource++) {
		char name[32];
		snprintf(name, sizeof name, "ulimit_%u", resource);
		struct slice pair = json_get(object, name);
		if (json_kind(pair) != JSON_OBJECT)
			continue;
		Clusterd__Wire__TaskUlimit *limit = or_empty(NULL, &clusterd__wire__task_ulimit__descriptor, arena);
		limit->resource = resource;
		limit->soft = old_limit(json_get(pair, "soft"));
		limit->hard = old_limit(json_get(pair, "hard"));
		isolation->ulimits[isolation->n_ulimits++] = limit;
	}
}

/* The file names only the shared volumes. One without a name stands for all others. */
static void read_old_volumes(struct slice object, struct arena *arena, Clusterd__Wire__TaskOrder *order)
{
	struct slice shared = json_get(object, "shared_volumes");
	order->volumes = room_for(shared, sizeof(void *), arena);
	JSON_EACH (name, shared) {
		order->volumes[order->n_volumes] = or_empty(NULL, &clusterd__wire__task_variable__descriptor, arena);
		order->volumes[order->n_volumes]->name = old_text(name, arena);
		order->shared_volumes |= 1U << order->n_volumes++ % JOB_VOLUMES_MAX;
	}
	if (order->n_volumes == 0 && json_get_number(object, "volumes") != 0)
		order->volumes[order->n_volumes++] = or_empty(NULL, &clusterd__wire__task_variable__descriptor, arena);
}

static Clusterd__Wire__TaskRecord *read_old_record(struct slice object, struct arena *arena)
{
	Clusterd__Wire__TaskRecord *record = or_empty(NULL, &clusterd__wire__task_record__descriptor, arena);
	Clusterd__Wire__TaskOrder *order = record->order = or_empty(NULL, &clusterd__wire__task_order__descriptor,
	                                                            arena);
	add_parts(order, arena);
	OLD_NUMBER(order, object, job);
	OLD_NUMBER(order, object, version);
	OLD_NUMBER(order, object, task);
	OLD_NUMBER(order, object, attempt);
	OLD_NUMBER(order, object, timeout_ms);
	OLD_NUMBER(order, object, output);
	OLD_NUMBER(order, object, output_max);
	OLD_NUMBER(order, object, cpu);
	OLD_NUMBER(order, object, cpu_limit);
	OLD_NUMBER(order, object, memory);
	OLD_NUMBER(order, object, disk);
	OLD_NUMBER(order, object, serves);
	OLD_NUMBER(record, object, processes);
	OLD_NUMBER(record, object, root_disk);
	OLD_NUMBER(record, object, sandbox);
	OLD_NUMBER(record, object, image_directory);
	record->user = old_text(json_get(object, "user"), arena);
	record->image = old_text(json_get(object, "image"), arena);
	order->job_name = old_text(json_get(object, "name"), arena);
	order->keys = old_text(json_get(object, "keys"), arena);
	order->prepare = to_bytes(json_get_number(object, "prepared") != 0 ? SLICE(":") : SLICE(""));
	order->call->result_path = old_text(json_get(object, "result_path"), arena);
	struct slice shape;
	if (json_member(object, SLICE("result_files"), &shape))
		order->call->result_files = to_bytes(slice_of(arena_string(arena, shape)));
	read_old_check(json_get(object, "check"), arena, order->check);
	read_old_check(json_get(object, "serving_check"), arena, order->serving_check);
	struct slice env = json_get(json_get(object, "check"), "env");
	record->check_env = room_for(env, sizeof *record->check_env, arena);
	JSON_EACH (entry, env)
		record->check_env[record->n_check_env++] = old_text(entry, arena);
	read_old_isolation(object, arena, order->isolation);
	read_old_volumes(object, arena, order);
	return record;
}

/* ---- Reading ---- */

const Clusterd__Wire__TaskRecord *task_record_read(const char *directory, struct arena *arena)
{
	struct buffer bytes = BUFFER_EMPTY;
	Clusterd__Wire__TaskRecord *record = NULL;
	char *path = mem_format("%s/order", directory);
	int file = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	if (file >= 0) {
		file_read_rest(file, SIZE_MAX, &bytes);
		close(file);
	}
	if (bytes.size > 0 && bytes.data[0] != '{') /* which is not the tag of any field */
		record = unpack(&clusterd__wire__task_record__descriptor, buffer_slice(&bytes), arena);
	else if (bytes.size > 0 && json_check(buffer_slice(&bytes), NULL) == 0)
		record = read_old_record(json_trim(buffer_slice(&bytes)), arena);
	buffer_finish(&bytes);
	mem_free(path);
	if (record == NULL || record->order == NULL)
		return NULL;
	add_parts(record->order, arena);
	return record;
}

bool task_record_load(struct task *task)
{
	const Clusterd__Wire__TaskRecord *record = task_record_read(task->directory, &task->arena);
	if (record == NULL) {
		task_keep_order(task, &(Clusterd__Wire__TaskOrder)CLUSTERD__WIRE__TASK_ORDER__INIT);
		return false;
	}
	task->record = *record;
	task->order = record->order;
	return true;
}
