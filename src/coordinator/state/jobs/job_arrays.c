/* See job_arrays.h. A retry is an ordinary job with the same count, so its tasks keep their indexes. It begins as if it
 * had already completed the others. */
#include "coordinator/state/jobs/job_arrays.h"

#include "base/memory.h"
#include "catalog/tables/jobs/incomplete_tasks.h"
#include "catalog/tables/jobs/job_history.h"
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
	job_answer_start(job, "started", SLICE(""), ret_answer);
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
