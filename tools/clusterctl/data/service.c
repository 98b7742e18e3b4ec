#include "command.h"
#include "input.h"
#include "interrupt.h"
#include "listed_name.h"
#include "listen_options.h"
#include "producer.h"
#include "safe_streams.h"
#include "single_run.h"

#include "base/duration.h"
#include "base/memory.h"
#include "client/client.h"
#include "client/clusterd_streams.h"
#include "client/streams/channel.h"
#include "client/timers.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <unistd.h>

/* A service that a command answers. With --each, the command runs once for each request (single_run.h). With --tagged, it keeps
 * running, and each request and reply is a line that begins with the request's id. So no reply can reach another caller. */

#define READ_SIZE (64u << 10)
#define REPLY_TIMEOUT_MAX 86400000
#define ID_DIGITS 16
#define REPLY_LINE_MAX (ID_DIGITS + 1 + CLUSTERD_MESSAGE_MAX)
#define RUNS_MAX 16       /* With --each, further requests wait. */
#define LAST_RUNS_MS 1000 /* Runs that have outlasted the grace get this time between SIGTERM and SIGKILL. */
#define OWN_WAITS 4

struct asked {
	TAILQ_ENTRY(asked) entry;
	struct clusterd_service_request *request;
	msec reply_by;
	char id[ID_DIGITS + 1]; /* Only --tagged uses this. */
	struct single_run run;  /* Only --each uses this. */
};

struct server {
	struct context *context;
	struct clusterd_client *client;
	struct clusterd_service *service;
	bool each;
	TAILQ_HEAD(asked_list, asked) asked; /* The command has these requests. Both lists are in the order of arrival. */
	struct asked_list waiting;
	msec reply_timeout; /* 0: none */
	uint64_t next_id;   /* It starts at random, so that no line of the command's log begins with an id by accident. */
	struct buffer to_child;
	struct buffer from_child;
	struct producer child; /* With --each, it is never started. */
	int interrupt;
	msec stop_by; /* after a signal, when the grace ends; before, MSEC_NEVER */
	struct listed_name name;
	bool over;
	const char *fault; /* what the command did that has ended the service */
	struct clusterd_error error;
};

/* --- requests ------------------------------------------------------------------------------------------------------ */

static void called(void *context, struct clusterd_service_request *request)
{
	struct server *server = context;
	size_t size;
	const char *data = clusterd_service_request_data(request, &size);
	if (!server->each && memchr(data, '\n', size) != NULL) {
		clusterd_service_refuse(request, "a request must be a single line");
		return;
	}
	struct asked *asked = mem_zero(sizeof *asked);
	asked->request = request;
	asked->reply_by = server->reply_timeout != 0 ? timers_now() + server->reply_timeout : MSEC_NEVER;
	TAILQ_INSERT_TAIL(&server->waiting, asked, entry);
}

static void forget(struct asked_list *list, struct asked *asked)
{
	TAILQ_REMOVE(list, asked, entry);
	single_run_finish(&asked->run, 0);
	mem_free(asked);
}

static void refuse(struct asked_list *list, struct asked *asked, const char *reason)
{
	clusterd_service_refuse(asked->request, reason);
	forget(list, asked);
}

/* A command that does not read must not make `to_child` grow without limit. */
static bool has_room(const struct server *server)
{
	const struct asked *asked;
	size_t runs = 0;
	if (!server->each)
		return server->child.guard != 0 && server->to_child.size < READ_SIZE;
	TAILQ_FOREACH (asked, &server->asked, entry)
		runs++;
	return runs < RUNS_MAX;
}

static void send_tagged(struct server *server, struct asked *asked)
{
	size_t size;
	const char *data = clusterd_service_request_data(asked->request, &size);
	snprintf(asked->id, sizeof asked->id, "%0*" PRIx64, ID_DIGITS, server->next_id++);
	buffer_format(&server->to_child, "%s ", asked->id);
	buffer_append(&server->to_child, data, size);
	buffer_append_char(&server->to_child, '\n');
}

static void pass_requests(struct server *server)
{
	struct asked *next;
	for (struct asked *asked = TAILQ_FIRST(&server->waiting); asked != NULL && has_room(server); asked = next) {
		next = TAILQ_NEXT(asked, entry);
		if (!clusterd_service_request_is_wanted(asked->request)) {
			refuse(&server->waiting, asked, "the caller has left");
		} else if (server->each && !single_run_start(&asked->run, server->child.command, asked->request)) {
			forget(&server->waiting, asked);
		} else {
			if (!server->each)
				send_tagged(server, asked);
			TAILQ_REMOVE(&server->waiting, asked, entry);
			TAILQ_INSERT_TAIL(&server->asked, asked, entry);
		}
	}
}

/* A request that a --tagged command never answers is kept only while its caller is there. A run may always finish. */
static void expire(struct server *server, struct asked_list *list, const char *reason)
{
	msec now = timers_now();
	struct asked *next;
	for (struct asked *asked = TAILQ_FIRST(list); asked != NULL; asked = next) {
		next = TAILQ_NEXT(asked, entry);
		if (now >= asked->reply_by) {
			print_error("%s did not reply within --reply-timeout", server->child.command[0]);
			refuse(list, asked, reason);
		} else if (asked->run.child.guard == 0 && !clusterd_service_request_is_wanted(asked->request)) {
			refuse(list, asked, "the caller has left");
		}
	}
}

static void told(void *context, const struct clusterd_error *error)
{
	struct server *server = context;
	if (error == NULL && !server->name.was_listed) {
		fprintf(stderr, "announced at %s\n", clusterd_service_address(server->service));
		warn_if_unreachable(clusterd_service_warning(server->service));
	}
	listed_name_update(&server->name, error);
}

/* Any line but the first reply to a pending request goes to the log. */
static void take_line(struct server *server, struct slice line)
{
	struct asked *asked;
	bool may_have_id = line.size == ID_DIGITS || (line.size > ID_DIGITS && line.data[ID_DIGITS] == ' ');
	size_t skipped = line.size > ID_DIGITS ? ID_DIGITS + 1 : line.size;
	TAILQ_FOREACH (asked, &server->asked, entry) {
		if (may_have_id && memcmp(line.data, asked->id, ID_DIGITS) == 0) {
			clusterd_service_answer(asked->request, line.data + skipped, line.size - skipped);
			forget(&server->asked, asked);
			return;
		}
	}
	fprintf(stderr, "%.*s\n", SLICE_ARGS(line));
}

/* --- the command --------------------------------------------------------------------------------------------------- */

static void start_child(struct server *server)
{
	if (producer_start(&server->child))
		return;
	print_error("cannot start a process: %s", strerror(errno));
	server->over = true;
}

static void write_to_child(struct server *server)
{
	ssize_t written = write(server->child.input, server->to_child.data, server->to_child.size);
	if (written > 0)
		buffer_consume(&server->to_child, (size_t)written);
}

static void read_from_child(struct server *server)
{
	struct buffer *input = &server->from_child;
	ssize_t got = read(server->child.output, buffer_reserve(input, READ_SIZE), READ_SIZE);
	const char *newline;
	if (got < 0 && errno == EINTR)
		return;
	if (got <= 0 || input->size > REPLY_LINE_MAX) {
		server->fault = got <= 0 ? "has exited, was killed, or has closed its output" : "has written too long a reply";
		server->over = true;
		return;
	}
	input->size += (size_t)got;
	while (input->size != 0 && (newline = memchr(input->data, '\n', input->size)) != NULL) {
		size_t size = (size_t)(newline - input->data);
		take_line(server, (struct slice){input->data, size});
		buffer_consume(input, size + 1);
	}
}

/* Returns the number of entries that it has filled in. */
static size_t list_run_waits(const struct server *server, struct pollfd *waits)
{
	const struct asked *asked = server->each ? TAILQ_FIRST(&server->asked) : NULL;
	size_t count = 0;
	for (; asked != NULL; asked = TAILQ_NEXT(asked, entry), count += SINGLE_RUN_WAITS)
		single_run_waits(&asked->run, waits + count);
	return count;
}

static void continue_runs(struct server *server, const struct pollfd *waits)
{
	struct asked *next;
	for (struct asked *asked = TAILQ_FIRST(&server->asked); asked != NULL; asked = next, waits += SINGLE_RUN_WAITS) {
		next = TAILQ_NEXT(asked, entry);
		if (single_run_continue(&asked->run, waits, asked->request))
			forget(&server->asked, asked);
	}
}

/* Frees the requests that the command still has, and stops their runs. */
static void abandon_requests(struct server *server)
{
	struct asked *asked;
	struct asked *next;
	msec kill_at = timers_now() + LAST_RUNS_MS;
	for (asked = TAILQ_FIRST(&server->asked); asked != NULL && server->each; asked = TAILQ_NEXT(asked, entry))
		producer_signal(&asked->run.child);
	for (asked = TAILQ_FIRST(&server->asked); asked != NULL; asked = next) {
		next = TAILQ_NEXT(asked, entry);
		single_run_finish(&asked->run, client_left(kill_at));
		mem_free(asked);
	}
}

static int poll_timeout(const struct server *server)
{
	int timeout = clusterd_client_timeout_ms(server->client);
	msec now = timers_now();
	msec until = server->stop_by;
	if (!TAILQ_EMPTY(&server->asked))
		until = msec_earlier(until, TAILQ_FIRST(&server->asked)->reply_by);
	if (!TAILQ_EMPTY(&server->waiting))
		until = msec_earlier(until, has_room(server) ? now : TAILQ_FIRST(&server->waiting)->reply_by);
	if (until == MSEC_NEVER || (timeout >= 0 && timeout < until - now))
		return timeout;
	return until > now ? (int)(until - now) : 0;
}

/* `how` is clusterd_service_withdraw or clusterd_service_stop. */
static void withdraw(struct server *server, typeof(clusterd_service_withdraw) *how)
{
	struct clusterd_error failure;
	if (how(server->service, withdrawal_timeout_of(server->context), &failure) != 0)
		warn_not_withdrawn(server->name.text, &failure);
}

/* The command gets no signal yet, because it must answer the requests in progress. */
static void begin_stop(struct server *server)
{
	withdraw(server, server->name.was_listed ? clusterd_service_stop : clusterd_service_withdraw);
	server->stop_by = timers_now() + server->child.grace;
}

static bool has_stopped(const struct server *server)
{
	if (server->stop_by == MSEC_NEVER)
		return false;
	if ((!server->each && server->child.guard == 0) || (TAILQ_EMPTY(&server->asked) && !clusterd_service_is_busy(server->service)))
		return true;
	if (timers_now() < server->stop_by)
		return false;
	print_error("warning: %s has not answered every request within --grace", server->child.command[0]);
	return true;
}

static void serve(struct server *server)
{
	while (!server->over && !has_stopped(server)) {
		struct pollfd waits[OWN_WAITS + RUNS_MAX * SINGLE_RUN_WAITS] = {
			{clusterd_client_descriptor(server->client), POLLIN, 0},
			{server->child.guard != 0 ? server->child.output : -1, POLLIN, 0},
			{server->stop_by == MSEC_NEVER ? server->interrupt : -1, POLLIN, 0},
			{server->to_child.size != 0 ? server->child.input : -1, POLLOUT, 0},
		};
		poll(waits, OWN_WAITS + list_run_waits(server, waits + OWN_WAITS), poll_timeout(server));
		clusterd_client_dispatch(server->client);
		if (server->each)
			continue_runs(server, waits + OWN_WAITS);
		if (waits[1].revents != 0)
			read_from_child(server);
		if (waits[2].revents != 0)
			begin_stop(server);
		if (server->stop_by == MSEC_NEVER && !listed_name_check(&server->name, server->client, &server->error))
			server->over = true;
		if (!server->over && !server->each && server->name.was_listed && server->child.guard == 0 && server->stop_by == MSEC_NEVER)
			start_child(server);
		expire(server, &server->asked, "the service's program did not reply in time");
		expire(server, &server->waiting, "the service's program was busy for too long, and did not get the request");
		if (!server->over)
			pass_requests(server);
		if (!server->over && server->to_child.size != 0)
			write_to_child(server);
		server->over = server->over || client_is_denied(server->context->client, &server->error);
	}
}

static int finish(struct server *server)
{
	withdraw(server, clusterd_service_withdraw);
	while (!TAILQ_EMPTY(&server->waiting))
		refuse(&server->waiting, TAILQ_FIRST(&server->waiting), "the service has stopped, and did not execute the request");
	clusterd_service_destroy(server->service);
	abandon_requests(server);
	msec left = server->stop_by != MSEC_NEVER ? server->stop_by - timers_now() : server->child.grace;
	/* What a crashed command has left behind must not keep a supervisor from restarting the service. */
	bool awaits_rest = server->fault == NULL || server->stop_by != MSEC_NEVER;
	int code = server->child.guard != 0 ? producer_finish_service(&server->child, left, awaits_rest) : EXIT_FAILED;
	int interrupted = interrupt_close(server->interrupt);
	buffer_finish(&server->to_child);
	buffer_finish(&server->from_child);
	if (interrupted != 0)
		return interrupted;
	if (server->fault != NULL)
		print_error("the service ends, because %s %s", server->child.command[0], server->fault);
	return server->error.code != 0 ? report_failure(server->context, &server->error) : code;
}

int run_service_announce(struct context *context, const struct arguments *arguments)
{
	struct clusterd_service_options options = CLUSTERD_SERVICE_OPTIONS;
	struct server server = {.context = context, .name.text = arguments->values[0], .stop_by = MSEC_NEVER};
	server.child = (struct producer){.command = arguments->rest, .takes_requests = true, .watch = -1};
	server.name.keeps_running = flag_given(arguments, "--keep-running");
	server.each = flag_given(arguments, "--each");
	TAILQ_INIT(&server.asked);
	TAILQ_INIT(&server.waiting);
	if (arguments->rest_count == 0) {
		fprintf(stderr, "clusterctl: expected a command after \"--\"\n");
		return EXIT_USAGE;
	}
	if (server.each == flag_given(arguments, "--tagged"))
		return FAIL_WITH(EXIT_USAGE, "pass either --each, which runs the command once for each request, or --tagged, "
		                             "with which it keeps running, reads lines \"ID REQUEST\" and prints lines \"ID REPLY\"");
	if (channel_draw(&server.next_id, sizeof server.next_id, &context->error) != 0)
		return report(context);
	const char *timeout = flag_value(arguments, "--reply-timeout");
	if (timeout != NULL && (duration_parse(slice_of(timeout), &server.reply_timeout) != 0 || server.reply_timeout <= 0 ||
	                        server.reply_timeout > REPLY_TIMEOUT_MAX))
		return FAIL_WITH(EXIT_USAGE, "--reply-timeout must be a duration from 1ms to 1d, not \"%s\"", timeout);
	if (!producer_read_grace(&server.child, arguments))
		return EXIT_USAGE;
	int code = listen_options_read(context, arguments, &options.listen, &options.advertise);
	if (code != 0)
		return code;
	signal(SIGPIPE, SIG_IGN);
	server.client = client_library(context->client);
	options.topic = arguments->values[0];
	options.schema = flag_value(arguments, "--schema");
	options.keeper = flag_given(arguments, "--keeper");
	options.called = called;
	options.told = told;
	options.context = &server;
	if (clusterd_service_announce(server.client, &options, &server.service, &server.error) != 0)
		return report_failure(context, &server.error);
	server.interrupt = interrupt_open();
	serve(&server);
	return finish(&server);
}

/* --- calling ------------------------------------------------------------------------------------------------------- */

int run_service_call(struct context *context, const struct arguments *arguments)
{
	struct clusterd_binding_options options = CLUSTERD_BINDING_OPTIONS;
	struct clusterd_binding *binding;
	struct clusterd_error error;
	const char *request = arguments->value_count > 1 ? arguments->values[1] : "null";
	char *result = NULL;
	size_t size = 0;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (flag_given(arguments, "--stdin")) {
		struct buffer json = BUFFER_EMPTY;
		if (arguments->value_count > 1)
			return FAIL_WITH(EXIT_USAGE, "pass the request either on the command line or with --stdin, not both");
		code = read_json_word("-", &json, &context->error);
		request = arena_string(&context->arena, buffer_slice(&json));
		buffer_finish(&json);
		if (code != 0)
			return report(context);
	} else if (strcmp(request, "-") == 0) { /* A request need not be JSON, so this is a valid one. */
		print_error("warning: the request is the text \"-\"; to read standard input, pass --stdin");
	}
	options.topic = arguments->values[0];
	options.schema = flag_value(arguments, "--schema");
	options.wait = flag_given(arguments, "--wait");
	code = clusterd_service_bind(client_library(context->client), &options, &binding, &error);
	if (code != 0)
		return report_failure(context, &error);
	code = clusterd_service_call(binding, request, strlen(request), &result, &size, timeout_of(context), &error);
	clusterd_binding_destroy(binding);
	if (code != 0)
		return report_failure(context, &error);
	safe_streams_payload(result, size);
	putchar('\n');
	clusterd_free(result);
	return EXIT_DONE;
}
