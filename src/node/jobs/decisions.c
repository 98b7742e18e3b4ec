#include "node/jobs/placing_internal.h"

#include "base/memory.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

/* What the scheduler decides is proposed. */

#define PLACED_AT_ONCE 1024 /* proposed, and not applied so far */
#define PASSED_AT_ONCE 32   /* that wait for others, in one turn: who is to go is chosen among all nodes, which takes its time */
#define LOOK_AGAIN_MS 100   /* after something that could not be done */
#define PACE_FACTOR 5
#define PACE_MAX_MS 150

struct decisions_state {
	uint32_t placed;   /* proposed, and not applied so far */
	bool full_pending; /* the last command with placements was full, and has not been applied */
	msec full_at;      /* when it was proposed */
	msec rest_until;   /* no placement is made before this time */
	uint64_t awaited;  /* No placement is made before the command with this stamp is applied. */
};

static inline struct decisions_state *state_of(const struct placing *placing)
{
	return placing->states[PART_DECISIONS];
}

/* Those that are lower make room. */
static void put_out(struct node *node, const struct job *job, const struct scheduler_placement *found)
{
	struct ids victims = {0};
	char reason[160];
	snprintf(reason, sizeof reason, "it makes room for job %" PRIu64 " of priority %" PRIu32, found->job,
	         job != NULL ? job_priority(job) : 0);
	for (size_t i = 0; i < found->victim_count; i++) {
		placing_note_stop(node->placing, found->victims[i]);
		table_put(&node->placing->builds.preempted, found->victims[i], 1);
		ids_add(&victims, found->victims[i]);
	}
	placing_propose_stop(node, &victims, slice_of(reason));
	ids_finish(&victims);
}

/* The state machine reaches only so far beyond the tasks that were placed. Those before this one may wait for others to end: as it has room
 * now, it becomes one of them. False: it has to wait, too. */
static bool is_within_reach(struct placing *placing, const struct job *job, struct scheduler_placement *found)
{
	struct known_job *known = job_known(placing, found->job);
	uint32_t next = known->reached > job->next_task ? known->reached : job->next_task;
	uint32_t end = next + PLACEMENTS_MAX + 1;
	if (job_kind(job) == JOB_SYSTEM)
		return true;
	if (found->task >= end)
		found->task = scheduler_renumber(placing->scheduler, found, next, end);
	if (found->task >= next && found->task < end)
		known->reached = found->task + 1;
	return found->task < end;
}

/* Placing a large job at full speed would saturate every server, although the nodes start its tasks far more slowly.
 * After a full command, the next one therefore waits for a multiple of the time that it took to be applied. */
static bool is_resting(struct decisions_state *state, msec now)
{
	if (state->full_pending && state->placed == 0) {
		state->full_pending = false;
		state->rest_until = state->full_at + msec_earlier(PACE_FACTOR * (now - state->full_at), PACE_MAX_MS);
	}
	return now < state->rest_until;
}

static Log__Placement placement_of(const struct job *job, const struct definition *definition,
                                   const struct scheduler_placement *found, uint32_t *ports)
{
	uint32_t port_count = definition->job->port_count;
	/* A personal job may get other settings before the placement is applied. */
	uint32_t version = definition != job_placed_definition(job) || job_is_personal(job) ? definition->version : 0;
	for (uint32_t i = 0; i < port_count; i++)
		ports[i] = found->ports[i];
	return LOG_PLACEMENT(.job = found->job, .task = found->task, .node = found->node, .ports = ports,
	                     .n_ports = port_count, .replaces = found->replaces, .version = version);
}

/* The job is examined again once its replacement has been applied or refused. */
static void await_replacements(struct placing *placing, const Log__Entry *command)
{
	for (size_t i = 0; i < command->place->n_placements; i++) {
		const Log__Placement *placement = command->place->placements[i];
		if (placement->replaces == 0)
			continue;
		updates_await(placing, job_known(placing, placement->job), command->stamp);
		updates_wake(placing, placement->job);
	}
}

void decisions_turn(struct node *node)
{
	struct placing *placing = node->placing;
	Log__Placement placements[PLACEMENTS_MAX], *list[PLACEMENTS_MAX];
	uint32_t ports[PLACEMENTS_MAX][JOB_PORTS_MAX];
	struct scheduler_placement found;
	Log__Entry command = ENTRY_PLACE();
	size_t count = 0, passed = 0;
	msec now = node->host->clock.now(node->context);
	scheduler_restrain_jobs(placing->scheduler, machine_settings(node->machine)->hold_jobs);
	if (is_resting(state_of(placing), now) || machine_last_stamp(node->machine) < state_of(placing)->awaited)
		return;
	while (count < PLACEMENTS_MAX && passed < PASSED_AT_ONCE && state_of(placing)->placed < PLACED_AT_ONCE &&
	       scheduler_next(placing->scheduler, now, &found)) {
		const struct job *job = machine_job(node->machine, found.job);
		if (found.victim_count > 0) {
			put_out(node, job, &found);
			passed++;
			continue;
		}
		if (job == NULL) {
			scheduler_refused(placing->scheduler, found.job, found.task);
			continue;
		}
		if (found.replaces == 0 && !is_within_reach(placing, job, &found)) {
			scheduler_task_waits(placing->scheduler, found.job, found.task, now + LOOK_AGAIN_MS);
			passed++;
			continue;
		}
		assert(job_known(placing, job->id) != NULL && "the scheduler has only the jobs that it was told");
		const struct definition *definition =
			found.replaces != 0 ? job_known(placing, job->id)->replacement.version : job_next_definition(node, job);
		placements[count] = placement_of(job, definition, &found, ports[count]);
		list[count] = &placements[count];
		count++;
		state_of(placing)->placed += found.replaces == 0;
	}
	command.place->placements = list;
	command.place->n_placements = count;
	if (count == 0)
		return;
	node_propose(node, &command, true);
	await_replacements(placing, &command);
	state_of(placing)->full_pending = count == PLACEMENTS_MAX;
	state_of(placing)->full_at = now;
	state_of(placing)->rest_until = state_of(placing)->full_pending ? now + PACE_MAX_MS : 0;
}

void decisions_applied(struct placing *placing)
{
	state_of(placing)->placed -= state_of(placing)->placed > 0;
}

void decisions_await(struct placing *placing, uint64_t stamp)
{
	state_of(placing)->awaited = stamp > state_of(placing)->awaited ? stamp : state_of(placing)->awaited;
}

msec decisions_deadline(const struct node *node)
{
	const struct placing *placing = node->placing;
	if (machine_last_stamp(node->machine) < state_of(placing)->awaited)
		return MSEC_NEVER;
	msec due = state_of(placing)->placed < PLACED_AT_ONCE ? scheduler_deadline(placing->scheduler) : MSEC_NEVER;
	return due > state_of(placing)->rest_until ? due : state_of(placing)->rest_until;
}

void *decisions_create(void)
{
	return mem_zero(sizeof(struct decisions_state));
}
