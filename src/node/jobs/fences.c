/* The leader's half of self-fencing: a task with `fence = true` runs only while it holds a lease.
 *
 * 1. The node reads its monotonic clock, and asks the leader for a renewal (tasks.c).
 * 2. The leader commits an entry. This proves that no later leader had been elected when the node asked.
 * 3. The leader grants the renewal for each fenced allocation of the node whose loss it has not proposed.
 * 4. The node moves each deadline to the time of step 1 plus `lost_after`. The supervisor kills the task at its deadline.
 *
 * Every deadline therefore counts from a moment before this leader's last grant, or before the start of its term. The
 * leader waits `lost_after` and a margin from the later of the two, and only then declares the allocation lost. Delays
 * and pauses at any step only shorten the lease. No clock is compared with another; their rates may differ by 10 %. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"

#define KILL_MS 1000         /* for the supervisor to kill the task */
#define ENTRY_SPACING_MS 100 /* one entry confirms the requests of all nodes */
#define RENEWALS_PER_LEASE 8
#define IDS_PER_MESSAGE 4000

struct fences_state {
	bool asked;      /* A node has a request that is not confirmed. */
	uint64_t entry;  /* the stamp of the entry that confirms requests; 0: none is in progress */
	msec rest_until; /* No such entry is proposed before this time. */
};

static inline struct fences_state *state_of(const struct placing *placing)
{
	return placing->states[PART_FENCES];
}

msec fences_expiry(const struct placing *placing, const struct tenant *tenant, const struct allocation *allocation)
{
	msec lease = allocation->definition->job->lost_after;
	msec from = tenant->fences_from > placing->leading_since ? tenant->fences_from : placing->leading_since;
	return from + lease + lease / 10 + KILL_MS;
}

void fences_placed(struct node *node, const struct allocation *allocation)
{
	if (!allocation->definition->job->fence)
		return;
	/* Its node gets time to ask for the first lease. */
	tenant_of(node->placing, allocation->node)->fences_from = node->host->clock.now(node->context);
	losses_wake(node->placing);
}

void fences_request(struct node *node, uint64_t member, const Clusterd__Wire__FenceStamp *stamp)
{
	tenant_of(node->placing, member)->asked = (struct fence_request){true, stamp->generation, stamp->clock_ms};
	state_of(node->placing)->asked = true;
}

static void grant_confirmed(struct node *node, msec now)
{
	struct placing *placing = node->placing;
	for (struct tenant *tenant = placing->tenants; tenant != NULL; tenant = tenant->hh.next) {
		if (tenant->confirmed.present && contact_has(node, tenant->member)) {
			tenant->granted = tenant->confirmed;
			tenant->fences_from = now;
		}
		tenant->confirmed.present = false;
	}
	state_of(placing)->entry = 0;
}

void fences_turn(struct node *node)
{
	struct placing *placing = node->placing;
	Log__Entry command = ENTRY_NOOP();
	msec now = node->host->clock.now(node->context);
	if (state_of(placing)->entry != 0 && machine_last_stamp(node->machine) >= state_of(placing)->entry)
		grant_confirmed(node, now);
	if (now < fences_deadline(node))
		return;
	for (struct tenant *tenant = placing->tenants; tenant != NULL; tenant = tenant->hh.next) {
		tenant->confirmed = tenant->asked;
		tenant->asked.present = false;
	}
	node_propose(node, &command, true);
	state_of(placing)->entry = command.stamp;
	state_of(placing)->asked = false;
	state_of(placing)->rest_until = now + ENTRY_SPACING_MS;
}

msec fences_deadline(const struct node *node)
{
	const struct placing *placing = node->placing;
	return state_of(placing)->asked && state_of(placing)->entry == 0 ? state_of(placing)->rest_until : MSEC_NEVER;
}

/* 0: the node has no fenced allocation. */
static msec renewal_interval(const struct node_use *use)
{
	const struct allocation *allocation;
	msec shortest = MSEC_NEVER;
	if (use == NULL || use->fenced == 0)
		return 0;
	TAILQ_FOREACH (allocation, &use->allocations, of_node) {
		if (allocation->definition->job->fence)
			shortest = msec_earlier(shortest, allocation->definition->job->lost_after);
	}
	return shortest / RENEWALS_PER_LEASE;
}

void fences_attach(struct node *node, const struct tenant *tenant, Clusterd__Wire__Tasks *message)
{
	Clusterd__Wire__FenceRenewal *renewal = arena_alloc(&node->arena, sizeof *renewal);
	clusterd__wire__fence_renewal__init(renewal);
	renewal->interval_ms = (uint64_t)renewal_interval(machine_node(node->machine, tenant->member));
	message->renewal = renewal;
	if (!tenant->granted.present)
		return;
	clusterd__wire__fence_stamp__init(renewal->stamp = arena_alloc(&node->arena, sizeof *renewal->stamp));
	renewal->stamp->generation = tenant->granted.generation;
	renewal->stamp->clock_ms = tenant->granted.clock;
}

/* Renews the allocations from `allocation` on that fit into one message. Returns the next one. */
static const struct allocation *renew_some(struct node *node, struct tenant *tenant,
                                           const struct allocation *allocation)
{
	Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
	fences_attach(node, tenant, &message);
	Clusterd__Wire__FenceRenewal *renewal = message.renewal;
	renewal->ids = arena_alloc(&node->arena, IDS_PER_MESSAGE * sizeof *renewal->ids);
	renewal->fence_ms = arena_alloc(&node->arena, IDS_PER_MESSAGE * sizeof *renewal->fence_ms);
	for (; allocation != NULL && renewal->n_ids < IDS_PER_MESSAGE; allocation = TAILQ_NEXT(allocation, of_node)) {
		const struct job_settings *settings = allocation->definition->job;
		if (!settings->fence || placing_is_ending(node->placing, allocation->id))
			continue;
		renewal->ids[renewal->n_ids++] = allocation->id;
		renewal->fence_ms[renewal->n_fence_ms++] = (uint64_t)settings->lost_after;
		/* Its order was held back, because it needs a first deadline. */
		if (allocation->phase == ALLOCATION_PLACED && group_is_placed(allocation->job))
			ids_add(&tenant->orders, allocation->id);
	}
	tenant_send(node, tenant, &message);
	arena_reset(&node->arena);
	return allocation;
}

void fences_renew(struct node *node, struct tenant *tenant)
{
	const struct node_use *use = machine_node(node->machine, tenant->member);
	const struct allocation *next = use != NULL ? TAILQ_FIRST(&use->allocations) : NULL;
	do
		next = renew_some(node, tenant, next);
	while (next != NULL);
}

void *fences_create(void)
{
	return mem_zero(sizeof(struct fences_state));
}
