/* See task_ends.h. */
#include "coordinator/state/jobs/task_ends.h"

#include "coordinator/state/jobs/internal.h"

int jobs_key_removed(struct machine *machine, struct slice key)
{
	const size_t size = strlen(JOB_ATTACHED_KEY);
	struct job *job;
	struct job *next;
	struct slice prefix = name_prefix(key);
	key = name_short(key);
	if (key.size <= size || memcmp(key.data, JOB_ATTACHED_KEY, size) != 0 ||
	    name_prefix((struct slice){key.data + size, key.size - size}).size != 0)
		return 0;
	struct buffer name = BUFFER_EMPTY; /* the key may be scratch */
	buffer_format(&name, "%.*s%.*s", SLICE_ARGS(prefix), (int)(key.size - size), key.data + size);
	int code = 0;
	HASH_ITER (hh, machine->jobs, job, next) {
		if (code == 0 && job->definition->job->attached && job->state != JOB_STOPPING &&
		    slice_equal(job->definition->name, buffer_slice(&name)))
			code = job_stop(machine, job, text_create(SLICE("its client is gone")));
	}
	buffer_finish(&name);
	return code;
}

int task_end_alone(struct machine *machine, struct job *job, struct text *take_reason)
{
	if (job->allocations == NULL && job->waiting == NULL && job->next_task >= job->count)
		return job_stop(machine, job, take_reason);
	text_release(take_reason);
	return 0;
}

static bool has_ended(const struct job *job, uint32_t task)
{
	const struct allocation *allocation;
	const struct job_task *waiting;
	HASH_FIND(by_task, job->allocations, &task, sizeof task, allocation);
	HASH_FIND(hh, job->waiting, &task, sizeof task, waiting);
	return allocation == NULL && waiting == NULL;
}

bool job_has_ended_tasks(const struct machine *machine, const struct job *job)
{
	if (machine->version < FEATURE_ATTACHED_JOBS || job_kind(job) != JOB_SERVICE || job_is_build(job))
		return false;
	for (uint32_t task = 0; task < job->next_task; task++) {
		if (has_ended(job, task))
			return true;
	}
	return false;
}

int tasks_revive(struct machine *machine, struct job *job)
{
	int code = 0;
	if (!job_has_ended_tasks(machine, job))
		return 0;
	for (uint32_t task = 0; task < job->next_task && code == 0; task++) {
		if (has_ended(job, task))
			code = catalog_task_put(
				machine->catalog,
				&(struct catalog_task){.job = job->id, .task = task_wait(job, task)->task});
	}
	return code;
}
