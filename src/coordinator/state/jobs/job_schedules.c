/* Schedules since state machine version 4: every scheduled time either starts a run or is recorded as skipped.
 *
 * A time that has to wait for a run to end is queued: those of a backfill, one that replaces a run, and one that finds
 * a backfill's run in progress. The leader starts the next queued time with a command of its own (node/jobs/periodic.c),
 * because a run ends in the middle of its workflow's last step. A regular time goes before those of a backfill.
 *
 * A retry that may not overlap the run in progress is a pending run, whose instance is queued. These runs begin in the
 * order of their retries, after a regular time that is queued and before the times of a backfill. */
#include "coordinator/state/jobs/internal.h"

#include "catalog/tables/jobs/job_schedules.h"
#include "coordinator/state/instances/starts.h"
#include "workflow/registry/owners.h"

#include <inttypes.h>

static const char *const reason_names[] = {
	[SKIP_PAUSED] = "paused",
	[SKIP_MISSED] = "missed",
	[SKIP_OVERLAP] = "overlap",
	[SKIP_CHANGED] = "schedule changed",
	[SKIP_NO_ZONE] = "time zone missing",
	[SKIP_CANCELLED] = "backfill cancelled",
};

static int skip(struct machine *machine, const struct job *job, struct catalog_times times, enum skip_reason reason,
                msec next)
{
	return catalog_schedule_skip(machine->catalog, job->id, &times, slice_of(reason_names[reason]), next);
}

static int count_queued(struct machine *machine, struct job *job)
{
	struct catalog_times regular = {0};
	struct catalog_times backfill = {0};
	int code = catalog_schedule_queued(machine->catalog, job->id, false, &regular);
	if (code == 0)
		code = catalog_schedule_queued(machine->catalog, job->id, true, &backfill);
	job->schedule.queued = regular.first;
	job->schedule.next_backfill = backfill.first;
	return code;
}

static int save(struct machine *machine, struct job *job)
{
	const struct schedule *schedule = &job->schedule;
	const struct catalog_schedule row = {job->id, schedule->paused, schedule->backfill_run, schedule->suspended_ms,
	                                     false};
	job_changed(machine, job);
	int code = catalog_schedule_put(machine->catalog, &row);
	return code == 0 ? count_queued(machine, job) : code;
}

int schedules_load(struct machine *machine)
{
	for (struct job *job = machine->jobs; job != NULL; job = job->hh.next) {
		struct catalog_schedule row;
		if (job_kind(job) != JOB_PERIODIC && job_kind(job) != JOB_BATCH)
			continue;
		int code = catalog_schedule_read(machine->catalog, job->id, &row);
		if (code == 0) {
			job->schedule.paused = row.paused;
			job->schedule.held_by_admin = row.held_by_admin;
			job->schedule.backfill_run = row.backfill_run;
			job->schedule.suspended_ms = row.suspended_ms;
			code = count_queued(machine, job);
		}
		if (code != 0 && code != ERR_NOT_FOUND)
			return code;
	}
	return 0;
}

/* --- scheduled times ---------------------------------------------------------------------------------------------- */

static bool is_backfilling(const struct job *job)
{
	const struct job *run = LIST_FIRST(&job->runs);
	while (run != NULL && run->id != job->schedule.backfill_run)
		run = LIST_NEXT(run, of_periodic);
	return run != NULL;
}

static bool is_waiting_retry(const struct job *run)
{
	return job_is_workflow_run(run) && run->state == JOB_PENDING;
}

static bool has_run_in_progress(const struct job *job)
{
	const struct job *run = LIST_FIRST(&job->runs);
	while (run != NULL && is_waiting_retry(run))
		run = LIST_NEXT(run, of_periodic);
	return run != NULL;
}

static int stop_runs_in_progress(struct machine *machine, struct job *job)
{
	struct job *next;
	int code = 0;
	for (struct job *run = LIST_FIRST(&job->runs); run != NULL && code == 0; run = next) {
		next = LIST_NEXT(run, of_periodic);
		if (run->state != JOB_STOPPING && !is_waiting_retry(run))
			code = job_stop(machine, run, NULL);
	}
	return code;
}

bool schedule_may_dequeue(const struct job *job)
{
	if (job->schedule.queued == 0 && job->schedule.next_backfill == 0)
		return false;
	return job->definition->job->overlap == JOB_OVERLAP_ALLOW ? !is_backfilling(job) : !has_run_in_progress(job);
}

static int skip_queued(struct machine *machine, struct job *job, bool backfill, enum skip_reason reason)
{
	struct catalog_times times;
	int code = catalog_schedule_queued(machine->catalog, job->id, backfill, &times);
	if (code != 0 || times.count == 0)
		return code;
	code = skip(machine, job, times, reason, 0);
	if (code == 0)
		code = catalog_schedule_dequeue(machine->catalog, job->id, backfill, times.last);
	return code == 0 ? save(machine, job) : code;
}

static int take_time(struct machine *machine, struct job *job, msec due, msec next)
{
	enum job_overlap overlap = job->definition->job->overlap;
	const struct catalog_times time = {due, due, 1};
	bool backfilling = is_backfilling(job);
	struct job *run;
	int code = 0;
	if (job->schedule.paused)
		return skip(machine, job, time, SKIP_PAUSED, next);
	if (overlap == JOB_OVERLAP_SKIP && (job->schedule.queued != 0 || (has_run_in_progress(job) && !backfilling)))
		return skip(machine, job, time, SKIP_OVERLAP, next);
	if (overlap == JOB_OVERLAP_REPLACE)
		code = skip_queued(machine, job, false, SKIP_OVERLAP);
	if (code == 0 && overlap == JOB_OVERLAP_REPLACE && !backfilling)
		code = stop_runs_in_progress(machine, job);
	if (code != 0)
		return code;
	if (overlap == JOB_OVERLAP_ALLOW || !has_run_in_progress(job))
		return job_run_for(machine, job, due, &run);
	code = catalog_schedule_enqueue(machine->catalog, job->id, false, due);
	return code == 0 ? save(machine, job) : code;
}

/* Without its time zone nobody knows which times pass, so only the period is recorded. */
static int note_suspension(struct machine *machine, struct job *job, bool suspended)
{
	msec since = job->schedule.suspended_ms;
	if (suspended == (since != 0))
		return 0;
	job->schedule.suspended_ms = suspended ? machine->now : 0;
	int code = suspended ? 0 : skip(machine, job, (struct catalog_times){since, machine->now, 0}, SKIP_NO_ZONE, 0);
	return code == 0 ? save(machine, job) : code;
}

int schedule_due(struct machine *machine, struct job *job, const Log__Entry *command)
{
	const Log__JobDue *times = command->job_due;
	msec due = command->job_due->due;
	msec next = command->job_due->next;
	int code = note_suspension(machine, job, command->job_due->problem.len != 0);
	if (code == 0 && due != 0 && times->skip_first != due)
		code = take_time(machine, job, due, times->skip_first != 0 ? times->skip_first : next);
	if (code == 0 && times->skip_first != 0)
		code = skip(machine, job,
		            (struct catalog_times){times->skip_first, times->skip_last, times->skip_count},
		            times->skip_reason, next);
	return code;
}

int schedule_update(struct machine *machine, struct job *job, const struct definition *definition)
{
	const struct job_settings *old = job->definition->job;
	const struct job_settings *new = definition->job;
	msec due = job->next_ms;
	bool controlled = machine->version >= FEATURE_SCHEDULE_CONTROL && job_kind(job) == JOB_PERIODIC;
	if (controlled && slice_equal(old->schedule, new->schedule) && slice_equal(old->timezone, new->timezone))
		return 0;
	job->next_ms = 0; /* the leader computes it again */
	if (!controlled || due == 0 || due > machine->now)
		return 0;
	return skip(machine, job, (struct catalog_times){due, machine->now, 0}, SKIP_CHANGED, 0);
}

/* --- control ------------------------------------------------------------------------------------------------------ */

static int dequeue(struct machine *machine, struct job *job)
{
	struct schedule *schedule = &job->schedule;
	bool backfill = schedule->queued == 0;
	msec due = backfill ? schedule->next_backfill : schedule->queued;
	struct job *run = NULL;
	if (!schedule_may_dequeue(job))
		return 0;
	int code = catalog_schedule_dequeue(machine->catalog, job->id, backfill, due);
	if (code == 0)
		code = job_run_for(machine, job, due, &run);
	if (code != 0)
		return code;
	if (backfill)
		schedule->backfill_run = run->id;
	code = save(machine, job);
	return code == 0 ? schedule_resume_next(machine, job) : code; /* the run may have ended already */
}

static void answer_number(struct machine *machine, const char *key, uint64_t number, struct answer *ret_answer)
{
	buffer_clear(&machine->scratch);
	buffer_format(&machine->scratch, "{\"%s\":%" PRIu64 "}", key, number);
	ret_answer->text = text_create(buffer_slice(&machine->scratch));
}

static int backfill(struct machine *machine, struct job *job, const Log__JobControl *control, struct answer *ret_answer)
{
	int code = 0;
	if (job->schedule.next_backfill != 0) {
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "job %.*s has a backfill in progress; wait for it, or cancel it first",
		                           SLICE_ARGS(job->definition->name));
		return 0;
	}
	for (size_t i = 0; i < control->n_times && code == 0; i++)
		code = catalog_schedule_enqueue(machine->catalog, job->id, true, (msec)control->times[i]);
	answer_number(machine, "queued", control->n_times, ret_answer);
	return code == 0 ? save(machine, job) : code;
}

/* Refuses a run outside the schedule if it would overlap another. */
static bool refuse_overlap(const struct job *job, struct answer *ret_answer)
{
	if (job->definition->job->overlap == JOB_OVERLAP_ALLOW || LIST_EMPTY(&job->runs))
		return false;
	*ret_answer = answer_error(ERR_CONFLICT,
	                           "run %" PRIu64
	                           " of job %.*s is in progress, and its runs may not overlap; wait for it or stop it",
	                           LIST_FIRST(&job->runs)->id, SLICE_ARGS(job->definition->name));
	return true;
}

static int run_now(struct machine *machine, struct job *job, struct answer *ret_answer)
{
	struct job *run;
	if (refuse_overlap(job, ret_answer))
		return 0;
	int code = job_run_for(machine, job, machine->now, &run);
	if (code == 0)
		answer_number(machine, "id", run->id, ret_answer);
	return code;
}

int schedule_control(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer)
{
	struct job *job = job_asked(machine, control->job, false, ret_answer);
	if (job == NULL)
		return 0;
	if (job_kind(job) != JOB_PERIODIC)
		*ret_answer = answer_error(ERR_INVALID,
		                           "job %" PRIu64 " is a %s job; only a periodic job has a schedule%s", job->id,
		                           job_type_name(job_kind(job)),
		                           machine->version >= FEATURE_STEERING && job_kind(job) != JOB_BATCH
		                                   ? ", and only such a job or a batch job can be paused"
		                                   : "");
	else if (job->state == JOB_STOPPING)
		*ret_answer = answer_error(ERR_CONFLICT, "job %" PRIu64 " is stopping", job->id);
	else if (control->action == JOB_ACTION_CANCEL_BACKFILL && job->schedule.next_backfill == 0)
		*ret_answer = answer_error(ERR_CONFLICT, "job %" PRIu64 " has no times waiting for a backfill",
		                           job->id);
	if (ret_answer->code != 0)
		return 0;
	switch ((enum job_action)control->action) {
	case JOB_ACTION_BACKFILL:
		return backfill(machine, job, control, ret_answer);
	case JOB_ACTION_CANCEL_BACKFILL:
		return skip_queued(machine, job, true, SKIP_CANCELLED);
	case JOB_ACTION_RUN_NOW:
		return run_now(machine, job, ret_answer);
	case JOB_ACTION_DEQUEUE:
		return dequeue(machine, job);
	default:
		job->schedule.paused = control->action == JOB_ACTION_PAUSE;
		int code = job->schedule.paused ? skip_queued(machine, job, false, SKIP_PAUSED) : 0;
		if (code == 0)
			code = save(machine, job);
		return code == 0 ? schedule_resume_next(machine, job) : code;
	}
}

/* --- workflows ---------------------------------------------------------------------------------------------------- */

/* The active schedule that started this failed instance, or NULL. */
static int schedule_of_failed(struct machine *machine, uint64_t instance, struct job **ret_job)
{
	uint64_t id = 0;
	bool controlled = machine->version >= FEATURE_SCHEDULE_CONTROL;
	int code = machine->version >= FEATURE_ORDERED_RETRIES ? jobs_flush(machine) : 0; /* it may just have failed */
	if (code == 0 && controlled)
		code = catalog_schedule_of_failed(machine->catalog, instance, &id);
	struct job *job = job_find(machine, id);
	*ret_job = job != NULL && job->state == JOB_RUNNING && job->definition->job->workflow.size != 0 ? job : NULL;
	return code;
}

int schedule_check_retry(struct machine *machine, uint64_t instance, struct answer *ret_answer)
{
	struct job *job = NULL;
	int code = machine->version < FEATURE_ORDERED_RETRIES ? schedule_of_failed(machine, instance, &job) : 0;
	if (job != NULL)
		refuse_overlap(job, ret_answer);
	return code;
}

int schedule_adopt_retry(struct machine *machine, uint64_t instance, struct slice args, bool *ret_waits)
{
	struct job *job;
	struct job *run;
	int code = schedule_of_failed(machine, instance, &job);
	if (job == NULL)
		return code;
	const struct job_origin origin = {.args = args, .parent = job->id, .call.instance = instance};
	*ret_waits = job->definition->job->overlap != JOB_OVERLAP_ALLOW && !LIST_EMPTY(&job->runs);
	code = job_create(machine, job->definition, &origin, &run);
	job_run_link(job, run);
	if (*ret_waits) {
		run->state = JOB_PENDING;
		run->started_ms = 0;
		job_changed(machine, run);
	}
	return code;
}

int schedule_resume_next(struct machine *machine, struct job *job)
{
	struct job *oldest = NULL;
	bool may_overlap = job->definition->job->overlap == JOB_OVERLAP_ALLOW; /* since an update of the job */
	if (job->state != JOB_RUNNING || (!may_overlap && (job->schedule.queued != 0 || has_run_in_progress(job))))
		return 0;
	for (struct job *run = LIST_FIRST(&job->runs); run != NULL; run = LIST_NEXT(run, of_periodic)) {
		if (is_waiting_retry(run) && (oldest == NULL || run->id < oldest->id))
			oldest = run;
	}
	if (oldest == NULL)
		return 0;
	oldest->state = JOB_RUNNING;
	oldest->started_ms = machine->now;
	job_changed(machine, oldest);
	return running_call_up(machine, oldest->call.of.instance);
}

static const struct definition *find_registered(const struct registration *registration, struct slice name)
{
	for (uint32_t i = 0; i < registration->count; i++) {
		if (slice_equal(registration->entries[i].definition->name, name))
			return registration->entries[i].definition;
	}
	return NULL;
}

void schedules_warn(const struct machine *machine, const struct registration *registration, bool runs_jobs,
                    struct buffer *out)
{
	struct buffer args = BUFFER_EMPTY;
	const struct job *job = machine->version >= FEATURE_SCHEDULE_CONTROL ? machine->jobs_by_name : NULL;
	for (; job != NULL; job = job->by_name.next) {
		const struct job_settings *settings = job->definition->job;
		const struct definition *workflow = settings->workflow.size != 0
		                                            ? find_registered(registration, settings->workflow)
		                                            : NULL;
		struct error error = {0};
		if (workflow == NULL || (runs_jobs && find_registered(registration, job->definition->name) != NULL))
			continue;
		/* A project updates or prunes its own schedules together with its workflows. */
		struct slice project = definition_owner(registry_find(machine->registry, job->definition->name, 0));
		if (project.size != 0 && workflow->version > 1 &&
		    slice_equal(project, definition_owner(registry_find(machine->registry, workflow->name,
		                                                        workflow->version - 1))))
			continue;
		buffer_clear(&args);
		if (workflow->kind != DEFINITION_WORKFLOW)
			error_set(&error, ERR_TYPE, "it is no longer a workflow");
		else if (job_workflow_args(machine->version, settings, workflow, 0, &args, &error) == 0)
			continue;
		buffer_format(
			out,
			"warning: the periodic job %.*s cannot start this version of %.*s (%s); its runs will fail"
			" until you update it with `clusterctl %s`\n",
			SLICE_ARGS(job->definition->name), SLICE_ARGS(workflow->name), error.text,
			project.size != 0 ? "apply" : "job run");
	}
	buffer_finish(&args);
}
