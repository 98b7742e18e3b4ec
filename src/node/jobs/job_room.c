/* Derives the room that a lasting job keeps from the state of the job alone, so that every leader keeps the same room,
 * whichever events have led to that state. A task claims room for its next attempt while it stops and while it waits.
 * While a change can still be undone, the job also claims what it would need to go back. */
#include "node/jobs/job_room.h"

#include "base/memory.h"
#include "catalog/tables/jobs/job_history.h"
#include "coordinator/state/jobs/good_versions.h"
#include "coordinator/state/jobs/host_paths.h"
#include "node/jobs/placing_internal.h"

#include <assert.h>

#define CRASHING_MS 600000 /* A task that has kept crashing for this long leaves its room to others. */

struct derivation {
	const struct node *node;
	const struct job *job;
	const struct room_decisions *decisions;
	struct table *crashes;
	struct job_claims *claims;
};

static bool is_stopping(const struct table *stops, const struct allocation *one)
{
	return one->stopping || table_get(stops, one->id, 0) != 0;
}

static void add(const struct derivation *derivation, struct scheduler_claim claim)
{
	struct job_claims *claims = derivation->claims;
	assert(job_kind(derivation->job) == JOB_SYSTEM || claim.is_fallback || claim.task < derivation->job->count);
	mem_grow(claims->all, claims->capacity, claims->count + 1);
	claims->all[claims->count++] = claim;
}

/* --- tasks that keep crashing --- */

/* If `retention` has deleted the earlier attempts, the crashes count from the first failure that the task remembers. */
static bool read_crashes(const struct derivation *derivation, const struct job_task *waiting)
{
	const struct definition *next = derivation->decisions->next;
	msec since = waiting->due_ms - job_backoff(next->job, waiting->failures) - CRASHING_MS;
	if (derivation->job->submitted_ms > since)
		return false;
	int found = catalog_task_crashes_since(derivation->node->catalog, derivation->job->id, waiting->task,
	                                       next->version, since, VERDICT_STABLE_MS);
	return found == ERR_NOT_FOUND ? waiting->window_ms <= since : found == 1;
}

static bool has_kept_crashing(const struct derivation *derivation, const struct job_task *waiting)
{
	if (waiting->due_ms == 0 || waiting->failures < 2)
		return false;
	if (derivation->crashes == NULL)
		return read_crashes(derivation, waiting);
	uint32_t known = table_get(derivation->crashes, waiting->task, 0);
	if (known / 2 != waiting->attempts) {
		known = waiting->attempts * 2 + read_crashes(derivation, waiting);
		table_put(derivation->crashes, waiting->task, known);
	}
	return known % 2 != 0;
}

/* --- canaries --- */

bool canary_keeps_old_task(const struct node *node, const struct allocation *canary)
{
	const struct job *job = canary->job;
	if (!job_awaits_promotion(job) || allocation_is_outdated(canary))
		return false;
	const struct job_settings *previous = job->rollout.previous->job;
	return allocation_may_overlap(canary) && !allocation_stops_first(canary) && !job_stops_first(previous) &&
	       !previous->fence && previous->restart_on_success &&
	       !job_same_tasks(node->machine, previous, job->definition->job);
}

/* Returns the only allocation of the task that is not stopping, or NULL. `first` is the task's older allocation. */
static const struct allocation *only_survivor(const struct table *stops, const struct allocation *first)
{
	const struct allocation *second = first->replacement;
	bool second_stays = second != NULL && !is_stopping(stops, second);
	if (is_stopping(stops, first))
		return second_stays ? second : NULL;
	return second_stays ? NULL : first;
}

/* Returns how many tasks the previous version lacks. Canaries that a higher count has added take none from it. */
static uint32_t count_missing_old_tasks(const struct job *job, const struct table *stops)
{
	if (!job_awaits_promotion(job))
		return 0;
	uint32_t before = job->rollout.previous->job->count, serving = job->count;
	bool is_scaled = job->count != job->definition->job->count;
	uint32_t wanted = is_scaled || before > job->count ? job->count : before;
	for (const struct allocation *first = job->allocations; first != NULL; first = first->by_task.next) {
		const struct allocation *one = only_survivor(stops, first);
		serving -= one != NULL && one->task < job->count && !allocation_is_outdated(one);
	}
	return wanted > serving ? wanted - serving : 0;
}

/* A canary that has displaced its predecessor has never had a partner. */
static bool has_lost_old_task(const struct node *node, const struct allocation *one)
{
	return (allocation_partner(one) != NULL || one->partner_node != 0) && canary_keeps_old_task(node, one);
}

const struct allocation *job_lone_canary(const struct node *node, const struct job *job, const struct table *stops)
{
	const struct allocation *one = count_missing_old_tasks(job, stops) > 0 ? job->allocations : NULL;
	while (one != NULL && (one->replacement != NULL || is_stopping(stops, one) || !has_lost_old_task(node, one)))
		one = one->by_task.next;
	return one;
}

static void claim_old_task(const struct derivation *derivation, const struct allocation *canary)
{
	const struct allocation *old = allocation_partner(canary);
	add(derivation, (struct scheduler_claim){.task = canary->task,
	                                         .settings = derivation->job->rollout.previous->job,
	                                         .node = old != NULL ? old->node : canary->partner_node,
	                                         .stopping = old != NULL ? old->id : 0,
	                                         .may_move = true,
	                                         .awaits_event = true});
}

/* --- room to go back --- */

/* Returns the version to which the job's tasks may have to return, or NULL. */
static const struct definition *fallback_of(const struct job *job)
{
	if (job_mixes_versions(job))
		return job->rollout.previous;
	return job_is_reverting(job) && !job->definition->job->group ? job->definition : NULL;
}

static bool needs_more(const struct job_settings *settings, const struct job_settings *than)
{
	for (uint32_t i = 0; i < settings->resources.count; i++) {
		const struct resource_amount *amount = &settings->resources.items[i];
		if (amount->count > resource_request_count(&than->resources, amount->name))
			return true;
	}
	return settings->cpu > than->cpu || settings->memory > than->memory;
}

static void add_fallback(const struct derivation *derivation, uint32_t task, uint64_t node,
                         const struct job_settings *settings, const struct job_settings *less)
{
	add(derivation, (struct scheduler_claim){task, .settings = settings, .less = less, .node = node,
	                                         .is_fallback = true, .restrains_only_batch = true});
}

static void claim_way_back(const struct derivation *derivation, uint32_t task, uint64_t node,
                           const struct definition *has)
{
	const struct definition *fallback = fallback_of(derivation->job);
	if (fallback != NULL && needs_more(fallback->job, has->job))
		add_fallback(derivation, task, node, fallback->job, has->job);
}

/* Returns the version to which a service may have to return, or NULL. A revert needs that room until it has stopped the
 * tasks of the other version. */
static const struct definition *release_fallback(const struct job *job)
{
	const struct rollout *rollout = &job->rollout;
	if (job_kind(job) != JOB_SERVICE)
		return NULL;
	if (job_is_reverting(job))
		return job->allocations != NULL && allocation_is_outdated(job->allocations) ? job->definition : NULL;
	return rollout_is_unfinished_update(rollout) && rollout->previous != job->definition ? rollout->previous : NULL;
}

static const uint64_t *read_earlier_nodes(const struct derivation *derivation, const struct definition *version,
                                          uint32_t count)
{
	const struct job *job = derivation->job;
	struct earlier_nodes *earlier = derivation->decisions->earlier;
	if (earlier->version == version && earlier->first_allocation == job->rollout.first_allocation &&
	    earlier->count >= count)
		return earlier->by_task;
	mem_free(earlier->by_task);
	*earlier = (struct earlier_nodes){version, job->rollout.first_allocation, mem_zero(count * sizeof(uint64_t)),
	                                  count};
	for (uint32_t task = 0; task < count; task++)
		catalog_task_last_node(derivation->node->catalog, job->id, task, version->version,
		                       &earlier->by_task[task]);
	return earlier->by_task;
}

/* Returns the settings of one allocation of the job on the node, or NULL. It considers the tasks from `first` on, and
 * skips `skipped` of their allocations. */
static const struct job_settings *settings_on(const struct derivation *derivation, uint64_t node, uint32_t first,
                                              uint32_t skipped)
{
	const struct node_use *use = machine_node(derivation->node->machine, node);
	const struct allocation *one = use != NULL ? TAILQ_FIRST(&use->allocations) : NULL;
	while (one != NULL && (one->job != derivation->job || one->task < first || skipped-- > 0))
		one = TAILQ_NEXT(one, of_node);
	return one != NULL ? one->definition->job : NULL;
}

/* Some tasks of the fallback version have no successor that could claim their way back: those that a lower count has
 * removed, and all tasks of a group. Each keeps its room on its last node, less one allocation that the job has there.
 * The claims are numbered after the job's own tasks. */
static void claim_for_earlier_tasks(const struct derivation *derivation)
{
	const struct job *job = derivation->job;
	const struct definition *fallback = release_fallback(job);
	if (fallback == NULL)
		return;
	uint32_t first = fallback->job->group || job->definition->job->group ? 0 : job->count;
	uint32_t count = job_next_count(job, fallback);
	const uint64_t *nodes = first < count ? read_earlier_nodes(derivation, fallback, count) : NULL;
	struct table claims_on = {0};
	for (uint32_t task = first; task < count; task++) {
		if (nodes[task] == 0)
			continue;
		uint32_t before = table_add(&claims_on, nodes[task], 1) - 1;
		add_fallback(derivation, job->count + task, nodes[task], fallback->job,
		             settings_on(derivation, nodes[task], first, before));
	}
	table_finish(&claims_on);
}

/* --- tasks --- */

static uint64_t node_named(const struct machine *machine, const char *name)
{
	uint64_t found = 0;
	for (const struct node_use *use = machine_nodes(machine); use != NULL; use = use->hh.next)
		found = use->alive && strcmp(use->name, name) == 0 ? use->id : found;
	return found;
}

/* Completes and adds the claim of a task that stops or waits. While its volumes move, the task has room on both nodes. */
static void claim_next_attempt(const struct derivation *derivation, struct scheduler_claim claim,
                               const struct definition *has)
{
	const struct machine *machine = derivation->node->machine;
	const struct definition *next = derivation->decisions->next;
	struct volume_home home;
	uint64_t last_node = claim.node;
	bool has_home = next->job->volume_count > 0 && machine_volume_home(machine, next, claim.task, &home) == 0 &&
	                home.bound != 0;
	bool moves = has_home && home.moving != 0;
	struct path_home path;
	bool has_path = !has_home && machine_path_home(machine, next, claim.task, &path) == 0 && path.node[0] != '\0';
	claim.settings = next->job;
	claim.may_move = !has_home && !has_path && job_kind(derivation->job) != JOB_SYSTEM;
	claim.awaits_event |= moves;
	if (has_home)
		claim.node = node_named(machine, moves ? home.moving_to : home.node);
	else if (has_path)
		claim.node = node_named(machine, path.node);
	add(derivation, claim);
	if (moves)
		add(derivation, (struct scheduler_claim){.task = claim.task,
		                                         .settings = next->job,
		                                         .less = claim.stopping != 0 ? has->job : NULL,
		                                         .node = node_named(machine, home.node),
		                                         .is_fallback = true});
	else if (!next->job->group)
		claim_way_back(derivation, claim.task, last_node, has);
}

static void claim_after_stop(const struct derivation *derivation, const struct allocation *one)
{
	const struct scheduler_claim claim = {one->task, one->attempt, .node = one->node, .stopping = one->id};
	claim_next_attempt(derivation, claim, one->definition);
}

static void claim_after_wait(const struct derivation *derivation, const struct job_task *waiting, bool awaits_group)
{
	const struct scheduler_claim claim = {waiting->task, waiting->attempts, .node = waiting->last_node,
	                                      .awaits_event = awaits_group};
	claim_next_attempt(derivation, claim, derivation->decisions->next);
}

/* A newer version has made the task's replacement obsolete, and is about to ask for that room itself. */
static bool has_lost_replacement(const struct allocation *one)
{
	return one->partner_node != 0 && allocation_partner(one) == NULL && job_mixes_versions(one->job) &&
	       job_is_rolling_out(one->job) && allocation_is_outdated(one);
}

static void claim_for_tasks(const struct derivation *derivation)
{
	const struct job *job = derivation->job;
	const struct table *stops = derivation->decisions->stops;
	uint32_t missing = count_missing_old_tasks(job, stops);
	for (const struct allocation *first = job->allocations; first != NULL; first = first->by_task.next) {
		const struct allocation *survivor = only_survivor(stops, first);
		if (job_kind(job) != JOB_SYSTEM && first->task >= job->count)
			continue;
		if (survivor == NULL && is_stopping(stops, first)) {
			claim_after_stop(derivation, first);
		} else if (survivor != NULL && missing > 0 && has_lost_old_task(derivation->node, survivor)) {
			claim_old_task(derivation, survivor);
			missing--;
		} else if (has_lost_replacement(first)) {
			add_fallback(derivation, first->task, first->partner_node, derivation->decisions->next->job,
			             NULL);
		} else {
			claim_way_back(derivation, first->task, first->node, first->definition);
		}
	}
	for (const struct job_task *waiting = job->waiting; waiting != NULL; waiting = waiting->hh.next) {
		if (waiting->attempts > 0 && !has_kept_crashing(derivation, waiting))
			claim_after_wait(derivation, waiting, false);
	}
}

/* The end of one task restarts the whole group, so from then on all tasks of the next attempt claim room. */
static void claim_for_group(const struct derivation *derivation)
{
	const struct job *job = derivation->job;
	bool restarts = false;
	for (const struct allocation *one = job->allocations; one != NULL; one = one->by_task.next)
		restarts |= one->task < job->count && is_stopping(derivation->decisions->stops, one);
	bool is_stopping_tasks = restarts;
	for (const struct job_task *waiting = job->waiting; waiting != NULL; waiting = waiting->hh.next) {
		if (has_kept_crashing(derivation, waiting))
			return;
		restarts |= waiting->attempts > 0;
	}
	for (uint32_t task = 0; restarts && task < job->count; task++) {
		const struct allocation *one;
		const struct job_task *waiting, never_placed = {.task = task};
		HASH_FIND(by_task, job->allocations, &task, sizeof task, one);
		HASH_FIND(hh, job->waiting, &task, sizeof task, waiting);
		if (one == NULL)
			claim_after_wait(derivation, waiting != NULL ? waiting : &never_placed, job->live > 0);
		else if (is_stopping_tasks)
			claim_after_stop(derivation, one);
	}
}

void job_room_derive(const struct node *node, const struct job *job, const struct room_decisions *decisions,
                     struct table *crashes, struct job_claims *claims)
{
	const struct derivation derivation = {node, job, decisions, crashes, claims};
	if (job->state == JOB_STOPPING || (job_kind(job) != JOB_SERVICE && job_kind(job) != JOB_SYSTEM))
		return;
	if (decisions->next->job->group)
		claim_for_group(&derivation);
	else
		claim_for_tasks(&derivation);
	claim_for_earlier_tasks(&derivation);
}
