#include "command.h"
#include "input.h"
#include "interrupt.h"
#include "listed_name.h"
#include "listen_options.h"
#include "producer.h"
#include "safe_streams.h"

#include "base/duration.h"
#include "base/memory.h"
#include "client/clusterd_streams.h"
#include "client/own_allocation.h"
#include "client/streams/service.h"
#include "client/timers.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/queue.h>
#include <unistd.h>

/* A service that a command answers: each request is a line on its stdin, and each line of its stdout answers the oldest one. With
 * --reply-timeout the command has one request at a time, so a line that it skips cannot shift the replies to other callers. */

#define READ_SIZE (64u << 10)
#define ANSWER_MAX (16u << 20)
#define REPLY_TIMEOUT_MAX 86400000
#define STARTING_MS 50 /* no event reports that the command has read its input, so that is polled */

struct asked {
	STAILQ_ENTRY(asked) entry;
	struct clusterd_service_request *request;
};

struct server {
	struct context *context;
	struct clusterd_client *client;
	struct clusterd_service *service;
	STAILQ_HEAD(asked_list, asked) asked; /* that the command has */
	struct asked_list waiting;
	msec reply_timeout; /* 0: none, and no request waits */
	msec reply_by;
	bool starting;  /* the command has not read any input yet */
	size_t written; /* bytes, since it was started */
	struct buffer to_child;
	struct buffer from_child;
	struct producer child;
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
	if (memchr(data, '\n', size) != NULL) {
		clusterd_service_refuse(request, "a request must be a single line");
		return;
	}
	struct asked *asked = mem_zero(sizeof *asked);
	asked->request = request;
	STAILQ_INSERT_TAIL(&server->waiting, asked, entry);
}

static bool awaits_reply(const struct server *server)
{
	return server->reply_timeout != 0 && !STAILQ_EMPTY(&server->asked);
}

static void refuse_first(struct asked_list *list, const char *reason)
{
	struct asked *asked = STAILQ_FIRST(list);
	STAILQ_REMOVE_HEAD(list, entry);
	clusterd_service_refuse(asked->request, reason);
	mem_free(asked);
}

static void pass_requests(struct server *server)
{
	struct asked *asked;
	size_t size;
	while (!awaits_reply(server) && (asked = STAILQ_FIRST(&server->waiting)) != NULL) {
		if (server->reply_timeout != 0 && !clusterd_service_request_is_wanted(asked->request)) {
			refuse_first(&server->waiting, "the caller has left");
			continue;
		}
		const char *data = clusterd_service_request_data(asked->request, &size);
		STAILQ_REMOVE_HEAD(&server->waiting, entry);
		STAILQ_INSERT_TAIL(&server->asked, asked, entry);
		buffer_append(&server->to_child, data, size);
		buffer_append_char(&server->to_child, '\n');
		server->reply_by = timers_now() + server->reply_timeout;
	}
}

static void told(void *context, const struct clusterd_error *error)
{
	struct server *server = context;
	if (error == NULL && !server->name.was_listed) {
		fprintf(stderr, "announced at %s\n", clusterd_service_address(server->service));
		if (clusterd_service_warning(server->service) != NULL)
			print_error("warning: %s; use --reachable", clusterd_service_warning(server->service));
	}
	listed_name_update(&server->name, error);
}

static void answer(struct server *server, struct slice line)
{
	struct asked *asked = STAILQ_FIRST(&server->asked);
	if (asked == NULL) {
		fprintf(stderr, "clusterctl: ignoring an output line with no pending request: %.*s\n",
		        line.size < 100 ? (int)line.size : 100, line.data);
		return;
	}
	clusterd_service_answer(asked->request, line.data, line.size);
	STAILQ_REMOVE_HEAD(&server->asked, entry);
	mem_free(asked);
}

/* --- the command --------------------------------------------------------------------------------------------------- */

static void start_child(struct server *server)
{
	server->starting = true;
	server->written = 0;
	if (producer_start(&server->child))
		return;
	print_error("cannot start a process: %s", strerror(errno));
	server->over = true;
}

static void write_to_child(struct server *server)
{
	ssize_t written = write(server->child.input, server->to_child.data, server->to_child.size);
	if (written <= 0)
		return;
	buffer_consume(&server->to_child, (size_t)written);
	server->written += (size_t)written;
}

static void read_from_child(struct server *server)
{
	struct buffer *input = &server->from_child;
	ssize_t got = read(server->child.output, buffer_reserve(input, READ_SIZE), READ_SIZE);
	const char *newline;
	if (got < 0 && errno == EINTR)
		return;
	if (got <= 0 || input->size > ANSWER_MAX) {
		server->fault = got <= 0 ? "has exited, was killed, or has closed its output" : "has written too long a reply";
		server->over = true;
		return;
	}
	input->size += (size_t)got;
	while (input->size != 0 && (newline = memchr(input->data, '\n', input->size)) != NULL) {
		size_t size = (size_t)(newline - input->data);
		answer(server, (struct slice){input->data, size});
		buffer_consume(input, size + 1);
	}
}

/* A late reply would go to the next caller, so the command cannot be used again. */
static void restart_child(struct server *server)
{
	print_error("%s did not reply within --reply-timeout; restarting it", server->child.command[0]);
	refuse_first(&server->asked, "the service's program did not reply in time, and was restarted");
	producer_kill(&server->child);
	producer_finish_service(&server->child, 0, true);
	buffer_clear(&server->to_child);
	buffer_clear(&server->from_child);
	start_child(server);
}

/* The time that the command needs to start does not count, because each restart would need it again. */
static void check_reply_time(struct server *server)
{
	int unread = 0;
	if (server->starting && ioctl(server->child.input, FIONREAD, &unread) == 0 && (size_t)unread < server->written) {
		server->starting = false;
		server->reply_by = timers_now() + server->reply_timeout;
	}
	if (timers_now() < server->reply_by)
		return;
	if (server->starting) {
		print_error("%s has not read its first request yet; waiting for it to start", server->child.command[0]);
		server->reply_by = MSEC_NEVER;
	} else {
		restart_child(server);
	}
}

static int poll_timeout(const struct server *server)
{
	int timeout = clusterd_client_timeout_ms(server->client);
	msec now = timers_now();
	msec until = server->stop_by;
	if (awaits_reply(server))
		until = msec_earlier(until, server->starting ? now + STARTING_MS : server->reply_by);
	if (until == MSEC_NEVER || (timeout >= 0 && timeout < until - now))
		return timeout;
	return until > now ? (int)(until - now) : 0;
}

static void withdraw(struct server *server)
{
	struct clusterd_error failure;
	if (clusterd_service_withdraw(server->service, withdrawal_timeout_of(server->context), &failure) != 0)
		warn_not_withdrawn(server->name.text, &failure);
}

/* The command gets no signal yet, because it must answer the requests in progress. */
static void begin_stop(struct server *server)
{
	service_begin_stop(server->service);
	withdraw(server);
	server->stop_by = timers_now() + server->child.grace;
}

static bool has_stopped(const struct server *server)
{
	if (server->stop_by == MSEC_NEVER)
		return false;
	if (server->child.guard == 0 || (STAILQ_EMPTY(&server->asked) && !service_is_busy(server->service)))
		return true;
	if (timers_now() < server->stop_by)
		return false;
	print_error("warning: %s has not answered every request within --grace", server->child.command[0]);
	return true;
}

static void serve(struct server *server)
{
	while (!server->over && !has_stopped(server)) {
		struct pollfd waits[4] = {{clusterd_client_descriptor(server->client), POLLIN, 0},
		                          {server->child.guard != 0 ? server->child.output : -1, POLLIN, 0},
		                          {server->stop_by == MSEC_NEVER ? server->interrupt : -1, POLLIN, 0},
		                          {server->to_child.size != 0 ? server->child.input : -1, POLLOUT, 0}};
		poll(waits, 4, poll_timeout(server));
		clusterd_client_dispatch(server->client);
		if (waits[1].revents != 0)
			read_from_child(server);
		if (waits[2].revents != 0)
			begin_stop(server);
		if (server->stop_by == MSEC_NEVER && !listed_name_check(&server->name, server->client, &server->error))
			server->over = true;
		if (!server->over && server->name.was_listed && server->child.guard == 0 && server->stop_by == MSEC_NEVER)
			start_child(server);
		if (!server->over && awaits_reply(server))
			check_reply_time(server);
		if (!server->over && server->child.guard != 0)
			pass_requests(server);
		if (!server->over && server->to_child.size != 0)
			write_to_child(server);
		server->over = server->over || client_is_denied(server->context->client, &server->error);
	}
}

static int finish(struct server *server)
{
	withdraw(server);
	while (!STAILQ_EMPTY(&server->waiting))
		refuse_first(&server->waiting, "the service has stopped, and did not execute the request");
	clusterd_service_destroy(server->service);
	msec left = server->stop_by != MSEC_NEVER ? server->stop_by - timers_now() : server->child.grace;
	/* What a crashed command has left behind must not keep a supervisor from restarting the service. */
	bool awaits_rest = server->fault == NULL || server->stop_by != MSEC_NEVER;
	int code = server->child.guard != 0 ? producer_finish_service(&server->child, left, awaits_rest) : EXIT_FAILED;
	int interrupted = interrupt_close(server->interrupt);
	while (!STAILQ_EMPTY(&server->asked)) {
		struct asked *asked = STAILQ_FIRST(&server->asked);
		STAILQ_REMOVE_HEAD(&server->asked, entry);
		mem_free(asked);
	}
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
	STAILQ_INIT(&server.asked);
	STAILQ_INIT(&server.waiting);
	if (arguments->rest_count == 0) {
		fprintf(stderr, "clusterctl: expected a command after \"--\"\n");
		return EXIT_USAGE;
	}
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
	/* An isolated task, which has no socket, may announce only for its own allocation. */
	options.allocation = getenv("CLUSTERD_SOCKET") == NULL ? client_own_allocation() : 0;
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
