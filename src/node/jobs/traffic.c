/* Delays the stop signal of a task by its `update.drain`. An allocation leaves the endpoints in the entry that makes it
 * unwanted, so clients and proxies have that long to notice. A new leader starts the delay again. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"

#define FINISH_POLL_MS 100 /* while a task of a build finishes its calls */

struct unlisted {
	uint64_t id;
	msec stop_at; /* MSEC_NEVER: the delay is over */
	UT_hash_handle hh;
};

struct traffic_state {
	struct unlisted *unlisted;
	msec due; /* when the next delay ends */
};

static inline struct traffic_state *state_of(const struct placing *placing)
{
	return placing->states[PART_TRAFFIC];
}

static msec delay_of(const struct allocation *allocation)
{
	const struct job *job = allocation->job;
	msec drain = job->definition->job->update.drain;
	if (allocation->phase != ALLOCATION_RUNS ||
	    (allocation->definition->job->check.kind != JOB_CHECK_NONE && !allocation->checked))
		return 0; /* it has never been an endpoint */
	if (drain != JOB_DRAIN_UNSET)
		return drain;
	bool reached = allocation->definition->job->port_count + allocation->definition->job->networks.count > 0;
	return job_kind(job) == JOB_SERVICE && reached ? JOB_DRAIN_DEFAULT_MS : 0;
}

static bool is_draining(struct node *node, uint64_t id)
{
	struct placing *placing = node->placing;
	const struct allocation *allocation = machine_allocation(node->machine, id);
	struct unlisted *unlisted;
	HASH_FIND(hh, state_of(placing)->unlisted, &id, sizeof id, unlisted);
	if (unlisted != NULL)
		return unlisted->stop_at != MSEC_NEVER;
	if (allocation == NULL || (delay_of(allocation) == 0 && !job_is_build(allocation->job)))
		return false;
	unlisted = mem_zero(sizeof *unlisted);
	unlisted->id = id;
	unlisted->stop_at = node->host->clock.now(node->context) + delay_of(allocation);
	HASH_ADD(hh, state_of(placing)->unlisted, id, sizeof unlisted->id, unlisted);
	state_of(placing)->due = msec_earlier(state_of(placing)->due, unlisted->stop_at);
	return true;
}

void traffic_withhold(struct node *node, struct ids *stops)
{
	size_t kept = 0;
	for (size_t i = 0; i < stops->count; i++) {
		if (!is_draining(node, stops->list[i]))
			stops->list[kept++] = stops->list[i];
	}
	stops->count = kept;
}

static void forget(struct placing *placing, struct unlisted *unlisted)
{
	HASH_DELETE(hh, state_of(placing)->unlisted, unlisted);
	mem_free(unlisted);
}

void traffic_turn(struct node *node)
{
	struct placing *placing = node->placing;
	struct unlisted *next;
	msec now = node->host->clock.now(node->context);
	if (now < state_of(placing)->due)
		return;
	state_of(placing)->due = MSEC_NEVER;
	for (struct unlisted *unlisted = state_of(placing)->unlisted; unlisted != NULL; unlisted = next) {
		const struct allocation *allocation = machine_allocation(node->machine, unlisted->id);
		next = unlisted->hh.next;
		if (allocation == NULL) {
			forget(placing, unlisted);
		} else if (unlisted->stop_at <= now && build_task_must_finish(node, allocation)) {
			state_of(placing)->due = msec_earlier(state_of(placing)->due, now + FINISH_POLL_MS);
		} else if (unlisted->stop_at <= now) {
			unlisted->stop_at = MSEC_NEVER;
			stop_if_unwanted(placing, allocation);
		} else {
			state_of(placing)->due = msec_earlier(state_of(placing)->due, unlisted->stop_at);
		}
	}
}

void traffic_clear(struct placing *placing)
{
	while (state_of(placing)->unlisted != NULL)
		forget(placing, state_of(placing)->unlisted);
}

void *traffic_create(void)
{
	return mem_zero(sizeof(struct traffic_state));
}

msec traffic_deadline(const struct node *node)
{
	return state_of(node->placing)->due;
}
