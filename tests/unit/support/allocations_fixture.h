/* The tasks of one node as real processes in a temporary directory, and what is reported of them. */
#ifndef CLUSTERD_UNIT_ALLOCATIONS_FIXTURE_H
#define CLUSTERD_UNIT_ALLOCATIONS_FIXTURE_H

#include "executor/tasks/allocations_internal.h"

#include "base/memory.h"
#include "process/child.h"
#include "process/supervisor.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "descriptors.h"
#include "leftovers.h"
#include "task_output.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "slowness.h"

#define DEADLINE_MS (30000 * slowness())
#define IDS 100

struct told {
	int count;
	enum task_state state;
	bool checked;
	bool healthy;
	bool lost;
	bool asked; /* to end */
	int code;
	int signal;
	msec started_ms;
	uint64_t job;
	enum task_outcome outcome;
	char text[500];
	char output[200];
	struct program_usage usage;
};

static struct {
	char top[64];
	char directory[80];
	struct loop *loop;
	struct allocations *allocations;
	struct told told[IDS];
	bool acknowledge;
	msec kept;
	uint64_t kept_bytes;
	struct file_store store;
	int wants;
	char wanted[80];
	msec wall_ahead; /* how far somebody has set the clock */
} fixture;

static inline int processes_left(void)
{
	return processes_with("environ", fixture.directory) + processes_with("cmdline", fixture.directory);
}

static inline void note_report(void *context, const Clusterd__Wire__TaskReport *report, struct slice output)
{
	(void)context;
	assert_true(report->id < IDS);
	struct told *told = &fixture.told[report->id];
	const struct task *task = task_find(fixture.allocations, report->id);
	*told = (struct told){told->count + 1,
	                      report->state == TASK_LOST ? TASK_ENDED : (enum task_state)report->state,
	                      report->checked,
	                      report->healthy,
	                      report->state == TASK_LOST,
	                      report->told,
	                      report->exit_code,
	                      report->exit_signal,
	                      task->started_ms,
	                      task->order->job,
	                      (enum task_outcome)report->output,
	                      "",
	                      "",
	                      {report->cpu_ms, report->peak_memory}};
	snprintf(told->text, sizeof told->text, "%.*s", SLICE_ARGS(to_slice(report->text)));
	snprintf(told->output, sizeof told->output, "%.*s", SLICE_ARGS(output));
	if (told->state == TASK_ENDED && fixture.acknowledge)
		allocations_acknowledge(fixture.allocations, report->id);
	loop_stop(fixture.loop);
}

static inline int fetch(void *context, struct slice hash, struct buffer *ret_content, struct error *error)
{
	(void)context;
	if (!slice_is(hash, "abc"))
		return error_set(error, ERR_NOT_FOUND, "nobody has the file %.*s", SLICE_ARGS(hash));
	buffer_append_string(ret_content, "#!/bin/sh\necho from the file\n");
	return 0;
}

static inline void note_want(void *context, const struct job_program *program)
{
	(void)context;
	fixture.wants++;
	snprintf(fixture.wanted, sizeof fixture.wanted, "%.*s", SLICE_ARGS(program->hash));
}

static inline void open_allocations(void)
{
	static const struct allocations_handler handler = {note_report, fetch, note_want, NULL};
	struct error error = {0};
	const struct allocations_options options = {
		.directory = fixture.directory,
		.node_name = "node-1",
		.address = "127.0.0.77:9189",
		.socket = "/run/s",
		.log_size = 1000,
		.log_files = 3,
		.kept = fixture.kept,
		.kept_bytes = fixture.kept_bytes,
		.store = fixture.store,
	};
	assert_int_equal(loop_create(&fixture.loop), 0);
	if (allocations_create(fixture.loop, &options, &handler, NULL, &fixture.allocations, &error) != 0)
		fail_msg("%s", error.text);
}

static inline void close_allocations(void)
{
	allocations_destroy(fixture.allocations);
	loop_destroy(fixture.loop);
}

/* The daemon ends and comes again. */
static inline void restart(void)
{
	close_allocations();
	memset(fixture.told, 0, sizeof fixture.told);
	open_allocations();
}

static inline int setup(void **state)
{
	(void)state;
	memset(&fixture, 0, sizeof fixture);
	strcpy(fixture.top, "/tmp/clusterd-test-XXXXXX");
	assert_non_null(mkdtemp(fixture.top));
	snprintf(fixture.directory, sizeof fixture.directory, "%s/allocations", fixture.top);
	open_allocations();
	return 0;
}

static inline int teardown(void **state)
{
	(void)state;
	allocations_keep_only(fixture.allocations, NULL, 0);
	close_allocations();
	for (int i = 0; processes_left() > 0; i++) {
		if (i > DEADLINE_MS / 5)
			fail_msg("%d processes are left", processes_left());
		usleep(5000); /* between two looks */
	}
	remove_tree(fixture.top);
	return 0;
}

static inline void give_up(void *context)
{
	loop_stop(context);
}

static inline bool has_ended(uint64_t id)
{
	return fixture.told[id].count > 0 && fixture.told[id].state == TASK_ENDED;
}

static inline bool runs(uint64_t id)
{
	return fixture.told[id].count > 0 && fixture.told[id].state == TASK_RUNNING;
}

static inline bool is_gone(uint64_t id)
{
	(void)id;
	return allocations_running(fixture.allocations) == 0;
}

static inline void wait_until(bool (*so)(uint64_t id), uint64_t id)
{
	struct loop_timer *timer = loop_timer_create(fixture.loop, give_up, fixture.loop);
	msec deadline = loop_now(fixture.loop) + DEADLINE_MS;
	while (!so(id) && loop_now(fixture.loop) < deadline) {
		loop_timer_set(timer, loop_now(fixture.loop) + 10); /* looks again */
		loop_run(fixture.loop);
	}
	loop_timer_destroy(timer);
	if (!so(id))
		fail_msg("state %d, \"%s\"", fixture.told[id].state, fixture.told[id].text);
}

static inline bool has_printed(uint64_t id)
{
	struct buffer out = BUFFER_EMPTY;
	uint64_t offset;
	bool ended;
	int code = allocations_read_output(fixture.allocations, id, false, 0, 10, &out, &offset, &ended, NULL);
	bool printed = code == 0 && out.size > 0;
	buffer_finish(&out);
	return printed;
}

/* For the parts of orders. */
static struct arena order_parts;

static inline ProtobufCBinaryData *texts_of(const struct slice *texts, size_t count)
{
	ProtobufCBinaryData *list = arena_alloc(&order_parts, count * sizeof *list);
	for (size_t i = 0; i < count; i++)
		list[i] = to_bytes(texts[i]);
	return list;
}

static inline void *message_of(const ProtobufCMessageDescriptor *type)
{
	void *message = arena_alloc(&order_parts, type->sizeof_message);
	protobuf_c_message_init(type, message);
	return message;
}

static inline void *list_of_one(const ProtobufCMessageDescriptor *type)
{
	void **list = arena_alloc(&order_parts, sizeof *list);
	*list = message_of(type);
	return list;
}

static inline void set_port(Clusterd__Wire__TaskOrder *order, uint16_t number)
{
	order->n_ports = 1;
	order->ports = list_of_one(&clusterd__wire__task_port__descriptor);
	order->ports[0]->name = BYTES("http");
	order->ports[0]->number = number;
}

static inline void set_file(Clusterd__Wire__TaskOrder *order, const char *path, const char *hash)
{
	order->n_files = 1;
	order->files = list_of_one(&clusterd__wire__task_file__descriptor);
	order->files[0]->path = bytes_of(path);
	order->files[0]->hash = bytes_of(hash);
}

static inline Clusterd__Wire__TaskOrder order_of(uint64_t id, const struct slice *argv, uint32_t argc)
{
	return (Clusterd__Wire__TaskOrder){
		.base = PROTOBUF_C_MESSAGE_INIT(&clusterd__wire__task_order__descriptor),
		.id = id,
		.job = 7,
		.job_name = BYTES("Print"),
		.version = 2,
		.task = 1,
		.count = 4,
		.attempt = 3,
		.argv = texts_of(argv, argc),
		.n_argv = argc,
		.stop_signal = SIGTERM,
		.stop_grace_ms = 10000,
		.workers = 5,
	};
}

static inline void start_shell(uint64_t id, const char *script)
{
	const struct slice argv[] = {SLICE("sh"), SLICE("-c"), slice_of(script)};
	Clusterd__Wire__TaskOrder order = order_of(id, argv, 3);
	allocations_start(fixture.allocations, &order, 0);
}

static inline void assert_output(uint64_t id, const char *expected)
{
	struct buffer out = BUFFER_EMPTY;
	uint64_t offset;
	bool ended;
	assert_int_equal(
		allocations_read_output(fixture.allocations, id, false, 0, 100000, &out, &offset, &ended, NULL), 0);
	assert_string_equal(buffer_string(&out), expected);
	assert_int_equal(offset, 0);
	assert_true(ended);
	buffer_finish(&out);
}

static inline void run_for(msec duration)
{
	struct loop_timer *timer = loop_timer_create(fixture.loop, give_up, fixture.loop);
	msec end = loop_now(fixture.loop) + duration;
	loop_timer_set(timer, end);
	while (loop_now(fixture.loop) < end)
		loop_run(fixture.loop);
	loop_timer_destroy(timer);
}

#define FACT(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

#endif
