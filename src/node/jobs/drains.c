#include "node/jobs/placing_internal.h"

#include "base/memory.h"

/* Nodes that are drained: they get nothing new, services move elsewhere one by one, batch tasks may end by themselves until the
 * deadline, and what each node has goes last. What is written down says all that a new leader needs to go on. */

#define LOOK_AGAIN_MS 1000 /* whether there is room elsewhere */

struct drains_state {
	msec due;
};

static inline struct drains_state *state_of(const struct placing *placing)
{
	return placing->states[PART_DRAINS];
}

static void stop_group(struct ids *stopping, const struct job *job)
{
	for (const struct allocation *other = job->allocations; other != NULL; other = other->by_task.next) {
		if (!other->stopping)
			ids_add(stopping, other->id);
	}
}

static bool only_system(const struct node_use *use)
{
	const struct allocation *allocation;
	TAILQ_FOREACH (allocation, &use->allocations, of_node) {
		if (job_kind(allocation->job) != JOB_SYSTEM)
			return false;
	}
	return true;
}

static bool awaits_people(const struct node_use *use)
{
	const struct allocation *allocation = use->drain_awaits_people ? TAILQ_FIRST(&use->allocations) : NULL;
	while (allocation != NULL && !job_is_personal(allocation->job))
		allocation = TAILQ_NEXT(allocation, of_node);
	return allocation != NULL;
}

/* Services with volumes or host paths cannot move, so they serve until the others have. */
static bool others_have_moved(const struct node *node, const struct node_use *use)
{
	const struct allocation *allocation;
	TAILQ_FOREACH (allocation, &use->allocations, of_node) {
		if (job_kind(allocation->job) == JOB_SERVICE && !homes_is_bound(node, allocation))
			return false;
	}
	return true;
}

/* A serving task goes after those of its job that do not serve, or one of them might take over just before it stops. */
static bool waits_for_standby(const struct allocation *allocation)
{
	const struct allocation *other = allocation->serving ? allocation->job->allocations : NULL;
	while (other != NULL && (other->serving || other->use->drain != DRAIN_UNDER_WAY || !other->use->alive))
		other = allocation_next(other);
	return other != NULL;
}

static bool is_moved(const struct node *node, const struct allocation *allocation, bool late, bool last)
{
	const struct job *job = allocation->job;
	if (late)
		return true;
	switch (job_kind(job)) {
	case JOB_SYSTEM:
		return last;
	case JOB_SERVICE:
		if (homes_is_bound(node, allocation))
			return others_have_moved(node, allocation->use) && !waits_for_standby(allocation);
		updates_wake(node->placing, job->id); /* which moves the tasks of other services */
		return false;
	default:
		return false;
	}
}

static void drain(struct node *node, const struct node_use *use)
{
	struct placing *placing = node->placing;
	const struct allocation *allocation;
	struct ids stopping = {0};
	bool is_due = node_time(node) >= use->drain_until, waits = awaits_people(use);
	bool last = only_system(use);
	TAILQ_FOREACH (allocation, &use->allocations, of_node) {
		/* The personal tasks may need the node's system tasks. */
		bool late = is_due && !(waits && (job_is_personal(allocation->job) || job_kind(allocation->job) == JOB_SYSTEM));
		if (allocation->stopping || !is_moved(node, allocation, late, last) ||
		    !placing_note_stop(placing, allocation->id))
			continue;
		if (allocation->definition->job->group)
			stop_group(&stopping, allocation->job);
		else
			ids_add(&stopping, allocation->id);
		if (job_kind(allocation->job) == JOB_SERVICE && !late)
			break; /* the next one when this one has been moved */
	}
	placing_propose_stop(node, &stopping, SLICE(STOPPED_BY_DRAIN));
	ids_finish(&stopping);
}

static void propose_drained(struct node *node, const struct node_use *use)
{
	Log__Entry command = ENTRY_DRAIN();
	command.drain->node = use->id;
	command.drain->state = DRAIN_DONE;
	node_propose(node, &command, true);
}

void drains_turn(struct node *node)
{
	struct placing *placing = node->placing;
	msec now = node->host->clock.now(node->context);
	if (now < state_of(placing)->due)
		return;
	state_of(placing)->due = MSEC_NEVER;
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (use->drain != DRAIN_UNDER_WAY)
			continue;
		state_of(placing)->due = now + LOOK_AGAIN_MS;
		if (TAILQ_EMPTY(&use->allocations))
			propose_drained(node, use);
		else
			drain(node, use);
	}
}

bool drains_job_needs(const struct node *node, const struct job *job, uint64_t member)
{
	return node->placing->leading && job->parent == 0 && job->state != JOB_STOPPING &&
	       scheduler_needs_node(node->placing->scheduler, member, job_placed_definition(job)->job);
}

void *drains_create(void)
{
	return mem_zero(sizeof(struct drains_state));
}

msec drains_deadline(const struct node *node)
{
	return state_of(node->placing)->due;
}

void drains_wake(struct placing *placing)
{
	state_of(placing)->due = 0;
}
