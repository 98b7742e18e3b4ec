/* See job_arrays.h. A retry is an ordinary job with the same count, so its tasks keep their indexes. It begins as if it
 * had already completed the others. */
#include "coordinator/state/jobs/job_arrays.h"

#include "base/memory.h"
#include "catalog/tables/jobs/incomplete_tasks.h"
#include "catalog/tables/jobs/job_history.h"
#include "catalog/tables/jobs/job_schedules.h"
#include "coordinator/state/jobs/internal.h"

#include <inttypes.h>

#define TASKS_LISTED 50 /* in the error of a job */

static bool is_array(const struct machine *machine, const struct job *job)
{
	return machine->version >= FEATURE_ARRAYS && job_kind(job) == JOB_BATCH && !job->definition->job->group &&
	       job->call.of.instance == 0;
}

static int record(struct machine *machine, const struct job *job, uint32_t first, uint32_t last, struct slice error)
{
	return catalog_incomplete_put(machine->catalog, &(struct catalog_incomplete_task){job->id, first, last, error});
}

/* Every other task that has been placed has completed, runs, or waits for its next attempt. */
static uint32_t given_up(const struct job *job)
{
	return job->next_task - job->completed - job->live - HASH_COUNT(job->waiting);
}

int job_give_up_task(struct machine *machine, struct job *job, uint32_t task, struct text *take_reason)
{
	uint32_t tolerated = is_array(machine, job) ? job->definition->job->max_failures : 0;
	int code = is_array(machine, job) ? record(machine, job, task, task, text_slice(take_reason)) : 0;
	if (code == 0 && tolerated == 0)
		return job_stop(machine, job, take_reason);
	text_release(take_reason);
	return code == 0 && given_up(job) > tolerated ? job_fail_with_tasks(machine, job) : code;
}

struct failures {
	uint32_t count;
	struct buffer tasks, first_error;
};

static void add_failure(void *context, const struct catalog_incomplete_task *row)
{
	struct failures *failures = context;
	if (failures->count == 0)
		buffer_append_slice(&failures->first_error, row->error);
	if (failures->count < TASKS_LISTED)
		buffer_format(&failures->tasks, "%s%u", failures->count > 0 ? ", " : "", row->first_task);
	failures->count++;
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
	code = code != 0 ? code : job_stop(machine, job, text_create(buffer_slice(&reason)));
	buffer_finish(&reason);
	buffer_finish(&failures.tasks);
	buffer_finish(&failures.first_error);
	return code;
}

int job_record_incomplete(struct machine *machine, const struct job *job)
{
	const struct slice none = {0};
	if (!is_array(machine, job))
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
	if (job->state != JOB_STOPPING || ended->phase != ALLOCATION_COMPLETED || !is_array(machine, job))
		return 0;
	return catalog_incomplete_delete(machine->catalog, job->id, ended->task);
}

/* --- job pause, resume and priority --- */

bool job_pauses_as_batch(struct machine *machine, const struct job_control *control)
{
	const struct job *job = job_find(machine, control->job);
	return machine->version >= FEATURE_STEERING && job != NULL && job_kind(job) == JOB_BATCH;
}

/* A batch job has a row in the table `schedule` exactly while it is paused. */
int job_steer(struct machine *machine, const struct job_control *control, struct answer *ret_answer)
{
	bool sets_priority = control->action == JOB_ACTION_SET_PRIORITY;
	struct job *job = job_asked(machine, control->job, false, ret_answer);
	if (job == NULL)
		return 0;
	if (job_kind(job) != JOB_BATCH)
		*ret_answer = answer_error(
			ERR_INVALID, "job %" PRIu64 " is not a batch job; change `priority` in its file and run that",
			job->id);
	else if (job->call.of.instance != 0)
		*ret_answer = answer_error(ERR_INVALID, "job %" PRIu64 " belongs to workflow %" PRIu64 ", %s", job->id,
		                           job->call.of.instance,
		                           sets_priority ? "whose priority is set when it starts"
		                                         : "so use `clusterctl workflow pause` or `resume`");
	else if (job->state == JOB_STOPPING)
		*ret_answer = answer_error(ERR_CONFLICT, "job %" PRIu64 " is stopping", job->id);
	else if (sets_priority && (control->priority < 1 || control->priority > JOB_PRIORITY_MAX))
		*ret_answer = answer_error(ERR_INVALID, "the priority must be from 1 to %u", JOB_PRIORITY_MAX);
	if (ret_answer->code != 0)
		return 0;
	job_changed(machine, job);
	if (sets_priority) {
		job->priority = control->priority;
		return 0;
	}
	job->schedule.paused = control->action == JOB_ACTION_PAUSE;
	if (!job->schedule.paused)
		return catalog_schedule_delete(machine->catalog, job->id);
	return catalog_schedule_put(machine->catalog, &(struct catalog_schedule){.job = job->id, .paused = true});
}

/* --- job retry --- */

/* The tasks to repeat: those in the list, and all from `rest` on. */
struct remainder {
	uint32_t *tasks;
	size_t count, capacity;
	uint32_t rest, end;
};

static void add_remaining(void *context, const struct catalog_incomplete_task *row)
{
	struct remainder *remainder = context;
	if (row->last_task + 1 == remainder->end) {
		remainder->rest = row->first_task;
		return;
	}
	mem_grow(remainder->tasks, remainder->capacity, remainder->count + 1);
	remainder->tasks[remainder->count++] = row->first_task;
}

static bool have_same_parameters(const struct definition *one, const struct definition *other)
{
	bool same = one->param_count == other->param_count;
	for (uint32_t i = 0; same && i < one->param_count; i++)
		same = slice_equal(one->params[i].name, other->params[i].name) &&
		       type_equal(one->params[i].type, other->params[i].type);
	return same;
}

/* Why the newest version cannot run the remaining tasks of the old one, or NULL if it can. */
static const char *why_not_latest(const struct definition *old, const struct definition *newest)
{
	if (newest->kind != DEFINITION_JOB)
		return "that version is not a job";
	if (old->job->program.path.size != 0 || newest->job->program.path.size != 0)
		return "submitted programs share their names, so that version may be another program";
	if (newest->job->type != old->job->type || newest->job->group != old->job->group ||
	    !slice_equal(newest->job->workflow, old->job->workflow))
		return "that version is another type of job";
	if (newest->job->count != old->job->count)
		return "that version has another `count`";
	return have_same_parameters(old, newest) ? NULL : "that version has other parameters";
}

/* Makes `last` a run of the newest version, which it returns, or fills in the refusal. */
static const struct definition *take_latest(struct machine *machine, const struct definition *old,
                                            struct catalog_job_run *last, struct error *refusal)
{
	const struct definition *newest = registry_find(machine->registry, old->name, 0);
	const char *why = why_not_latest(old, newest);
	if (why != NULL)
		error_set(refusal, ERR_CONFLICT, "job %" PRIu64 " cannot be retried with the newest version, %u: %s",
		          last->id, newest->version, why);
	last->version = newest->version;
	return newest;
}

static void answer_retry(const struct machine *machine, const struct job *job, struct answer *ret_answer)
{
	const struct definition *newest = registry_find(machine->registry, job->definition->name, 0);
	struct buffer warning = BUFFER_EMPTY;
	if (machine->version >= FEATURE_STEERING && newest != job->definition &&
	    why_not_latest(job->definition, newest) == NULL)
		buffer_format(&warning,
		              "warning: the tasks run version %u again, although version %u is newer; when this retry "
		              "has failed or been stopped, run: clusterctl job retry %" PRIu64 " --latest\n",
		              job->definition->version, newest->version, job->id);
	job_answer_start(job, "started", slice_of(buffer_string(&warning)), ret_answer);
	buffer_finish(&warning);
}

static int check_retry(struct machine *machine, const struct definition *definition, const struct catalog_job_run *last,
                       const struct remainder *remainder, struct error *refusal)
{
	const struct job *periodic = job_find(machine, last->parent);
	const struct job_settings *settings = definition->job;
	const char *why = NULL;
	uint64_t retry = 0;
	int code = catalog_job_retried_by(machine->catalog, last->id, &retry);
	if (settings->type != JOB_BATCH && (settings->type != JOB_PERIODIC || last->parent == 0))
		why = "it is not a batch job; use `clusterctl job start`";
	else if (job_find(machine, last->id) != NULL)
		why = "it is still active";
	else if (settings->group)
		why = "the tasks of a group run only together; use `clusterctl job start`";
	else if (last->parent != 0 && (periodic == NULL || periodic->state == JOB_STOPPING))
		why = "its schedule has been stopped";
	else if (remainder->count == 0 && remainder->rest == remainder->end)
		why = "all its tasks have completed, or it ended before the upgrade to release 0.8";
	if (why != NULL)
		error_set(refusal, ERR_CONFLICT, "job %" PRIu64 " cannot be retried: %s", last->id, why);
	else if (retry != 0)
		error_set(refusal, ERR_CONFLICT, "job %" PRIu64 " has already been retried as job %" PRIu64, last->id,
		          retry);
	return code != 0 || refusal->code != 0 ? code : job_check_start(machine, definition, last, refusal);
}

static int begin_retry(struct machine *machine, const struct definition *definition, const struct catalog_job_run *last,
                       const struct remainder *remainder, struct answer *ret_answer)
{
	struct job *job;
	struct slice args = buffer_slice(&last->args);
	int code = last->parent != 0
	                   ? job_run_begin(machine, job_find(machine, last->parent), definition, args, SLICE(""), &job)
	                   : job_create(machine, definition, &(struct job_origin){.args = args}, &job);
	job->next_task = remainder->rest;
	job->completed = remainder->rest - (uint32_t)remainder->count;
	for (size_t i = 0; i < remainder->count && code == 0; i++) {
		task_wait(job, remainder->tasks[i]);
		code = catalog_task_put(machine->catalog,
		                        &(struct catalog_task){.job = job->id, .task = remainder->tasks[i]});
	}
	answer_retry(machine, job, ret_answer);
	return code != 0 ? code : catalog_job_set_retried(machine->catalog, last->id, job->id);
}

int job_retry(struct machine *machine, const struct job_control *control, struct answer *ret_answer)
{
	struct catalog_job_run last = {0};
	struct error refusal = {0};
	int code = job_read_last(machine, control, &last, &refusal);
	const struct definition *definition = registry_find(machine->registry, buffer_slice(&last.name), last.version);
	struct remainder remainder = {.rest = last.count, .end = last.count};
	if (code == 0 && refusal.code == 0 && definition == NULL)
		error_set(&refusal, ERR_NOT_FOUND, "job %.*s has not run, or its last run has expired",
		          SLICE_ARGS(control->job_name));
	if (code == 0 && refusal.code == 0 && last.instance != 0)
		error_set(&refusal, ERR_CONFLICT,
		          "job %" PRIu64 " belongs to a workflow; run: clusterctl workflow retry %" PRIu64, last.id,
		          last.instance);
	if (code == 0 && refusal.code == 0 && control->action == JOB_ACTION_RETRY_LATEST)
		definition = take_latest(machine, definition, &last, &refusal);
	if (code == 0 && refusal.code == 0)
		code = catalog_incomplete_tasks(machine->catalog, last.id, add_remaining, &remainder);
	if (code == 0 && refusal.code == 0)
		code = check_retry(machine, definition, &last, &remainder, &refusal);
	if (code == 0 && refusal.code == 0)
		code = begin_retry(machine, definition, &last, &remainder, ret_answer);
	if (refusal.code != 0)
		*ret_answer = answer_error(refusal.code, "%s", refusal.text);
	mem_free(remainder.tasks);
	buffer_finish(&last.name);
	buffer_finish(&last.args);
	return code;
}
