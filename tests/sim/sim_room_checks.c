/* See sim_room.h. The checks add up the allocations in the leader's catalog, and do not use its reservations or holds. */
#include "sim/sim_room.h"

#include "node/jobs/placing_internal.h"
#include "sim/sim_bugs.h"
#include "sim/sim_load.h"
#include "sim/sim_scheduler.h"

#include <inttypes.h>

#define BATCH_PRIORITY 50 /* No service of this load has a lower one. */

/* By job and task: its last allocation that has ended, the node of that, and the newest allocation of all at that time. */
static struct table last_ended, last_node, newest_at_end;
/* By node: its newest allocation that may rightly take the room of a service. */
static struct table last_rival;
static uint32_t newest;

static bool is_own_service(const struct job *job)
{
	return job != NULL && job_kind(job) == JOB_SERVICE && load_owning(job->definition->name) == &load_of_room;
}

static bool must_yield(const struct allocation *one)
{
	return job_kind(one->job) == JOB_BATCH && one->definition->job->priority <= BATCH_PRIORITY;
}

/* Every server has each effect, also again after a restart. The first one counts. */
void room_note_effect(const struct node *node, const struct effect *effect)
{
	uint64_t key = effect->job << 32 | effect->task;
	if (effect->kind == EFFECT_ALLOCATION_PLACED && effect->allocation > newest) {
		const struct allocation *one = machine_allocation(node->machine, effect->allocation);
		newest = (uint32_t)effect->allocation;
		if (one == NULL || (!must_yield(one) && one->definition->job->cpu + one->definition->job->memory > 0))
			table_put(&last_rival, effect->node, newest);
	} else if (effect->kind == EFFECT_ALLOCATION_ENDED && effect->allocation > table_get(&last_ended, key, 0) &&
	           is_own_service(machine_job(node->machine, effect->job))) {
		table_put(&last_ended, key, (uint32_t)effect->allocation);
		table_put(&last_node, key, (uint32_t)effect->node);
		table_put(&newest_at_end, key, newest);
	}
}

/* Whether the task fits if the batch tasks with an id above `ignored_above` are not counted. */
static bool fits(const struct node *leader, const struct node_use *use, const struct job_settings *settings,
                 uint64_t ignored_above)
{
	const struct allocation *one;
	uint64_t cpu = settings->cpu, memory = settings->memory, ports = settings->port_count;
	TAILQ_FOREACH (one, &use->allocations, of_node) {
		if (must_yield(one) && one->id > ignored_above)
			continue;
		cpu += one->definition->job->cpu;
		memory += one->definition->job->memory;
		ports += one->definition->job->port_count;
	}
	return scheduler_may_use(leader->placing->scheduler, use->id) && cpu <= use->cpu && memory <= use->memory &&
	       ports <= SIM_PORT_HIGH - SIM_PORT_LOW;
}

/* Whether the room of the task's last allocation is now taken by batch work that was placed after its end. */
static bool has_lost_room(const struct node *leader, const struct job *job, const struct job_task *task)
{
	uint64_t key = job->id << 32 | task->task;
	const struct node_use *use = machine_node(leader->machine, table_get(&last_node, key, 0));
	uint32_t then = table_get(&newest_at_end, key, 0);
	/* Only a task that has failed several times can have kept crashing for ten minutes. */
	bool may_have_lost_it = task->failures > 1 && node_time(leader) - task->window_ms >= 600000;
	return use != NULL && !may_have_lost_it && table_get(&last_rival, use->id, 0) <= then &&
	       !fits(leader, use, job->definition->job, UINT64_MAX) && fits(leader, use, job->definition->job, then);
}

void room_check_restarts(const struct node *leader)
{
	for (const struct job *job = machine_jobs_named(leader->machine); job != NULL; job = job->by_name.next) {
		if (job->waiting == NULL || !is_own_service(job))
			continue;
		uint32_t delayed = scheduler_without_room(leader->placing->scheduler, job->id);
		if (delayed == HASH_COUNT(job->waiting) && has_lost_room(leader, job, job->waiting))
			sim_fail(sim_running, "batch work delays the restart of task %u of job %" PRIu64,
			         job->waiting->task, job->id);
	}
}

static bool would_overlap_when_idle(const struct node *leader, const struct job_settings *settings)
{
	for (const struct job *job = machine_jobs(leader->machine); job != NULL; job = job->hh.next) {
		if (job_kind(job) != JOB_BATCH && scheduler_proposed(leader->placing->scheduler, job->id) > 0)
			return false; /* The catalog does not have all lasting tasks yet. */
	}
	const struct node_use *use = machine_nodes(leader->machine);
	while (use != NULL && !fits(leader, use, settings, 0))
		use = use->hh.next;
	return use != NULL && !job_stops_first(settings);
}

/* Only an update stops a task without giving a reason. */
void room_check_proposal(const struct node *leader, const struct command *command)
{
	if (command->kind != COMMAND_STOP_ALLOCATIONS || command->stop_allocations.reason.size != 0)
		return;
	const struct allocation *old = machine_allocation(leader->machine, command->stop_allocations.ids[0]);
	if (old == NULL || !is_own_service(old->job) || task_health(leader, old) < HEALTH_UNCONFIRMED)
		return;
	for (const struct allocation *one = old->job->allocations; one != NULL; one = allocation_next(one)) {
		if (one != old && task_health(leader, one) == HEALTH_GOOD)
			return;
	}
	if (would_overlap_when_idle(leader, old->job->definition->job))
		sim_fail(sim_running, "batch work causes a gap in the update of job %" PRIu64 ", without a warning",
		         old->job->id);
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
__typeof__(job_room_derive) __real_job_room_derive, __wrap_job_room_derive;
__typeof__(replacement_decide) __real_replacement_decide, __wrap_replacement_decide;
__typeof__(scheduler_replace) __real_scheduler_replace, __wrap_scheduler_replace;

/* One bug keeps no room in a backoff. The other keeps none for a task that has ended before this leader's term. */
void __wrap_job_room_derive(const struct node *node, const struct job *job, const struct room_decisions *decisions,
                            struct table *crashes, struct job_claims *claims)
{
	size_t kept = 0;
	__real_job_room_derive(node, job, decisions, crashes, claims);
	bool is_new_leader = node->host->clock.now(node->context) - node->placing->leading_since < 1000;
	bool forgets = sim_planted == PLANT_BACKOFF_UNRESERVED ||
	               (sim_planted == PLANT_RESERVATION_FORGOTTEN && is_new_leader);
	for (size_t i = 0; i < claims->count; i++) {
		if (!forgets || claims->all[i].stopping != 0)
			claims->all[kept++] = claims->all[i];
	}
	claims->count = kept;
}

enum replacement_step __wrap_replacement_decide(struct node *node, const struct replacement_facts *facts,
                                                struct replacement_wait *wait)
{
	struct replacement_facts told = *facts;
	told.is_last_healthy = told.is_last_healthy && sim_planted != PLANT_LAST_TASK_STOPPED;
	return __real_replacement_decide(node, &told, wait);
}

enum replacement_state __wrap_scheduler_replace(struct scheduler *scheduler, const struct scheduler_replacement *asked)
{
	static struct job_settings without_memory;
	struct scheduler_replacement told = *asked;
	if (sim_planted == PLANT_PAIR_SHARES_MEMORY) {
		without_memory = *asked->settings;
		without_memory.memory = 0;
		told.settings = &without_memory;
	}
	return __real_scheduler_replace(scheduler, &told);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
