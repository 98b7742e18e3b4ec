/* Keeps the scheduler's reservations equal to the room that job_room.c derives. An event only marks its job, and a new
 * leader marks every job. The difference is applied before the next decision. */
#include "node/jobs/job_room.h"

#include "base/memory.h"
#include "node/jobs/placing_internal.h"

#include <assert.h>

struct rooms_state {
	struct ids marked;
	struct table is_marked;
	struct job_claims claims; /* The memory is used again for each job. */
};

static inline struct rooms_state *state_of(const struct placing *placing)
{
	return placing->states[PART_ROOMS];
}

void rooms_mark(struct placing *placing, uint64_t job)
{
	if (table_add(&state_of(placing)->is_marked, job, 1) == 1)
		ids_add(&state_of(placing)->marked, job);
}

void rooms_mark_volumes(struct node *node)
{
	for (const struct job *job = machine_jobs_named(node->machine); job != NULL; job = job->by_name.next) {
		if (job_may_have_data(job_next_definition(node, job)->job))
			rooms_mark(node->placing, job->id);
	}
}

void rooms_mark_all(struct node *node)
{
	for (struct known_job *known = node->placing->jobs; known != NULL; known = known->hh.next) {
		table_finish(&known->crashes);
		rooms_mark(node->placing, known->id);
	}
}

/* Returns the worker job whose build the job is, or 0. */
static uint64_t derive(const struct node *node, uint64_t id, bool uses_cache, struct job_claims *claims)
{
	const struct job *job = machine_job(node->machine, id);
	struct known_job *known = job_known(node->placing, id);
	claims->count = 0;
	if (job == NULL || known == NULL)
		return 0;
	const struct room_decisions decisions = {job_next_definition(node, job), &node->placing->stops,
	                                         &known->earlier};
	job_room_derive(node, job, &decisions, uses_cache ? &known->crashes : NULL, claims);
	return job->parent;
}

static bool any_may_move_away(const struct job_claims *claims)
{
	for (size_t i = 0; i < claims->count; i++) {
		if (claims->all[i].may_move && (claims->all[i].stopping != 0 || claims->all[i].awaits_event))
			return true;
	}
	return false;
}

/* Tasks that are down go first, so that the successor of a stopping task does not choose their room as free. */
void rooms_settle(struct node *node)
{
	struct rooms_state *state = state_of(node->placing);
	assert(node->placing->leading);
	for (size_t i = 0, count = state->marked.count; i < state->marked.count; i++) {
		uint64_t id = state->marked.list[i], owner = derive(node, id, true, &state->claims);
		if (i + 1 < count && any_may_move_away(&state->claims)) {
			ids_add(&state->marked, id);
			continue;
		}
		scheduler_set_room(node->placing->scheduler, id, owner, state->claims.all, state->claims.count);
		table_remove(&state->is_marked, id);
	}
	scheduler_restore_room(node->placing->scheduler);
	for (size_t i = 0; i < state->marked.count; i++)
		scheduler_search_room(node->placing->scheduler, state->marked.list[i]);
	state->marked.count = 0;
	assert(state->is_marked.count == 0);
}

bool rooms_are_derived(const struct node *node, uint64_t job)
{
	struct job_claims claims = {0};
	derive(node, job, false, &claims);
	bool are_equal = scheduler_has_room(node->placing->scheduler, job, claims.all, claims.count);
	mem_free(claims.all);
	return are_equal;
}

void *rooms_create(void)
{
	return mem_zero(sizeof(struct rooms_state));
}

void rooms_clear(struct placing *placing)
{
	ids_finish(&state_of(placing)->marked);
	table_finish(&state_of(placing)->is_marked);
	mem_free(state_of(placing)->claims.all);
}
