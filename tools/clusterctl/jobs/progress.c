#include "ask.h"
#include "files.h"
#include "workflows/step_warnings.h"
#include "workflows/show_values.h"
#include "safe_streams.h"
#include "interrupt.h"

#include "base/memory.h"
#include "base/name_map.h"
#include "client/request.h"
#include "queries/workflows.h"
#include "workflows/recreate.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

/* Live progress on a terminal: a line for each running call, or a bar where a process is called many times. It is drawn over
 * itself on stderr and gone at the end, so that stdout holds the result alone. */

#define REDRAW_MS 200
#define BAR_WIDTH 24
#define BAR_FROM 6 /* calls of one process: fewer get a line each */
#define LINES_MAX 15
#define FIRST_CHECK_MS 2000 /* for calls that no node can run; the interval then doubles */
#define LAST_CHECK_MS 64000

struct screen {
	unsigned lines; /* drawn, to be drawn over */
	bool colour;
};

static void screen_clear(struct screen *screen)
{
	for (; screen->lines > 0; screen->lines--)
		safe_streams_control("\033[1A\033[2K");
}

static void draw_process(struct screen *screen, const long long *counts, const char *process)
{
	long long total = counts[0];
	long long done = counts[1];
	fprintf(stderr, "  %-20s ", process);
	if (total >= BAR_FROM) {
		int filled = (int)(done * BAR_WIDTH / total);
		safe_streams_control(screen->colour ? "\033[32m" : "");
		for (int i = 0; i < BAR_WIDTH; i++)
			fputs(i < filled ? "█" : "░", stderr);
		safe_streams_control(screen->colour ? "\033[0m" : "");
		fprintf(stderr, " %lld/%lld", done, total);
	} else {
		bool has_ended = done + counts[4] + counts[6] == total;
		fputs(done == total ? "done" : has_ended ? "ended" : counts[2] > 0 ? "running" : "waiting", stderr);
		if (total > 1)
			fprintf(stderr, " (%lld of %lld done)", done, total);
	}
	if (counts[5] > 0)
		fprintf(stderr, ", %lld reused", counts[5]);
	if (counts[3] > 0)
		fprintf(stderr, ", %lld waiting to retry", counts[3]);
	if (counts[4] > 0)
		fprintf(stderr, ", %lld failed", counts[4]);
	if (counts[6] > 0)
		fprintf(stderr, ", %lld cancelled", counts[6]);
	fputs("\n", stderr);
	screen->lines++;
}

static void draw(struct context *context, struct screen *screen, uint64_t id)
{
	struct reply reply;
	if (try_ask(context, SQL(CALL_PROGRESS, DECIMAL(id)), &reply) != 0)
		return;
	screen_clear(screen);
	fprintf(stderr, "workflow %" PRIu64 "\n", id);
	screen->lines++;
	JSON_EACH (row, reply.payload) {
		struct buffer process = BUFFER_EMPTY;
		long long counts[7];
		if (screen->lines >= LINES_MAX)
			break;
		for (size_t i = 0; i < 7; i++)
			counts[i] = json_number(json_at(row, i + 1));
		draw_process(screen, counts, json_text(json_at(row, 0), &process));
		buffer_finish(&process);
	}
	reply_finish(&reply);
}

static int ask_end(struct context *context, uint64_t id, msec timeout, struct reply *ret_reply)
{
	return try_ask_within(context, timeout, REQUEST(wait, Wait, .instance = id), ret_reply);
}

/* Returns the code of the reason why a call cannot start, or NULL. A lack of room counts only if `is_idle` says that no
 * step of the workflow is running, because it is normal for the steps of one workflow to wait for each other. */
static const char *why_cannot_start(struct slice call, bool is_idle)
{
	static const char *const reasons[] = {"no_node", "no_sandbox", "no_worker", "secret_missing", "secret_unreadable", "paused"};
	for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
		if (json_is(json_get(call, "reason"), reasons[i]) || json_is(json_get(call, "cause"), reasons[i]))
			return reasons[i];
	}
	bool lacks_room = json_is(json_get(call, "reason"), "capacity") || json_is(json_get(call, "cause"), "capacity");
	return lacks_room && is_idle ? "capacity" : NULL;
}

static void print_writers(struct context *context, struct screen *screen, uint64_t id, struct name_map *warned)
{
	struct buffer key = BUFFER_EMPTY;
	struct reply reply;
	if (client_ask(context->client, REQUEST(read_logs, ReadLogs, .instance = id, .only_waits = true), SLICE(""), &reply,
	               &(struct error){0}) != 0)
		return;
	JSON_EACH (item, json_get(reply.payload, "items")) {
		buffer_clear(&key);
		buffer_format(&key, "writer %.*s", SLICE_ARGS(json_get(item, "process")));
		if (name_map_get(warned, buffer_slice(&key)) != NULL)
			continue;
		const char *line = json_keep(&warned->arena, json_get(item, "text"));
		name_map_add(warned, buffer_slice(&key), warned);
		screen_clear(screen);
		print_error("%s (call %lld)%s", json_keep(&warned->arena, json_get(item, "process")),
		            json_get_number(item, "ref"), strchr(line, ':'));
	}
	buffer_finish(&key);
	reply_finish(&reply);
}

/* A step that waits for a background process which never ends would otherwise look slow until its timeout. Returns whether
 * the instance is known not to have finished. */
static bool tell_of_writers(struct context *context, struct screen *screen, uint64_t id, struct name_map *warned)
{
	struct slice row;
	client_set_timeout(context->client, FIRST_CHECK_MS);
	bool is_unfinished = try_row(context, SQL(UNFINISHED_INSTANCE_IS_BUSY, DECIMAL(id)), &row) == 0 && row.size != 0;
	if (is_unfinished && json_number(json_at(row, 0)) != 0)
		print_writers(context, screen, id, warned);
	client_set_timeout(context->client, context->timeout);
	return is_unfinished;
}

/* Such a wait must not look like a slow step. `warned` has the pairs of a reason and a process that were printed. */
static void warn_of_waits(struct context *context, struct screen *screen, uint64_t id, struct name_map *warned)
{
	struct buffer message = BUFFER_EMPTY;
	struct reply reply;
	client_set_timeout(context->client, FIRST_CHECK_MS);
	int code = client_ask(context->client, REQUEST(explain_instance, ExplainInstance, .instance = id), SLICE(""), &reply,
	                      &(struct error){0});
	struct slice running;
	bool is_idle = code == 0 && try_row(context, SQL(ANY_RUNNING_STEP, DECIMAL(id)), &running) == 0 && running.size == 0;
	client_set_timeout(context->client, context->timeout);
	if (code != 0)
		return;
	JSON_EACH (call, json_get(reply.payload, "calls")) {
		const char *reason = why_cannot_start(call, is_idle);
		if (reason == NULL)
			continue;
		buffer_clear(&message);
		buffer_format(&message, "%s %.*s", reason, SLICE_ARGS(json_get(call, "process")));
		if (!name_map_add(warned, buffer_slice(&message), warned))
			continue;
		const char *process = json_keep(&warned->arena, json_get(call, "process"));
		screen_clear(screen);
		fprintf(stderr, "clusterctl: warning: workflow %" PRIu64 " is waiting: %s%s%s\n", id,
		        json_get_text(call, "message", &message), process[0] != '\0' ? "; the step is " : "", process);
	}
	buffer_finish(&message);
	reply_finish(&reply);
}

/* Each request for the end is short, so that a wait for writers shows at once. It gets more time if the instance may have
 * finished, because its result may be slow to arrive. */
static int wait_quietly(struct context *context, uint64_t id, msec deadline, struct name_map *warned, struct reply *ret_reply)
{
	msec interval = FIRST_CHECK_MS, check_in = FIRST_CHECK_MS;
	for (msec patience = FIRST_CHECK_MS; deadline - client_clock(context->client) > patience + 2 * FIRST_CHECK_MS;) {
		int code = ask_end(context, id, patience, ret_reply);
		if (code != ERR_TIMEOUT && code != ERR_BUSY && code != ERR_CLOSED && code != ERR_NOT_LEADER)
			return code;
		client_leave(context->client);
		if (code != ERR_TIMEOUT)
			break;
		if ((check_in -= patience) <= 0) {
			warn_of_waits(context, &(struct screen){0}, id, warned);
			check_in = interval = msec_earlier(2 * interval, LAST_CHECK_MS);
		}
		bool is_unfinished = tell_of_writers(context, &(struct screen){0}, id, warned);
		patience = is_unfinished ? FIRST_CHECK_MS : msec_earlier(2 * patience, LAST_CHECK_MS);
	}
	msec left = deadline - client_clock(context->client);
	return ask_end(context, id, deadline == MSEC_NEVER ? MSEC_NEVER : left > 0 ? left : 1, ret_reply);
}

static int wait_with_progress(struct context *context, uint64_t id, msec deadline, struct name_map *warned, struct reply *ret_reply)
{
	struct screen screen = {.colour = output_colour(stderr)};
	msec served = client_clock(context->client);
	msec check_at = served + FIRST_CHECK_MS;
	msec way = 0; /* so long the last answer was in coming: the end is given as much, or it would never come in time */
	int code;
	for (;;) {
		code = ask_end(context, id, REDRAW_MS + way, ret_reply);
		msec now = client_clock(context->client);
		bool serves = code == ERR_TIMEOUT || code == ERR_BUSY;
		if (serves)
			served = now;
		msec until = deadline != MSEC_NEVER ? deadline : served + CLIENT_PATIENCE_MS;
		if ((!serves && code != ERR_CLOSED && code != ERR_NOT_LEADER) || now >= until)
			break;
		client_leave(context->client);
		if (serves)
			draw(context, &screen, id);
		way = client_clock(context->client) - now;
		if (serves && now >= check_at) {
			warn_of_waits(context, &screen, id, warned);
			tell_of_writers(context, &screen, id, warned);
			check_at = now + FIRST_CHECK_MS;
		}
	}
	screen_clear(&screen);
	return code;
}

static int print_end(struct context *context, uint64_t id, const struct reply *reply)
{
	const Clusterd__Wire__Finished *finished = reply->response->finished;
	if (reply->response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_FINISHED)
		return EXIT_FAILED;
	if (strcmp(finished->state, "completed") == 0) {
		struct slice result = reply->payload;
		if (decode_result(context, &result, &(bool){}) != 0)
			return report(context);
		output_json(result, stdout);
		return EXIT_DONE;
	}
	bool says_more = strcmp(finished->error, finished->state) != 0;
	fprintf(stderr, "clusterctl: workflow %" PRIu64 " %s%s%s%s\n", id, strcmp(finished->state, "failed") == 0 ? "" : "is ",
	        finished->state, says_more ? ": " : "", says_more ? finished->error : "");
	if (says_more)
		print_failed_items(context, id, stderr);
	if (strcmp(finished->state, "failed") == 0)
		print_recreate_hint(context, id, stderr);
	fprintf(stderr, "See: clusterctl workflow history %" PRIu64 "\n", id);
	return EXIT_FAILED;
}

int await_end(struct context *context, uint64_t id)
{
	struct reply reply;
	interrupt_say("%sclusterctl: workflow %" PRIu64 " continues in the background\nSee: clusterctl workflow wait %" PRIu64 "\n",
	              isatty(STDERR_FILENO) ? "\n" : "", id, id);
	msec timeout = context->timeout_given ? context->timeout : MSEC_NEVER;
	msec deadline = timeout == MSEC_NEVER ? MSEC_NEVER : loop_now(client_loop(context->client)) + timeout;
	struct name_map warned = {0};
	int code = isatty(STDERR_FILENO) ? wait_with_progress(context, id, deadline, &warned, &reply)
	                                 : wait_quietly(context, id, deadline, &warned, &reply);
	name_map_finish(&warned);
	if (code == 0) {
		const struct command_line *command = context->arguments->command;
		bool has_started = command->run == run_run || command->run == run_start;
		context->joined_instance = has_started ? 0 : id;
		code = print_end(context, id, &reply);
		reply_finish(&reply);
		step_warnings_print(context, id);
		return code;
	}
	int exit_code = code == ERR_TIMEOUT ? EXIT_TIME : report(context);
	if (request_may_pass(code)) {
		fprintf(stderr, "clusterctl: workflow %" PRIu64 " did not finish before the timeout; it continues in the background\n", id);
		fprintf(stderr, "See: clusterctl workflow wait %" PRIu64 "\n", id);
	}
	return exit_code;
}
