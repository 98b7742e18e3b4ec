/* The order of the jobs that run the steps of workflows. A higher priority of the instance goes first. Among equal
 * priorities the definitions take turns, and then the instances, as in the dispatcher.
 *
 * The waiting jobs of one definition and one priority form a queue. Each has one task, and all are alike, so only the
 * first of them is in the scheduler's heaps. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

#include <assert.h>

struct step_queue {
	struct step_queue_key {
		const struct job_settings *settings;
		const struct class *class; /* which differs if they avoid different nodes */
		int32_t priority;
		uint32_t yields;
	} key;
	uint32_t references;
	struct fair_queue jobs;
	struct job *first; /* the one in the heap; NULL: none waits */
	uint64_t turn;
	UT_hash_handle hh;
};

void step_queue_attach(struct scheduler *scheduler, struct job *job)
{
	const struct step_queue_key key = {job->settings, job->shape->class, job->role.priority, job->role.yields};
	struct step_queue *queue;
	if (job->role.instance == 0)
		return;
	HASH_FIND(hh, scheduler->step_queues, &key, sizeof key, queue);
	if (queue == NULL) {
		queue = mem_zero(sizeof *queue);
		queue->key = key;
		fair_queue_init(&queue->jobs);
		HASH_ADD(hh, scheduler->step_queues, key, sizeof key, queue);
	}
	queue->references++;
	job->step_queue = queue;
}

void step_queue_detach(struct scheduler *scheduler, struct job *job)
{
	struct step_queue *queue = job->step_queue;
	assert(job->entry.owner == NULL);
	job->step_queue = NULL;
	if (queue == NULL || --queue->references > 0)
		return;
	HASH_DELETE(hh, scheduler->step_queues, queue);
	mem_free(queue);
}

void step_queue_update(struct scheduler *scheduler, struct job *job, bool waits)
{
	struct step_queue *queue = job->step_queue;
	struct job *before = queue->first;
	if (waits == (job->entry.owner != NULL))
		return;
	bool served = !waits && job->live > 0;
	if (waits)
		fair_queue_add(&queue->jobs, &job->entry, job->role.instance, 0);
	else
		fair_queue_remove(&queue->jobs, &job->entry, served);
	if (served || before == NULL)
		queue->turn = ++scheduler->turns;
	queue->first = (struct job *)fair_queue_first(&queue->jobs);
	if (queue->first == before)
		return;
	/* In this order, a shape that is blocked stays so. */
	if (queue->first != NULL) {
		queue->first->turn = queue->turn;
		queue_enter_heap(queue->first);
	}
	if (before != NULL)
		queue_leave_heap(scheduler, before);
}

const struct job *step_queue_first(const struct job *job)
{
	return job->entry.owner != NULL ? job->step_queue->first : job;
}
