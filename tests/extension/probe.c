/* Uses each part of the extension API on command, and answers with what it observed. */
#include "probe.h"

#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define THREADS 8
#define STAMPS 100000

struct clusterd_extension *probe;
static struct clusterd_member_watch *member_watch;
static int64_t held_calls;

/* A command that is answered later. */
struct pending {
	uint64_t call;
	int64_t number;
	int pipe[2];
	struct clusterd_io *io;
	struct clusterd_timer *timer;
};

void answer(uint64_t call, const char *format, ...)
{
	char text[4096];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	clusterd_rpc_reply(probe, call, text, strlen(text));
}

void *allocate(size_t size)
{
	void *memory = calloc(1, size);
	if (memory == NULL)
		abort();
	return memory;
}

int number(const char *word)
{
	return (int)strtol(word, NULL, 10);
}

uint64_t node_named(const char *name)
{
	size_t count;
	uint64_t id = UINT64_MAX;
	struct clusterd_node *nodes = clusterd_extension_nodes(probe, &count);
	for (size_t i = 0; i < count; i++) {
		if (strcmp(nodes[i].name, name) == 0)
			id = nodes[i].id;
	}
	clusterd_free(nodes);
	return id;
}

static struct pending *defer(const struct command *command, int64_t value)
{
	struct pending *pending = allocate(sizeof *pending);
	pending->call = command->request->call;
	pending->number = value;
	return pending;
}

/* RPC */

static void echo(void *context, const struct clusterd_rpc_message *request)
{
	(void)context;
	clusterd_rpc_reply(probe, request->call, request->data, request->size);
}

static void run_add(const struct command *command)
{
	answer(command->request->call, "%d", clusterd_rpc_add_service(probe, command->words[0], echo, NULL));
}

static void run_remove(const struct command *command)
{
	answer(command->request->call, "%d", clusterd_rpc_remove_service(probe, command->words[0]));
}

static void held_call_ended(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	(void)context;
	(void)reply;
	clusterd_extension_log(probe, CLUSTERD_LOG_INFO, "held call ended: %s", error->text);
	clusterd_extension_metric(probe, "held", --held_calls);
}

static void run_never(const struct command *command)
{
	clusterd_rpc_accept(probe, command->request->call, &(struct clusterd_rpc_callbacks){.done = held_call_ended},
	                    NULL);
	clusterd_extension_metric(probe, "held", ++held_calls);
}

static void run_huge_reply(const struct command *command)
{
	char *data = allocate(CLUSTERD_RPC_MESSAGE_MAX + 1);
	clusterd_rpc_reply(probe, command->request->call, data, CLUSTERD_RPC_MESSAGE_MAX + 1);
	free(data);
}

static void timed_call_ended(void *context, const struct clusterd_rpc_message *reply,
                             const struct clusterd_error *error)
{
	struct pending *pending = context;
	answer(pending->call, "%d %" PRId64, reply != NULL ? 0 : error->code,
	       clusterd_extension_now_ms(probe) - pending->number);
	free(pending);
}

/* NODE METHOD TIMEOUT SIZE: answers with the call's code and duration. */
static void run_call(const struct command *command)
{
	size_t size = (size_t)number(command->words[3]);
	char *data = allocate(size + 1);
	clusterd_rpc_call(probe, node_named(command->words[0]), "probe", command->words[1], data, size,
	                  number(command->words[2]), timed_call_ended,
	                  defer(command, clusterd_extension_now_ms(probe)));
	free(data);
}

static void run_cancel(const struct command *command)
{
	uint64_t call = clusterd_rpc_call(probe, node_named(command->words[0]), "probe", "never", NULL, 0, 60000, NULL,
	                                  NULL);
	int first = clusterd_rpc_cancel(probe, call);
	answer(command->request->call, "%d %d", first, clusterd_rpc_cancel(probe, call));
}

/* Membership */

/* LEVEL TIMES: answers with NAME=COUNT for each node that was selected. */
static void run_select(const struct command *command)
{
	struct clusterd_error error = {0};
	char text[1024] = "";
	int selected[16] = {0};
	size_t node_count;
	struct clusterd_node *nodes = clusterd_extension_nodes(probe, &node_count);
	for (int round = 0; round < number(command->words[1]); round++) {
		uint64_t *ids;
		size_t count;
		if (node_count > 16 || clusterd_extension_select(probe, command->words[0], &ids, &count, &error) != 0)
			break;
		for (size_t i = 0; i < count * node_count; i++)
			selected[i % node_count] += ids[i / node_count] == nodes[i % node_count].id;
		clusterd_free(ids);
	}
	for (size_t i = 0; i < node_count && i < 16; i++) {
		if (selected[i] != 0)
			snprintf(text + strlen(text), sizeof text - strlen(text), "%s=%d\n", nodes[i].name,
			         selected[i]);
	}
	clusterd_free(nodes);
	if (error.code != 0)
		clusterd_rpc_fail(probe, command->request->call, error.code, error.text);
	else
		answer(command->request->call, "%s", text);
}

static int select_by_name(void *context, const char *level, const struct clusterd_node *nodes, size_t count,
                          uint64_t *ret_ids, size_t *ret_count, struct clusterd_error *error)
{
	(void)context;
	for (size_t i = 0; i < count; i++) {
		if (strcmp(nodes[i].name, level) == 0) {
			ret_ids[0] = nodes[i].id;
			*ret_count = 1;
			return 0;
		}
	}
	return clusterd_error_set(error, CLUSTERD_ERR_NOT_FOUND, "the selector found no %s", level);
}

static void run_selector(const struct command *command)
{
	clusterd_extension_set_selector(probe, strcmp(command->words[0], "own") == 0 ? select_by_name : NULL, NULL);
	answer(command->request->call, "%s", command->words[0]);
}

static void member_changed(void *context, const struct clusterd_member *member, const struct clusterd_error *error)
{
	(void)context;
	if (error == NULL)
		clusterd_extension_log(probe, CLUSTERD_LOG_INFO, "member %s is %s", member->name, member->state);
}

static void run_watch(const struct command *command)
{
	if (member_watch == NULL)
		member_watch = clusterd_member_watch_create(clusterd_extension_client(probe), member_changed, NULL);
	answer(command->request->call, "watching");
}

static void run_self(const struct command *command)
{
	struct clusterd_node self;
	const char *value = clusterd_extension_option(probe, "greeting");
	clusterd_extension_self(probe, &self);
	answer(command->request->call, "%s %s %s leader=%d greeting=%s", self.name, self.datacenter,
	       clusterd_extension_directory(probe), clusterd_extension_is_leader(probe), value != NULL ? value : "");
}

/* KEY [VALUE] */
static void run_set(const struct command *command)
{
	struct clusterd_error error = {0, "done"};
	const char *value = command->words[1][0] != '\0' ? command->words[1] : NULL;
	clusterd_extension_set_value(probe, command->words[0], value, &error);
	answer(command->request->call, "%s", error.text);
}

/* NODE_ID KEY [OWNER] */
static void run_value(const struct command *command)
{
	const char *value = clusterd_extension_value(probe, strtoull(command->words[0], NULL, 10),
	                                             command->words[2][0] != '\0' ? command->words[2] : NULL,
	                                             command->words[1]);
	answer(command->request->call, "%s", value != NULL ? value : "unset");
}

/* The clock */

static void *take_stamps(void *context)
{
	uint64_t *stamps = context;
	for (size_t i = 0; i < STAMPS; i++)
		stamps[i] = clusterd_clock_now(probe);
	return NULL;
}

static int compare_stamps(const void *left, const void *right)
{
	return clusterd_clock_compare(*(const uint64_t *)left, 0, *(const uint64_t *)right, 0);
}

/* Counts the timestamps that are above their thread's previous one and that no other thread got. */
static void count_good_stamps(void *context)
{
	const size_t total = (size_t)THREADS * STAMPS;
	struct pending *pending = context;
	uint64_t *stamps = allocate(total * sizeof *stamps);
	pthread_t threads[THREADS];
	for (size_t i = 0; i < THREADS; i++) {
		if (pthread_create(&threads[i], NULL, take_stamps, stamps + i * STAMPS) != 0)
			abort();
	}
	for (size_t i = 0; i < THREADS; i++)
		pthread_join(threads[i], NULL);
	pending->number = (int64_t)total;
	for (size_t i = 1; i < total; i++)
		pending->number -= i % STAMPS != 0 && stamps[i] <= stamps[i - 1];
	qsort(stamps, total, sizeof *stamps, compare_stamps);
	for (size_t i = 1; i < total; i++)
		pending->number -= stamps[i] == stamps[i - 1];
	free(stamps);
}

static void answer_number(void *context)
{
	struct pending *pending = context;
	answer(pending->call, "%" PRId64, pending->number);
	clusterd_extension_log(probe, CLUSTERD_LOG_INFO, "work is done");
	free(pending);
}

static void run_stamps(const struct command *command)
{
	clusterd_extension_work(probe, count_good_stamps, answer_number, defer(command, 0));
}

/* Threads, timers and descriptors */

static void wait_for_file(void *context)
{
	char path[4096];
	(void)context;
	snprintf(path, sizeof path, "%s/proceed", clusterd_extension_directory(probe));
	for (int i = 0; i < 3000 && access(path, F_OK) != 0; i++)
		usleep(10000);
}

static void run_slow_work(const struct command *command)
{
	clusterd_extension_work(probe, wait_for_file, answer_number, defer(command, 0));
	answer(command->request->call, "started");
}

static void close_pipe(void *context)
{
	struct pending *pending = context;
	clusterd_timer_destroy(pending->timer);
	close(pending->pipe[1]);
}

static void pipe_ready(void *context, bool readable, bool writable)
{
	struct pending *pending = context;
	clusterd_io_destroy(pending->io);
	close(pending->pipe[0]);
	answer(pending->call, "%d %d %d", readable, writable, clusterd_extension_now_ms(probe) - pending->number >= 45);
	free(pending);
}

static void run_pipe(const struct command *command)
{
	struct pending *pending = defer(command, clusterd_extension_now_ms(probe));
	if (pipe(pending->pipe) != 0)
		abort();
	pending->io = clusterd_io_create(probe, pending->pipe[0], pipe_ready, pending);
	pending->timer = clusterd_timer_create(probe, close_pipe, pending);
	clusterd_timer_set(pending->timer, 50);
}

/* Client requests */

static void request_done(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct pending *pending = context;
	if (error != NULL)
		clusterd_rpc_fail(probe, pending->call, error->code, error->text);
	else
		answer(pending->call, "%s", clusterd_reply_value(reply, NULL));
	free(pending);
}

static void run_put(const struct command *command)
{
	clusterd_key_put_begin(clusterd_extension_client(probe), command->words[0], command->words[1],
	                       strlen(command->words[1]), 0, CLUSTERD_ALWAYS, 20000, request_done, defer(command, 0));
}

static void run_block(const struct command *command)
{
	answer(command->request->call, "%d", clusterd_status(clusterd_extension_client(probe), NULL, 20000, NULL));
}

/* INSTANCE NAME VALUE IDEMPOTENCY_KEY */
static void run_signal(const struct command *command)
{
	clusterd_workflow_signal_once_begin(clusterd_extension_client(probe), (uint64_t)number(command->words[0]),
	                                    command->words[1], NULL, command->words[2], command->words[3], 20000,
	                                    request_done, defer(command, 0));
}

static void run_history(const struct command *command)
{
	clusterd_history_read_begin(clusterd_extension_client(probe), (uint64_t)number(command->words[0]),
	                            (uint32_t)number(command->words[1]), 20000, request_done, defer(command, 0));
}

static void serve(void *context, const struct clusterd_rpc_message *request)
{
	static const struct {
		const char *name;
		void (*run)(const struct command *command);
	} methods[] = {
		{"add", run_add},         {"remove", run_remove},
		{"never", run_never},     {"huge_reply", run_huge_reply},
		{"call", run_call},       {"cancel", run_cancel},
		{"select", run_select},   {"selector", run_selector},
		{"watch", run_watch},     {"self", run_self},
		{"stamps", run_stamps},   {"slow_work", run_slow_work},
		{"pipe", run_pipe},       {"put", run_put},
		{"block", run_block},     {"signal", run_signal},
		{"history", run_history}, {"flood", run_flood},
		{"upload", run_upload},   {"download", run_download},
		{"set", run_set},         {"value", run_value},
	};
	struct command command = {.request = request};
	char text[256];
	char *rest = text;
	snprintf(text, sizeof text, "%.*s", (int)request->size, (const char *)request->data);
	for (size_t i = 0; i < WORDS_MAX; i++)
		command.words[i] = rest != NULL ? strsep(&rest, " ") : "";
	for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++) {
		if (strcmp(methods[i].name, request->method) == 0) {
			methods[i].run(&command);
			return;
		}
	}
	echo(context, request);
}

static void must_not_fire(void *context)
{
	(void)context;
	abort();
}

static int start(struct clusterd_extension *extension, void **ret_state, struct clusterd_error *error)
{
	const char *mode = clusterd_extension_option(extension, "start");
	(void)ret_state;
	probe = extension;
	clusterd_extension_show_option(extension, "greeting");
	held_calls = 0;
	member_watch = NULL;
	clusterd_rpc_add_service(extension, "probe", serve, NULL);
	clusterd_rpc_add_service(extension, "traffic", serve_traffic, NULL);
	if (mode != NULL && strcmp(mode, "crash") == 0)
		raise(SIGKILL); /* Unlike a real fault, this leaves no core file. */
	if (mode == NULL)
		return 0;
	clusterd_extension_set_value(extension, "early", "yes", NULL);
	clusterd_timer_set(clusterd_timer_create(extension, must_not_fire, NULL), 0);
	clusterd_rpc_call(extension, 0, "probe", "echo", NULL, 0, 1, timed_call_ended, NULL);
	return clusterd_error_set(error, CLUSTERD_ERR_INVALID, "asked to fail");
}

static void stop(void *state)
{
	(void)state;
	clusterd_member_watch_destroy(member_watch);
	clusterd_extension_log(probe, CLUSTERD_LOG_INFO, "stop was called");
}

CLUSTERD_EXTENSION("1.2", start, stop);
