/* See task_steering.h. */
#include "coordinator/state/jobs/task_steering.h"

#include "base/memory.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/jobs/job_arrays.h"

#include <inttypes.h>

bool allocation_is_steered(const struct machine *machine, const struct allocation *allocation, const char *reason)
{
	return machine->version >= FEATURE_PEOPLE && allocation->stopping && allocation->exit.error != NULL &&
	       slice_is(text_slice(allocation->exit.error), reason);
}

/* A stop replaces an earlier requeue, but not the other way round. */
static void stop(struct machine *machine, struct allocation *allocation, const char *reason)
{
	if (allocation_is_steered(machine, allocation, STOPPED_ALONE))
		return;
	text_release(allocation->exit.error);
	allocation->exit.error = text_create(slice_of(reason));
	allocation_dirty(machine, allocation);
	allocation_stop(machine, allocation);
}

/* The leader learns from the effect that the task no longer waits. */
static int stop_waiting_task(struct machine *machine, struct job *job, uint32_t task)
{
	struct job_task *waiting;
	int code = job_reach_task(machine, job, task + 1);
	HASH_FIND(hh, job->waiting, &task, sizeof task, waiting);
	if (code != 0)
		return code;
	HASH_DELETE(hh, job->waiting, waiting);
	mem_free(waiting);
	struct effect *effect = effect_add(machine, EFFECT_PLACEMENT_REFUSED, 0);
	effect->job = job->id;
	effect->task = task;
	job_changed(machine, job);
	code = catalog_task_delete(machine->catalog, job->id, job_task_index(job, task));
	code = code != 0 ? code : job_note_stopped_task(machine, job, task);
	return code != 0 ? code : job_end_if_done(machine, job);
}

static int steer_task(struct machine *machine, struct job *job, const Log__JobControl *control,
                      struct answer *ret_answer)
{
	uint32_t task = job_task_at(&job->definition->job->indexes, control->task);
	bool stops = control->action == JOB_ACTION_STOP_TASK;
	struct allocation *allocation;
	const struct job_task *waiting;
	HASH_FIND(by_task, job->allocations, &task, sizeof task, allocation);
	HASH_FIND(hh, job->waiting, &task, sizeof task, waiting);
	bool waits = waiting != NULL || task >= job->next_task;
	if (task >= job->count)
		*ret_answer = answer_error(ERR_NOT_FOUND, "job %" PRIu64 " has no task %u", job->id, control->task);
	else if (stops && job->definition->job->group)
		*ret_answer = answer_error(ERR_INVALID, "the tasks of a group run only together; stop the whole job");
	else if (allocation != NULL)
		stop(machine, allocation, stops ? STOPPED_ALONE : STOPPED_TO_REQUEUE);
	else if (!stops)
		*ret_answer = answer_error(ERR_CONFLICT, "task %u of job %" PRIu64 " %s", control->task, job->id,
		                           waits ? "is in the queue already" : "has ended; see `clusterctl job retry`");
	else if (task > job->next_task + JOB_FAILURES_MAX)
		*ret_answer = answer_error(ERR_LIMIT,
		                           "only the next %u waiting tasks of a job can be stopped one by one",
		                           JOB_FAILURES_MAX);
	else if (waits)
		return stop_waiting_task(machine, job, task);
	return 0;
}

int tasks_steer(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer)
{
	struct job *job = job_asked(machine, control->job, false, ret_answer);
	if (job == NULL)
		return 0;
	if (job_kind(job) != JOB_BATCH)
		*ret_answer = answer_error(
			ERR_INVALID, "job %" PRIu64 " is not a batch job; use `job restart` or `job scale`", job->id);
	else if (job->call.of.instance != 0)
		*ret_answer = answer_error(ERR_INVALID,
		                           "job %" PRIu64 " belongs to workflow %" PRIu64 ", which runs its tasks",
		                           job->id, job->call.of.instance);
	else if (job->state == JOB_STOPPING)
		*ret_answer = answer_error(ERR_CONFLICT, "job %" PRIu64 " is stopping", job->id);
	else if (control->action != JOB_ACTION_STOP_TASK && !job->definition->job->requeue)
		*ret_answer = answer_error(ERR_INVALID, "job %" PRIu64 " has the setting `requeue = false`", job->id);
	else if (control->action != JOB_ACTION_REQUEUE)
		return steer_task(machine, job, control, ret_answer);
	else if (job->allocations == NULL)
		*ret_answer = answer_error(
			ERR_CONFLICT, "job %" PRIu64 " has no running task, so it is in the queue already", job->id);
	for (struct allocation *one = job->allocations; one != NULL && ret_answer->code == 0; one = one->by_task.next)
		stop(machine, one, STOPPED_TO_REQUEUE);
	return 0;
}
