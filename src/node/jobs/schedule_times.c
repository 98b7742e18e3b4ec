/* The leader's arithmetic on schedules: which of the times that have passed get a run, and which times a backfill
 * covers. The state machine cannot do this, because it has no time zones. */
#include "node/jobs/placing_internal.h"

#include "cron/timetable.h"

#define CATCH_UP_MAX 100
#define COUNTED_MAX 10000 /* more skipped times than this are recorded without their number */
#define ON_TIME_MS 60000  /* with `catch_up = false`, a run starts at most this late */

/* The times from `first`, which is one of them, up to `until`. */
static struct job_skip times_until(const struct timetable *timetable, const struct timetable_zone *zone, msec first,
                                   msec until)
{
	struct job_skip times = {.reason = SKIP_MISSED, .first = first};
	if (timetable->interval != 0) {
		times.count = (uint64_t)((until - first) / timetable->interval) + 1;
		times.last = first + (msec)(times.count - 1) * timetable->interval;
		return times;
	}
	for (msec time = first; time <= until; time = timetable_next(timetable, zone, time)) {
		if (times.count == COUNTED_MAX)
			return (struct job_skip){SKIP_MISSED, first, until, 0};
		times.last = time;
		times.count++;
	}
	return times;
}

msec schedule_advance(const struct job *job, const struct timetable *timetable, const struct timetable_zone *zone,
                      msec now, struct job_skip *ret_skipped)
{
	const struct job_settings *settings = job->definition->job;
	msec due = job->next_ms;
	msec future = timetable_next(timetable, zone, now);
	*ret_skipped = (struct job_skip){0};
	if (due == 0)
		return future;
	struct job_skip passed = times_until(timetable, zone, due, now);
	msec following = timetable_next(timetable, zone, due);
	if (job->schedule.paused) {
		*ret_skipped = passed;
		ret_skipped->reason = SKIP_PAUSED;
	} else if (!settings->catch_up && (passed.count == 0 || now - passed.last > ON_TIME_MS)) {
		*ret_skipped = passed;
	} else if (!settings->catch_up && passed.count > 1) {
		*ret_skipped = times_until(timetable, zone, due, passed.last - 1);
		return passed.last;
	} else if (settings->workflow.size != 0 && passed.count != 0 && passed.count <= CATCH_UP_MAX) {
		return following;
	} else if (following <= now) {
		*ret_skipped = (struct job_skip){SKIP_MISSED, following, passed.last,
		                                 passed.count - (passed.count > 0)};
	}
	return future;
}

int schedule_backfill_times(const struct node *node, const struct job *job, msec from, msec to, uint64_t *ret_times,
                            size_t *ret_count, struct error *error)
{
	const struct job_settings *settings = job->definition->job;
	struct timetable timetable;
	struct timetable_fault fault;
	struct timetable_zone zone;
	size_t count = 0;
	if (settings->workflow.size == 0 || !timetable_parse(settings->schedule, &timetable, &fault))
		return error_set(error, ERR_INVALID,
		                 "only a job that starts a workflow can be backfilled, because a task is not told its "
		                 "scheduled time; use `clusterctl job dispatch` for another run");
	if (from <= 0 || to < from || to > node_wall(node))
		return error_set(error, ERR_INVALID,
		                 "a backfill needs a start and an end that lie in the past, in this order");
	int code = node_zone(node, settings->timezone, &zone, error);
	if (code != 0)
		return code;
	if (job->next_ms != 0 && to >= job->next_ms)
		to = job->next_ms - 1; /* the schedule itself is about to reach these */
	for (msec time = from - 1; (time = timetable_next(&timetable, &zone, time)) <= to;) {
		if (count == BACKFILL_TIMES_MAX)
			return error_set(error, ERR_LIMIT, "a backfill covers at most %d times; use a shorter period",
			                 BACKFILL_TIMES_MAX);
		ret_times[count++] = (uint64_t)time;
	}
	if (count == 0)
		return error_set(error, ERR_INVALID, "the schedule has no time in this period");
	*ret_count = count;
	return 0;
}

msec schedule_next_past_time(const struct node *node, const struct job_settings *settings, uint64_t after)
{
	struct timetable timetable;
	struct timetable_fault fault;
	struct timetable_zone zone;
	if (settings->type != JOB_PERIODIC || after >= (uint64_t)node_wall(node) ||
	    !timetable_parse(settings->schedule, &timetable, &fault) ||
	    node_zone(node, settings->timezone, &zone, &(struct error){0}) != 0)
		return 0;
	msec next = timetable_next(&timetable, &zone, (msec)after);
	return next <= node_wall(node) ? next : 0;
}
