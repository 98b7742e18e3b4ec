/* Follows the services of a project until they are ready or have stopped, and prints each change of a service's state on a line. */
#include "compose.h"

#include "interrupt.h"
#include "jobs/job_query.h"
#include "jobs/waiter.h"
#include "workflows/registration.h"

#include "base/json_writer.h"
#include "coordinator/verdict.h"
#include "records/version.h"

#include <stdlib.h>

enum column {
	ID,
	SERVICE,
	TYPE,
	STATE,
	ERROR,
	ROLLOUT,
	RUNNING,
	BEGUN,
	JOB_NAME,
	STEP,
	STEP_STATE,
	STEP_REASON,
	REVISION,
	AWAITS_PROMOTION,
	HAS_STARTED,
	HAS_EXITED,
	IS_PAUSED,
	STEP_VERSION,
	VERSION,
	ROLLOUT_VERSION,
	VERDICT,
	CAUSE,
	VERDICT_REASON,
	COLUMNS
};

struct watched {
	struct awaited *job;
	const char *name;
	struct slice needs; /* a JSON array of names */
	bool is_changed;
	bool is_held; /* It has failed, or cannot begin because another has. */
	struct buffer obstacle;
	bool is_dependency; /* this command does not change it, so a failed update is no failure of the command */
	bool stops;
	bool only_starts;
	bool has_warned, has_checked_gap;
	bool is_left; /* it serves, and the rest waits for absent nodes */
};

struct following {
	struct waiter waiter;
	struct compose *compose;
	struct watched *watched;
	const char *sql, *names;
};

static bool is(const char *const *row, enum column column, const char *text)
{
	return strcmp(row[column], text) == 0;
}

static enum outcome say(struct buffer *out, enum outcome outcome, const char *text, const char *reason)
{
	buffer_format(out, "%s%s", text, reason[0] != '\0' ? ": " : "");
	if (reason[0] != '\0')
		output_word(out, slice_of(reason), ' ');
	return outcome;
}

static enum outcome read_verdict(const char *const *row, struct watched *watched, struct buffer *out)
{
	struct buffer reason = BUFFER_EMPTY;
	buffer_append_string(&reason, row[VERDICT_REASON]);
	enum verdict_cause cause = verdict_cause_named(slice_of(row[CAUSE]));
	/* A newer server may have further causes. */
	enum outcome outcome = waiter_outcome(row[VERDICT]);
	watched->is_left = cause == BECAUSE_ABSENT_NODES;
	if (watched->is_left)
		fprintf(stderr, "warning: %s %s\n", row[SERVICE], buffer_string(&reason));
	else if (watched->is_dependency && cause == BECAUSE_REVERTING)
		outcome = say(out, WAITING, "reverting", "");
	else if (watched->is_dependency && cause == BECAUSE_FELL_BACK)
		outcome = say(out, READY, "ready, although its last update has failed", "");
	else
		buffer_append_string(out, buffer_string(&reason));
	buffer_finish(&reason);
	return outcome;
}

/* A job that has ended, a batch job and a schedule have a state instead of a verdict. */
static enum outcome judge(const char *const *row, struct watched *watched, struct buffer *out)
{
	bool serves = is(row, TYPE, "service");
	if (watched->only_starts && is(row, HAS_STARTED, "1"))
		return say(out, READY, is(row, ERROR, "") ? "started" : "exited", row[ERROR]);
	if (is(row, STATE, "failed") || (is(row, STATE, "stopping") && !is(row, ERROR, "")))
		return say(out, FAILED, "failed", row[ERROR]);
	if (is(row, STATE, "stopped") &&
	    (is(row, TYPE, "batch") || !(watched->is_dependency || is(row, HAS_EXITED, "1"))))
		return say(out, FAILED, "stopped", "");
	if (is(row, STATE, "completed") || is(row, STATE, "stopped"))
		return say(out, READY, serves ? "exited" : row[STATE], "");
	if (is(row, STATE, "stopping"))
		return WAITING;
	if (is(row, STEP, "up") || is(row, STEP, "recreate"))
		watched->job->version = strtoll(row[STEP_VERSION], NULL, 10);
	if (!watched->is_dependency && !is(row, TYPE, "batch") &&
	    waiter_is_replaced(watched->job, strtoll(row[VERSION], NULL, 10),
	                       strtoll(row[ROLLOUT_VERSION], NULL, 10))) {
		buffer_format(out, "another command has replaced version %lld with version %s", watched->job->version,
		              row[VERSION]);
		return FAILED;
	}
	if (is(row, TYPE, "periodic"))
		return say(out, READY, is(row, IS_PAUSED, "1") ? "scheduled, but paused" : "scheduled", "");
	if (is(row, TYPE, "batch"))
		return say(out, WAITING, is(row, RUNNING, "0") ? "" : "running", "");
	return read_verdict(row, watched, out);
}

static enum outcome judge_step(const char *const *row, struct watched *watched, struct buffer *out)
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
	                          : judge(row, watched, out); /* The job may have expired. */
}

static enum outcome show(struct compose *compose, const char *const *row, struct watched *watched, bool explains)
{
	struct buffer line = BUFFER_EMPTY;
	const struct compose_job *job = compose_job_of(&compose->project, row[SERVICE]);
	watched->only_starts = compose->only_starts && !(job != NULL && job->is_awaited);
	enum outcome outcome = judge_step(row, watched, &line);
	if (waiter_is_news(watched->job, buffer_slice(&line)))
		fprintf(stderr, "%s: %s\n", row[SERVICE], buffer_string(&line));
	if (outcome != WAITING && watched->is_changed && !is(row, ROLLOUT, "") && !watched->has_checked_gap) {
		watched->has_checked_gap = true;
		warn_of_gap(compose->context, row[ID]);
	}
	if (outcome == FAILED && is(row, STEP_STATE, "done") && compose->is_applied)
		fprintf(stderr, "See: clusterctl job logs %s\n", row[SERVICE]);
	else if (outcome == FAILED && is(row, STEP_STATE, "done"))
		fprintf(stderr, "See: clusterctl compose -p %s logs %s\n", compose->name, row[SERVICE]);
	if (outcome == WAITING && explains && is(row, STEP_STATE, "done") && !watched->stops && is(row, TYPE, "batch"))
		watched->is_left = tell_any_obstacle(compose->context, strtoull(row[ID], NULL, 10), row[SERVICE],
		                                     &watched->obstacle);
	buffer_finish(&line);
	return outcome;
}

/* The cluster keeps trying a first start that has failed, so what needs it may wait for ever. So may every start that waits
 * for a removal which is held back. */
static bool is_held(const struct following *following, const struct watched *watched)
{
	for (const struct watched *other = following->watched; other < following->watched + following->waiter.count;
	     other++) {
		if (!other->is_held)
			continue;
		if (other->stops)
			return true;
		JSON_EACH (need, watched->needs) {
			if (json_is(need, other->name))
				return true;
		}
	}
	return false;
}

static void show_row(struct following *following, const char *const *row, bool explains)
{
	struct watched *watched = following->watched;
	while (watched + 1 < following->watched + following->waiter.count && !is(row, JOB_NAME, watched->name))
		watched++;
	struct awaited *job = watched->job;
	if (job->outcome != FAILED)
		job->outcome = watched->is_left ? READY : show(following->compose, row, watched, explains);
	bool has_begun = is(row, STEP_STATE, "done") &&
	                 (watched->stops || (is(row, BEGUN, "1") && !is(row, CAUSE, "blocked")));
	watched->is_held = job->outcome == FAILED ||
	                   (job->outcome == WAITING && !has_begun && is_held(following, watched));
	job->is_under_way = watched->is_changed && !watched->is_held;
}

static int look(struct waiter *waiter)
{
	struct following *following = (struct following *)waiter;
	struct compose *compose = following->compose;
	struct compose round = {.context = compose->context, .name = compose->name};
	struct compose_words cells = {0};
	bool explains = waiting_should_explain(&waiter->waiting);
	int code = compose_query(&round, following->sql, following->names, &cells);
	for (size_t i = 0; i < waiter->count; i++) /* A service that has been removed has no row. */
		waiter->jobs[i].outcome = waiter->jobs[i].outcome == FAILED ? FAILED : READY;
	for (size_t i = 0; i < cells.count && code == EXIT_DONE; i += COLUMNS) {
		const char *const *row = cells.all + i;
		if (strtoull(row[REVISION], NULL, 10) != compose->revision && compose->input.one_off == NULL)
			code = FAIL_WITH(EXIT_FAILED, "another command has replaced this change with revision %s",
			                 row[REVISION]);
		else
			show_row(following, row, explains);
	}
	arena_finish(&round.arena);
	return code;
}

static int pause_following(struct waiter *waiter)
{
	return compose_pause(((struct following *)waiter)->compose, &waiter->waiting);
}

char *compose_awaited(struct compose *compose)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	for (size_t i = 0; i < compose->project.job_count; i++) {
		const struct compose_job *job = &compose->project.jobs[i];
		json_begin_object(&json, job->name);
		json_write_bool(&json, "undo", !job->keeps_unhealthy);
		if (job->check.retries > 0 && !GIVEN(compose, "--no-wait")) {
			json_write_int(&json, "grace_ms", job->check.grace);
			json_write_int(&json, "interval_ms", job->check.interval);
			json_write_int(&json, "timeout_ms", job->check.timeout);
			json_write_int(&json, "retries", job->check.retries);
		}
		json_end_object(&json);
	}
	json_end_object(&json);
	char *kept = arena_string(&compose->arena, buffer_slice(&text));
	buffer_finish(&text);
	return kept;
}

int compose_follow(struct compose *compose, struct slice services)
{
	struct compose_words names = {0};
	JSON_EACH (item, services)
		compose_words_add(&names, &compose->arena, json_keep(&compose->arena, json_get(item, "job")));
	struct awaited *jobs = arena_alloc(&compose->arena, (names.count + 1) * sizeof *jobs);
	struct watched *watched = arena_alloc(&compose->arena, (names.count + 1) * sizeof *watched);
	struct following following = {{COMPOSE_WAITING(compose), jobs, 0, look, pause_following},
	                              compose,
	                              watched,
	                              PROJECT_PROGRESS,
	                              compose_join(compose, names)};
	JSON_EACH (item, services) {
		struct slice change = json_get(item, "change");
		size_t i = following.waiter.count++;
		watched[i] = (struct watched){
			&jobs[i],
			names.all[i],
			json_get(item, "needs"),
			.is_changed = !json_is(change, "kept") &&
		                      (!json_is(change, "unchanged") || json_get(item, "count").size != 0),
			.is_dependency = json_is(change, "kept"),
			.stops = json_is(change, "stopped")};
	}
	interrupt_say("clusterctl: the cluster continues in the background\nSee: clusterctl %s%s\n",
	              compose->is_applied ? "project show " : "compose ps", compose->is_applied ? compose->name : "");
	int code = waiter_run(&following.waiter);
	for (size_t i = 0; i < names.count; i++) {
		if (watched[i].is_held && watched[i].is_changed && jobs[i].outcome == WAITING)
			fprintf(stderr, "%s: not changed yet, because of that failure\n",
			        json_keep(&compose->arena, json_get(json_at(services, i), "service")));
		buffer_finish(&watched[i].obstacle);
	}
	return code;
}
