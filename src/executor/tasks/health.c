/* Looks again and again whether a task is well: a command, a connection, or a question over HTTP. */
#include "executor/tasks/allocations_internal.h"

#include "base/memory.h"
#include "executor/calls/output.h"
#include "executor/calls/piped.h"
#include "process/launch.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define ANSWER_SIZE 2048   /* bytes of an HTTP answer that are looked at */
#define COMPLAINTS_MAX 200 /* bytes of what a command says */

struct health {
	struct loop *loop;
	struct task *task;
	const Clusterd__Wire__TaskCheck *check;
	const struct health_hosts *hosts;
	struct health_hosts own; /* of a task in a cluster network */
	size_t host;             /* the one that is tried now, and first in the next check */
	size_t tried;            /* how many this check has tried */
	struct health_handler handler;
	msec since;
	struct loop_timer *timer; /* the next look, or the end of patience with this one */
	bool looking;
	bool known;
	uint32_t failures; /* in a row */
	struct buffer cause; /* of the last failure; empty while it is healthy */
	/* One look. */
	struct piped *command;
	bool late;      /* the command was killed for it */
	int connection; /* −1: none */
	struct loop_watch *watch;
	int first_failure;
	bool connected;
	size_t answer_size;
	char answer[ANSWER_SIZE + 1];
};

static void clean_up(struct health *health)
{
	loop_watch_destroy(health->watch);
	health->watch = NULL;
	if (health->connection >= 0)
		close(health->connection);
	health->connection = -1;
	piped_destroy(health->command);
	health->command = NULL;
}

static struct address target(const struct health *health)
{
	struct address address = health->hosts->all[health->host];
	address_set_port(&address, (uint16_t)health->check->private_port);
	return address;
}

static void format_target(const struct health *health, char ret_text[ADDRESS_TEXT_SIZE])
{
	const struct address address = target(health);
	address_format(&address, ret_text);
}

/* What was looked at, for people. */
static void describe(const struct health *health, struct buffer *out)
{
	const Clusterd__Wire__TaskCheck *check = health->check;
	char address[ADDRESS_TEXT_SIZE];
	format_target(health, address);
	if (check->kind == JOB_CHECK_HTTP)
		buffer_format(out, "GET http://%s%.*s", address, SLICE_ARGS(to_slice(check->path)));
	else if (check->kind == JOB_CHECK_TCP)
		buffer_format(out, "connecting to %s", address);
	else
		buffer_format(out, "%.*s", SLICE_ARGS(to_slice(check->exec[0])));
}

/* `cause` is empty if it is healthy. */
static void set_healthy(struct health *health, struct slice cause)
{
	bool healthy = cause.size == 0;
	bool changed = !health->known || !slice_equal(buffer_slice(&health->cause), cause);
	buffer_clear(&health->cause);
	buffer_append_slice(&health->cause, cause);
	health->known = true;
	if (changed)
		health->handler.changed(health->task, healthy);
}

/* The next one follows. Where the machine gave nothing to look with that is all: it says nothing of the task. */
static void end_look(struct health *health)
{
	clean_up(health);
	health->looking = false;
	loop_timer_set(health->timer, loop_now(health->loop) + (msec)health->check->interval_ms);
}

static void succeed(struct health *health)
{
	end_look(health);
	health->failures = 0;
	set_healthy(health, SLICE(""));
}

static void fail(struct health *health, const char *why)
{
	struct buffer text = BUFFER_EMPTY;
	end_look(health);
	if (loop_now(health->loop) < health->since + (msec)health->check->grace_ms)
		return; /* it may still be starting */
	describe(health, &text);
	buffer_append_string(&text, ": ");
	mask_text(secret_values_mask(health->task->secrets), slice_of(why), &text); /* one may be newer than the command */
	if (health->handler.unwell == NULL) {
		health->failures += health->failures < health->check->failures;
		if (health->failures == health->check->failures)
			set_healthy(health, buffer_slice(&text));
	} else if (health->check->no_restart || ++health->failures < health->check->failures) {
		set_healthy(health, buffer_slice(&text));
	} else {
		loop_timer_set(health->timer, MSEC_NEVER);
		health->handler.unwell(health->task, buffer_string(&text));
	}
	buffer_finish(&text);
}

/* ---- A command ---- */

static void on_printed(void *context, struct buffer *input)
{
	(void)context;
	buffer_consume(input, input->size);
}

static void on_ended(void *context, const struct runner_exit *how)
{
	struct health *health = context;
	struct buffer text = BUFFER_EMPTY;
	if (!health->late && !how->not_started && how->code == 0) {
		succeed(health);
		return;
	}
	if (how->refused) {
		end_look(health);
		return;
	}
	if (health->late)
		buffer_format(&text, "timed out after %lld ms", (long long)health->check->timeout_ms);
	else
		output_exit(&text, how, piped_complaints(health->command));
	fail(health, buffer_string(&text));
	buffer_finish(&text);
}

static void look_by_command(struct health *health)
{
	static const struct piped_handler handler = {.printed = on_printed, .ended = on_ended};
	const Clusterd__Wire__TaskCheck *check = health->check;
	struct arena arena = {0};
	struct error error;
	char *work = mem_format("%s/work", health->task->directory);
	struct child_options options = {.argv = task_words(check->exec, check->n_exec, &arena), .directory = work};
	task_isolate_check(health->task, &options, &arena);
	options.no_core_dumps = health->task->secrets != NULL;
	health->late = false;
	int code = piped_start(health->loop, health->task->allocations->runners, &options, COMPLAINTS_MAX, &handler, health,
	                       &health->command, &error);
	if (code == 0) {
		piped_mask(health->command, secret_values_mask(health->task->secrets), false);
		piped_finish(health->command);
	}
	arena_finish(&arena);
	mem_free(work);
	if (code == ERR_BUSY)
		end_look(health);
	else if (code != 0)
		fail(health, error.text);
}

/* ---- A connection ---- */

/* The first line of a body in plain text, in which a server says what is wrong. It has no data if more of the answer is
 * needed. A line that does not fit is left out, since part of a secret would not be masked. */
static struct slice explanation(const struct health *health, bool complete)
{
	const char *body = strstr(health->answer, "\r\n\r\n");
	const char *type = strcasestr(health->answer, "\nContent-Type: text/plain");
	const char *chunked = strcasestr(health->answer, "\nTransfer-Encoding: chunked");
	if (body != NULL && (type == NULL || type > body))
		return SLICE("");
	const char *start = body != NULL && chunked != NULL && chunked < body ? strchr(body + 4, '\n')
	                    : body != NULL                                    ? body + 3
	                                                                      : NULL;
	size_t size = start != NULL ? strcspn(++start, "\r\n") : 0;
	if (start != NULL && (start[size] != '\0' || (complete && health->answer_size < ANSWER_SIZE)))
		return (struct slice){start, size};
	return complete ? SLICE("") : (struct slice){0};
}

/* "HTTP/1.1 204 …": 200 to 399 is well. `complete`: no more of the answer will be read. */
static void judge_answer(struct health *health, bool complete)
{
	int status;
	health->answer[health->answer_size] = '\0';
	struct slice said = explanation(health, complete);
	if (sscanf(health->answer, "HTTP/%*d.%*d %d", &status) != 1) {
		fail(health, "the response is not HTTP");
	} else if (status >= 200 && status <= 399) {
		succeed(health);
	} else if (said.data != NULL) {
		char *text = mem_format("status %d%s%.*s", status, said.size != 0 ? ": " : "", SLICE_ARGS(said));
		fail(health, text);
		mem_free(text);
	}
}

static bool has_status(const struct health *health)
{
	return memchr(health->answer, '\n', health->answer_size) != NULL;
}

static void take_answer(struct health *health)
{
	size_t room = ANSWER_SIZE - health->answer_size;
	ssize_t size = recv(health->connection, health->answer + health->answer_size, room, MSG_DONTWAIT);
	if (size < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (size < 0 && !has_status(health)) {
		fail(health, strerror(errno));
		return;
	}
	health->answer_size += size > 0 ? (size_t)size : 0;
	bool complete = size <= 0 || health->answer_size == ANSWER_SIZE;
	if (complete || has_status(health))
		judge_answer(health, complete);
}

static void ask(struct health *health)
{
	struct buffer request = BUFFER_EMPTY;
	char address[ADDRESS_TEXT_SIZE];
	format_target(health, address);
	buffer_format(&request,
	              "GET %.*s HTTP/1.1\r\nHost: %s\r\nUser-Agent: clusterd\r\nConnection: close\r\n\r\n",
	              SLICE_ARGS(to_slice(health->check->path)), address);
	ssize_t size = send(health->connection, request.data, request.size, MSG_NOSIGNAL | MSG_DONTWAIT);
	bool sent = size == (ssize_t)request.size;
	buffer_finish(&request);
	if (!sent)
		fail(health, size < 0 ? strerror(errno) : "cannot send the whole request");
	else
		loop_watch_set(health->watch, true, false);
}

static void look_by_connection(struct health *health);

/* The task may listen on another address. If it listens on none, the failure of the first one is reported. */
static void try_next_host(struct health *health, int failure)
{
	if (health->tried == 0)
		health->first_failure = failure;
	clean_up(health);
	health->host = (health->host + 1) % health->hosts->count;
	if (++health->tried < health->hosts->count)
		look_by_connection(health);
	else
		fail(health, strerror(health->first_failure));
}

static void on_connection(void *context, bool readable, bool writable)
{
	struct health *health = context;
	int failure = 0;
	socklen_t size = sizeof failure;
	(void)writable;
	if (health->connected) {
		if (readable)
			take_answer(health);
		return;
	}
	health->connected = true;
	getsockopt(health->connection, SOL_SOCKET, SO_ERROR, &failure, &size);
	if (failure != 0)
		try_next_host(health, failure);
	else if (health->check->kind == JOB_CHECK_TCP)
		succeed(health);
	else
		ask(health);
}

static void look_by_connection(struct health *health)
{
	health->connected = false;
	health->answer_size = 0;
	if (task_is_isolated(health->task) && task_in_cluster_network(health->task->order)) {
		health->connection = task_network_socket(health->task, &health->own.all[0]);
		health->own.count = 1;
		health->hosts = &health->own;
	} else {
		health->connection = socket(target(health).any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK,
		                            0);
	}
	const struct address address = target(health);
	if (health->connection < 0 ||
	    (connect(health->connection, &address.any, address.size) != 0 && errno != EINPROGRESS)) {
		if (launch_error(errno) == ERR_BUSY)
			end_look(health);
		else
			try_next_host(health, errno);
		return;
	}
	health->watch = loop_watch_create(health->loop, health->connection, on_connection, health);
	loop_watch_set(health->watch, false, true);
}

/* ---- Time ---- */

static void on_timer(void *context)
{
	struct health *health = context;
	char text[64];
	if (!health->looking) {
		health->looking = true;
		health->tried = 0;
		loop_timer_set(health->timer, loop_now(health->loop) + (msec)health->check->timeout_ms);
		if (health->check->kind == JOB_CHECK_EXEC)
			look_by_command(health);
		else
			look_by_connection(health);
	} else if (health->command != NULL) {
		health->late = true;
		piped_kill(health->command); /* its end follows */
	} else if (has_status(health)) {
		judge_answer(health, true);
	} else {
		snprintf(text, sizeof text, "no response within %lld ms", (long long)health->check->timeout_ms);
		fail(health, text);
	}
}

void health_find_hosts(const char *node_address, struct health_hosts *ret_hosts)
{
	struct address own[ADDRESS_CHOICES];
	struct error error;
	size_t count = 0;
	address_parse("127.0.0.1:1", &ret_hosts->all[0]);
	address_parse("[::1]:1", &ret_hosts->all[1]);
	ret_hosts->count = 2;
	if (address_resolve(node_address, false, own, &count, &error) != 0)
		return;
	for (size_t i = 0; i < count; i++) {
		if (address_try_bind(&own[i], 0, SOCK_STREAM) == 0) /* an advertised address may belong to a router */
			ret_hosts->all[ret_hosts->count++] = own[i];
	}
}

struct health *health_create(struct task *task, const Clusterd__Wire__TaskCheck *check, msec since,
                             const struct health_handler *handler)
{
	struct loop *loop = task->allocations->loop;
	if (check->kind == JOB_CHECK_NONE || (check->kind == JOB_CHECK_EXEC && check->n_exec == 0))
		return NULL;
	struct health *health = mem_zero(sizeof *health);
	health->loop = loop;
	health->hosts = &task->allocations->hosts;
	health->task = task;
	health->check = check;
	health->handler = *handler;
	health->since = since;
	health->connection = -1;
	health->timer = loop_timer_create(loop, on_timer, health);
	loop_timer_set(health->timer, loop_now(loop));
	return health;
}

void health_destroy(struct health *health)
{
	if (health == NULL)
		return;
	clean_up(health);
	loop_timer_destroy(health->timer);
	buffer_finish(&health->cause);
	mem_free(health);
}

struct slice health_cause(const struct health *health)
{
	return health != NULL ? buffer_slice(&health->cause) : SLICE("");
}
