/* The leader decides when an allocation is lost. Gossip marks a node as failed within a second, which only stops new
 * placements. Its allocations are lost when it has stayed away for `lost_after`. They are also lost when the leader
 * has had no contact with it for that long. A fenced allocation is lost when its deadline has certainly passed
 * (fences.c), whatever gossip says. All times count from no earlier than the start of this leader's term, so a change of
 * leader can only delay the decision.
 *
 * A task with a volume cannot move, so losing it would only cut it off from its network. It is kept for as long as only
 * the daemon is missing, which is known because the node's router still answers those of other nodes. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "coordinator/network_maps.h"

/* A lost personal task fails instead of moving, so an early verdict gains nothing, and costs all its work. */
#define PERSONAL_LOST_AFTER_MS 300000
#define PERSONAL_GROUP_LOST_AFTER_MS 60000 /* Its steps have been given up by then, and it keeps other nodes idle. */

#define RECHECK_MS 1000 /* the setting may change */
#define CONTINUE_MS 100 /* after a full command, or while entries are being applied */
#define ROUTER_MS 8000  /* for word that a router answers; the daemon that gives it may restart */

struct losses_state {
	msec due; /* when an allocation may be lost */
	struct log_mark {
		msec applied_as_of; /* Every entry that was proposed before this time has been applied. */
		msec time;          /* the next such time, once `index` is applied */
		uint64_t index;
	} mark;
};

static inline struct losses_state *state_of(const struct placing *placing)
{
	return placing->states[PART_LOSSES];
}

static void note_absence(struct tenant *tenant, const struct node_use *use, msec now)
{
	if (!use->alive && (!tenant->absent || tenant->failures != use->failures))
		tenant->absent_since = now;
	tenant->absent = !use->alive;
	tenant->failures = use->failures;
}

/* How long the allocation is kept while its node is away. */
static msec patience(const struct node *node, const struct allocation *allocation)
{
	const struct job_settings *settings = allocation->definition->job;
	bool is_helper = job_is_personal_group(allocation->job) && allocation->task != 0;
	if (allocation_is_unwanted(allocation) && (!job_fails_lost(allocation->job, settings) || is_helper))
		return 0; /* there is nothing to keep, and the node stops it when it returns */
	bool own = settings->lost_after != JOB_LOST_AFTER_UNSET;
	msec usual = machine_settings(node->machine)->lost_after;
	msec least = settings->group ? PERSONAL_GROUP_LOST_AFTER_MS : PERSONAL_LOST_AFTER_MS;
	if (!own && job_is_personal(allocation->job) && usual < least)
		return least;
	return own ? settings->lost_after : usual;
}

static msec lost_at(const struct node *node, const struct tenant *tenant, const struct allocation *allocation)
{
	const struct job_settings *settings = allocation->definition->job;
	if (settings->fence)
		return fences_expiry(node->placing, tenant, allocation);
	msec wait = patience(node, allocation);
	msec at = contact_deadline(node, allocation->node, node->placing->leading_since, wait);
	if (!tenant->absent) {
		/* A daemon that returns is alive a moment before it is connected. */
		bool returns = network_maps_task_stays(allocation) && tenant->router_seen != 0 &&
		               tenant->router_seen + ROUTER_MS > at;
		return returns ? tenant->router_seen + ROUTER_MS : at;
	}
	if (slice_is(slice_of(allocation->use->name), NODE_OF_BACKUP))
		return 0; /* it cannot join this cluster */
	at = msec_earlier(at, tenant->absent_since + wait);
	if (network_maps_task_stays(allocation)) {
		msec seen = tenant->router_seen > tenant->absent_since ? tenant->router_seen : tenant->absent_since;
		if (seen + ROUTER_MS > at)
			return seen + ROUTER_MS;
	}
	return allocation_is_unwanted(allocation) && wait == 0 ? 0 : at;
}

bool losses_is_overdue(const struct node *node, const struct allocation *allocation)
{
	const struct tenant *tenant = tenant_of(node->placing, allocation->node);
	return !allocation->use->alive && tenant->absent &&
	       node->host->clock.now(node->context) - tenant->absent_since >= patience(node, allocation);
}

static const char *why_lost(const struct allocation *allocation, const char *ended)
{
	if (allocation->definition->job->fence)
		return "fenced: its node lost contact with the leader";
	if (ended != NULL)
		return ended;
	return allocation->use->alive ? "the leader cannot connect to its node" : "its node is gone";
}

/* A node's return may be in the log and not applied yet, so an absence counts only up to the time that this returns. */
static msec applied_as_of(struct node *node, msec now)
{
	struct log_mark *mark = &state_of(node->placing)->mark;
	uint64_t applied = machine_applied_index(node->machine);
	uint64_t last = raft_last_index(node->raft);
	if (applied >= mark->index)
		*mark = (struct log_mark){applied >= last ? now : mark->time, now, last};
	return mark->applied_as_of;
}

static void check_node(struct node *node, const struct node_use *use, msec now)
{
	struct placing *placing = node->placing;
	struct tenant *tenant = tenant_of(placing, use->id);
	const struct allocation *allocation;
	note_absence(tenant, use, now);
	if (use->alive && contact_has(node, tenant->member) && use->fenced == 0)
		return;
	if (!contact_has(node, use->id))
		state_of(placing)->due = msec_earlier(state_of(placing)->due,
		                                      restarts_watch_machine(node, tenant, use, now));
	bool abandoned = !use->alive && !TAILQ_EMPTY(&use->allocations);
	const char *ended = abandoned ? restarts_ended_tasks(node, tenant, use) : NULL;
	if (abandoned && networks_router_answers(node, use->id))
		tenant->router_seen = now;
	TAILQ_FOREACH (allocation, &use->allocations, of_node) {
		msec at = ended != NULL && !allocation->definition->job->fence ? 0 : lost_at(node, tenant, allocation);
		if (at > now) {
			state_of(placing)->due = msec_earlier(state_of(placing)->due,
			                                      msec_earlier(at, now + RECHECK_MS));
		} else if (!allocation->definition->job->fence && at > applied_as_of(node, now)) {
			state_of(placing)->due = msec_earlier(state_of(placing)->due, now + CONTINUE_MS);
		} else if (placing->change_count >= PLACEMENTS_MAX) {
			state_of(placing)->due = msec_earlier(state_of(placing)->due, now + CONTINUE_MS);
			return;
		} else {
			placing_lose(placing, allocation->id, slice_of(why_lost(allocation, ended)));
		}
	}
}

void losses_turn(struct node *node)
{
	struct placing *placing = node->placing;
	msec now = node->host->clock.now(node->context);
	if (now < state_of(placing)->due)
		return;
	state_of(placing)->due = MSEC_NEVER;
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next)
		check_node(node, use, now);
}

void *losses_create(void)
{
	return mem_zero(sizeof(struct losses_state));
}

msec losses_deadline(const struct node *node)
{
	return state_of(node->placing)->due;
}

void losses_wake(struct placing *placing)
{
	state_of(placing)->due = 0;
}
