/* Gives several kinds of work to the node of server.h, as its client and its worker, and prints what one unit of each costs.
 * check.py compares that with the budget.
 *
 *   clusterd-counts CATALOG [--cache|--create]
 *
 * --create only creates the catalog, which is slow under Callgrind.
 * With --cache the allocator keeps freed blocks as in the daemon. That is right for instructions, but hides allocations. */
#include "server.h"

#include "base/json.h"
#include "base/memory.h"
#include "catalog/catalog.h"
#include "wire/message.h"
#include "workflow/code/declaration.h"

#include "proto/wire.pb-c.h"

#include <inttypes.h>
#include <stdio.h>

#define IN_FLIGHT 64
#define ROUNDS_MAX 10000
#define PROGRAMS 256 /* as in the source */
#define DIGIT_AT 7   /* A large value may have any digit here. */
#define STRING(text) ((char *)(uintptr_t)(text))

static const char source[] = "process Step(x: Json) -> Json\n"
			     "workflow Three(x: Json) -> Json { a = Step(x)  b = Step(a)  Step(b) }\n"
			     "process Echo(n: Number) -> Number { exec = [\"echo\", n] retries = 0 }\n"
			     "workflow Echoes() -> [Number] { each n in range(256) { Echo(n) } }\n"
			     "job batch { exec = [\"true\"]  count = 256 }\n";

struct client {
	struct server *server;
	struct buffer input; /* of the server */
	uint64_t session;
	uint64_t sequence;
	uint64_t answered;
	uint64_t job;        /* that was dispatched last */
	struct buffer value; /* what each run of a function returns */
};

/* --- the worker ---------------------------------------------------------------------------------------------------- */

static void offer(struct client *client)
{
	Clusterd__Wire__Offer message = CLUSTERD__WIRE__OFFER__INIT;
	Clusterd__Wire__OfferedProcess step = CLUSTERD__WIRE__OFFERED_PROCESS__INIT;
	Clusterd__Wire__OfferedProcess function = CLUSTERD__WIRE__OFFERED_PROCESS__INIT;
	Clusterd__Wire__OfferedProcess *processes[] = {&step, &function};
	step.name = STRING("Step");
	function.name = STRING("Function");
	function.signature = STRING("{\"workflow\":true,\"open\":true}");
	message.processes = processes;
	message.n_processes = 2;
	message.credit = 1024;
	message_frame(&client->input, FRAME_OFFER, 0, &message.base, SLICE(""));
}

static struct slice member(struct slice object, const char *name)
{
	struct slice value = {0};
	if (object.size != 0)
		json_member(object, slice_of(name), &value);
	return value;
}

/* The function has three runs, one after another, each of which ends within the answer. */
static void run_function(struct slice input, struct buffer *output, struct buffer *answer)
{
	struct slice entries = member(member(input, "activation"), "entries");
	struct slice key;
	struct slice entry;
	struct json_iterator items;
	long long done = 0;
	json_iterate(&items, entries);
	if (json_next(&items, &key, &entry) && member(entry, "ref").size != 0)
		json_integer(member(entry, "ref"), 1, 3, &done);
	buffer_format(answer, "{\"token\":\"t%lld\",\"commands\":[", done);
	if (output->size > DIGIT_AT + 100) /* Equal outputs would be stored once. */
		output->data[DIGIT_AT] = (char)('1' + done);
	if (done < 3)
		buffer_format(answer, "{\"op\":\"run\",\"ref\":%lld,\"name\":\"step\",\"output\":%s}]}", done + 1,
		              buffer_string(output));
	else
		buffer_append_string(answer, "{\"op\":\"return\",\"value\":{\"done\":true}}]}");
}

static void serve(struct client *client, const Clusterd__Wire__Assignment *call, struct slice input)
{
	Clusterd__Wire__Result result = CLUSTERD__WIRE__RESULT__INIT;
	struct buffer answer = BUFFER_EMPTY;
	result.instance = call->instance;
	result.ref = call->ref;
	result.attempt = call->attempt;
	if (strcmp(call->process, "Function") == 0)
		run_function(input, &client->value, &answer);
	else
		buffer_append_string(&answer, "{\"done\":true}");
	message_frame(&client->input, FRAME_RESULT, 0, &result.base, buffer_slice(&answer));
	buffer_finish(&answer);
}

/* --- the client ---------------------------------------------------------------------------------------------------- */

static void take_response(struct client *client, const Clusterd__Wire__Response *response, struct slice payload)
{
	if (response->error != NULL)
		fail("a request has failed: %s %.*s", response->error->text, SLICE_ARGS(payload));
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_FINISHED &&
	    strcmp(response->finished->state, "completed") != 0)
		fail("a workflow has not completed: %s", response->finished->error);
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_OPENED)
		client->session = response->opened->session;
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_STARTED)
		client->job = response->started->instance;
	client->answered++;
}

/* Runs the server and the worker until every request has its response. */
static void await_responses(struct client *client)
{
	struct buffer output = BUFFER_EMPTY;
	struct arena arena = {0};
	struct error error;
	struct frame frame;
	size_t size;
	for (int round = 0; client->answered < client->sequence; round++) {
		if (round == ROUNDS_MAX)
			fail("a request has no response after %d rounds", round);
		buffer_clear(&output);
		server_run(client->server, buffer_slice(&client->input), &output);
		buffer_clear(&client->input);
		for (struct slice rest = buffer_slice(&output); frame_parse(rest, &frame, &size, &error) == 1;
		     rest = (struct slice){rest.data + size, rest.size - size}) {
			ProtobufCMessage *message;
			if (message_unpack(message_of_frame(frame.type), frame.message, &arena, &message, &error) != 0)
				fail("%s", error.text);
			if (frame.type == FRAME_RESPONSE)
				take_response(client, (const void *)message, frame.payload);
			else if (frame.type == FRAME_ASSIGNMENT)
				serve(client, (const void *)message, frame.payload);
			arena_reset(&arena);
		}
	}
	arena_finish(&arena);
	buffer_finish(&output);
}

/* `body` is the message that belongs to the case. */
static void ask(struct client *client, Clusterd__Wire__Request__BodyCase body_case, void *body, struct slice payload)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	request.body_case = body_case;
	request.start = body;
	client->sequence++;
	if (client->session != 0 && body_case != CLUSTERD__WIRE__REQUEST__BODY_AWAIT_JOB) {
		request.session = client->session;
		request.sequence = client->sequence;
		request.answered_below = client->answered + 1;
	}
	message_frame(&client->input, FRAME_REQUEST, (uint32_t)client->sequence, &request.base, payload);
	if (client->sequence - client->answered == IN_FLIGHT)
		await_responses(client);
}

static void register_source(struct client *client, const char *path, const char *text)
{
	Clusterd__Wire__Register body = CLUSTERD__WIRE__REGISTER__INIT;
	Clusterd__Wire__SourceFile file = CLUSTERD__WIRE__SOURCE_FILE__INIT;
	Clusterd__Wire__SourceFile *files[] = {&file};
	file.path = STRING(path);
	file.text = (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
	body.files = files;
	body.n_files = 1;
	ask(client, CLUSTERD__WIRE__REQUEST__BODY_REGISTER, &body, SLICE(""));
	await_responses(client);
}

static void start(struct client *client, const char *workflow, struct slice args)
{
	Clusterd__Wire__Start body = CLUSTERD__WIRE__START__INIT;
	body.process = STRING(workflow);
	body.wait = true;
	ask(client, CLUSTERD__WIRE__REQUEST__BODY_START, &body, args);
}

/* --- the work ------------------------------------------------------------------------------------------------------ */

static void ask_workflow(struct client *client)
{
	start(client, "Three", SLICE("{\"x\":{\"n\":1}}"));
}

static void ask_function(struct client *client)
{
	start(client, "Function", SLICE("{\"x\":{\"n\":1}}"));
}

static void ask_with_argument(struct client *client)
{
	struct buffer args = BUFFER_EMPTY;
	buffer_format(&args, "{\"x\":%s}", buffer_string(&client->value));
	start(client, "Three", buffer_slice(&args));
	buffer_finish(&args);
}

/* 128 bytes to one of 1,500 keys, in a scattered order, so that both new and existing keys are written. */
static void ask_put(struct client *client)
{
	static const char value[128];
	char key[40];
	Clusterd__Wire__Put body = CLUSTERD__WIRE__PUT__INIT;
	snprintf(key, sizeof key, "budget/%025" PRIu64, client->sequence * 7919 % 1500);
	body.key = key;
	ask(client, CLUSTERD__WIRE__REQUEST__BODY_PUT, &body, (struct slice){value, sizeof value});
}

static void ask_steps(struct client *client)
{
	start(client, "Echoes", SLICE("{}"));
}

static void ask_tasks(struct client *client)
{
	Clusterd__Wire__DispatchJob dispatch = CLUSTERD__WIRE__DISPATCH_JOB__INIT;
	Clusterd__Wire__AwaitJob await = CLUSTERD__WIRE__AWAIT_JOB__INIT;
	dispatch.name = STRING("batch");
	ask(client, CLUSTERD__WIRE__REQUEST__BODY_DISPATCH_JOB, &dispatch, SLICE("{}"));
	await_responses(client);
	await.job = client->job;
	ask(client, CLUSTERD__WIRE__REQUEST__BODY_AWAIT_JOB, &await, SLICE(""));
}

static const struct work {
	const char *name;
	void (*ask)(struct client *client);
	unsigned requests;
	unsigned programs; /* that they start, which are then the units instead of the requests */
	unsigned records;  /* of 100 bytes, in the value */
	unsigned lines;    /* of 75 bytes, if the value is a text */
} works[] = {
	{"workflow", ask_workflow, 256, 0, 0, 0},
	{"function", ask_function, 256, 0, 0, 0},
	{"put", ask_put, 1024, 0, 0, 0},
	{"exec", ask_steps, 1, PROGRAMS, 0, 0},
	{"task", ask_tasks, 1, PROGRAMS, 0, 0},
	{"function-2kB", ask_function, 16, 0, 20, 0},
	{"function-20kB", ask_function, 4, 0, 200, 0},
	{"function-text", ask_function, 4, 0, 0, 270},
	{"argument-20kB", ask_with_argument, 4, 0, 200, 0},
};

static void make_value(struct buffer *value, const struct work *work)
{
	buffer_clear(value);
	buffer_append_string(value, work->records != 0 ? "[" : work->lines != 0 ? "\"" : "{\"done\":true}");
	for (unsigned i = 1; i <= work->records; i++)
		buffer_format(value,
		              "{\"id\":%u,\"name\":\"%040x\",\"price\":%u.25,\"paid\":true,\"tags\":[\"a\",\"b\"]}%s",
		              i, i * 2654435761u, i, i < work->records ? "," : "]");
	for (unsigned i = 1; i <= work->lines; i++)
		buffer_format(value, "The model's answer has \\\"quotes\\\", line breaks and letters such as é.\\n%s",
		              i < work->lines ? "" : "\"");
}

/* Callgrind writes a profile before each call of server_counts. */
static struct counts perform(struct client *client, const struct work *work)
{
	for (unsigned i = 0; i < work->requests; i++)
		work->ask(client);
	await_responses(client);
	server_commit(client->server);
	return server_counts(client->server);
}

static void measure(struct client *client, const struct work *work)
{
	make_value(&client->value, work);
	struct counts before = perform(client, work); /* prepares the statements, and fills the caches */
	struct counts after = perform(client, work);
	unsigned units = work->programs != 0 ? work->programs : work->requests;
	if (after.programs - before.programs != work->programs)
		fail("%s has started %" PRIu64 " programs", work->name, after.programs - before.programs);
	printf("%s %u %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", work->name, units,
	       after.statements - before.statements, after.rows - before.rows, after.allocations - before.allocations,
	       after.log_bytes - before.log_bytes, after.syncs - before.syncs);
}

static int create_catalog(const char *path)
{
	struct catalog *catalog;
	struct error error;
	if (catalog_open(path, NULL, &catalog, &error) != 0)
		fail("%s", error.text);
	catalog_close(catalog);
	return 0;
}

int main(int argc, char **argv)
{
	Clusterd__Wire__OpenSession open = CLUSTERD__WIRE__OPEN_SESSION__INIT;
	if (argc == 3 && strcmp(argv[2], "--create") == 0)
		return create_catalog(argv[1]);
	if (argc == 3 && strcmp(argv[2], "--cache") == 0)
		mem_cache_start();
	else if (argc != 2)
		fail("usage: clusterd-counts CATALOG [--cache|--create]");
	struct client client = {.server = server_create(argv[1])};
	ask(&client, CLUSTERD__WIRE__REQUEST__BODY_OPEN_SESSION, &open, SLICE(""));
	await_responses(&client);
	register_source(&client, "budget.flow", source);
	register_source(&client, DECLARATION_PATH, "{\"workflows\":[{\"name\":\"Function\"}]}");
	offer(&client);
	puts("work units statements rows allocations log_bytes syncs");
	for (size_t i = 0; i < sizeof works / sizeof *works; i++)
		measure(&client, &works[i]);
	server_destroy(client.server);
	buffer_finish(&client.input);
	buffer_finish(&client.value);
	mem_cache_stop();
	return 0;
}
