/* Decides how much of a node's free room a job may use. The node's reservations and its holders each claim a part of that
 * room. A job that they restrain gets what is left. */
#include "coordinator/scheduler/scheduler_parts.h"

bool job_outranks(const struct job *job, const struct job *other)
{
	if (job->owner != other->owner)
		return job_rank_against_others(job) > job_rank_against_others(other);
	if (job_rank(job) != job_rank(other))
		return job_rank(job) > job_rank(other);
	return job->role.instance != 0 && other->role.instance != 0 && job->role.priority > other->role.priority;
}

/* What counts between owners comes first, so that the jobs of several owners cannot take a hold over in a cycle. */
bool job_takes_over(const struct job *job, const struct job *holder)
{
	if (job_rank_against_others(job) == job_rank_against_others(holder) && job_lasts(job) != job_lasts(holder))
		return job_lasts(job);
	return job_outranks(job, holder);
}

bool hold_would_restrain(const struct scheduler *scheduler, const struct job *holder, const struct job *job)
{
	return job != holder && job->shape->key.yields && !job_outranks(job, holder) &&
	       (job_lasts(holder) || job->shape->key.has_resources || scheduler->holds.restrain_jobs ||
	        holder->owner != job->owner || job->owner->kind == OF_PERSON);
}

static bool hold_restrains(const struct scheduler *scheduler, const struct node *node, enum hold_kind kind,
                           const struct job *job)
{
	const struct job *holder = node->holders[kind].job;
	if (holder == NULL || holder->hold.lapsed || !hold_would_restrain(scheduler, holder, job))
		return false;
	/* Two holders must not wait for each other, so the one that has waited for a counted resource goes first. */
	if (node->holders[HOLD_FOR_RESOURCES].job == job && !job_takes_over(holder, job))
		return false;
	/* A task may start if its timeout ends it before the holder could start anyway. */
	msec fits_at = holder->hold.forecast.fits_at;
	return job->settings->timeout == 0 || fits_at == MSEC_NEVER ||
	       scheduler->now + job->settings->timeout >= fits_at;
}

/* Returns what the hold keeps from the job. */
static struct request hold_claim(const struct scheduler *scheduler, uint32_t slot, enum hold_kind kind,
                                 const struct job *job)
{
	const struct node *node = scheduler->nodes[slot];
	const struct request needed = job_demand_on(scheduler, node->holders[kind].job, slot,
	                                            node->holders[kind].tasks);
	if (node->holders[HOLD_FOR_ROOM].job == job && hold_kind_for(node, &needed) == HOLD_FOR_RESOURCES)
		return (struct request){.resources = needed.resources};
	return request_before_next_end(scheduler, &needed, slot);
}

/* What others claim of the resources that one request asks for. */
struct claims {
	int64_t cpu, memory, free_ports;
	int64_t resources[RESOURCE_NAMES_MAX]; /* in the order of that request */
	bool has_fixed_port;
};

static void claims_add(struct claims *claims, const struct request *each, const struct request *claimed)
{
	claims->cpu += claimed->cpu;
	claims->memory = claims->memory < MEMORY_MOST ? claims->memory + claimed->memory : MEMORY_MOST;
	claims->free_ports += claimed->free_ports;
	for (uint32_t i = 0; i < claimed->port_count; i++)
		claims->has_fixed_port |= request_has_port(each, claimed->ports[i]);
	for (uint32_t i = 0; i < each->resources.count; i++) {
		for (uint32_t k = 0; k < claimed->resources.count; k++) {
			if (claimed->resources.items[k].kind == each->resources.items[i].kind)
				claims->resources[i] += claimed->resources.items[k].number;
		}
	}
}

/* How many times `each` fits into what is left of `room` after `claimed`, but at most `most`. */
static int64_t fitting(int64_t room, int64_t claimed, int64_t each, int64_t most)
{
	if (each == 0 || claimed == 0)
		return most;
	int64_t count = room > claimed ? (room - claimed) / each : 0;
	return count < most ? count : most;
}

static uint32_t claims_quota(const struct scheduler *scheduler, const struct claims *claims, const struct request *each,
                             uint32_t slot)
{
	const struct node *node = scheduler->nodes[slot];
	int64_t most = claims->has_fixed_port ? 0 : UINT32_MAX;
	most = fitting(scheduler->rooms[slot].cpu, claims->cpu, each->cpu, most);
	most = fitting(scheduler->rooms[slot].memory, claims->memory, each->memory, most);
	most = fitting(node->ports_free, claims->free_ports, each->free_ports, most);
	const struct amounts free = resources_supply(node, each, SUPPLY_FREE);
	for (uint32_t i = 0; i < free.count; i++)
		most = fitting(free.items[i].number, claims->resources[i], each->resources.items[i].number, most);
	return (uint32_t)most;
}

/* A build may use the room of another build of its worker job, so that a correction can replace one that crashes. */
static bool respects(const struct claimant *claimant, const struct reservation *one)
{
	if (priority_exceeds(claimant->priority, (struct priority){one->priority_of, one->priority}))
		return false;
	if (claimant->job == 0)
		return true;
	if (one->key.job == claimant->job)
		return one->has_room && claimant->task != ALL_TASKS && claimant->task != one->key.task;
	return one->has_room && one->owner != claimant->owner;
}

static void claims_add_reservations(struct claims *claims, const struct claimant *claimant, const struct request *each,
                                    const struct node *node)
{
	const struct reservation *one;
	LIST_FOREACH (one, &node->reservations, of_node) {
		if (respects(claimant, one))
			claims_add(claims, each, &one->request);
	}
}

uint32_t reservations_quota(const struct scheduler *scheduler, const struct claimant *claimant,
                            const struct request *each, uint32_t slot)
{
	struct claims claims = {0};
	claims_add_reservations(&claims, claimant, each, scheduler->nodes[slot]);
	return claims_quota(scheduler, &claims, each, slot);
}

/* A replacement takes the room of no task that is down, whatever their priorities. */
static struct claimant claimant_of(const struct scheduler *scheduler, const struct job *job)
{
	const struct claimant unrestrained = {.priority = {scheduler->default_owner, UINT32_MAX}};
	const struct job *real = job->id == PLANNED_JOB ? scheduler->planned_for : job;
	if (!settings_last(job->settings))
		return (struct claimant){.priority = {job->owner, job->shape->key.yields ? job->priority : UINT32_MAX}};
	if (real == NULL)
		return unrestrained;
	uint64_t id = job_public_id(real), owner = real->role.owner != 0 ? real->role.owner : id;
	if (job->replacement != NULL)
		return (struct claimant){id, owner, job->replacement->task, {job->owner, 0}};
	bool has_all_tasks = job->settings->group || job_is_system(job);
	uint32_t task = job == real ? job->placing : NO_TASK; /* A plan numbers its tasks anew. */
	return (struct claimant){id, owner, has_all_tasks ? ALL_TASKS : task, {job->owner, job->priority}};
}

uint32_t restraint_quota(const struct scheduler *scheduler, const struct job *job, const struct request *each,
                         uint32_t slot)
{
	const struct node *node = scheduler->nodes[slot];
	struct claims claims = {0};
	if (node == NULL)
		return UINT32_MAX;
	for (enum hold_kind kind = 0; kind < HOLD_KINDS; kind++) {
		if (!hold_restrains(scheduler, node, kind, job))
			continue;
		const struct request kept = hold_claim(scheduler, slot, kind, job);
		claims_add(&claims, each, &kept);
	}
	const struct claimant claimant = claimant_of(scheduler, job);
	claims_add_reservations(&claims, &claimant, each, node);
	return claims_quota(scheduler, &claims, each, slot);
}

struct restraint restraint_cause(const struct scheduler *scheduler, const struct job *job, uint32_t slot)
{
	const struct node *node = scheduler->nodes[slot];
	for (enum hold_kind kind = 0; kind < HOLD_KINDS; kind++) {
		const struct job *holder = node->holders[kind].job;
		if (hold_restrains(scheduler, node, kind, job))
			return (struct restraint){job_public_id(holder), job_lasts(holder), job_outranks(holder, job)};
	}
	const struct claimant claimant = claimant_of(scheduler, job);
	const struct reservation *one = LIST_FIRST(&node->reservations);
	while (!respects(&claimant, one))
		one = LIST_NEXT(one, of_node);
	return (struct restraint){one->owner, .lasts = true};
}
