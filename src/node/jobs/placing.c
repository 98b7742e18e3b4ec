#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "node/cluster/people.h"
#include "node/jobs/verdicts.h"

#include <assert.h>

/* --- life ---------------------------------------------------------------------------------------------------------- */

struct placing *placing_create(uint64_t seed)
{
	struct placing *placing = mem_zero(sizeof *placing);
	placing->seed = seed;
	parts_create(placing);
	return placing;
}

static void clear(struct placing *placing)
{
	struct pending *pending;
	struct pending *next_pending;
	struct known_job *job;
	struct known_job *next_job;
	scheduler_destroy(placing->scheduler);
	placing->scheduler = NULL;
	HASH_ITER (hh, placing->pending, pending, next_pending) {
		HASH_DELETE(hh, placing->pending, pending);
		mem_free(pending);
	}
	HASH_ITER (hh, placing->jobs, job, next_job) {
		HASH_DELETE(hh, placing->jobs, job);
		table_finish(&job->crashes);
		mem_free(job->earlier.by_task);
		mem_free(job);
	}
	for (struct tenant *tenant = placing->tenants; tenant != NULL; tenant = tenant->hh.next) {
		tenant_clear(tenant);
		volume_stamps_clear(&tenant->copies);
		buffer_finish(&tenant->used_volumes);
		tenant->absent = tenant->stop_announced = tenant->tasks_end = tenant->volumes_listed = false;
		tenant->stop_entry = 0;
		tenant->asked = tenant->confirmed = tenant->granted = (struct fence_request){0};
	}
	placing->change_count = placing->stopping.count = 0;
	arena_reset(&placing->texts);
	table_finish(&placing->serving);
	table_finish(&placing->stops);
	placing_clear_check_causes(placing);
	parts_destroy(placing);
	parts_create(placing);
	placing->leading = false;
}

void placing_destroy(struct placing *placing)
{
	struct tenant *tenant;
	struct tenant *next;
	if (placing == NULL)
		return;
	clear(placing);
	HASH_ITER (hh, placing->tenants, tenant, next) {
		HASH_DELETE(hh, placing->tenants, tenant);
		ids_finish(&tenant->orders);
		ids_finish(&tenant->stops);
		ids_finish(&tenant->taken);
		mem_free(tenant->pulls);
		mem_free(tenant);
	}
	ids_finish(&placing->stopping);
	parts_destroy(placing);
	mem_free(placing->changes);
	arena_finish(&placing->texts);
	mem_free(placing);
}

/* --- what the scheduler knows -------------------------------------------------------------------------------------- */

/* All of it is written down: a new leader knows at once what each node is like. */
static void tell_node(struct node *node, const struct node_use *use)
{
	struct placing *placing = node->placing;
	char *words;
	struct slice *tags;
	struct gossip_member member;
	bool seen = gossip_find(node->gossip, use->id, &member);
	bool full = seen && !cluster_has_room(&member);
	size_t tag_count = tags_of(slice_of(use->tags), &words, &tags);
	size_t capacity = tag_count;
	mem_grow(tags, capacity, tag_count + MACHINE_VERSION + ISOLATION_TAGS_MAX + 4);
	for (unsigned version = MACHINE_VERSION_OLDEST + 1; seen && version <= MACHINE_VERSION; version++) {
		if (versions_of_member(&member) < version)
			tags[tag_count++] = job_tag_before(version);
	}
	if (networks_are_unavailable(node, use->id))
		tags[tag_count++] = SLICE(TAG_NO_NETWORKS);
	if (seen && outbound_hides_tasks(node, &member))
		tags[tag_count++] = SLICE(TAG_NO_INBOUND);
	if (seen && only_selected_member(&member)) /* The catalog may still have the tags of its last start. */
		tags[tag_count++] = SLICE(TAG_ONLY_SELECTED);
	char people[sizeof TAG_PEOPLE + PERSONAL_OWNER_MAX];
	if (seen && (tags[tag_count] = people_tag(&member, people)).size != 0)
		tag_count++;
	tag_count += isolation_level_tags(node, use->id, tags + tag_count);
	owner_faults_add_tags(placing, use->id, &tags, &tag_count, &capacity);
	struct scheduler_node known = {
		.id = use->id,
		.name = slice_of(use->name),
		.host = slice_of(use->host),
		.datacenter = slice_of(use->datacenter),
		.tags = tags,
		.tag_count = tag_count,
		.cpu = use->cpu,
		.memory = use->memory,
		.port_low = use->port_low,
		.port_high = use->port_high,
		.resources = use->resources != NULL ? text_slice(use->resources) : SLICE(""),
		.eligible = use->eligible && use->drain == DRAIN_NONE && !full,
		.up = use->alive && contact_has(node, use->id),
	};
	scheduler_node_set(placing->scheduler, &known);
	mem_free(words);
	mem_free(tags);
}

/* The machine's times are those of stamps; the scheduler's are the node's. */
static msec monotonic(const struct node *node, msec time)
{
	msec wait = time - node_time(node);
	return time == 0 || wait <= 0 ? 0 : node->host->clock.now(node->context) + wait;
}

/* A group is placed as a whole, or not at all: what there is of a part of one is ended, so that all of it waits. */
static void regroup(struct placing *placing, const struct job *job)
{
	for (const struct allocation *allocation = job->allocations; allocation != NULL;
	     allocation = allocation->by_task.next) {
		if (!allocation->stopping)
			ids_add(&placing->stopping, allocation->id);
	}
}

/* Of a group some are there and others are not, or were there before it was changed and have not begun: they would wait for one another. */
static bool waits_for_itself(const struct job *job)
{
	const struct allocation *allocation = job->definition->job->group ? job->allocations : NULL;
	/* A group that gets more tasks stops the old ones only when all new ones have room. */
	bool grows = allocation != NULL && job->waiting == NULL &&
	             (allocation_is_outdated(allocation) || group_is_outgrown(job));
	if (allocation == NULL || (!group_is_placed(job) && !grows))
		return allocation != NULL;
	while (allocation != NULL &&
	       (allocation->phase != ALLOCATION_PLACED || allocation->definition == job->definition))
		allocation = allocation->by_task.next;
	return allocation != NULL;
}

/* Its tasks from `from` on wait, which were never placed or count as such: but for those that have not ended since the job was made smaller
 * and larger again. Their turn comes with their end (task_effect). */
static void tell_tasks(struct placing *placing, const struct job *job, uint32_t from)
{
	const struct job_settings *settings = job_known(placing, job->id)->definition->job;
	const struct allocation *allocation = job->allocations;
	while (allocation != NULL && allocation->task < from)
		allocation = allocation->by_task.next;
	for (uint32_t task = from; allocation != NULL && task < job->count; task++) {
		const struct allocation *there;
		HASH_FIND(by_task, job->allocations, &task, sizeof task, there);
		if (there == NULL)
			continue;
		scheduler_job_add(placing->scheduler, job->id, settings, from, task);
		from = task + 1;
	}
	scheduler_job_add(placing->scheduler, job->id, settings, from, job->count);
}

uint32_t job_missing(const struct job *job)
{
	uint32_t placed = HASH_CNT(by_task, job->allocations);
	uint32_t missing = job->count > placed ? job->count - placed : 0;
	uint32_t waiting = HASH_COUNT(job->waiting) + job->count - job->next_task;
	return job_placed_definition(job)->job->end_alone && waiting < missing ? waiting : missing;
}

static bool finds_room(const struct node *node, const struct definition *definition)
{
	struct scheduler_placement place;
	return scheduler_plan(node->placing->scheduler, definition->job, 1, &place, 1, NULL) == 1;
}

/* An old task that crashes during an update normally returns with the new version. If only the old version has room, the
 * task would be down until the deadline. One that keeps crashing has nothing to lose, and waits for the new version. */
static bool restarts_old_version(const struct node *node, const struct job *job)
{
	const struct job_task *crashed = job_mixes_versions(job) && job_is_rolling_out(job) ? job->waiting : NULL;
	while (crashed != NULL && (crashed->due_ms == 0 || crashed->failures >= VERDICT_CRASHES))
		crashed = crashed->hh.next;
	return crashed != NULL && job_kind(job) == JOB_SERVICE && !finds_room(node, job->definition) &&
	       finds_room(node, job->rollout.previous);
}

static const struct definition *choose_definition(const struct node *node, const struct job *job)
{
	if (job_has_all_canaries(node->machine, job) || restarts_old_version(node, job))
		return job->rollout.previous;
	return templates_restart_new_version(node->placing, job) ? job->definition : job_placed_definition(job);
}

const struct definition *job_next_definition(const struct node *node, const struct job *job)
{
	const struct known_job *known = job_mixes_versions(job) ? job_known(node->placing, job->id) : NULL;
	return known != NULL ? known->definition : job_placed_definition(job);
}

static void mark_room(struct placing *placing, const struct known_job *known)
{
	if (known != NULL && known->definition->job->type != JOB_BATCH && known->definition->job->type != JOB_PERIODIC)
		rooms_mark(placing, known->id);
}

/* `anew`: it has another version now, which is not to wait for what the last one has failed at. */
static void tell_job(struct node *node, const struct job *job, bool anew)
{
	struct placing *placing = node->placing;
	const struct job_task *waiting;
	struct known_job *known = mem_zero(sizeof *known);
	known->id = job->id;
	known->paused = job->schedule.paused;
	known->priority = job->priority;
	known->definition = choose_definition(node, job);
	known->count = job->count;
	known->missing = job_missing(job);
	known->rollout = job->rollout.revision;
	if (job_kind(job) != JOB_BATCH)
		updates_add(placing, known);
	HASH_ADD(hh, placing->jobs, id, sizeof known->id, known);
	mark_room(placing, known);
	if (job->definition->job->group && job->live > 0)
		return; /* the scheduler gets it once all of it waits */
	job_role_tell(node, job);
	bool follows_tasks = job_follows_tasks(job);
	tell_tasks(placing, job, follows_tasks ? job->count : job->next_task);
	for (waiting = job->waiting; waiting != NULL; waiting = waiting->hh.next) {
		if (!follows_tasks || waiting->attempts > 0)
			scheduler_task_waits(placing->scheduler, job->id, waiting->task,
			                     anew ? 0 : monotonic(node, waiting->due_ms));
	}
	if (follows_tasks)
		later_starts_follow(placing, job);
	avoided_nodes_tell(node, job);
	job_after_watch(node, job);
	job_review_hold(node, job);
}

struct known_job *job_known(const struct placing *placing, uint64_t id)
{
	struct known_job *known;
	HASH_FIND(hh, placing->jobs, &id, sizeof id, known);
	return known;
}

static void forget_job(struct placing *placing, struct known_job *known)
{
	mark_room(placing, known);
	table_finish(&known->crashes);
	mem_free(known->earlier.by_task);
	streaks_finish(&known->streaks);
	scheduler_job_remove(placing->scheduler, known->id);
	updates_remove(placing, known);
	HASH_DELETE(hh, placing->jobs, known);
	mem_free(known);
}

static void tell_allocation(struct node *node, const struct allocation *allocation)
{
	msec timeout = allocation->definition->job->timeout;
	msec since = allocation->started_ms != 0 ? allocation->started_ms : allocation->placed_ms;
	struct scheduler_allocation told = {
		.id = allocation->id,
		.job = allocation->job->id,
		.task = allocation->task,
		.node = allocation->node,
		.ports = allocation->ports,
		.timeout_at = timeout != 0 ? monotonic(node, since + timeout) : 0,
		.replaces = allocation->replaces != NULL ? allocation->replaces->id : 0,
	};
	scheduler_allocated(node->placing->scheduler, &told, allocation->definition->job);
	if (allocation->job->priority != 0)
		scheduler_job_priority(node->placing->scheduler, told.job, allocation->job->priority);
}

static bool is_wanted(const struct job *job)
{
	return job != NULL && job->state != JOB_STOPPING && job_kind(job) != JOB_PERIODIC &&
	       job_kind(job) != JOB_WORKER && !job_is_workflow_run(job);
}

void placing_lead(struct node *node)
{
	struct placing *placing = node->placing;
	clear(placing);
	placing->leading = true;
	placing->leading_since = node->host->clock.now(node->context);
	placing->scheduler = scheduler_create(placing->seed ^ raft_term(node->raft));
	scheduler_set_homes(placing->scheduler, homes_find, node);
	scheduler_set_failures(placing->scheduler, failed_nodes_find, node);
	quotas_tell(node);
	tenant_of(placing, node->id);
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		const struct allocation *allocation;
		tell_node(node, use);
		TAILQ_FOREACH (allocation, &use->allocations, of_node)
			tell_allocation(node, allocation);
	}
	for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next) {
		if (!is_wanted(job))
			continue;
		groups_note(placing, job);
		tell_job(node, job, false);
		if (waits_for_itself(job))
			regroup(placing, job);
	}
	for (struct tenant *tenant = placing->tenants; tenant != NULL; tenant = tenant->hh.next)
		tenant->whole = contact_has(node, tenant->member);
}

void placing_unlead(struct node *node)
{
	clear(node->placing);
}

void placing_member_changed(struct node *node, uint64_t member)
{
	const struct node_use *use = machine_node(node->machine, member);
	if (!node->placing->leading)
		return;
	if (use != NULL)
		tell_node(node, use);
	else
		scheduler_node_remove(node->placing->scheduler, member);
}

void placing_peer_up(struct node *node, uint64_t member)
{
	struct tenant *tenant = tenant_of(node->placing, member);
	tenant_clear(tenant);
	tenant->whole = true;
	tenant->tasks_end = false;
	placing_member_changed(node, member);
}

void placing_peer_down(struct node *node, uint64_t member)
{
	struct tenant *tenant = tenant_of(node->placing, member);
	tenant_clear(tenant);
	tenant->whole = tenant->copies.current = false;
	losses_wake(node->placing);
	placing_member_changed(node, member);
}

/* --- what was applied ---------------------------------------------------------------------------------------------- */

static void order_all(struct placing *placing, const struct job *job)
{
	const struct allocation *allocation;
	for (allocation = job->allocations; allocation != NULL; allocation = allocation->by_task.next) {
		if (allocation->phase == ALLOCATION_PLACED)
			ids_add(&tenant_of(placing, allocation->node)->orders, allocation->id);
	}
}

/* Of a group the last one that was placed brings all others along; it stands behind them. */
static void order(struct placing *placing, const struct allocation *allocation)
{
	if (!allocation->job->definition->job->group)
		ids_add(&tenant_of(placing, allocation->node)->orders, allocation->id);
	else if (allocation->by_task.next == NULL && group_is_placed(allocation->job))
		order_all(placing, allocation->job);
}

/* A node takes the time limit from each order for a task that it already has. */
static void renew_time_limits(struct node *node, const struct job *job)
{
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		tell_allocation(node, one);
		if (one->phase == ALLOCATION_RUNS || group_is_placed(job))
			ids_add(&tenant_of(node->placing, one->node)->orders, one->id);
	}
}

static void job_effect(struct node *node, uint64_t id)
{
	struct placing *placing = node->placing;
	const struct job *job = machine_job(node->machine, id);
	struct known_job *known = job_known(placing, id);
	const struct allocation *allocation;
	bool anew = known != NULL && job != NULL && choose_definition(node, job) != known->definition;
	if (anew && job_is_personal(job))
		renew_time_limits(node, job);
	/* A group is placed as a whole, so the scheduler cannot add tasks to it. */
	anew = anew || (known != NULL && job != NULL && job->definition->job->group && job->count != known->count);
	/* A rollout starts the tasks again that have ended alone. */
	anew = anew || (known != NULL && job != NULL && known->definition->job->end_alone &&
	                job->rollout.revision != known->rollout);
	/* A restart may bring a corrected secret, so it does not wait for the backoff of a task that has failed. */
	anew = anew || (known != NULL && job != NULL && job->waiting != NULL && job->rollout.restart &&
	                job_is_rolling_out(job) && job->rollout.revision != known->rollout);
	if (known != NULL && !anew && job != NULL)
		known->rollout = job->rollout.revision;
	if (known != NULL && (job == NULL || job->state == JOB_STOPPING || anew || job->count < known->count)) {
		forget_job(placing, known);
		known = NULL;
		for (allocation = job != NULL ? job->allocations : NULL; allocation != NULL;
		     allocation = allocation_next(allocation))
			stop_if_unwanted(placing, allocation);
		losses_wake(placing);
		if (is_wanted(job) && waits_for_itself(job))
			regroup(placing, job);
		else if (is_wanted(job) && !job->definition->job->group)
			order_all(placing, job); /* what was placed as one of a group has not begun */
	}
	if (job == NULL)
		job_after_note_end(node, id);
	if (!is_wanted(job))
		return;
	groups_note(placing, job);
	if (known == NULL) {
		tell_job(node, job, anew);
	} else if (job->count > known->count) {
		tell_tasks(placing, job, known->count);
		known->count = job->count;
		avoided_nodes_tell_service(node, job);
		job_review_hold(node, job);
	} else if (known->paused != job->schedule.paused || known->priority != job->priority) {
		known->paused = job->schedule.paused;
		known->priority = job->priority;
		job_review_hold(node, job);
	}
	if (job_may_have_data(job_placed_definition(job)->job))
		scheduler_job_wake(placing->scheduler, id);
	if (job_kind(job) != JOB_BATCH)
		updates_wake(placing, id);
}

/* Its task waits again, if it does. */
static void task_effect(struct node *node, const struct effect *effect)
{
	const struct job *job = machine_job(node->machine, effect->job);
	struct known_job *known = job_known(node->placing, effect->job);
	struct job_task *waiting = NULL;
	const struct allocation *other;
	uint32_t task = effect->task;
	if (is_wanted(job) && job->definition->job->group) {
		if (job->live > 0)
			return;
		if (known != NULL)
			forget_job(node->placing, known);
		tell_job(node, job, false);
		return;
	}
	if (!is_wanted(job) || known == NULL)
		return;
	HASH_FIND(by_task, job->allocations, &task, sizeof task, other);
	if (slice_is(slice_of(effect->state), allocation_phase_names[ALLOCATION_FAILED]))
		updates_note_failure(node, known, job, other);
	if (other != NULL)
		return;
	if (known->definition->job->need_count > 0)
		job_review_hold(node, job);
	HASH_FIND(hh, job->waiting, &task, sizeof task, waiting);
	if (waiting != NULL)
		scheduler_task_waits(node->placing->scheduler, effect->job, task, monotonic(node, waiting->due_ms));
	else if (job_kind(job) != JOB_SYSTEM && task >= job->next_task && task < job->count && task < known->count)
		scheduler_task_waits(node->placing->scheduler, effect->job, task, 0); /* it counts as never placed */
	avoided_nodes_tell_service(node, job);
}

static bool has_ended(const struct job *job, uint32_t task)
{
	const struct allocation *allocation;
	const struct job_task *waiting;
	HASH_FIND(by_task, job->allocations, &task, sizeof task, allocation);
	HASH_FIND(hh, job->waiting, &task, sizeof task, waiting);
	return task < job->next_task && allocation == NULL && waiting == NULL;
}

static void refused_effect(struct node *node, const struct effect *effect)
{
	const struct job *job = machine_job(node->machine, effect->job);
	struct known_job *known = job_known(node->placing, effect->job);
	scheduler_refused(node->placing->scheduler, effect->job, effect->task);
	if (is_wanted(job) && job_kind(job) == JOB_BATCH && has_ended(job, effect->task))
		scheduler_task_ended(node->placing->scheduler, effect->job, effect->task);
	if (known != NULL)
		known->reached = 0;
	if (is_wanted(job) && job_mixes_versions(job))
		job_effect(node, job->id); /* Its version may have been refused. */
	if (!is_wanted(job) || !job->definition->job->group)
		return;
	regroup(node->placing, job);
	if (known != NULL)
		forget_job(node->placing, known);
	tell_job(node, job, false);
}

int placing_check(const struct node *node, const struct definition *job, struct error *error)
{
	const struct job_settings *settings = job->job;
	struct scheduler *scheduler = node->placing->scheduler;
	int code = task_order_check(settings, settings->count, error);
	if (code == 0)
		code = networks_check(node, settings, error);
	if (code == 0)
		code = job_after_check(node, job, error);
	return code == 0 && scheduler != NULL ? scheduler_check(scheduler, settings, settings->count, error) : code;
}

/* The node may run it all the same, when it was lost; what comes there in its place waits for its end. */
static void allocation_effect(struct node *node, const struct effect *effect)
{
	struct tenant *tenant = tenant_of(node->placing, effect->node);
	if (slice_is(slice_of(effect->state), allocation_phase_names[ALLOCATION_LOST]))
		tenant->whole = contact_has(node, tenant->member);
	else
		ids_add(&tenant->taken, effect->allocation);
}

void placing_effect(struct node *node, const struct effect *effect)
{
	struct placing *placing = node->placing;
	const struct allocation *allocation;
	if (!placing->leading)
		return;
	worker_jobs_effect(node, effect);
	networks_effect(node, effect);
	verdicts_effect(node, effect);
	quotas_effect(node, effect);
	mark_room(placing, job_known(placing, effect->job));
	switch (effect->kind) {
	case EFFECT_JOB_CHANGED:
		job_effect(node, effect->job);
		periodic_effect(node, effect);
		break;
	case EFFECT_ALLOCATION_PLACED:
		decisions_applied(placing);
		allocation = machine_allocation(node->machine, effect->allocation);
		if (allocation == NULL)
			break; /* it has ended in the same transaction */
		tell_allocation(node, allocation);
		groups_note(placing, allocation->job);
		fences_placed(node, allocation);
		if (!contact_has(node, allocation->node))
			losses_wake(placing);
		order(placing, allocation);
		if (job_mixes_versions(allocation->job) &&
		    (allocation->definition == allocation->job->definition || allocation->attempt > 1))
			job_effect(node, effect->job); /* The next task may get another version. */
		break;
	case EFFECT_ALLOCATION_CHANGED:
		drains_wake(placing);
		placing_forget_pending(placing, effect->allocation, false);
		allocation = machine_allocation(node->machine, effect->allocation);
		if (allocation != NULL)
			stop_if_unwanted(placing, allocation);
		if (allocation != NULL && !allocation->use->alive)
			losses_wake(placing);
		break;
	case EFFECT_ALLOCATION_ENDED:
		drains_wake(placing);
		placing_forget_pending(placing, effect->allocation, true);
		scheduler_released(placing->scheduler, effect->allocation);
		homes_note_start(placing, effect->allocation, TASK_WAIT_NONE);
		table_remove(&placing->serving, effect->allocation);
		placing_set_check_cause(placing, effect->allocation, SLICE(""));
		job_order_wake(placing); /* a job may have waited for this */
		allocation_effect(node, effect);
		table_remove(&placing->stops, effect->allocation);
		task_effect(node, effect);
		break;
	case EFFECT_PLACEMENT_REFUSED:
		if (effect->node != 0) /* Otherwise a user has stopped the waiting task. */
			decisions_applied(placing);
		refused_effect(node, effect);
		break;
	case EFFECT_CLOCK_CORRECTED:
		periodic_clear(placing);
		rooms_mark_all(node);
		break;
	case EFFECT_VOLUME_LEFT:
		volume_copies_retire(node, effect->node, text_slice(effect->key));
		break;
	case EFFECT_VOLUME_CHOSEN:
		volume_stamps_wake(placing, effect->node == 0);
		if (effect->node != 0)
			tenant_of(placing, effect->node)->copies.reviewed = false;
		else
			host_paths_changed(placing);
		break;
	case EFFECT_NODE_CHANGED:
		volume_stamps_wake(placing, false); /* a new node may have sent its list already */
		placing_member_changed(node, effect->node);
		rooms_mark_volumes(node);
		drains_wake(placing);
		losses_wake(placing);
		break;
	default:
		break;
	}
}

/* --- turns --------------------------------------------------------------------------------------------------------- */

uint64_t placing_propose_stop(struct node *node, const struct ids *ids, struct slice reason)
{
	uint64_t stamp = 0;
	for (size_t i = 0; i < ids->count; i++) {
		const struct allocation *one = machine_allocation(node->machine, ids->list[i]);
		if (one == NULL)
			continue;
		table_put(&node->placing->stops, one->id, 1);
		mark_room(node->placing, job_known(node->placing, one->job->id));
	}
	for (size_t i = 0; i < ids->count; i += PLACEMENTS_MAX) {
		Log__Entry command = ENTRY_STOP_ALLOCATIONS();
		size_t left = ids->count - i;
		command.stop_allocations->ids = ids->list + i;
		command.stop_allocations->n_ids = left < PLACEMENTS_MAX ? left : PLACEMENTS_MAX;
		command.stop_allocations->reason = to_bytes(reason);
		node_propose(node, &command, true);
		stamp = command.stamp;
	}
	return stamp;
}

static void propose_changes(struct node *node)
{
	changes_propose(node);
	placing_propose_stop(node, &node->placing->stopping, SLICE(""));
	node->placing->stopping.count = 0;
}

void placing_turn(struct node *node)
{
	struct placing *placing = node->placing;
	if (!placing->leading || !node->ready)
		return;
	changes_release_early(node);
	parts_turn(node);
	for (struct tenant *tenant = placing->tenants; tenant != NULL; tenant = tenant->hh.next)
		tenant_serve(node, tenant);
	if (!node->failed)
		propose_changes(node);
	rooms_settle(node);
}

msec placing_deadline(const struct node *node)
{
	return node->placing->leading && node->ready ? parts_deadline(node) : MSEC_NEVER;
}
