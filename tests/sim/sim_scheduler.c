#include "sim/sim_scheduler.h"

#include "base/memory.h"
#include "coordinator/scheduler/scheduler_parts.h"
#include "sim/sim.h"
#include "sim/sim_bugs.h"
#include "sim/sim_steps.h"

#include <inttypes.h>

/* What a leader's scheduler decides, against one that looks at everything: each job, node and allocation. What jobs have is added up anew,
 * and who waits is asked whether it fits, whether it is said to be blocked or not (INVARIANTS, 76 and 77). */

/* --- what is taken ------------------------------------------------------------------------------------------------- */

struct taken {
	int64_t cpu, memory;
	uint32_t count;
};

static void take(struct taken *taken, const struct allocation *allocation)
{
	taken->cpu += allocation->cpu;
	taken->memory += allocation->memory;
	taken->count++;
}

/* By slots of jobs and of nodes. Valid until it is called again. */
static void add_up(const struct scheduler *scheduler, const struct taken **ret_jobs, const struct taken **ret_nodes)
{
	static struct taken *taken;
	static size_t capacity;
	size_t count = (size_t)scheduler->job_count + scheduler->slot_count;
	mem_grow(taken, capacity, count + 1);
	memset(taken, 0, count * sizeof *taken);
	for (uint32_t i = 0; i < scheduler->allocation_count; i++) {
		const struct allocation *allocation = &scheduler->allocations[i];
		if (allocation->job == NO_SLOT)
			continue;
		take(&taken[allocation->job], allocation);
		take(&taken[scheduler->job_count + allocation->node], allocation);
	}
	*ret_jobs = taken;
	*ret_nodes = taken + scheduler->job_count;
}

static bool differs(const struct taken *taken, int64_t cpu, int64_t memory, uint32_t count)
{
	return taken->cpu != cpu || taken->memory != memory || taken->count != count;
}

static void check_sums(const struct scheduler *scheduler)
{
	const struct taken *jobs;
	const struct taken *nodes;
	add_up(scheduler, &jobs, &nodes);
	for (uint32_t i = 0; i < scheduler->job_count; i++) {
		const struct job *job = scheduler->jobs[i];
		if (job != NULL && differs(&jobs[i], job->cpu, job->memory, job->live))
			sim_fail(sim_running, "job %" PRIu64 " has %u allocations for the scheduler, and there are %u", job->id,
			         job->live, jobs[i].count);
	}
	for (uint32_t i = 0; i < scheduler->slot_count; i++) {
		const struct node *node = scheduler->nodes[i];
		const struct room *room = &scheduler->rooms[i];
		if (node == NULL)
			continue;
		if (differs(&nodes[i], node->cpu_used, node->memory_used, node->allocation_count))
			sim_fail(sim_running, "node %" PRIu64 " has %u allocations for the scheduler, and there are %u", node->id,
			         node->allocation_count, nodes[i].count);
		if (node_is_usable(node) && (room->cpu != node->cpu - nodes[i].cpu || room->memory != node->memory - nodes[i].memory))
			sim_fail(sim_running, "node %" PRIu64 " has other room left for the scheduler than it has", node->id);
	}
}

/* --- who is next --------------------------------------------------------------------------------------------------- */

/* Whether a task that waits is not kept off this node by its volumes. */
static bool volumes_allow(const struct scheduler *scheduler, const struct job *job, uint64_t node)
{
	for (size_t i = 0; job->settings->volume_count > 0 && i < job->range_count; i++) {
		for (uint32_t task = job->ranges[i].from; task < job->ranges[i].to; task++) {
			struct scheduler_home home = scheduler->find_home(scheduler->home_context, job->id, task);
			if (!home.required || home.node == node)
				return true;
		}
	}
	return job->settings->volume_count == 0;
}

static bool are_steps(const struct job *one, const struct job *other)
{
	return one->role.instance != 0 && other->role.instance != 0;
}

/* Only the load of steps has a record of its own. */
static int32_t instance_priority(const struct job *job)
{
	return step_checks_priority(job->role.instance, job->role.priority);
}

static bool outranks(const struct job *one, const struct job *other)
{
	if (one->priority != other->priority)
		return one->priority > other->priority;
	return one->owner == other->owner && are_steps(one, other) && instance_priority(one) > instance_priority(other);
}

static bool take_same_resource(const struct amounts *one, const struct amounts *other)
{
	for (uint32_t i = 0; i < one->count; i++) {
		for (uint32_t k = 0; k < other->count; k++) {
			if (one->items[i].kind == other->items[k].kind)
				return true;
		}
	}
	return false;
}

static bool claims_from(struct room *room, const struct request *needed, const struct request *each)
{
	room->cpu -= needed->cpu;
	room->memory -= needed->memory;
	return (each->cpu != 0 && needed->cpu != 0 && each->cpu > room->cpu) ||
	       (each->memory != 0 && needed->memory != 0 && each->memory > room->memory) ||
	       (each->port_count != 0 && needed->port_count != 0) || take_same_resource(&each->resources, &needed->resources);
}

/* Whether a hold or a reservation may keep a task of the job off the node, because it would take something that they need. */
static bool is_restrained(const struct scheduler *scheduler, const struct job *job, uint32_t slot)
{
	const struct node *node = scheduler->nodes[slot];
	const struct reservation *one;
	struct room room = scheduler->rooms[slot];
	if (job_least(job) > 1 && (node->holders[0].job != NULL || node->holders[1].job != NULL || !LIST_EMPTY(&node->reservations)))
		return true; /* Only some of its tasks may be allowed. */
	LIST_FOREACH (one, &node->reservations, of_node) {
		if ((job->priority <= one->priority || job->replacement != NULL) && claims_from(&room, &one->request, job_request(job)))
			return true;
	}
	for (enum hold_kind kind = 0; kind < HOLD_KINDS; kind++) {
		const struct job *holder = node->holders[kind].job;
		if (holder == NULL || holder == job || holder->hold.lapsed || outranks(job, holder))
			continue;
		const struct request needed = job_demand_on(scheduler, holder, slot, node->holders[kind].tasks);
		bool restrains_jobs = scheduler->holds.restrain_jobs || job_lasts(holder) || holder->owner != job->owner ||
		                      job->owner->kind == OF_PERSON;
		if ((job->settings->step_of != NULL || (restrains_jobs && job->role.yields)) &&
		    claims_from(&room, &needed, job_request(job)))
			return true;
	}
	return false;
}

/* What waits of the job has room as things are, without anybody going for it. The simulation has no jobs that name their nodes. */
static bool has_room(const struct scheduler *scheduler, const struct job *job)
{
	const struct request *request = job_request(job);
	uint64_t room = 0;
	if ((job->replacement != NULL && job->replacement->stops_first) || job_is_over_quota(scheduler, job))
		return false;
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		const struct node *node = scheduler->nodes[slot];
		struct slice tag;
		if (node == NULL || !node_is_usable(node) || !node_fits(scheduler, request, slot) ||
		    class_match(job->shape->class, node, &tag) != MATCHES || !volumes_allow(scheduler, job, node->id) ||
		    is_restrained(scheduler, job, slot))
			continue;
		if (job_is_system(job))
			room += system_lacks(scheduler, job, slot);
		else if (job->settings->placement == JOB_RANDOM)
			room += tally(scheduler, job, slot) == 0;
		else
			room += node_capacity(scheduler, request, slot);
	}
	return room >= job_least(job);
}

static double share_of(const struct scheduler *scheduler, const struct taken *taken)
{
	double cpu = scheduler->cpu > 0 ? (double)taken->cpu / (double)scheduler->cpu : 0;
	double memory = scheduler->memory > 0 ? (double)taken->memory / (double)scheduler->memory : 0;
	return cpu > memory ? cpu : memory;
}

static double share_of_steps(const struct scheduler *scheduler, const struct owner *owner)
{
	struct taken all = {0};
	for (uint32_t i = 0; i < scheduler->allocation_count; i++) {
		if (scheduler->allocations[i].job != NO_SLOT && scheduler->allocations[i].of_step &&
		    scheduler->jobs[scheduler->allocations[i].job]->owner == owner)
			take(&all, &scheduler->allocations[i]);
	}
	return share_of(scheduler, &all);
}

static const struct job *first_of(const struct owner *owner, bool steps)
{
	const struct shape *shape = heap_top(&owner->queues[steps]);
	return shape != NULL ? heap_top(&shape->jobs) : NULL;
}

/* Whether the first step has resources and the first plain job runs, so that all such steps count as one job. */
static bool steps_count_together(const struct owner *owner)
{
	const struct job *step = first_of(owner, true), *plain = first_of(owner, false);
	return step != NULL && plain != NULL && step->settings->step_of != NULL && plain->live > 0 && owner->kind != OF_PERSON;
}

/* Against another owner, a job counts with all that its owner's work of its kind has taken. A person's jobs are all equal. */
static struct taken taken_for(const struct scheduler *scheduler, const struct taken *taken, const struct job *job,
                              const struct job *other)
{
	struct taken all = {0};
	for (uint32_t i = 0; job->owner != other->owner && i < scheduler->allocation_count; i++) {
		const struct allocation *allocation = &scheduler->allocations[i];
		if (allocation->job != NO_SLOT && scheduler->jobs[allocation->job]->owner == job->owner &&
		    allocation->lasts == job_lasts(job))
			take(&all, allocation);
	}
	return job->owner != other->owner || job->owner->kind == OF_PERSON ? all : taken[job->slot];
}

/* The first one is to be served before the other one. */
static bool comes_before(const struct scheduler *scheduler, const struct taken *taken, const struct job *one, const struct job *other)
{
	const double least = 1e-9; /* by which shares differ */
	const struct taken own = taken_for(scheduler, taken, one, other), others = taken_for(scheduler, taken, other, one);
	double share = share_of(scheduler, &own);
	double than = share_of(scheduler, &others);
	bool passes = (one->settings->type == JOB_BATCH || one->settings->type == JOB_PERIODIC) && one->role.needed_at == 0;
	bool other_passes = (other->settings->type == JOB_BATCH || other->settings->type == JOB_PERIODIC) && other->role.needed_at == 0;
	if (job_rank(one) != job_rank(other))
		return job_rank(one) > job_rank(other);
	if (passes != other_passes)
		return other_passes;
	if ((one->replacement == NULL) != (other->replacement == NULL))
		return one->replacement == NULL;
	bool is_same = one->owner == other->owner;
	if ((passes && other->hold.has_node) || (is_same && are_steps(one, other)))
		return outranks(one, other);
	if (is_same && passes && one->role.instance != 0 && steps_count_together(one->owner))
		return share_of_steps(scheduler, one->owner) < than - least;
	if (is_same && passes && other->role.instance != 0 && steps_count_together(one->owner))
		return share < share_of_steps(scheduler, one->owner) - least;
	if (share < than - least || share > than + least)
		return share < than;
	return own.count < others.count;
}

/* Who is to be served before the one that is; NULL: nobody. */
struct claim {
	const struct job *job;
	double share;
	double than; /* the share of the one that is served */
};

static struct claim passed_over(const struct scheduler *scheduler, const struct job *chosen)
{
	const struct taken *taken;
	const struct taken *nodes;
	struct claim claim = {0};
	bool contested = false;
	add_up(scheduler, &taken, &nodes);
	for (uint32_t i = 0; i < scheduler->job_count; i++) {
		const struct job *job = scheduler->jobs[i];
		if (job == NULL || job == chosen || !job_wants(job) || job_rank(job) < job_rank(chosen) || !has_room(scheduler, job))
			continue;
		contested = contested || job->priority == chosen->priority;
		if (comes_before(scheduler, taken, job, chosen))
			claim = (struct claim){job, share_of(scheduler, &taken[job->slot]), share_of(scheduler, &taken[chosen->slot])};
	}
	sim_running->counts[COUNT_CONTESTED] += contested;
	return claim;
}

/* --- the turns of steps -------------------------------------------------------------------------------------------- */

/* Times are counted in events. The keys are made of addresses, because a deposed leader's scheduler may still run. */
static uint32_t events;
static struct table waiting_since, last_served;

static uint64_t party_of(const struct job *job, bool with_instance)
{
	uint64_t definition = table_mix(table_mix((uintptr_t)job->settings) + (uint32_t)job->role.priority);
	definition = table_mix(definition + job->shape->class->number); /* Steps that avoid a node have their own queue. */
	return with_instance ? definition + job->role.instance : definition;
}

void __real_step_queue_update(struct scheduler *scheduler, struct job *job, bool waits);
void __wrap_step_queue_update(struct scheduler *scheduler, struct job *job, bool waits);

void __wrap_step_queue_update(struct scheduler *scheduler, struct job *job, bool waits)
{
	if (!waits)
		table_remove(&waiting_since, (uintptr_t)job);
	else if (table_get(&waiting_since, (uintptr_t)job, 0) == 0)
		table_put(&waiting_since, (uintptr_t)job, ++events);
	__real_step_queue_update(scheduler, job, waits);
}

/* An equal step with room, which has waited since before the last turn of the chosen one's definition or instance. */
static const struct job *skipped_step(const struct scheduler *scheduler, const struct job *chosen)
{
	for (uint32_t i = 0; i < scheduler->job_count && !chosen->hold.has_node; i++) {
		const struct job *job = scheduler->jobs[i];
		if (job == NULL || !job_wants(job) || !are_steps(job, chosen) || outranks(job, chosen) || outranks(chosen, job))
			continue;
		bool by_instance = job->settings == chosen->settings && job->shape->class == chosen->shape->class;
		uint32_t turn = table_get(&last_served, party_of(chosen, by_instance), 0);
		if (turn > table_get(&last_served, party_of(job, by_instance), 0) &&
		    turn > table_get(&waiting_since, (uintptr_t)job, UINT32_MAX) && has_room(scheduler, job))
			return job;
	}
	return NULL;
}

static void note_turn(const struct job *served, const struct job *skipped)
{
	if (skipped != NULL)
		sim_fail(sim_running, "job %" PRIu64 " of workflow %" PRIu64 " is placed out of turn, before job %" PRIu64
		         " of workflow %" PRIu64, served->id, served->role.instance, skipped->id, skipped->role.instance);
	table_put(&last_served, party_of(served, false), ++events);
	table_put(&last_served, party_of(served, true), events);
}

/* --- each placement ------------------------------------------------------------------------------------------------ */

static bool deciding; /* and not planning */

bool __real_place_job(struct scheduler *scheduler, struct job *job, uint32_t *ret_notice, uint64_t *ret_missing);
bool __wrap_place_job(struct scheduler *scheduler, struct job *job, uint32_t *ret_notice, uint64_t *ret_missing);

bool __wrap_place_job(struct scheduler *scheduler, struct job *job, uint32_t *ret_notice, uint64_t *ret_missing)
{
	struct claim claim = {0};
	bool is_step = deciding && job->role.instance != 0;
	const struct job *skipped = is_step ? skipped_step(scheduler, job) : NULL;
	if (deciding)
		claim = passed_over(scheduler, job);
	bool placed = __real_place_job(scheduler, job, ret_notice, ret_missing);
	if (placed && claim.job != NULL)
		sim_fail(sim_running,
		         "job %" PRIu64 " (priority %u, with %.4f of the cluster) gets a place, and job %" PRIu64
		         " (priority %u, with %.4f) was to get it: it waits, and has room",
		         job->id, job->priority, claim.than, claim.job->id, claim.job->priority, claim.share);
	sim_running->counts[COUNT_UNDER_HOLD] += placed && deciding && !LIST_EMPTY(&scheduler->holds.holders);
	if (placed && is_step)
		note_turn(job, skipped);
	return placed;
}

/* --- mistakes ------------------------------------------------------------------------------------------------------ */

void __real_job_update_share(const struct scheduler *scheduler, struct job *job);
void __wrap_job_update_share(const struct scheduler *scheduler, struct job *job);

void __wrap_job_update_share(const struct scheduler *scheduler, struct job *job)
{
	if (sim_planted != PLANT_SHARE_IGNORED)
		__real_job_update_share(scheduler, job);
}

void __real_node_gained(struct scheduler *scheduler, uint32_t slot);
void __wrap_node_gained(struct scheduler *scheduler, uint32_t slot);

void __wrap_node_gained(struct scheduler *scheduler, uint32_t slot)
{
	if (sim_planted != PLANT_ROOM_UNNOTICED)
		__real_node_gained(scheduler, slot);
	else
		node_update_room(scheduler, slot);
}

__typeof__(restraint_quota) __real_restraint_quota, __wrap_restraint_quota;

uint32_t __wrap_restraint_quota(const struct scheduler *scheduler, const struct job *job, const struct request *each, uint32_t slot)
{
	struct node *node = scheduler->nodes[slot];
	if (sim_planted == PLANT_RESERVATION_SHARED && settings_last(job->settings))
		return UINT32_MAX;
	if (sim_planted != PLANT_SERVICE_HOLDS_NOTHING || node == NULL)
		return __real_restraint_quota(scheduler, job, each, slot);
	struct holding holders[HOLD_KINDS];
	memcpy(holders, node->holders, sizeof holders);
	for (enum hold_kind kind = 0; kind < HOLD_KINDS; kind++) {
		if (holders[kind].job != NULL && settings_last(holders[kind].job->settings))
			node->holders[kind].job = NULL;
	}
	uint32_t allowed = __real_restraint_quota(scheduler, job, each, slot);
	memcpy(node->holders, holders, sizeof holders);
	return allowed;
}

__typeof__(job_demand) __real_job_demand, __wrap_job_demand;

uint32_t __wrap_job_demand(const struct job *job)
{
	return sim_planted == PLANT_GROUP_HOLDS_ONE ? 1 : __real_job_demand(job);
}

__typeof__(request_before_next_end) __real_request_before_next_end, __wrap_request_before_next_end;

struct request __wrap_request_before_next_end(const struct scheduler *scheduler, const struct request *request, uint32_t slot)
{
	return sim_planted == PLANT_HOLD_KEEPS_ALL ? *request : __real_request_before_next_end(scheduler, request, slot);
}

/* --- when all is decided ------------------------------------------------------------------------------------------- */

static void check_settled(const struct scheduler *scheduler)
{
	check_sums(scheduler);
	for (uint32_t i = 0; i < scheduler->job_count; i++) {
		const struct job *job = scheduler->jobs[i];
		if (job != NULL && job_wants(job) && has_room(scheduler, job))
			sim_fail(sim_running, "%u tasks of job %" PRIu64 " wait, have room, and are not placed", job->ready, job->id);
	}
}

uint64_t scheduler_age(const struct scheduler *scheduler)
{
	return scheduler->gains + scheduler->placements + scheduler->node_version + scheduler->waiting;
}

bool __real_scheduler_next(struct scheduler *scheduler, msec now, struct scheduler_placement *ret_placement);
bool __wrap_scheduler_next(struct scheduler *scheduler, msec now, struct scheduler_placement *ret_placement);

bool __wrap_scheduler_next(struct scheduler *scheduler, msec now, struct scheduler_placement *ret_placement)
{
	static uint64_t seen;
	deciding = true;
	bool found = __real_scheduler_next(scheduler, now, ret_placement);
	deciding = false;
	if (found && sim_has_load(sim_running, LOAD_STEPS))
		step_checks_placed(scheduler, ret_placement->job);
	if (!found && scheduler_age(scheduler) != seen) {
		seen = scheduler_age(scheduler);
		check_settled(scheduler);
	}
	return found;
}

/* --- what it knows ------------------------------------------------------------------------------------------------- */

bool scheduler_has(const struct scheduler *scheduler, const struct scheduler_allocation *facts)
{
	uint32_t slot = table_get(&scheduler->allocation_slots, facts->id, NO_SLOT);
	const struct allocation *allocation = slot != NO_SLOT ? &scheduler->allocations[slot] : NULL;
	return allocation != NULL && scheduler->jobs[allocation->job]->id == facts->job && allocation->task == facts->task &&
	       scheduler->nodes[allocation->node]->id == facts->node;
}

size_t scheduler_allocation_count(const struct scheduler *scheduler)
{
	size_t count = 0;
	for (uint32_t i = 0; i < scheduler->allocation_count; i++)
		count += scheduler->allocations[i].job != NO_SLOT && scheduler->allocations[i].id != 0;
	return count;
}

uint32_t scheduler_proposed(const struct scheduler *scheduler, uint64_t id)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < scheduler->allocation_count; i++) {
		const struct allocation *allocation = &scheduler->allocations[i];
		count += allocation->job != NO_SLOT && allocation->id == 0 && scheduler->jobs[allocation->job]->id == id;
	}
	return count;
}

void scheduler_each_with_room(const struct scheduler *scheduler, void (*visit)(const void *context, uint64_t job),
                              const void *context)
{
	for (const struct job_room *room = scheduler->reservations.jobs; room != NULL; room = room->hh.next)
		visit(context, room->job);
}

bool scheduler_may_use(const struct scheduler *scheduler, uint64_t node)
{
	uint32_t slot = table_get(&scheduler->node_slots, node, NO_SLOT);
	return slot != NO_SLOT && node_is_usable(scheduler->nodes[slot]);
}
