#include "command.h"
#include "input.h"
#include "interrupt.h"
#include "listed_name.h"
#include "listen_options.h"
#include "safe_streams.h"

#include "base/duration.h"
#include "base/memory.h"
#include "client/clusterd_streams.h"
#include "client/own_allocation.h"
#include "client/timers.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/queue.h>
#include <sys/wait.h>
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
	int child_in;
	int child_out;
	int interrupt;
	pid_t child;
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
	if (!listed_name_update(&server->name, error, &server->error))
		server->over = true;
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

static bool start_child(struct server *server, const char *const *argv)
{
	int in[2];
	int out[2];
	pid_t parent = getpid();
	if (pipe2(in, O_CLOEXEC) != 0 || pipe2(out, O_CLOEXEC) != 0)
		return false;
	server->child = fork();
	if (server->child >= 0 && server->reply_timeout != 0)
		setpgid(server->child, 0); /* in both processes; a restart also ends what the command has started */
	if (server->child == 0) {
		dup2(in[0], STDIN_FILENO);
		dup2(out[1], STDOUT_FILENO);
		signal(SIGPIPE, SIG_DFL);
		interrupt_allow();
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (getppid() != parent)
			_exit(1);
		execvp(argv[0], (char *const *)(uintptr_t)argv);
		fprintf(stderr, "clusterctl: cannot run %s: %s\n", argv[0], strerror(errno));
		_exit(127);
	}
	close(in[0]);
	close(out[1]);
	server->starting = true;
	server->written = 0;
	server->child_in = in[1];
	server->child_out = out[0];
	fcntl(server->child_in, F_SETFL, O_NONBLOCK);
	return server->child > 0;
}

static void write_to_child(struct server *server)
{
	ssize_t written = write(server->child_in, server->to_child.data, server->to_child.size);
	if (written <= 0)
		return;
	buffer_consume(&server->to_child, (size_t)written);
	server->written += (size_t)written;
}

static void read_from_child(struct server *server)
{
	struct buffer *input = &server->from_child;
	ssize_t got = read(server->child_out, buffer_reserve(input, READ_SIZE), READ_SIZE);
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

static int end_child(struct server *server, int signal_number)
{
	int status = 0;
	if (server->child <= 0)
		return EXIT_FAILED;
	close(server->child_in);
	close(server->child_out);
	kill(server->reply_timeout != 0 ? -server->child : server->child, signal_number);
	while (waitpid(server->child, &status, 0) < 0 && errno == EINTR)
		;
	server->child = 0;
	return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_FAILED;
}

/* A late reply would go to the next caller, so the command cannot be used again. */
static void restart_child(struct server *server, const char *const *argv)
{
	print_error("%s did not reply within --reply-timeout; restarting it", argv[0]);
	refuse_first(&server->asked, "the service's program did not reply in time, and was restarted");
	end_child(server, SIGKILL);
	buffer_clear(&server->to_child);
	buffer_clear(&server->from_child);
	if (start_child(server, argv))
		return;
	print_error("cannot start a process: %s", strerror(errno));
	server->over = true;
}

/* The time that the command needs to start does not count, because each restart would need it again. */
static void check_reply_time(struct server *server, const char *const *argv)
{
	int unread = 0;
	if (server->starting && ioctl(server->child_in, FIONREAD, &unread) == 0 && (size_t)unread < server->written) {
		server->starting = false;
		server->reply_by = timers_now() + server->reply_timeout;
	}
	if (timers_now() < server->reply_by)
		return;
	if (server->starting) {
		print_error("%s has not read its first request yet; waiting for it to start", argv[0]);
		server->reply_by = MSEC_NEVER;
	} else {
		restart_child(server, argv);
	}
}

static int poll_timeout(const struct server *server)
{
	int timeout = clusterd_client_timeout_ms(server->client);
	msec left = server->starting ? STARTING_MS : server->reply_by - timers_now();
	if (!awaits_reply(server) || (timeout >= 0 && timeout < left))
		return timeout;
	return left > 0 ? (int)left : 0;
}

static void serve(struct server *server, const char *const *argv)
{
	while (!server->over) {
		struct pollfd waits[4] = {{clusterd_client_descriptor(server->client), POLLIN, 0},
		                          {server->child_out, POLLIN, 0},
		                          {server->interrupt, POLLIN, 0},
		                          {server->to_child.size != 0 ? server->child_in : -1, POLLOUT, 0}};
		poll(waits, 4, poll_timeout(server));
		clusterd_client_dispatch(server->client);
		if (waits[1].revents != 0)
			read_from_child(server);
		if (!server->over && awaits_reply(server))
			check_reply_time(server, argv);
		pass_requests(server);
		if (server->to_child.size != 0)
			write_to_child(server);
		server->over = server->over || waits[2].revents != 0 ||
		               client_is_denied(server->context->client, &server->error);
	}
}

int run_service_announce(struct context *context, const struct arguments *arguments)
{
	struct clusterd_service_options options = CLUSTERD_SERVICE_OPTIONS;
	struct server server = {.context = context, .name.text = arguments->values[0]};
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
	int code = listen_options_read(context, arguments, &options.listen);
	if (code != 0)
		return code;
	signal(SIGPIPE, SIG_IGN);
	server.client = client_library(context->client);
	options.topic = arguments->values[0];
	options.schema = flag_value(arguments, "--schema");
	options.advertise = flag_value(arguments, "--advertise");
	/* An isolated task, which has no socket, may announce only for its own allocation. */
	options.allocation = getenv("CLUSTERD_SOCKET") == NULL ? client_own_allocation() : 0;
	options.called = called;
	options.told = told;
	options.context = &server;
	if (clusterd_service_announce(server.client, &options, &server.service, &server.error) != 0)
		return report_failure(context, &server.error);
	server.interrupt = interrupt_open();
	if (!start_child(&server, arguments->rest)) {
		fprintf(stderr, "clusterctl: cannot start a process: %s\n", strerror(errno));
		return EXIT_FAILED;
	}
	serve(&server, arguments->rest);
	struct clusterd_error failure;
	if (clusterd_service_withdraw(server.service, withdrawal_timeout_of(context), &failure) != 0)
		warn_not_withdrawn(options.topic, &failure);
	clusterd_service_destroy(server.service);
	code = end_child(&server, SIGTERM);
	STAILQ_CONCAT(&server.asked, &server.waiting);
	int interrupted = interrupt_close(server.interrupt);
	while (!STAILQ_EMPTY(&server.asked)) {
		struct asked *asked = STAILQ_FIRST(&server.asked);
		STAILQ_REMOVE_HEAD(&server.asked, entry);
		mem_free(asked);
	}
	buffer_finish(&server.to_child);
	buffer_finish(&server.from_child);
	if (interrupted != 0)
		return interrupted;
	if (server.fault != NULL)
		print_error("the service ends, because %s %s", arguments->rest[0], server.fault);
	return server.error.code != 0 ? report_failure(context, &server.error) : code;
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
