/* See job_arrays.h. */
#include "coordinator/state/jobs/job_arrays.h"

#include "catalog/tables/jobs/incomplete_tasks.h"
#include "catalog/tables/jobs/job_schedules.h"
#include "coordinator/state/jobs/internal.h"

#include <inttypes.h>

#define TASKS_LISTED 50 /* in the error of a job */

bool job_is_array(const struct machine *machine, const struct job *job)
{
	return machine->version >= FEATURE_ARRAYS && job_kind(job) == JOB_BATCH && !job->definition->job->group &&
	       job->call.of.instance == 0;
}

static int record(struct machine *machine, const struct job *job, uint32_t first, uint32_t last, struct slice error)
{
	return catalog_incomplete_put(machine->catalog,
	                              &(struct catalog_incomplete_task){job->id, job_task_index(job, first),
	                                                                job_task_index(job, last), error});
}

/* Every other task that has been placed has completed, runs, or waits for its next attempt. */
static uint32_t given_up(const struct job *job)
{
	return job->next_task - job->completed - job->live - HASH_COUNT(job->waiting);
}

struct failures {
	uint32_t count;
	struct buffer tasks, first_error;
};

static void add_failure(void *context, const struct catalog_incomplete_task *row)
{
	struct failures *failures = context;
	if (row->error.data == NULL)
		return;
	if (failures->count == 0)
		buffer_append_slice(&failures->first_error, row->error);
	if (failures->count < TASKS_LISTED)
		buffer_format(&failures->tasks, "%s%u", failures->count > 0 ? ", " : "", row->first_task);
	failures->count++;
}

/* Returns whether more tasks have failed than the job tolerates, or an error. Tasks that were stopped do not count. */
static int has_failed_too_often(struct machine *machine, const struct job *job, uint32_t tolerated)
{
	struct failures failures = {0};
	if (given_up(job) <= tolerated || machine->version < FEATURE_PEOPLE)
		return given_up(job) > tolerated;
	int code = catalog_incomplete_tasks(machine->catalog, job->id, add_failure, &failures);
	buffer_finish(&failures.tasks);
	buffer_finish(&failures.first_error);
	return code != 0 ? code : failures.count > tolerated;
}

int job_note_stopped_task(struct machine *machine, const struct job *job, uint32_t task)
{
	return record(machine, job, task, task, (struct slice){0});
}

int job_give_up_task(struct machine *machine, struct job *job, uint32_t task, struct text *take_reason)
{
	uint32_t tolerated = job_is_array(machine, job) ? job->definition->job->max_failures : 0;
	int code = job_is_array(machine, job) ? record(machine, job, task, task, text_slice(take_reason)) : 0;
	if (code == 0 && tolerated == 0)
		return job_stop(machine, job, take_reason);
	text_release(take_reason);
	code = code != 0 ? code : has_failed_too_often(machine, job, tolerated);
	return code == 1 ? job_fail_with_tasks(machine, job) : code;
}

int job_fail_with_tasks(struct machine *machine, struct job *job)
{
	struct failures failures = {0};
	struct buffer reason = BUFFER_EMPTY;
	uint32_t tolerated = job->definition->job->max_failures;
	int code = catalog_incomplete_tasks(machine->catalog, job->id, add_failure, &failures);
	buffer_format(&reason, "%u of %u tasks failed", failures.count, job->count);
	if (failures.count > tolerated)
		buffer_format(&reason, ", and max_failures is %u", tolerated);
	buffer_format(&reason, ": %s", buffer_string(&failures.tasks));
	if (failures.count > TASKS_LISTED)
		buffer_format(&reason, " and %u more", failures.count - TASKS_LISTED);
	buffer_format(&reason, "; %s", buffer_string(&failures.first_error));
	code = code != 0 ? code
	                 : job_stop(machine, job, failures.count > 0 ? text_create(buffer_slice(&reason)) : NULL);
	buffer_finish(&reason);
	buffer_finish(&failures.tasks);
	buffer_finish(&failures.first_error);
	return code;
}

int job_record_incomplete(struct machine *machine, const struct job *job)
{
	const struct slice none = {0};
	if (!job_is_array(machine, job))
		return 0;
	int code = job->next_task < job->count ? record(machine, job, job->next_task, job->count - 1, none) : 0;
	for (const struct job_task *one = job->waiting; one != NULL && code == 0; one = one->hh.next)
		code = record(machine, job, one->task, one->task, none);
	for (const struct allocation *one = job->allocations; one != NULL && code == 0; one = one->by_task.next)
		code = record(machine, job, one->task, one->task, none);
	return code;
}

int job_note_completed(struct machine *machine, const struct allocation *ended)
{
	const struct job *job = ended->job;
	if (job->state != JOB_STOPPING || ended->phase != ALLOCATION_COMPLETED || !job_is_array(machine, job))
		return 0;
	return catalog_incomplete_delete(machine->catalog, job->id, job_task_index(job, ended->task));
}

/* --- job pause, resume and priority --- */

bool job_pauses_as_batch(struct machine *machine, const Log__JobControl *control)
{
	const struct job *job = job_find(machine, control->job);
	return machine->version >= FEATURE_STEERING && job != NULL && job_kind(job) == JOB_BATCH;
}

int job_steer(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer)
{
	bool sets_priority = control->action == JOB_ACTION_SET_PRIORITY;
	uint32_t priority = control->task;
	bool by_admin = control->registrar == REGISTRAR_ADMIN;
	struct job *job = job_asked(machine, control->job, false, ret_answer);
	if (job == NULL)
		return 0;
	if (job_kind(job) != JOB_BATCH)
		*ret_answer = answer_error(
			ERR_INVALID, "job %" PRIu64 " is not a batch job; change `priority` in its file and run that",
			job->id);
	else if (job->call.of.instance != 0 && !(control->action == JOB_ACTION_RESUME && job->schedule.paused))
		*ret_answer = answer_error(ERR_INVALID, "job %" PRIu64 " belongs to workflow %" PRIu64 ", %s", job->id,
		                           job->call.of.instance,
		                           sets_priority ? "whose priority is set when it starts"
		                                         : "so use `clusterctl workflow pause` or `resume`");
	else if (job->state == JOB_STOPPING)
		*ret_answer = answer_error(ERR_CONFLICT, "job %" PRIu64 " is stopping", job->id);
	else if (control->action == JOB_ACTION_RESUME && job->schedule.held_by_admin && !by_admin)
		*ret_answer = answer_error(ERR_DENIED,
		                           "permission denied: an administrator has held job %" PRIu64
		                           ", so only an administrator can release it",
		                           job->id);
	else if (sets_priority && (priority < 1 || priority > JOB_PRIORITY_MAX))
		*ret_answer = answer_error(ERR_INVALID, "the priority must be from 1 to %u", JOB_PRIORITY_MAX);
	if (ret_answer->code != 0)
		return 0;
	job_changed(machine, job);
	if (sets_priority) {
		job->priority = priority;
		return 0;
	}
	if (by_admin) /* A `task` of 1 leaves the hold to the owner. */
		job->schedule.held_by_admin = control->action == JOB_ACTION_PAUSE && control->task == 0;
	return job_pause_batch(machine, job, control->action == JOB_ACTION_PAUSE);
}

/* A batch job has a row in the table `schedule` exactly while it is paused. */
int job_pause_batch(struct machine *machine, struct job *job, bool paused)
{
	job->schedule.paused = paused;
	if (!job->schedule.paused)
		return catalog_schedule_delete(machine->catalog, job->id);
	return catalog_schedule_put(machine->catalog,
	                            &(struct catalog_schedule){.job = job->id,
	                                                       .paused = true,
	                                                       .held_by_admin = job->schedule.held_by_admin});
}
