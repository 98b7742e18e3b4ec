#include "sim/sim_bugs.h"
#include "sim/sim_room.h"
#include "sim/sim_scheduler.h"

#include "coordinator/state/jobs/jobs.h"
#include "node/jobs/placing_internal.h"
#include "sim/sim.h"

#include <inttypes.h>

/* What a leader's scheduler knows, against what is written down: it has each allocation that has not ended, no other one, and each task
 * that waits. Nothing that a job lacks is forgotten by who is to place it. Only a batch task may be missing once its end has
 * been proposed. */

static void check_allocations(const struct node *node)
{
	const struct scheduler *scheduler = node->placing->scheduler;
	size_t count = 0;
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		const struct allocation *allocation;
		TAILQ_FOREACH (allocation, &use->allocations, of_node) {
			struct scheduler_allocation facts = {
				.id = allocation->id, .job = allocation->job->id, .task = allocation->task, .node = use->id};
			bool is_ending = job_kind(allocation->job) == JOB_BATCH && placing_is_ending(node->placing, facts.id);
			if (is_ending && !scheduler_has(scheduler, &facts))
				continue;
			if (!scheduler_has(scheduler, &facts))
				sim_fail(sim_running, "the scheduler does not know allocation %" PRIu64 " of task %u of job %" PRIu64,
				         facts.id, facts.task, facts.job);
			count++;
		}
	}
	if (scheduler_allocation_count(scheduler) != count)
		sim_fail(sim_running, "the scheduler has %zu allocations, and %zu are written down",
		         scheduler_allocation_count(scheduler), count);
}

static void check_waiting(const struct node *node, const struct job *job)
{
	const struct scheduler *scheduler = node->placing->scheduler;
	uint32_t waits = job->count - job->next_task + HASH_COUNT(job->waiting);
	const struct allocation *allocation;
	uint32_t known = scheduler_waiting(scheduler, job->id) + scheduler_proposed(scheduler, job->id);
	if (job->state == JOB_STOPPING || job_kind(job) == JOB_PERIODIC || job_kind(job) == JOB_SYSTEM)
		return;
	if (job->definition->job->group && job->live > 0)
		return; /* it waits as a whole once all of it has ended */
	/* From when the job was larger: their tasks wait once they have ended. */
	for (allocation = job->allocations; allocation != NULL; allocation = allocation->by_task.next)
		waits -= allocation->task >= job->next_task && allocation->task < job->count;
	if (waits != known)
		sim_fail(sim_running, "%u tasks of job %" PRIu64 " wait, and the scheduler knows %u", waits, job->id, known);
}

static void check_room(const void *leader, uint64_t job)
{
	if (!rooms_are_derived(leader, job))
		sim_fail(sim_running, "the reservations of job %" PRIu64 " do not follow from its state", job);
}

/* A derivation reads the catalog, so two of them can differ in a term in which the leader's disk has failed reads. */
static void check_rooms(const struct node *node)
{
	static uint64_t failing_terms[SIM_SERVERS_MAX];
	const struct server *server = node->context;
	if (server->may_break || server->cut_in_catalog)
		failing_terms[server->number] = raft_term(node->raft);
	if (failing_terms[server->number] == raft_term(node->raft))
		return;
	for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next) {
		if (job_kind(job) == JOB_SERVICE || job_kind(job) == JOB_SYSTEM)
			check_room(node, job->id);
	}
	scheduler_each_with_room(node->placing->scheduler, check_room, node);
}

void __real_placing_turn(struct node *node);
void __wrap_placing_turn(struct node *node);

void __wrap_placing_turn(struct node *node)
{
	static uint64_t seen;
	const struct placing *placing = node->placing;
	__real_placing_turn(node);
	if (!placing->leading || !node->ready || node->failed)
		return;
	check_rooms(node);
	if (sim_has_load(sim_running, LOAD_ROOM))
		room_check_turn(node);
	if (scheduler_age(placing->scheduler) == seen)
		return;
	seen = scheduler_age(placing->scheduler);
	check_allocations(node);
	for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next)
		check_waiting(node, job);
}
