/* The leader's part in the setting `delay`, and in the condition `each` of the setting `after`.
 *
 * Under `each`, the scheduler learns of a task only when the task with the same index has completed in every named job.
 * If one of those has ended in another way, the task is stopped. The leader derives both from the state of the jobs, so
 * it remembers only which tasks it has decided. */
#include "base/memory.h"
#include "catalog/tables/jobs/incomplete_tasks.h"
#include "node/jobs/placing_internal.h"

#define LOOK_MS 200
#define CLOCK_MS 60000 /* A delay is checked at least this often, because the wall clock can jump. */

struct follower {
	uint64_t job;
	struct table decided; /* The keys are the numbers of tasks, plus 1. */
	UT_hash_handle hh;
};

struct later_starts_state {
	struct follower *followers;
	msec next_look;
	struct ids delayed;
	msec delay_ends;
};

static inline struct later_starts_state *state_of(const struct placing *placing)
{
	return placing->states[PART_LATER_STARTS];
}

msec job_delay_left(const struct node *node, const struct job *job)
{
	msec left = job->submitted_ms + job->definition->job->delay - node_time(node);
	return job->definition->job->delay > 0 && left > 0 ? left : 0;
}

bool job_delay_holds(struct node *node, const struct job *job)
{
	struct later_starts_state *state = state_of(node->placing);
	msec left = job_delay_left(node, job);
	if (left == 0)
		return false;
	ids_add(&state->delayed, job->id);
	state->delay_ends = msec_earlier(state->delay_ends,
	                                 node->host->clock.now(node->context) + msec_earlier(left, CLOCK_MS));
	return true;
}

bool job_follows_tasks(const struct job *job)
{
	const struct job_settings *settings = job->definition->job;
	for (uint32_t i = 0; i < settings->after_count; i++) {
		if (settings->after[i].outcome == AFTER_EACH)
			return true;
	}
	return false;
}

static void forget(struct later_starts_state *state, struct follower *follower)
{
	HASH_DELETE(hh, state->followers, follower);
	table_finish(&follower->decided);
	mem_free(follower);
}

void later_starts_follow(struct placing *placing, const struct job *job)
{
	struct later_starts_state *state = state_of(placing);
	struct follower *follower;
	HASH_FIND(hh, state->followers, &job->id, sizeof job->id, follower);
	if (follower != NULL)
		forget(state, follower);
	follower = mem_zero(sizeof *follower);
	follower->job = job->id;
	HASH_ADD(hh, state->followers, job, sizeof follower->job, follower);
	state->next_look = 0;
}

/* The tasks whose counterparts have all ended, in one look. */
struct candidates {
	uint32_t tasks[PLACEMENTS_MAX], indexes[PLACEMENTS_MAX];
	bool are_doomed[PLACEMENTS_MAX];
	size_t count;
	bool has_rows;
};

static bool is_unfinished(const struct job *job, uint32_t index)
{
	uint32_t task = job != NULL ? job_task_at(&job->definition->job->indexes, index) : UINT32_MAX;
	const struct allocation *allocation;
	const struct job_task *waiting;
	if (job == NULL || task >= job->count)
		return false;
	HASH_FIND(by_task, job->allocations, &task, sizeof task, allocation);
	HASH_FIND(hh, job->waiting, &task, sizeof task, waiting);
	return allocation != NULL || waiting != NULL || task >= job->next_task || job->definition->job->group;
}

static void consider(const struct node *node, const struct job *job, const struct follower *follower, uint32_t task,
                     struct candidates *candidates)
{
	const struct job_settings *settings = job->definition->job;
	uint32_t index = job_task_index(job, task);
	if (candidates->count == PLACEMENTS_MAX || table_get(&follower->decided, task + 1, false))
		return;
	for (uint32_t i = 0; i < settings->after_count; i++) {
		const struct job *other = machine_job(node->machine, settings->after[i].job);
		if (settings->after[i].outcome == AFTER_EACH && is_unfinished(other, index) &&
		    names_share_namespace(other->definition->name, job->definition->name))
			return;
	}
	candidates->tasks[candidates->count] = task;
	candidates->indexes[candidates->count++] = index;
}

static void mark_doomed(void *context, const struct catalog_incomplete_task *row)
{
	struct candidates *candidates = context;
	candidates->has_rows = true;
	for (size_t i = 0; i < candidates->count; i++)
		candidates->are_doomed[i] |= row->first_task <= candidates->indexes[i] &&
		                             candidates->indexes[i] <= row->last_task;
}

/* Returns false if the outcomes are not known yet. A job without rows, such as a group, counts as a whole. */
static bool read_outcomes(const struct node *node, const struct job *job, uint64_t other, struct candidates *candidates)
{
	candidates->has_rows = false;
	if (job_after_is_foreign(node, job->definition, other))
		return true;
	if (catalog_incomplete_tasks(node->catalog, other, mark_doomed, candidates) != 0)
		return false;
	if (candidates->has_rows || machine_job(node->machine, other) != NULL)
		return true;
	enum after_verdict verdict = job_after_judge(node, (struct job_condition){other, AFTER_SUCCESS}, NULL);
	if (verdict == IS_NEVER_MET)
		mark_doomed(candidates, &(struct catalog_incomplete_task){.last_task = UINT32_MAX});
	return verdict != IS_UNKNOWN_YET;
}

/* The state machine places no task that is more than PLACEMENTS_MAX ahead of `next_task`. */
static void look(struct node *node, const struct job *job, struct follower *follower)
{
	const struct job_settings *settings = job->definition->job;
	struct candidates candidates = {0};
	for (const struct job_task *waiting = job->waiting; waiting != NULL; waiting = waiting->hh.next) {
		if (waiting->attempts == 0)
			consider(node, job, follower, waiting->task, &candidates);
	}
	for (uint32_t task = job->next_task; task < job->count && task - job->next_task < PLACEMENTS_MAX; task++)
		consider(node, job, follower, task, &candidates);
	for (uint32_t i = 0; i < settings->after_count && candidates.count > 0; i++) {
		if (settings->after[i].outcome == AFTER_EACH &&
		    !read_outcomes(node, job, settings->after[i].job, &candidates))
			return;
	}
	for (size_t i = 0; i < candidates.count; i++) {
		table_put(&follower->decided, candidates.tasks[i] + 1, true);
		if (candidates.are_doomed[i])
			node_propose(node,
			             &ENTRY_JOB_CONTROL(.action = JOB_ACTION_STOP_TASK, .job = job->id,
			                                .task = candidates.indexes[i]),
			             true);
		else
			scheduler_task_waits(node->placing->scheduler, job->id, candidates.tasks[i], 0);
	}
}

void later_starts_turn(struct node *node)
{
	struct later_starts_state *state = state_of(node->placing);
	struct follower *follower, *next;
	msec now = node->host->clock.now(node->context);
	if (now >= state->delay_ends) {
		for (size_t i = 0; i < state->delayed.count; i++)
			job_order_poll(node, state->delayed.list[i]);
		state->delayed.count = 0;
		state->delay_ends = MSEC_NEVER;
	}
	if (now < state->next_look)
		return;
	HASH_ITER (hh, state->followers, follower, next) {
		const struct job *job = machine_job(node->machine, follower->job);
		if (job == NULL || job->state == JOB_STOPPING)
			forget(state, follower);
		else
			look(node, job, follower);
	}
	state->next_look = state->followers != NULL ? now + LOOK_MS : MSEC_NEVER;
}

msec later_starts_deadline(const struct node *node)
{
	return msec_earlier(state_of(node->placing)->next_look, state_of(node->placing)->delay_ends);
}

void *later_starts_create(void)
{
	struct later_starts_state *state = mem_zero(sizeof *state);
	state->next_look = state->delay_ends = MSEC_NEVER;
	return state;
}

void later_starts_clear(struct placing *placing)
{
	struct follower *follower, *next;
	HASH_ITER (hh, state_of(placing)->followers, follower, next)
		forget(state_of(placing), follower);
	ids_finish(&state_of(placing)->delayed);
}
