#include "node/jobs/placing_internal.h"

#include "base/memory.h"

#include <inttypes.h>
#include <stdio.h>

/* Groups that have begun, and of which not all have registered: after their register_timeout they fail, and everything of them is
 * ended. The time counts from when the last of them was placed, which is written down: a new leader goes on with it. */

struct groups_state {
	struct ids jobs; /* of which not all tasks may have registered */
	msec due;        /* when one of them may be late */
};

static inline struct groups_state *state_of(const struct placing *placing)
{
	return placing->states[PART_GROUPS];
}

void groups_note(struct placing *placing, const struct job *job)
{
	if (!job->definition->job->group || job->state != JOB_PENDING || job_is_personal(job))
		return;
	for (size_t i = 0; i < state_of(placing)->jobs.count; i++) {
		if (state_of(placing)->jobs.list[i] == job->id) {
			state_of(placing)->due = 0;
			return;
		}
	}
	ids_add(&state_of(placing)->jobs, job->id);
	state_of(placing)->due = 0;
}

bool group_is_outgrown(const struct job *job)
{
	return job->state == JOB_RUNNING && job->live > 0 && job->waiting == NULL && !group_is_placed(job);
}

/* If an update has raised the count instead, the rollout decides whether the group restarts. */
bool group_awaits_room(const struct job *job)
{
	return job != NULL && group_is_outgrown(job) &&
	       (!allocation_is_outdated(job->allocations) || job->count != job->definition->job->count);
}

/* When the last one was placed; 0: not all are. */
static msec placed_at(const struct job *job, uint32_t *ret_registered)
{
	const struct allocation *allocation;
	msec last = 0;
	*ret_registered = 0;
	for (allocation = job->allocations; allocation != NULL; allocation = allocation->by_task.next) {
		if (allocation->stopping)
			return 0;
		*ret_registered += allocation->registered;
		last = allocation->placed_ms > last ? allocation->placed_ms : last;
	}
	return job->next_task == job->count && job->waiting == NULL ? last : 0;
}

static void fail(struct node *node, const struct job *job, uint32_t registered)
{
	Log__Entry command = ENTRY_STOP_JOB();
	char text[200];
	snprintf(text, sizeof text, "%" PRIu32 " of %" PRIu32 " tasks have registered within the register_timeout of %lld ms"
	         "; each must run `clusterctl allocation ready`",
	         registered, job->count, (long long)job->definition->job->register_timeout);
	command.stop_job->job = job->id;
	command.stop_job->reason = bytes_of(text);
	node_propose(node, &command, true);
}

void groups_turn(struct node *node)
{
	struct placing *placing = node->placing;
	msec now = node->host->clock.now(node->context);
	msec time = node_time(node);
	size_t kept = 0;
	if (now < state_of(placing)->due)
		return;
	state_of(placing)->due = MSEC_NEVER;
	for (size_t i = 0; i < state_of(placing)->jobs.count; i++) {
		const struct job *job = machine_job(node->machine, state_of(placing)->jobs.list[i]);
		uint32_t registered;
		if (job == NULL || job->state != JOB_PENDING || !job->definition->job->group)
			continue;
		msec since = placed_at(job, &registered);
		msec left = since + job->definition->job->register_timeout - time;
		if (since != 0 && left <= 0) {
			fail(node, job, registered);
			continue;
		}
		if (since != 0)
			state_of(placing)->due = msec_earlier(state_of(placing)->due, now + left);
		state_of(placing)->jobs.list[kept++] = job->id;
	}
	state_of(placing)->jobs.count = kept;
}

void *groups_create(void)
{
	return mem_zero(sizeof(struct groups_state));
}

msec groups_deadline(const struct node *node)
{
	return state_of(node->placing)->due;
}

void groups_clear(struct placing *placing)
{
	ids_finish(&state_of(placing)->jobs);
}
