/* See sim_room.h. The checks add up the allocations in the leader's catalog, and do not use its reservations or holds.
 * They ask the scheduler only which nodes are usable, what it has proposed, and whether a task waits for room.
 *
 * Batch work must never delay a restart, also across a change of the leader. Within one term the checks are stricter: a
 * task that is owed room never waits for it, whatever work has come since. */
#include "sim/sim_room.h"

#include "node/jobs/placing_internal.h"
#include "sim/sim_bugs.h"
#include "sim/sim_load.h"
#include "sim/sim_scheduler.h"

#include <inttypes.h>

#define TASKS_MAX 3 /* No service of this load has more tasks. */
#define NODE_GPUS 2
#define BATCH_PRIORITY 50 /* No service of this load has a lower one. */

/* By job and task: its last allocation that has ended, the node of that, and the newest allocation of all at that time. */
static struct table last_ended, last_node, newest_at_end;
/* By node: its newest allocation that may rightly take the room of a service. */
static struct table last_rival;
static uint32_t newest;

static uint64_t task_key(uint64_t job, uint32_t task)
{
	return job << 32 | task;
}

static bool is_own_service(const struct job *job)
{
	return job != NULL && job_kind(job) == JOB_SERVICE && room_owns(job);
}

static bool must_yield(const struct allocation *one)
{
	return job_kind(one->job) == JOB_BATCH && one->definition->job->priority <= BATCH_PRIORITY &&
	       !slice_is(one->definition->name, "roommigrate");
}

/* A replacement that ends before the allocation that it should replace is not the task's last one. */
static bool was_withdrawn(const struct job *job, const struct effect *effect)
{
	const struct allocation *other;
	HASH_FIND(by_task, job->allocations, &effect->task, sizeof effect->task, other);
	return other != NULL && other->id < effect->allocation;
}

/* Every server has each effect, also again after a restart. The first one counts. */
static void note_any_server(const struct node *node, const struct effect *effect)
{
	uint64_t key = task_key(effect->job, effect->task);
	if (effect->kind == EFFECT_ALLOCATION_PLACED && effect->allocation > newest) {
		const struct allocation *one = machine_allocation(node->machine, effect->allocation);
		newest = (uint32_t)effect->allocation;
		if (one == NULL || (!must_yield(one) && one->definition->job->cpu + one->definition->job->memory > 0))
			table_put(&last_rival, effect->node, newest);
	} else if (effect->kind == EFFECT_ALLOCATION_ENDED && effect->allocation > table_get(&last_ended, key, 0) &&
	           is_own_service(machine_job(node->machine, effect->job)) &&
	           !was_withdrawn(machine_job(node->machine, effect->job), effect)) {
		table_put(&last_ended, key, (uint32_t)effect->allocation);
		table_put(&last_node, key, (uint32_t)effect->node);
		table_put(&newest_at_end, key, newest);
	}
}

bool room_fits(const struct node *leader, const struct node_use *use, const struct job_settings *settings,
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
	uint64_t key = task_key(job->id, task->task);
	const struct node_use *use = machine_node(leader->machine, table_get(&last_node, key, 0));
	uint32_t then = table_get(&newest_at_end, key, 0);
	/* Only a task that has failed several times can have kept crashing for ten minutes. */
	bool may_have_lost_it = task->failures > 1 && node_time(leader) - task->window_ms >= 600000;
	return use != NULL && !may_have_lost_it && table_get(&last_rival, use->id, 0) <= then &&
	       !room_fits(leader, use, job->definition->job, UINT64_MAX) &&
	       room_fits(leader, use, job->definition->job, then);
}

/* Groups, volumes and `needs` give a task other reasons to wait, which only check_debts can tell apart. */
static bool restarts_in_place(const struct job *job)
{
	const struct job_settings *settings = job->definition->job;
	return !settings->group && settings->volume_count == 0 && settings->need_count == 0;
}

static void check_restarts(const struct node *leader)
{
	for (const struct job *job = machine_jobs_named(leader->machine); job != NULL; job = job->by_name.next) {
		if (job->waiting == NULL || !is_own_service(job) || !restarts_in_place(job))
			continue;
		uint32_t delayed = scheduler_without_room(leader->placing->scheduler, job->id);
		if (delayed == HASH_COUNT(job->waiting) && has_lost_room(leader, job, job->waiting))
			sim_fail(sim_running, "promise 1: batch work delays the restart of task %u of job %" PRIu64,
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
	while (use != NULL && !room_fits(leader, use, settings, 0))
		use = use->hh.next;
	return use != NULL && !job_stops_first(settings) && !settings->group;
}

/* Only an update stops a task without giving a reason. */
static void check_gap(const struct node *leader, const Log__Entry *command)
{
	if (command_kind(command) != COMMAND_STOP_ALLOCATIONS || command->stop_allocations->reason.len != 0)
		return;
	const struct allocation *old = machine_allocation(leader->machine, command->stop_allocations->ids[0]);
	if (old == NULL || !is_own_service(old->job) || task_health(leader, old) < HEALTH_UNCONFIRMED)
		return;
	for (const struct allocation *one = old->job->allocations; one != NULL; one = allocation_next(one)) {
		if (one != old && task_health(leader, one) == HEALTH_GOOD)
			return;
	}
	if (would_overlap_when_idle(leader, old->job->definition->job))
		sim_fail(sim_running,
		         "promise 2: batch work causes a gap in the update of job %" PRIu64 ", without a warning",
		         old->job->id);
}

/* --- what one leader owes --- */

enum debt { OWED_NOTHING, OWED_OWN_ROOM, OWED_SUCCESSOR, OWED_ROOM_OF_MOVE };

static struct {
	const struct node *leader;
	uint64_t term;
	struct table usable;   /* The keys are nodes. */
	struct table versions; /* For each job, this has a hash of what decides the version of its next tasks. */
	struct table debts;    /* The keys are made by task_key. */
	bool is_moving;        /* A move of roomdisk's volume has begun since its task was last placed. */
} watch;

static void forgive_all(void)
{
	table_finish(&watch.debts);
	canaries_forget();
}

static bool is_watched(const struct node *node)
{
	return node == watch.leader && node->placing->leading && raft_term(node->raft) == watch.term;
}

/* A task may have its room on any node, so the loss of any node ends all debts. */
static void watch_nodes(const struct node *leader)
{
	for (const struct node_use *use = machine_nodes(leader->machine); use != NULL; use = use->hh.next) {
		bool is_usable = scheduler_may_use(leader->placing->scheduler, use->id);
		if (table_get(&watch.usable, use->id, false) && !is_usable)
			forgive_all();
		table_put(&watch.usable, use->id, is_usable);
	}
}

/* Another version may need more. A task that waits for its `needs` or keeps crashing loses its room, as the manual says. */
static void watch_job(const struct node *leader, const struct job *job)
{
	uint32_t version = (uint32_t)table_mix((uintptr_t)job->definition + (uintptr_t)job_placed_definition(job) * 3 +
	                                       job->count);
	bool is_excused = table_get(&watch.versions, job->id, 0) != version ||
	                  (job->definition->job->need_count > 0 && job_awaits_others(leader, job, NULL));
	for (const struct job_task *task = job->waiting; task != NULL; task = task->hh.next)
		is_excused |= task->failures > 1 && node_time(leader) - task->window_ms >= 600000;
	table_put(&watch.versions, job->id, version);
	for (uint32_t task = 0; is_excused && task < TASKS_MAX; task++)
		table_remove(&watch.debts, task_key(job->id, task));
}

bool room_is_contested(const struct node *leader)
{
	for (const struct job *job = machine_jobs(leader->machine); job != NULL; job = job->hh.next) {
		bool is_changing = job->waiting != NULL || job->rollout.state == ROLLOUT_RUNNING;
		if (scheduler_proposed(leader->placing->scheduler, job->id) > 0 ||
		    (job_kind(job) != JOB_BATCH && is_changing))
			return true;
	}
	return false;
}

/* No reservation restrains work of a higher priority, or a job that another job needs. */
static bool may_take_any_room(const struct job *job)
{
	const struct job_settings *settings = job->definition->job;
	if (room_owns(job))
		return slice_is(job->definition->name, "roommigrate");
	return settings->cpu + settings->memory > 0 &&
	       (job_priority(job) > BATCH_PRIORITY || (job_kind(job) == JOB_BATCH && !job_is_step(job)));
}

static void watch_rivals(const struct node *leader)
{
	for (const struct job *job = machine_jobs(leader->machine); job != NULL; job = job->hh.next) {
		if (job->live < job->count && may_take_any_room(job) &&
		    scheduler_proposed(leader->placing->scheduler, job->id) > 0)
			forgive_all();
	}
}

static void note_end(const struct node *leader, const struct job *job, const struct effect *effect)
{
	const struct sim_ran *ran = ran_of(sim_running, effect->allocation);
	const struct job_settings *next = job_placed_definition(job)->job;
	uint64_t key = task_key(job->id, effect->task);
	const struct allocation *partner;
	HASH_FIND(by_task, job->allocations, &effect->task, sizeof effect->task, partner);
	watch_job(leader, job);
	if (partner == NULL && ran != NULL && next->cpu <= ran->cpu && next->memory <= ran->memory &&
	    scheduler_may_use(leader->placing->scheduler, effect->node) &&
	    table_get(&watch.debts, key, 0) == OWED_NOTHING && (next->volume_count == 0 || !watch.is_moving))
		table_put(&watch.debts, key, OWED_OWN_ROOM);
}

/* The state machine should have refused such a placement. */
static void check_promised_once(const struct node_use *use)
{
	const struct allocation *one, *other;
	uint64_t memory = 0;
	uint32_t gpus = 0;
	TAILQ_FOREACH (one, &use->allocations, of_node) {
		memory += one->definition->job->memory;
		gpus += resource_request_count(&one->definition->job->resources, SLICE(RESOURCE_GPU));
		for (other = TAILQ_NEXT(one, of_node); other != NULL && one->definition->job->port_count > 0;
		     other = TAILQ_NEXT(other, of_node)) {
			if (other->definition->job->port_count > 0 && one->ports[0] == other->ports[0])
				sim_fail(sim_running, "promise 7: %s has promised port %u twice", use->name,
				         one->ports[0]);
		}
	}
	if (memory > SIM_MEMORY || gpus > NODE_GPUS)
		sim_fail(sim_running, "promise 7: %s has promised %" PRIu64 " bytes of memory and %u GPUs", use->name,
		         memory, gpus);
}

void room_note_effect(const struct node *node, const struct effect *effect)
{
	note_any_server(node, effect);
	if (!is_watched(node))
		return;
	const struct job *job = machine_job(node->machine, effect->job);
	const struct allocation *placed = effect->kind == EFFECT_ALLOCATION_PLACED
	                                          ? machine_allocation(node->machine, effect->allocation)
	                                          : NULL;
	if (effect->kind == EFFECT_ALLOCATION_ENDED && is_own_service(job))
		note_end(node, job, effect);
	if (effect->kind == EFFECT_ALLOCATION_PLACED)
		table_remove(&watch.debts, task_key(effect->job, effect->task));
	if (placed != NULL && slice_is(placed->definition->name, "roomdisk"))
		watch.is_moving = false;
	if (placed != NULL)
		check_promised_once(placed->use);
	if (placed != NULL && may_take_any_room(placed->job))
		forgive_all();
}

/* The leader has decided to stop a task that has no replacement yet, for an update or a drain. */
static void note_stop(const struct node *leader, const struct allocation *old, struct slice reason)
{
	const struct job *job = old->job;
	bool is_update = allocation_is_outdated(old) && (reason.size == 0 || slice_is(reason, STOPPED_FOR_ROOM));
	bool can_move = old->definition->job->volume_count == 0 && node_time(leader) < old->use->drain_until;
	bool is_group = job->definition->job->group;
	if (!is_own_service(job) || old->task >= job->count || allocation_partner(old) != NULL || old->stopping ||
	    !(is_update || (can_move && slice_is(reason, STOPPED_BY_DRAIN))))
		return;
	/* A group that has not started as a whole is stopped whether or not it has room. */
	if (is_group && (job->waiting != NULL || old->phase != ALLOCATION_RUNS))
		return;
	watch_job(leader, job);
	for (uint32_t task = 0; task < job->count; task++) {
		if (is_group || task == old->task)
			table_put(&watch.debts, task_key(job->id, task), OWED_SUCCESSOR);
	}
}

/* The task is owed room on both nodes, if the target still has the free room that the client has seen. */
static void note_move(const struct node *leader, const Log__JobControl *control)
{
	const struct job *job = machine_job_named(leader->machine, SLICE("roomdisk"));
	const struct allocation *writer = job != NULL ? job->allocations : NULL;
	const struct node_use *target = machine_nodes(leader->machine);
	while (target != NULL && !(target->alive && slice_is(to_slice(control->node_name), target->name)))
		target = target->hh.next;
	watch.is_moving = true;
	if (job != NULL)
		table_remove(&watch.debts, task_key(job->id, 0));
	if (writer != NULL && target != NULL && !room_is_contested(leader) &&
	    scheduler_may_use(leader->placing->scheduler, writer->node) &&
	    room_fits(leader, target, job->definition->job, UINT64_MAX))
		table_put(&watch.debts, task_key(job->id, 0), OWED_ROOM_OF_MOVE);
}

void room_check_proposal(const struct node *leader, const Log__Entry *command)
{
	check_gap(leader, command);
	if (!is_watched(leader))
		return;
	if (command_kind(command) == COMMAND_JOB_CONTROL && command->job_control->action == JOB_ACTION_BEGIN_MOVE)
		note_move(leader, command->job_control);
	for (size_t i = 0; command_kind(command) == COMMAND_STOP_ALLOCATIONS && i < command->stop_allocations->n_ids;
	     i++) {
		const struct allocation *old = machine_allocation(leader->machine, command->stop_allocations->ids[i]);
		if (old != NULL)
			note_stop(leader, old, to_slice(command->stop_allocations->reason));
	}
}

static void check_debts(const struct node *leader, const struct job *job)
{
	uint32_t without_room = scheduler_without_room(leader->placing->scheduler, job->id), not_owed = 0;
	enum debt debt = OWED_NOTHING;
	struct volume_home home;
	for (uint32_t task = 0; without_room > 0 && task < job->count; task++) {
		const struct allocation *one;
		enum debt own = table_get(&watch.debts, task_key(job->id, task), OWED_NOTHING);
		HASH_FIND(by_task, job->allocations, &task, sizeof task, one);
		not_owed += one == NULL && own == OWED_NOTHING;
		debt = one == NULL && own > debt ? own : debt;
	}
	if (without_room <= not_owed || (job->definition->job->group && not_owed > 0) ||
	    (job->definition->job->volume_count > 0 &&
	     (machine_volume_home(leader->machine, job->definition, 0, &home) != 0 || home.moving != 0)))
		return;
	if (debt == OWED_OWN_ROOM)
		sim_fail(sim_running, "promise 1: other work has taken the room of a task of job %" PRIu64, job->id);
	if (debt == OWED_ROOM_OF_MOVE)
		sim_fail(sim_running, "promise 1: job %" PRIu64 " has lost its room during the move of its volume",
		         job->id);
	if (debt == OWED_SUCCESSOR)
		sim_fail(sim_running, "promise 2: a task of job %" PRIu64 " was stopped, and its successor has no room",
		         job->id);
}

void room_check_turn(const struct node *leader)
{
	quotas_check_turn(leader);
	check_restarts(leader);
	if (raft_term(leader->raft) > watch.term) {
		watch.leader = leader;
		watch.term = raft_term(leader->raft);
		forgive_all();
	}
	if (!is_watched(leader))
		return;
	watch_nodes(leader);
	watch_rivals(leader);
	for (const struct job *job = machine_jobs_named(leader->machine); job != NULL; job = job->by_name.next) {
		if (!is_own_service(job))
			continue;
		watch_job(leader, job);
		check_debts(leader, job);
	}
	canaries_check(leader, newest);
}
