/* Checks the leader's decisions about rollouts and lost tasks when they are applied, and injects a bug into each. That a
 * fenced task never runs twice is checked against the simulated processes, in sim_job_checks.c. */
#include "sim/sim_bugs.h"
#include "sim/sim_deployments.h"
#include "sim/sim_jobs.h"
#include "sim/sim_net.h"

#include "coordinator/state/jobs/internal.h"
#include "node/jobs/placing_internal.h"

#include <inttypes.h>

#define NODES_MAX 256

/* --- rollouts ------------------------------------------------------------------------------------------------------ */

void __real_apply_stop_allocations(struct machine *machine, const Log__Entry *command);
void __wrap_apply_stop_allocations(struct machine *machine, const Log__Entry *command);

/* An update stops an old task only after its replacement has run for min_healthy. Other stops give a reason. */
void __wrap_apply_stop_allocations(struct machine *machine, const Log__Entry *command)
{
	for (size_t i = 0; i < command->stop_allocations->n_ids && command->stop_allocations->reason.len == 0; i++) {
		const struct allocation *old = allocation_find(machine, command->stop_allocations->ids[i]);
		const struct allocation *new = old != NULL && !old->stopping ? old->replacement : NULL;
		verdicts_check_stop(machine, old);
		if (new == NULL || old->job->definition->job->group)
			continue;
		msec ran = new->phase == ALLOCATION_RUNS ? machine->now - new->started_ms : 0;
		if (ran < new->definition->job->update.min_healthy)
			sim_fail(sim_running,
			         "allocation %" PRIu64 " is stopped after its replacement has run for %lld ms", old->id,
			         (long long)ran);
	}
	if (slice_is(to_slice(command->stop_allocations->reason), STOPPED_BY_TEMPLATE) &&
	    !ran_of(sim_running, command->stop_allocations->ids[0])->health.is_outdated)
		sim_fail(sim_running, "a task is restarted although its template has not changed");
	__real_apply_stop_allocations(machine, command);
}

void __real_updates_turn(struct node *node);
void __wrap_updates_turn(struct node *node);

void __wrap_updates_turn(struct node *node)
{
	const struct job *job = sim_planted == PLANT_MIN_HEALTHY_IGNORED ? machine_jobs_named(node->machine) : NULL;
	for (; job != NULL; job = job->by_name.next) {
		for (struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
			one->checked_ms = 0; /* healthy since 1970 */
			one->checked = true;
		}
	}
	__real_updates_turn(node);
	job = sim_planted == PLANT_MIN_HEALTHY_IGNORED ? machine_jobs_named(node->machine) : NULL;
	for (; job != NULL; job = job->by_name.next) {
		for (struct allocation *one = job->allocations; one != NULL; one = allocation_next(one))
			one->checked = false; /* the tasks of the load of jobs have no health checks */
	}
}

/* --- lost tasks ---------------------------------------------------------------------------------------------------- */

/* The last two failures of a node, as the first server to apply them saw them. */
struct absence {
	uint64_t node;
	uint64_t index;
	msec since;
	msec previous_since;
};

static struct absence *absence_of(uint64_t node)
{
	static struct absence all[NODES_MAX];
	size_t i = 0;
	while (i + 1 < NODES_MAX && all[i].node != 0 && all[i].node != node)
		i++;
	all[i].node = node;
	return &all[i];
}

void __real_node_use_set(struct machine *machine, const struct catalog_node *row);
void __wrap_node_use_set(struct machine *machine, const struct catalog_node *row);

void __wrap_node_use_set(struct machine *machine, const struct catalog_node *row)
{
	const struct node_use *use = node_use_find(machine, row->id);
	struct absence *absence = absence_of(row->id);
	if (use != NULL && use->alive && !slice_is(row->state, "alive") && machine->applied_index > absence->index)
		*absence = (struct absence){row->id, machine->applied_index, sim_running->now, absence->since};
	__real_node_use_set(machine, row);
}

/* By allocation: for how long its node had not answered the leader that gave it up. */
static struct table unanswered;

void __real_placing_lose(struct placing *placing, uint64_t id, struct slice reason);
void __wrap_placing_lose(struct placing *placing, uint64_t id, struct slice reason);

void __wrap_placing_lose(struct placing *placing, uint64_t id, struct slice reason)
{
	const struct sim *sim = sim_running;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		const struct node *node = sim->servers[i]->node;
		if (node == NULL || node->placing != placing)
			continue;
		const struct server *away = net_member(sim->servers[i], machine_allocation(node->machine, id)->node);
		msec time = sim->now - (away != NULL ? sim->net->links[i][away->number].answered_at : 0);
		table_put(&unanswered, id,
		          (uint32_t)msec_earlier(time, server_now(sim->servers[i]) - placing->leading_since));
	}
	__real_placing_lose(placing, id, reason);
}

void rollouts_check_loss(const struct machine *machine, const Log__AllocationChange *change)
{
	const struct allocation *allocation = allocation_find(machine, change->id);
	if (allocation == NULL || !slice_is(to_slice(change->text), "its node is gone") ||
	    allocation_is_unwanted(allocation))
		return;
	if (strcmp(allocation->use->name, NODE_OF_BACKUP) == 0)
		return; /* It cannot join a restored cluster. */
	const struct absence *absence = absence_of(allocation->node);
	msec wanted = allocation->definition->job->lost_after;
	wanted = wanted != JOB_LOST_AFTER_UNSET ? wanted : machine->settings.lost_after;
	if (table_get(&unanswered, change->id, 0) >= wanted - wanted / 50)
		return;
	/* The latest failure may have been in the log, but not applied, when the leader decided. */
	msec since = absence->previous_since != 0 && absence->index + 8 > machine->applied_index
	                     ? absence->previous_since
	                     : absence->since;
	if (absence->index <= machine->applied_index && sim_running->now - since < wanted - wanted / 50)
		sim_fail(sim_running,
		         "allocation %" PRIu64 " is lost %lld ms after its node failed; lost_after is %lld ms",
		         allocation->id, (long long)(sim_running->now - since), (long long)wanted);
}

void __real_losses_turn(struct node *node);
void __wrap_losses_turn(struct node *node);

void __wrap_losses_turn(struct node *node)
{
	msec lost_after = node->machine->settings.lost_after;
	if (sim_planted == PLANT_LOST_AT_ONCE)
		node->machine->settings.lost_after = 0;
	__real_losses_turn(node);
	node->machine->settings.lost_after = lost_after;
}

msec __real_fences_expiry(const struct placing *placing, const struct tenant *tenant,
                          const struct allocation *allocation);
msec __wrap_fences_expiry(const struct placing *placing, const struct tenant *tenant,
                          const struct allocation *allocation);

msec __wrap_fences_expiry(const struct placing *placing, const struct tenant *tenant,
                          const struct allocation *allocation)
{
	if (sim_planted == PLANT_FENCE_FORGOTTEN && tenant->absent)
		return tenant->absent_since;
	return __real_fences_expiry(placing, tenant, allocation);
}
