/* Decides how much of a node's free room a job may use. The node's reservations and its holder each claim a part of that
 * room. A job that they restrain gets what is left. */
#include "coordinator/scheduler/scheduler_parts.h"

bool job_outranks(const struct job *job, const struct job *other)
{
	if (job->priority != other->priority)
		return job->priority > other->priority;
	return job->role.instance != 0 && other->role.instance != 0 && job->role.priority > other->role.priority;
}

bool hold_would_restrain(const struct scheduler *scheduler, const struct job *holder, const struct job *job)
{
	return job != holder && job->shape->key.yields && !job_outranks(job, holder) &&
	       (settings_last(holder->settings) || job->shape->key.has_resources || scheduler->holds.restrain_jobs);
}

static bool hold_restrains(const struct scheduler *scheduler, const struct job *holder, const struct job *job)
{
	if (holder == NULL || holder->hold.lapsed || !hold_would_restrain(scheduler, holder, job))
		return false;
	/* A task may start if its timeout ends it before the holder could start anyway. */
	msec fits_at = holder->hold.forecast.fits_at;
	return job->settings->timeout == 0 || fits_at == MSEC_NEVER ||
	       scheduler->now + job->settings->timeout >= fits_at;
}

/* Batch work can push a lasting task into the room of another, which would then be down instead. So while batch tasks run,
 * lasting work respects the reservations too, except on a node where it has one itself. */
static bool respects_reservations(const struct scheduler *scheduler, const struct job *job, const struct node *node)
{
	const struct reservation *one;
	if (!settings_last(job->settings))
		return job->shape->key.yields;
	job = job->id == PLANNED_JOB ? scheduler->planned_for : job;
	if (job == NULL || scheduler->batch_tasks == 0)
		return false;
	LIST_FOREACH (one, &node->reservations, of_node) {
		if (job->replacement == NULL && !one->key.is_fallback &&
		    one->owner == (job->role.owner != 0 ? job->role.owner : job->id))
			return false;
	}
	return true;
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

uint32_t restraint_quota(const struct scheduler *scheduler, const struct job *job, const struct request *each,
                         uint32_t slot)
{
	const struct node *node = scheduler->nodes[slot];
	struct claims claims = {0};
	if (node == NULL)
		return UINT32_MAX;
	if (hold_restrains(scheduler, node->holder, job)) {
		const struct request needed = job_request_on(scheduler, node->holder, slot);
		claims_add(&claims, each, &needed);
	}
	const struct reservation *one = respects_reservations(scheduler, job, node) ? LIST_FIRST(&node->reservations)
	                                                                            : NULL;
	for (; one != NULL; one = LIST_NEXT(one, of_node)) {
		if (one->key.is_fallback && settings_last(job->settings))
			continue;
		if (job->priority <= one->priority || job->replacement != NULL)
			claims_add(&claims, each, &one->request);
	}
	int64_t most = claims.has_fixed_port ? 0 : UINT32_MAX;
	most = fitting(scheduler->rooms[slot].cpu, claims.cpu, each->cpu, most);
	most = fitting(scheduler->rooms[slot].memory, claims.memory, each->memory, most);
	most = fitting(node->ports_free, claims.free_ports, each->free_ports, most);
	const struct amounts free = resources_supply(node, each, SUPPLY_FREE);
	for (uint32_t i = 0; i < free.count; i++)
		most = fitting(free.items[i].number, claims.resources[i], each->resources.items[i].number, most);
	return (uint32_t)most;
}

uint64_t restraint_cause(const struct scheduler *scheduler, const struct job *job, uint32_t slot, bool *ret_lasts)
{
	const struct node *node = scheduler->nodes[slot];
	bool is_held = hold_restrains(scheduler, node->holder, job);
	*ret_lasts = !is_held || settings_last(node->holder->settings);
	return is_held ? job_public_id(node->holder) : LIST_FIRST(&node->reservations)->owner;
}
