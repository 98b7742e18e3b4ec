/* The host of the node that server.h describes. Callgrind counts the instructions of server_run and server_commit. */
#include "server.h"

#include "base/memory.h"
#include "coordinator/assignment.h"
#include "node/node.h"
#include "wire/message.h"

#include <sqlite3.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define WALL_MS 1700000000000ll
#define EXEC_SLOTS 2
#define TASKS_MAX 1024

struct server {
	struct catalog *catalog;
	struct node *node;
	struct arena arena;
	struct buffer *output;
	msec now;
	bool voting;
	uint64_t unsynced; /* the last entry of the append that is under way, or 0 */
	struct call_id calls[EXEC_SLOTS];
	size_t call_count;
	Clusterd__Wire__TaskReport tasks[TASKS_MAX];
	size_t task_count;
};

/* --- counting ------------------------------------------------------------------------------------------------------ */

static struct counts counts;
static sqlite3 *database;
static bool running; /* the client's allocations do not count */

void *__real_malloc(size_t size), *__wrap_malloc(size_t size);
void *__real_calloc(size_t count, size_t size), *__wrap_calloc(size_t count, size_t size);
void *__real_realloc(void *memory, size_t size), *__wrap_realloc(void *memory, size_t size);

void *__wrap_malloc(size_t size)
{
	counts.allocations += running;
	return __real_malloc(size);
}

void *__wrap_calloc(size_t count, size_t size)
{
	counts.allocations += running;
	return __real_calloc(count, size);
}

void *__wrap_realloc(void *memory, size_t size)
{
	counts.allocations += running;
	return __real_realloc(memory, size);
}

static int count_statement(unsigned type, void *context, void *statement, void *text)
{
	(void)type, (void)context, (void)statement, (void)text;
	counts.statements++;
	return 0;
}

static int database_opened(sqlite3 *opened, char **ret_error, const void *api)
{
	(void)ret_error, (void)api;
	if (*sqlite3_db_filename(opened, "main") != '\0') /* The template of a new catalog has no file. */
		database = opened;
	return SQLITE_OK;
}

struct counts server_counts(const struct server *server)
{
	(void)server;
	counts.rows = (uint64_t)sqlite3_total_changes64(database);
	return counts;
}

void fail(const char *format, ...)
{
	va_list args;
	va_start(args, format);
	vfprintf(stderr, format, args);
	va_end(args);
	fputc('\n', stderr);
	exit(1);
}

/* --- the host ------------------------------------------------------------------------------------------------------ */

static msec host_now(void *context)
{
	return ((struct server *)context)->now;
}

static msec host_wall(void *context)
{
	return WALL_MS + host_now(context);
}

static long long host_now_us(void *context)
{
	return host_now(context) * 1000;
}

static void host_append(void *context, const struct wal_record *records, size_t count)
{
	for (size_t i = 0; i < count; i++)
		counts.log_bytes += records[i].body.size;
	counts.syncs++;
	((struct server *)context)->unsynced = records[count - 1].index;
}

static void host_save_vote(void *context, uint64_t term, uint64_t voted_for)
{
	(void)term, (void)voted_for;
	((struct server *)context)->voting = true;
}

static void host_respond(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Response *response,
                         struct slice payload)
{
	(void)connection;
	message_frame(((struct server *)context)->output, FRAME_RESPONSE, stream, &response->base, payload);
}

static void host_send(void *context, uint64_t connection, int type, const ProtobufCMessage *message,
                      struct slice payload)
{
	(void)connection;
	message_frame(((struct server *)context)->output, (enum frame_type)type, 0, message, payload);
}

static void host_start_call(void *context, struct call_id call, const struct definition *process, struct text *args,
                            enum word_form words, struct slice secrets, struct slice traceparent)
{
	struct server *server = context;
	(void)process, (void)args, (void)words, (void)secrets, (void)traceparent;
	if (server->call_count == EXEC_SLOTS)
		fail("the node runs more steps than it has slots");
	server->calls[server->call_count++] = call;
	counts.programs++;
}

static void host_start_task(void *context, const Clusterd__Wire__TaskOrder *order, msec deadline)
{
	struct server *server = context;
	(void)deadline;
	if (server->task_count == TASKS_MAX)
		fail("the node runs more than %d tasks", TASKS_MAX);
	clusterd__wire__task_report__init(&server->tasks[server->task_count]);
	server->tasks[server->task_count++].id = order->id;
	counts.programs++;
}

static void host_task_taken(void *context, uint64_t allocation)
{
	(void)context, (void)allocation;
}

static void host_keep_tasks(void *context, const uint64_t *known, size_t count)
{
	(void)context, (void)known, (void)count;
}

static void host_report_tasks(void *context)
{
	(void)context;
}

static void host_fail(void *context, const struct error *error)
{
	(void)context;
	fail("the node has failed: %s", error->text);
}

static const struct node_host host = {
	.clock = {.now = host_now, .wall = host_wall, .now_us = host_now_us},
	.log = {.append = host_append, .save_vote = host_save_vote},
	.clients = {.respond = host_respond, .send = host_send},
	.calls = {.start = host_start_call},
	.tasks = {.start = host_start_task,
                  .taken = host_task_taken,
                  .keep_only = host_keep_tasks,
                  .report_all = host_report_tasks},
	.process = {.fail = host_fail},
};

/* --- running ------------------------------------------------------------------------------------------------------- */

static void settle(struct server *server)
{
	for (bool more = true; more;) {
		node_turn(server->node);
		more = true;
		if (node_applies(server->node)) {
			node_apply(server->node);
		} else if (server->voting) {
			server->voting = false;
			node_vote_saved(server->node);
		} else if (server->unsynced != 0) {
			uint64_t index = server->unsynced;
			server->unsynced = 0;
			node_synced(server->node, index);
		} else {
			more = node_deadline(server->node) <= server->now;
		}
	}
}

/* A step ends in the first round after its start. A task is running then, and ends in the second. */
static void advance_programs(struct server *server)
{
	struct call_id calls[EXEC_SLOTS];
	size_t call_count = server->call_count;
	const struct program_usage usage = {.cpu_ms = 2, .peak_memory = 4 << 20};
	memcpy(calls, server->calls, sizeof calls);
	server->call_count = 0;
	for (size_t i = 0; i < call_count; i++) {
		node_call_used(server->node, calls[i], usage);
		node_call_finished(server->node, calls[i], false, false, SLICE("1"), SLICE(""));
	}
	for (size_t i = server->task_count; i-- > 0;) {
		Clusterd__Wire__TaskReport report = server->tasks[i];
		if (report.state == TASK_STARTING) {
			report.state = server->tasks[i].state = TASK_RUNNING;
		} else {
			report.state = TASK_ENDED;
			report.cpu_ms = usage.cpu_ms;
			report.peak_memory = usage.peak_memory;
			server->tasks[i] = server->tasks[--server->task_count];
		}
		node_task_report(server->node, &report, SLICE(""));
	}
}

static void take_frame(struct server *server, const struct frame *frame)
{
	struct error error;
	ProtobufCMessage *message;
	int code = message_unpack(message_of_frame(frame->type), frame->message, &server->arena, &message, &error);
	const void *body = code == 0 ? message : NULL;
	if (code == 0 && frame->type == FRAME_REQUEST)
		node_request(server->node, CLIENT_CONNECTION, frame->stream, body, frame->payload);
	else if (code == 0 && frame->type == FRAME_OFFER)
		code = node_worker_offer(server->node, WORKER_CONNECTION, body, &error);
	else if (code == 0)
		code = node_worker_result(server->node, WORKER_CONNECTION, body, frame->payload, &error);
	if (code != 0)
		fail("the node refuses a frame: %s", error.text);
	arena_reset(&server->arena);
}

void server_run(struct server *server, struct slice input, struct buffer *output)
{
	bool idle = input.size == 0 && server->call_count == 0 && server->task_count == 0;
	struct error error;
	struct frame frame;
	size_t size;
	running = true;
	server->output = output;
	server->now = idle ? node_deadline(server->node) : server->now + 1;
	while (frame_parse(input, &frame, &size, &error) == 1) {
		take_frame(server, &frame);
		input = (struct slice){input.data + size, input.size - size};
	}
	advance_programs(server);
	settle(server);
	running = false;
}

void server_commit(struct server *server)
{
	running = true;
	node_settle(server->node);
	running = false;
}

struct server *server_create(const char *catalog_path)
{
	struct server *server = mem_zero(sizeof *server);
	struct log_facts facts = LOG_FACTS_EMPTY;
	struct error error = {0};
	const struct node_config config = {
		.name = "node",
		.address = "127.0.0.1:9189",
		.datacenter = "",
		.tags = "{}",
		.id = 1,
		.identity = {.cluster_id = "00000000000000000000000000c0ffee", .founder_count = 1, .founders = {1}},
		.first_index = 1,
		.facts = &facts,
		.exec_slots = EXEC_SLOTS,
		.generation = 1,
		.cpu = 64000,
		.memory = UINT64_C(64) << 30,
	};
	sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0); /* as the catalog does; the next call would make that too late */
	sqlite3_auto_extension((void (*)(void))database_opened);
	if (catalog_open(catalog_path, NULL, &server->catalog, &error) != 0 ||
	    node_create(&config, server->catalog, &host, server, &server->node, &error) != 0)
		fail("the node does not start: %s", error.text);
	sqlite3_trace_v2(database, SQLITE_TRACE_STMT, count_statement, NULL);
	node_start(server->node);
	settle(server);
	return server;
}

void server_destroy(struct server *server)
{
	node_destroy(server->node);
	catalog_close(server->catalog);
	arena_finish(&server->arena);
	mem_free(server);
}
