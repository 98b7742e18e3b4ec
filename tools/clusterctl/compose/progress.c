/* Follows the services of a project until they are ready or have stopped, and prints each change of a service's state on a line. */
#include "compose.h"

#include "interrupt.h"
#include "jobs/job_query.h"

#include <stdlib.h>

#define RECOVERY_MS 60000 /* for a new service that has crashed, as many do until their database answers */

enum column {
	ID,
	SERVICE,
	TYPE,
	STATE,
	ERROR,
	ROLLOUT,
	FALLS_BACK,
	REASON,
	COUNT,
	HEALTHY,
	RUNNING,
	UNHEALTHY,
	BEGUN,
	JOB_NAME,
	STEP,
	STEP_STATE,
	STEP_REASON,
	REVISION,
	AWAITS_PROMOTION,
	HAS_STARTED,
	COLUMNS
};

enum verdict { WAITING, READY, FAILED };

struct watched {
	struct buffer shown;
	struct buffer obstacle;
	msec failed_at;
	struct compose_check check;
	msec since;         /* from when a task of this version may have run */
	uint64_t unhealthy; /* the oldest allocation that runs but is not healthy; 0: there is none */
	msec unhealthy_at;  /* when it was first seen */
	bool is_dependency; /* this command does not change it, so a failed update is no failure of the command */
	bool stops;
	bool only_starts;
	bool has_warned;
	bool is_left; /* it serves, and the rest waits for absent nodes */
};

static bool is(const char *const *row, enum column column, const char *text)
{
	return strcmp(row[column], text) == 0;
}

static enum verdict say(struct buffer *out, enum verdict verdict, const char *text, const char *reason)
{
	buffer_format(out, "%s%s", text, reason[0] != '\0' ? ": " : "");
	if (reason[0] != '\0')
		output_word(out, slice_of(reason), ' ');
	return verdict;
}

/* A task counts as unhealthy from its first failed check. That one cannot have taken longer than this version had
 * run by then, without its grace period, and the others are given as much time. */
static bool stays_unhealthy(const char *const *row, struct watched *watched, msec now)
{
	uint64_t unhealthy = strtoull(row[UNHEALTHY], NULL, 10);
	watched->since = is(row, BEGUN, "1") ? watched->since : now;
	watched->unhealthy_at = unhealthy == watched->unhealthy ? watched->unhealthy_at : now;
	watched->unhealthy = unhealthy;
	const struct compose_check *check = &watched->check;
	msec begun = watched->since + check->grace;
	msec took = watched->unhealthy_at > begun ? watched->unhealthy_at - begun : 0;
	msec round = check->interval + (took < check->timeout ? took : check->timeout);
	return unhealthy != 0 && check->retries > 0 && now > watched->unhealthy_at + check->retries * round;
}

static enum verdict judge(const char *const *row, struct watched *watched, msec now, struct buffer *out)
{
	bool serves = is(row, TYPE, "service");
	bool complete = !serves || strtol(row[HEALTHY], NULL, 10) >= strtol(row[COUNT], NULL, 10);
	if (watched->only_starts && is(row, HAS_STARTED, "1"))
		return say(out, READY, is(row, ERROR, "") ? "started" : "exited", row[ERROR]);
	if (is(row, STATE, "failed") || (is(row, STATE, "stopping") && !is(row, ERROR, "")))
		return say(out, FAILED, "failed", row[ERROR]);
	if (is(row, STATE, "completed") || is(row, STATE, "stopped"))
		return say(out, is(row, TYPE, "batch") && is(row, STATE, "stopped") ? FAILED : READY,
		           serves ? "exited" : row[STATE], "");
	if (is(row, TYPE, "periodic"))
		return say(out, READY, "scheduled", "");
	if (watched->is_dependency && is(row, ROLLOUT, "reverting"))
		return say(out, WAITING, "reverting", "");
	if (watched->is_dependency && complete && !is(row, RUNNING, "0") &&
	    (is(row, ROLLOUT, "reverted") || (is(row, ROLLOUT, "failed") && is(row, FALLS_BACK, "1"))))
		return say(out, READY, "ready, although its last update has failed", "");
	if (is(row, ROLLOUT, "reverting") || is(row, ROLLOUT, "reverted") ||
	    (is(row, ROLLOUT, "failed") && (is(row, FALLS_BACK, "1") || is(row, TYPE, "worker"))))
		return say(out, FAILED, "the update has failed", row[REASON]);
	if (is(row, ROLLOUT, "paused"))
		return say(out, READY, "its canaries wait for `clusterctl job promote`", "");
	if (is(row, ROLLOUT, "completed") && complete)
		return say(out, READY, "ready", "");
	if (stays_unhealthy(row, watched, now))
		return say(out, FAILED, "unhealthy", "its healthcheck has not passed within its retries");
	bool troubled = is(row, ROLLOUT, "failed") || is(row, ROLLOUT, "completed");
	watched->failed_at = watched->failed_at == 0 && troubled ? now : watched->failed_at;
	if (troubled && now >= watched->failed_at + RECOVERY_MS)
		return say(out, FAILED, "not ready after a minute", row[REASON]);
	if (troubled)
		return say(out, WAITING, "recovering", row[REASON]);
	return say(out, WAITING,
	           is(row, RUNNING, "0") ? ""
	           : complete            ? "running"
	                                 : "running, but not healthy yet",
	           "");
}

static enum verdict judge_step(const char *const *row, struct watched *watched, msec now, struct buffer *out)
{
	bool stops = is(row, STEP, "stop") || is(row, STEP, "remove");
	bool is_over = is(row, STATE, "") || is(row, STATE, "completed") || is(row, STATE, "failed") ||
	               is(row, STATE, "stopped");
	if (stops != watched->stops || (is(row, STEP_STATE, "cancelled") && !stops))
		return say(out, FAILED, "another command has changed it meanwhile", "");
	if (stops && is(row, STEP_STATE, "blocked"))
		return say(out, FAILED, "not stopped", row[STEP_REASON]);
	if (stops)
		return say(out, is_over ? READY : WAITING, is(row, STEP_STATE, "waiting") && !is_over ? "" : "stopping",
		           "");
	if (is(row, STEP_STATE, "blocked"))
		return say(out, FAILED, is_over ? "not started" : "not updated", row[STEP_REASON]);
	if (is(row, STEP_STATE, "waiting")) {
		watched->since = now;
		if (is(row, STEP, "recreate") && is(row, TYPE, "batch") && is(row, STATE, "running"))
			return say(out, WAITING, "the update waits for its earlier run, which only `stop` interrupts",
			           "");
		return is(row, AWAITS_PROMOTION, "1") ? say(out, READY, "continues after the promotion", "") : WAITING;
	}
	if (!watched->has_warned && (is(row, STEP, "up") || is(row, STEP, "recreate")))
		fputs(row[STEP_REASON], stderr);
	else if (!watched->has_warned && !is(row, STEP_REASON, ""))
		fprintf(stderr, "warning: %s: its update is unfinished: %s\n", row[SERVICE], row[STEP_REASON]);
	watched->has_warned = true;
	return is(row, STATE, "") ? say(out, READY, "completed", "")
	                          : judge(row, watched, now, out); /* it may have expired */
}

static enum verdict show(struct compose *compose, const char *const *row, struct watched *watched, bool explains)
{
	struct buffer line = BUFFER_EMPTY;
	const struct compose_job *job = compose_job_of(&compose->project, row[SERVICE]);
	watched->check = job != NULL ? job->check : (struct compose_check){0};
	watched->only_starts = compose->only_starts && !(job != NULL && job->is_awaited);
	enum verdict verdict = judge_step(row, watched, client_clock(compose->context->client), &line);
	if (line.size > 0 && !slice_equal(buffer_slice(&line), buffer_slice(&watched->shown))) {
		fprintf(stderr, "%s: %s\n", row[SERVICE], buffer_string(&line));
		buffer_clear(&watched->shown);
		buffer_append_slice(&watched->shown, buffer_slice(&line));
	}
	if (verdict == FAILED && is(row, STEP_STATE, "done"))
		fprintf(stderr, "See: clusterctl compose -p %s logs %s\n", compose->name, row[SERVICE]);
	if (verdict == FAILED && is(row, HAS_STARTED, "1") && GIVEN(compose, "--detach"))
		compose_note(compose, "`up --detach` waits until the services are ready");
	if (verdict == WAITING && explains && is(row, STEP_STATE, "done") && !watched->stops)
		watched->is_left = tell_any_obstacle(compose->context, strtoull(row[ID], NULL, 10), row[SERVICE],
		                                     &watched->obstacle);
	buffer_finish(&line);
	return verdict;
}

static int show_all(struct compose *compose, const struct compose_words *changes, struct watched *watched,
                    const struct compose_words *cells, bool explains, bool *ret_waits)
{
	int code = EXIT_DONE;
	for (const char *const *row = cells->all; row < cells->all + cells->count; row += COLUMNS) {
		size_t at = 0;
		while (at + 2 < changes->count && strcmp(changes->all[at], row[JOB_NAME]) != 0)
			at += 2;
		if (strtoull(row[REVISION], NULL, 10) != compose->revision && compose->input.one_off == NULL)
			return FAIL_WITH(EXIT_FAILED, "another command has replaced this change with revision %s",
			                 row[REVISION]);
		enum verdict verdict = watched[at / 2].is_left ? READY : show(compose, row, &watched[at / 2], explains);
		*ret_waits = *ret_waits || verdict == WAITING;
		code = verdict == FAILED ? EXIT_FAILED : code;
	}
	return code;
}

int compose_follow(struct compose *compose, const struct compose_words *changes)
{
	size_t count = changes->count / 2;
	struct watched *watched = arena_alloc(&compose->arena, (count + 1) * sizeof *watched);
	struct compose_words names = {0};
	struct waiting waiting = COMPOSE_WAITING(compose);
	int code = EXIT_DONE;
	for (size_t i = 0; i < count; i++) {
		compose_words_add(&names, &compose->arena, changes->all[2 * i]);
		watched[i].since = client_clock(compose->context->client);
		watched[i].is_dependency = strcmp(changes->all[2 * i + 1], "kept") == 0;
		watched[i].stops = strcmp(changes->all[2 * i + 1], "stopped") == 0;
	}
	interrupt_say("clusterctl: the cluster continues in the background\nSee: clusterctl compose ps\n");
	for (bool waits = true; waits && code == EXIT_DONE;) {
		struct compose round = {.context = compose->context, .name = compose->name};
		struct compose_words cells;
		bool explains = waiting_should_explain(&waiting);
		waits = false;
		code = compose_query(&round, PROJECT_PROGRESS, compose_join(&round, names), &cells);
		if (code == EXIT_DONE && cells.count > 0)
			code = show_all(compose, changes, watched, &cells, explains, &waits);
		arena_finish(&round.arena);
		code = waits && code == EXIT_DONE ? compose_pause(compose, &waiting) : code;
	}
	for (size_t i = 0; i < count; i++) {
		buffer_finish(&watched[i].shown);
		buffer_finish(&watched[i].obstacle);
	}
	return code;
}
