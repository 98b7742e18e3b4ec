/* Proposes the changes of allocations that reports.c has collected, with as few syncs of the log as possible.
 *
 * A short task would cost three syncs in a row: for its placement, its start and its end. Nothing waits for the start of a
 * batch task, so that shares a later sync. The end of a task and the placement of the next one share a sync too. */
#include "node/jobs/placing_internal.h"

#define CHANGES_BYTES (4u << 20) /* of output: a command takes no more changes once it has this much */

static const struct job *batch_job_of(const struct node *node, const Log__AllocationChange *change)
{
	const struct allocation *allocation = machine_allocation(node->machine, change->id);
	return allocation != NULL && job_kind(allocation->job) == JOB_BATCH ? allocation->job : NULL;
}

/* Returns how many of these changes one command takes. */
static size_t command_share(const Log__AllocationChange *changes, size_t count)
{
	size_t bytes = 0;
	size_t share = 0;
	for (; share < count && share < PLACEMENTS_MAX && bytes < CHANGES_BYTES; share++)
		bytes += changes[share].value.len;
	return share;
}

void changes_propose(struct node *node)
{
	struct placing *placing = node->placing;
	bool is_urgent = false;
	for (size_t i = 0; i < placing->change_count && !is_urgent; i++)
		is_urgent = placing->changes[i].event != ALLOCATION_EVENT_STARTED ||
		            batch_job_of(node, &placing->changes[i]) == NULL;
	for (size_t i = 0; i < placing->change_count;) {
		size_t count = command_share(placing->changes + i, placing->change_count - i);
		Log__Entry command = ENTRY_ALLOCATIONS(.changes = LOG_LIST(&placing->texts, placing->changes + i,
		                                                           count),
		                                       .n_changes = count);
		if (is_urgent)
			node_propose(node, &command, true);
		else
			calls_propose_soon(node, &command);
		i += count;
	}
	placing->change_count = 0;
	arena_reset(&placing->texts);
}

/* Whether applying this end can give no task a claim to its room. A failure may be retried, and the end of a whole job may
 * start the jobs that need it. The step that follows a step has to be admitted first. */
static bool only_frees_room(const struct node *node, const Log__AllocationChange *change)
{
	const struct job *job = change->event == ALLOCATION_EVENT_ENDED && change->exit_code == 0
	                                ? batch_job_of(node, change)
	                                : NULL;
	return job != NULL && (job_is_step(job) || job->next_task < job->count);
}

/* A placement that uses the room comes after the end in the log, and the state machine checks it against the catalog then.
 * If this leader is replaced first, the log has the end or neither of them. */
void changes_release_early(struct node *node)
{
	struct placing *placing = node->placing;
	bool has_released = false;
	for (size_t i = 0; i < placing->change_count; i++) {
		if (only_frees_room(node, &placing->changes[i])) {
			scheduler_released(placing->scheduler, placing->changes[i].id);
			has_released = true;
		}
	}
	if (has_released)
		changes_propose(node);
}
