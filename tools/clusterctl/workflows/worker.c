#include "ask.h"
#include "files.h"

#include "base/memory.h"
#include "client/request.h"
#include "executor/calls/executor.h"
#include "lang/parser.h"
#include "process/launch.h"
#include "queries/workflows.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uthash.h>

/* Serves one process from this machine: libclusterd gets calls and gives results, a pool of children does them. */

#define LEAVE_MS 2000
#define DRAIN_MS 100 /* between two looks whether all is done */

/* A call that runs. */
struct running {
	struct executor_key key; /* its padding is zero: it is hashed as bytes */
	struct clusterd_call *call;
	UT_hash_handle hh;
};

struct worker {
	struct context *context;
	struct executor *executor;
	struct clusterd_worker *library;
	struct loop_signal *signals[2];
	struct definition process;
	struct arena arena;
	struct worker_files files;
	char *name;
	uint32_t version; /* whose signature it serves; 0: the newest one's */
	uint32_t slots;
	struct buffer signature; /* of the process; empty: it is not registered so far */
	struct running *running;
	bool lost;
	int refused; /* why it cannot serve, which was told; 0: it can */
	char *directory;
};

static struct executor_key key_of(uint64_t instance, uint32_t ref, uint64_t attempt)
{
	struct executor_key key;
	memset(&key, 0, sizeof key);
	key.instance = instance;
	key.ref = ref;
	key.attempt = attempt;
	return key;
}

static struct running *running_find(const struct worker *worker, const struct executor_key *given)
{
	struct executor_key key = key_of(given->instance, given->ref, given->attempt);
	struct running *running;
	HASH_FIND(hh, worker->running, &key, sizeof key, running);
	return running;
}

static void running_forget(struct worker *worker, struct running *running)
{
	HASH_DELETE(hh, worker->running, running);
	mem_free(running);
}

/* --- what the children do ------------------------------------------------------------------------------------------ */

static void call_finished(void *context, const struct executor_result *executed)
{
	struct worker *worker = context;
	struct running *running = running_find(worker, &executed->key);
	if (running == NULL)
		return;
	struct clusterd_call *call = running->call;
	running_forget(worker, running);
	clusterd_call_set_metadata(call, executed->metadata.data, executed->metadata.size);
	if (!executed->failed) {
		clusterd_call_complete(call, executed->value.data, executed->value.size);
		return;
	}
	char *reason = mem_format("%.*s", SLICE_ARGS(executed->value));
	clusterd_call_fail(call, reason, executed->final);
	mem_free(reason);
}

static void call_heartbeat(void *context, struct executor_key key)
{
	const struct running *running = running_find(context, &key);
	if (running != NULL)
		clusterd_call_heartbeat(running->call);
}

static int no_files(void *context, struct slice hash, struct buffer *ret_content, struct error *error)
{
	(void)context;
	(void)hash;
	(void)ret_content;
	return error_set(error, ERR_UNSUPPORTED, "a worker cannot fetch files; its command must provide them");
}

static void call_stopped(void *context, struct executor_key key)
{
	call_finished(context, &(struct executor_result){.key = key, .failed = true, .value = SLICE("it was stopped")});
}

static const struct executor_handler handler = {call_finished, call_heartbeat, no_files, NULL, call_stopped, NULL};

/* --- what the cluster wants ---------------------------------------------------------------------------------------- */

static void called(void *context, struct clusterd_call *call)
{
	struct worker *worker = context;
	if (worker->executor == NULL) { /* it was on its way */
		clusterd_call_fail(call, "its worker was stopped", false);
		return;
	}
	struct running *running = mem_zero(sizeof *running);
	struct slice arguments;
	arguments.data = clusterd_call_arguments(call, &arguments.size);
	running->key = key_of(clusterd_call_instance(call), clusterd_call_reference(call), clusterd_call_attempt(call));
	running->call = call;
	HASH_ADD(hh, worker->running, key, sizeof running->key, running);
	clusterd_call_set_data(call, running);
	struct text *args = text_create(arguments);
	executor_start(worker->executor, running->key, &worker->process, args, WORDS_NORMAL, SLICE(""), SLICE(""));
	text_release(args);
}

static void abandoned(void *context, struct clusterd_call *call)
{
	struct worker *worker = context;
	struct running *running = clusterd_call_data(call);
	clusterd_call_keep(call);
	executor_abandon(worker->executor, running->key);
}

static void told(void *context, const struct clusterd_error *error)
{
	struct worker *worker = context;
	if (error != NULL &&
	    (error->code == CLUSTERD_ERR_INVALID || error->code == CLUSTERD_ERR_LIMIT || error->code == CLUSTERD_ERR_DENIED)) {
		worker->refused = report_failure(worker->context, error); /* it would be so each time */
		client_interrupt(worker->context->client);
	} else if (error == NULL && worker->lost)
		fprintf(stderr, "reconnected\n");
	else if (error == NULL)
		fprintf(stderr, "serving %s, up to %u concurrent calls\n", worker->name, worker->slots);
	else if (!worker->lost)
		fprintf(stderr, "clusterctl: connection lost (%s)\n", error->text);
	worker->lost = error != NULL;
}

static void asked_to_stop(void *context)
{
	struct worker *worker = context;
	client_interrupt(worker->context->client);
}

/* --- what it is to serve ------------------------------------------------------------------------------------------- */

/* For a token with the role `work`, which cannot run SQL and does not get the source. */
static int inspect_signature(struct context *context, char *name, uint32_t version, struct buffer *signature)
{
	Clusterd__Wire__Inspect inspect = CLUSTERD__WIRE__INSPECT__INIT;
	Clusterd__Wire__InspectProcess process = CLUSTERD__WIRE__INSPECT_PROCESS__INIT;
	struct reply reply;
	int code;
	process.name = name;
	process.version = version;
	process.files = true;
	inspect.what_case = CLUSTERD__WIRE__INSPECT__WHAT_PROCESS;
	inspect.process = &process;
	while ((code = try_ask(context, REQUEST_WITH(inspect, &inspect), &reply)) != 0 && request_may_pass(code) &&
	       !client_interrupted(context->client))
		report(context);
	if (code != 0)
		return code == ERR_NOT_FOUND ? 0 : code;
	if (json_check(reply.payload, NULL) == 0)
		json_get_text(reply.payload, "signature", signature);
	reply_finish(&reply);
	return 0;
}

/* A version of a process, 0: the newest; empty: there is none. Waits for a leader, who knows it: without one no calls come either. */
static int look_up(struct context *context, struct slice name, uint32_t version, struct buffer *signature, struct buffer *source)
{
	char *parameters[] = {mem_format("%.*s", SLICE_ARGS(name)), mem_format("%u", version)};
	struct reply reply;
	int code;
	Clusterd__Wire__Request *request = QUERY(
		DEFINITION_TEXT,
		parameters, 2);
	while ((code = try_ask(context, request, &reply)) != 0 && request_may_pass(code) && !client_interrupted(context->client))
		report(context);
	mem_free(parameters[0]);
	mem_free(parameters[1]);
	if (code != 0)
		return code;
	json_text(json_at(json_at(reply.payload, 0), 0), signature);
	json_text(json_at(json_at(reply.payload, 0), 1), source);
	reply_finish(&reply);
	return 0;
}

static bool has_runner(const struct syntax_settings *settings)
{
	for (uint32_t i = 0; settings != NULL && i < settings->count; i++) {
		struct slice key = settings->entries[i].key.text;
		if (slice_is(key, "exec") || slice_is(key, "script") || slice_is(key, "pool") || slice_is(key, "job"))
			return true;
	}
	return false;
}

/* Nodes run its calls themselves, as it says or the one that it is a variant of. */
static bool is_run_by_nodes(struct context *context, struct slice text)
{
	struct source source = {SLICE("process"), text, 0};
	struct diagnostics diagnostics = {0};
	struct buffer signature = BUFFER_EMPTY;
	struct buffer base = BUFFER_EMPTY;
	struct syntax syntax;
	struct error error;
	bool is_run = false;
	int code = parser_parse(&source, 1, &syntax, &diagnostics, &error);
	if (code == 0 && syntax.files[0].declaration_count == 1) {
		const struct syntax_declaration *process = &syntax.files[0].declarations[0];
		is_run = has_runner(process->settings);
		if (!is_run && process->kind == SYNTAX_VARIANT &&
		    look_up(context, process->base.name, process->base.version, &signature, &base) == 0)
			is_run = is_run_by_nodes(context, buffer_slice(&base));
	}
	if (code != ERR_LIMIT)
		syntax_finish(&syntax);
	diagnostics_finish(&diagnostics);
	buffer_finish(&signature);
	buffer_finish(&base);
	return is_run;
}

/* Its calls are as its signature says: those of a version with another one are not for this command. */
static int find_signature(struct worker *worker)
{
	struct buffer source = BUFFER_EMPTY;
	int code = look_up(worker->context, slice_of(worker->name), worker->version, &worker->signature, &source);
	if (code == ERR_DENIED)
		code = inspect_signature(worker->context, worker->name, worker->version, &worker->signature);
	if (code == 0 && worker->signature.size == 0)
		fprintf(stderr, "clusterctl: process %s is not registered yet; calls will arrive once it is\n", worker->name);
	else if (code == 0 && is_run_by_nodes(worker->context, buffer_slice(&source)))
		fprintf(stderr, "clusterctl: %s is run by the nodes themselves, so this worker will receive no calls\n", worker->name);
	buffer_finish(&source);
	const char *signature = buffer_string(&worker->signature);
	if (code == 0 && (strstr(signature, "File") != NULL || strstr(signature, "Directory") != NULL))
		code = ask_file_shapes(worker->context, worker->name, worker->version, &worker->arena, &worker->process.argument_files,
		                       &worker->process.result_files);
	return code;
}

/* --- serving ------------------------------------------------------------------------------------------------------- */

/* Calls that it has, and results that no node has taken so far. */
static size_t unfinished(const struct worker *worker)
{
	return clusterd_worker_calls(worker->library) + clusterd_worker_results(worker->library);
}

/* No more calls; those that it has are done first, unless it is told to stop once more. */
static void drain(struct worker *worker)
{
	struct client *client = worker->context->client;
	clusterd_worker_set_credit(worker->library, 0);
	if (unfinished(worker) > 0)
		fprintf(stderr, "stopping; waiting for running calls: %zu (signal again to abort them)\n", unfinished(worker));
	client_go_on(client);
	while (unfinished(worker) > 0 && !client_interrupted(client)) {
		if (client_await(client, &worker->files.any, client_clock(client) + DRAIN_MS))
			worker_files_run(&worker->files);
	}
}

/* What is not done has failed: it does not come back. The cluster is to know that at once, and what was done. */
static void leave(struct worker *worker)
{
	struct running *running;
	struct running *next;
	executor_destroy(worker->executor);
	worker->executor = NULL;
	HASH_ITER (hh, worker->running, running, next) {
		struct clusterd_call *call = running->call;
		running_forget(worker, running);
		clusterd_call_fail(call, "its worker was stopped", false);
	}
	if (!worker->lost)
		clusterd_worker_drain(worker->library, LEAVE_MS, NULL);
}

static int serve(struct worker *worker)
{
	struct context *context = worker->context;
	struct clusterd_worker_options options = CLUSTERD_WORKER_OPTIONS;
	struct clusterd_offer offer = {.process = worker->name, .signature = buffer_string(&worker->signature)};
	struct clusterd_error error;
	options.offers = &offer;
	options.offer_count = 1;
	options.credit = worker->slots;
	options.called = called;
	options.abandoned = abandoned;
	options.told = told;
	options.context = worker;
	if (clusterd_worker_create(client_library(context->client), &options, &worker->library, &error) != 0)
		return report_failure(context, &error);
	while (client_await(context->client, &worker->files.any, MSEC_NEVER) && !client_interrupted(context->client))
		worker_files_run(&worker->files);
	if (worker->refused == 0)
		drain(worker);
	leave(worker);
	clusterd_worker_destroy(worker->library);
	return worker->refused;
}

/* The command runs where clusterctl was called: its words may name files there. */
static int worker_open(struct worker *worker, const struct arguments *arguments)
{
	struct executor_options options = {
		.node_name = "worker",
		.exec_slots = worker->slots,
		.pool_children = worker->slots,
		.store = {worker_files_start, &worker->files},
	};
	struct command_word *words = mem_array((size_t)arguments->rest_count, sizeof *words);
	for (int i = 0; i < arguments->rest_count; i++)
		words[i] = (struct command_word){.literal = slice_of(arguments->rest[i]), .param = -1};
	worker->process.name = slice_of(worker->name);
	worker->process.version = 1;
	worker->process.settings.pool = words;
	worker->process.settings.pool_count = (uint32_t)arguments->rest_count;
	const char *place = getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp";
	worker->directory = mem_format("%s/clusterctl-worker-XXXXXX", place);
	if (mkdtemp(worker->directory) == NULL)
		return error_set(&worker->context->error, ERR_IO, "cannot create a directory in %s: %s", place, strerror(errno));
	char *here = getcwd(NULL, 0);
	options.directory = worker->directory;
	options.pool_directory = here;
	int code = executor_create(client_loop(worker->context->client), &options, &handler, worker, &worker->executor,
	                           &worker->context->error);
	free(here);
	return code;
}

/* The executor leaves an empty `trash`. */
static void remove_directory(const char *directory)
{
	if (directory == NULL)
		return;
	char *trash = mem_format("%s/trash", directory);
	rmdir(trash);
	rmdir(directory);
	mem_free(trash);
}

static void worker_close(struct worker *worker)
{
	executor_destroy(worker->executor);
	worker_files_finish(&worker->files);
	arena_finish(&worker->arena);
	loop_signal_destroy(worker->signals[0]);
	loop_signal_destroy(worker->signals[1]);
	remove_directory(worker->directory);
	mem_free(worker->directory);
	mem_free(worker->name);
	mem_free(worker->process.settings.pool);
	buffer_finish(&worker->signature);
}

int run_worker(struct context *context, const struct arguments *arguments)
{
	struct worker worker = {.context = context, .files.context = context};
	long long slots = sysconf(_SC_NPROCESSORS_ONLN);
	if (!flag_given(arguments, "--process") || arguments->rest_count == 0) {
		fprintf(stderr, "usage: clusterctl worker run -p PROCESS [--slots N] -- COMMAND…\n");
		return EXIT_USAGE;
	}
	if (flag_given(arguments, "--slots") && json_integer(slice_of(flag_value(arguments, "--slots")), 1, 5000, &slots) != 0) {
		fprintf(stderr, "clusterctl: --slots must be a number from 1 to 5000\n");
		return EXIT_USAGE;
	}
	if (!launch_finds(arguments->rest[0])) {
		fprintf(stderr, "clusterctl: cannot find the program %s\n", arguments->rest[0]);
		return EXIT_FAILED;
	}
	worker.slots = (uint32_t)slots;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (parse_version(flag_value(arguments, "--process"), &worker.name, &worker.version, &context->error) != 0)
		return report(context);
	struct loop *loop = client_loop(context->client);
	worker.signals[0] = loop_signal_create(loop, SIGTERM, asked_to_stop, &worker);
	worker.signals[1] = loop_signal_create(loop, SIGINT, asked_to_stop, &worker);
	code = find_signature(&worker);
	if (code == 0)
		code = worker_open(&worker, arguments);
	if (client_interrupted(context->client))
		code = EXIT_DONE;
	else
		code = code == 0 ? serve(&worker) : report(context);
	worker_close(&worker);
	return code;
}
