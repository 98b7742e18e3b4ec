/* See call_queues.h. */
#include "coordinator/state/instances/call_queues.h"

#include "base/memory.h"
#include "base/word_hash.h"
#include "catalog/tables/call_queues.h"
#include "catalog/tables/code.h"
#include "coordinator/problems/notice.h"
#include "coordinator/problems/rules.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/call_limits.h"
#include "coordinator/state/instances/process_facts.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/workload.h"

#include <assert.h>

#define WORK_AT_ONCE 16 /* instances */
/* A queue of calls stores this as its `limit_by` if its calls take turns by the flow control of their workflow. */
#define BY_TENANT "(flow control)"

static const char *const state_names[] = {"active", "ready", "held", "backoff"};

struct old_entry {
	uint64_t instance; /* 0: the row is overwritten */
	uint32_t ref;
	uint64_t queue, lane;
};

/* --- queues --- */

static struct call_queue *find_queue(const struct machine *machine, uint64_t id)
{
	struct call_queue *queue;
	WORD_HASH_FIND(machine->queues.all, &id, queue);
	return queue;
}

const struct call_queue *machine_call_queue(const struct machine *machine, uint64_t id)
{
	return find_queue(machine, id);
}

const struct call_queue *machine_call_queues(const struct machine *machine)
{
	return machine->queues.all;
}

static void add_queue(void *context, const struct catalog_call_queue *row)
{
	struct machine *machine = context;
	struct call_queue *queue = mem_zero(sizeof *queue);
	queue->id = row->id;
	while (queue->state < CALLS_BACKOFF && !slice_is(row->state, state_names[queue->state]))
		queue->state++;
	if (row->id != ACTIVE_QUEUE)
		queue->process = definition_to_call(
			registry_find_for_call(machine->registry, row->process, row->version));
	queue->priority = row->priority;
	queue->limit_by = text_create(row->limit_by.size != 0 ? row->limit_by : SLICE(""));
	queue->troubled = row->troubled;
	queue->calls = queue->calls_written = row->calls;
	WORD_HASH_ADD(machine->queues.all, id, queue);
}

static void remove_queue(struct machine *machine, struct call_queue *queue)
{
	HASH_DELETE(hh, machine->queues.all, queue);
	text_release(queue->limit_by);
	call_shares_release(queue);
	mem_free(queue);
}

/* Only ready calls are divided into lanes. */
static const struct process_settings *lane_settings(struct machine *machine, const struct definition *process,
                                                    enum call_queue_state state)
{
	static const struct process_settings none;
	bool has_lanes = state == CALLS_READY && process->kind == DEFINITION_PROCESS && process->duty == DUTY_CALL;
	return has_lanes ? &machine_limiting_version(machine, process)->settings : &none;
}

static bool is_outdated(struct machine *machine, const struct call_queue *queue)
{
	const struct process_settings *limits = lane_settings(machine, queue->process, queue->state);
	struct slice limit_by = text_slice(queue->limit_by);
	return slice_is(limit_by, BY_TENANT) ? settings_have_limits(limits) : !slice_equal(limit_by, limits->limit_by);
}

static const struct call_queue *find_outdated(struct machine *machine)
{
	const struct call_queue *queue = machine->queues.all;
	while (queue != NULL && (queue->calls == 0 || !is_outdated(machine, queue)))
		queue = queue->hh.next;
	return queue;
}

void call_queues_init(struct machine *machine)
{
	TAILQ_INIT(&machine->queues.changed);
	TAILQ_INIT(&machine->queues.unwritten);
	TAILQ_INIT(&machine->queues.moved);
}

static void add_share(void *machine, const struct catalog_call_share *row)
{
	struct call_queue *queue = find_queue(machine, row->queue);
	if (queue != NULL)
		call_share_load(queue, row);
}

int call_queues_load(struct machine *machine, struct error *error)
{
	int code = catalog_call_queues(machine->catalog, add_queue, machine);
	if (code == 0)
		code = catalog_call_shares(machine->catalog, add_share, machine);
	if (code == 0)
		code = catalog_call_indexing(machine->catalog, &machine->queues.next_unindexed);
	for (const struct call_queue *queue = machine->queues.all; queue != NULL; queue = queue->hh.next) {
		if (queue->id != ACTIVE_QUEUE && queue->process == NULL)
			return error_set(error, ERR_CORRUPT, "calls wait for a process that is not in the catalog");
	}
	call_queues_sort(machine);
	return code_catalog_error(machine, code, error);
}

void call_queues_release(struct machine *machine)
{
	struct call_queue *queue;
	struct call_queue *next;
	HASH_ITER (hh, machine->queues.all, queue, next)
		remove_queue(machine, queue);
	mem_free(machine->queues.old);
}

/* --- the queue of a call --- */

bool call_is_of_notice(const struct call *call)
{
	if (call->owner->queue == NULL)
		return false;
	struct slice queue = text_slice(call->owner->queue);
	return slice_is(queue, NOTICE_QUEUE) || slice_is(queue, NOTICE_TEST_QUEUE);
}

bool call_has_failed_often(const struct call *call)
{
	return call->attempts >= call->lost + call->earlier + (call->state == CALL_RUNNING) + FAILING_ATTEMPTS;
}

static void note_parent(void *has_parent, const struct catalog_link *link)
{
	*(bool *)has_parent |= link->started && !link->detached;
}

/* The cleanup of its parent waits for it (node/calls/stops.h). If the catalog fails, the next write stops the node. */
static bool is_cancelled_child(const struct machine *machine, const struct running *running)
{
	bool has_parent = false;
	if (running->phase == PHASE_CANCELLING)
		catalog_links_of_child(machine->catalog, running->id, note_parent, &has_parent);
	return has_parent;
}

static bool is_admitted(const struct machine *machine, const struct call *call)
{
	return process_is_scheduled(&call->process->settings) && machine_job_of(machine, call) != NULL;
}

/* Only memory knows that a call is a cleanup, or that a worker has begun it. */
static enum call_queue_state state_of(const struct machine *machine, const struct call *call)
{
	if (call->state == CALL_RUNNING || call_has_job(call) || call->stop != INSTANCE_STOP_NONE ||
	    call->owner->failing || call->cleanup || call->process->duty == DUTY_STARTED || call_is_of_notice(call) ||
	    is_cancelled_child(machine, call->owner) || is_admitted(machine, call))
		return CALLS_ACTIVE;
	if (call->state == CALL_BACKOFF)
		return CALLS_BACKOFF;
	/* The pause of a process moves no call, because resuming it would have to load them all. */
	return call_is_paused_by_instance(call) || code_call_awaits_answer(call) ? CALLS_HELD : CALLS_READY;
}

/* Everything by which node/calls/call_problems.c tells calls apart, other than the time. */
static uint64_t trouble_of(const struct call *call)
{
	if (!ref_is_activation(call->ref))
		return call->error == NULL ? 0 : code_call_is_unreadable(call) ? 2 : call_has_failed_often(call);
	const struct code_state *state = call->owner->code;
	struct buffer message = BUFFER_EMPTY;
	const char *reason = code_obstacle(call, &message);
	buffer_finish(&message);
	return reason != NULL ? limit_hash(state->is.failures >= FAILING_ATTEMPTS, slice_of(reason)) : 0;
}

static struct call_queue *need_queue(struct machine *machine, const struct catalog_call_queue *row)
{
	struct call_queue *queue = find_queue(machine, row->id);
	if (queue != NULL)
		return queue;
	add_queue(machine, row);
	return find_queue(machine, row->id);
}

static struct call_queue *queue_of(struct machine *machine, const struct call *call, uint64_t *ret_lane)
{
	const struct running *owner = call->owner;
	enum call_queue_state state = state_of(machine, call);
	struct catalog_call_queue row = {.id = ACTIVE_QUEUE, .state = slice_of(state_names[state])};
	*ret_lane = 0;
	if (state == CALLS_ACTIVE)
		return need_queue(machine, &row);
	const struct process_settings *limits = lane_settings(machine, call->process, state);
	struct run_limits run;
	bool is_limited_run = state == CALLS_READY && call_run_limits(call, &run);
	bool takes_turns = state == CALLS_READY && !is_limited_run && !settings_have_limits(limits);
	uint64_t tenant = takes_turns ? call_tenant(machine, call) : 0;
	row.limit_by = tenant != 0 ? SLICE(BY_TENANT) : limits->limit_by;
	uint64_t trouble = trouble_of(call);
	const uint64_t traits[] = {
		state,
		call->process->version,
		call->process->duty | (uint64_t)call_memory_index(call) << 32,
		(uint32_t)owner->priority,
		owner->paused,
		trouble,
		call->crashes == 0 ? 0 : 1 + call_runs_alone(call),
		call->ref == ACTIVATION_REF_FIRST + 1,
		is_limited_run ? (uint64_t)run.settings.rate_period + 1 : 0,
		/* These decide the build, and whether a trial comes first. */
		owner->build != NULL ? limit_hash(owner->build->version, owner->build->name) : 0,
		owner->build != NULL && instance_is_pinned(owner, build_find(machine, owner->build)),
		owner->refused_build,
		owner->move_to,
		limit_hash(0, row.limit_by),
	};
	uint64_t hash = limit_hash(0, call->process->name);
	for (size_t i = 0; i < sizeof traits / sizeof *traits; i++) {
		hash = (hash ^ traits[i]) * 0x9E3779B97F4A7C15U;
		hash ^= hash >> 32;
	}
	row.id = hash >> 1 | (ACTIVE_QUEUE + 1);
	row.process = call->process->name;
	row.version = call->process->version;
	row.priority = owner->priority;
	row.troubled = trouble != 0 && !owner->paused;
	*ret_lane = is_limited_run ? run.value : tenant != 0 ? tenant : limit_value(limits, text_slice(call->args));
	return need_queue(machine, &row);
}

/* --- changes --- */

static bool is_open_step(const struct call *call)
{
	return call->kind == INSTANCE_CALL_PROCESS && call->state < CALL_DONE;
}

void call_changed(struct machine *machine, struct call *call)
{
	if (!call->entry.changed)
		TAILQ_INSERT_TAIL(&machine->queues.changed, call, entry.changed_link);
	call->entry.changed = true;
}

void running_calls_changed(struct machine *machine, const struct running *running)
{
	for (struct call *call = running != NULL ? running->calls : NULL; call != NULL; call = call->next)
		call_changed(machine, call);
}

static void set_unwritten(struct machine *machine, struct call *call, bool unwritten)
{
	struct call_queues *queues = &machine->queues;
	if (unwritten == call->entry.unwritten)
		return;
	call->entry.unwritten = unwritten;
	if (unwritten) {
		TAILQ_INSERT_TAIL(&queues->unwritten, call, entry.unwritten_link);
		queues->unwritten_count++;
	} else {
		TAILQ_REMOVE(&queues->unwritten, call, entry.unwritten_link);
		queues->unwritten_count--;
	}
}

void call_became_ready(struct machine *machine, struct call *call)
{
	bool may_have_begun = call->owner->code != NULL && call->ref < call->owner->code->maybe_begun_below;
	call->entry.ready_ms = machine->now;
	call->entry.ready_term = may_have_begun ? 0 : machine->applied_term;
	set_unwritten(machine, call, true);
}

static void set_queue(const struct machine *machine, struct call *call, struct call_queue *queue)
{
	struct call_queue *old = call->entry.queue;
	if (old != queue && old != NULL && old->id != ACTIVE_QUEUE)
		call_share_leave(old, call->owner);
	if (old != queue && queue != NULL && queue->id != ACTIVE_QUEUE)
		call_share_join(queue, call->owner, machine->now);
	if (call->entry.queue != NULL) {
		assert(call->entry.queue->calls > 0);
		call->entry.queue->calls--;
		call->entry.queue->offered -= call->offered;
	}
	call->offered = call->offered && call->state == CALL_READY;
	call->entry.queue = queue;
	if (queue != NULL) {
		queue->calls++;
		queue->offered += call->offered;
	}
}

/* The leader learns of a new call by its effect. */
static void sort_call(struct machine *machine, struct call *call, bool is_new)
{
	struct call_entry *entry = &call->entry;
	uint64_t lane;
	cache_count_call(machine, call);
	process_facts_call_changed(machine, call);
	if (!is_open_step(call))
		return;
	struct call_queue *queue = queue_of(machine, call, &lane);
	bool moves = queue != entry->queue || lane != entry->lane;
	set_queue(machine, call, queue);
	entry->lane = lane;
	if (moves)
		set_unwritten(machine, call, true);
	if (moves && !is_new && machine->queues.leading && call->state == CALL_READY && !entry->moved) {
		TAILQ_INSERT_TAIL(&machine->queues.moved, call, entry.moved_link);
		entry->moved = true;
	}
}

void call_queues_sort(struct machine *machine)
{
	struct call_queues *queues = &machine->queues;
	struct call *call;
	while ((call = TAILQ_FIRST(&queues->changed)) != NULL) {
		TAILQ_REMOVE(&queues->changed, call, entry.changed_link);
		call->entry.changed = false;
		sort_call(machine, call, call->entry.queue == NULL);
	}
	if (queues->units_seen != machine->next_unit)
		queues->has_outdated = find_outdated(machine) != NULL;
	queues->units_seen = machine->next_unit;
}

static void note_old(struct machine *machine, struct old_entry old)
{
	struct call_queues *queues = &machine->queues;
	mem_grow(queues->old, queues->old_capacity, queues->old_count + 1);
	queues->old[queues->old_count++] = old;
}

static bool attach_entry(void *context, const struct catalog_call_entry *row)
{
	struct machine *machine = context;
	struct call *call = machine_call(machine, row->instance, row->ref);
	struct call_queue *queue = find_queue(machine, row->queue);
	if (call == NULL || queue == NULL)
		return false;
	call->entry.queue = queue;
	call->entry.written_queue = row->queue;
	call->entry.lane = call->entry.written_lane = row->lane;
	call->entry.ready_ms = row->ready_ms;
	call->entry.ready_term = row->ready_term;
	return true;
}

int call_queues_attach(struct machine *machine, struct running *running)
{
	bool has_steps = false;
	for (const struct call *call = running->calls; call != NULL && !has_steps; call = call->next)
		has_steps = is_open_step(call);
	int code = has_steps ? catalog_call_entries(machine->catalog, running->id, attach_entry, machine) : 0;
	for (struct call *call = running->calls; call != NULL && code == 0; call = call->next)
		sort_call(machine, call, false);
	return code == 1 ? ERR_CORRUPT : code;
}

void call_queues_detach(struct machine *machine, struct call *call)
{
	struct call_entry *entry = &call->entry;
	process_facts_call_gone(call);
	if (entry->changed)
		TAILQ_REMOVE(&machine->queues.changed, call, entry.changed_link);
	if (entry->moved)
		TAILQ_REMOVE(&machine->queues.moved, call, entry.moved_link);
	set_unwritten(machine, call, false);
	if (call->state < CALL_DONE)
		return;
	set_queue(machine, call, NULL);
	if (entry->written_queue != 0)
		note_old(machine,
		         (struct old_entry){call->owner->id, call->ref, entry->written_queue, entry->written_lane});
}

/* --- the leader --- */

void machine_set_offered(struct machine *machine, const struct call *call, bool offered)
{
	offered = offered && call->state == CALL_READY;
	if (offered == call->offered)
		return;
	((struct call *)(uintptr_t)call)->offered = offered;
	if (offered) {
		call->entry.queue->offered++;
	} else {
		call->entry.queue->offered--;
		cache_touch(machine, call->owner);
	}
}

const struct call *machine_take_moved_call(struct machine *machine)
{
	struct call *call = TAILQ_FIRST(&machine->queues.moved);
	if (call == NULL)
		return NULL;
	TAILQ_REMOVE(&machine->queues.moved, call, entry.moved_link);
	call->entry.moved = false;
	cache_touch(machine, call->owner);
	return call;
}

bool machine_has_moved_calls(const struct machine *machine)
{
	return !TAILQ_EMPTY(&machine->queues.moved);
}

void machine_set_leading(struct machine *machine, bool leading)
{
	machine->queues.leading = leading;
	while (machine_has_moved_calls(machine))
		machine_take_moved_call(machine);
	for (const struct call *call = machine->calls; call != NULL; call = call->hh.next)
		machine_set_offered(machine, call, false);
}

uint64_t machine_last_instance(const struct machine *machine)
{
	return machine->next_instance - 1;
}

/* --- writing --- */

size_t call_index_unwritten(const struct machine *machine)
{
	return machine->queues.unwritten_count + machine->queues.old_count;
}

bool call_index_is_available(const struct machine *machine)
{
	return !catalog_committing(machine->catalog) &&
	       (call_index_unwritten(machine) == 0 || catalog_writing(machine->catalog));
}

static int write_entry(struct machine *machine, struct call *call, struct catalog_call_entry *previous)
{
	struct call_entry *entry = &call->entry;
	bool timed = entry->queue->state == CALLS_READY && call->process->settings.start_timeout != 0;
	const struct catalog_call_entry row = {
		call->owner->id, call->ref, entry->queue->id, entry->lane, entry->ready_ms, entry->ready_term, timed};
	int code = catalog_call_entry_put(machine->catalog, &row);
	if (code == 0 && row.queue != ACTIVE_QUEUE && (row.queue != previous->queue || row.lane != previous->lane))
		code = catalog_call_lane_add(machine->catalog, row.queue, row.lane);
	if (entry->written_queue != 0)
		note_old(machine, (struct old_entry){.queue = entry->written_queue, .lane = entry->written_lane});
	entry->written_queue = row.queue;
	entry->written_lane = row.lane;
	set_unwritten(machine, call, false);
	cache_touch(machine, call->owner);
	*previous = row;
	return code;
}

/* Deletions come first, because a retry opens a call again under the same reference. */
int call_index_write(struct machine *machine)
{
	struct call_queues *queues = &machine->queues;
	struct catalog_call_entry previous = {0};
	int code = 0;
	for (size_t i = 0; i < queues->old_count && code == 0; i++)
		code = catalog_call_entry_delete(machine->catalog, queues->old[i].instance, queues->old[i].ref);
	while (code == 0 && !TAILQ_EMPTY(&queues->unwritten))
		code = write_entry(machine, TAILQ_FIRST(&queues->unwritten), &previous);
	for (size_t i = 0; i < queues->old_count && code == 0; i++) {
		const struct old_entry *old = &queues->old[i];
		if (old->queue != ACTIVE_QUEUE && (i == 0 || old->queue != old[-1].queue || old->lane != old[-1].lane))
			code = catalog_call_lane_prune(machine->catalog, old->queue, old->lane);
	}
	queues->old_count = 0;
	return code;
}

static int write_queue(struct machine *machine, struct call_queue *queue)
{
	const struct catalog_call_queue row = {
		.id = queue->id,
		.state = slice_of(state_names[queue->state]),
		.process = queue->process != NULL ? queue->process->name : SLICE(""),
		.version = queue->process != NULL ? queue->process->version : 0,
		.priority = queue->priority,
		.limit_by = text_slice(queue->limit_by),
		.troubled = queue->troubled,
		.calls = queue->calls,
	};
	queue->calls_written = queue->calls;
	return catalog_call_queue_put(machine->catalog, &row);
}

int call_queues_commit(struct machine *machine)
{
	struct call_queue *queue;
	struct call_queue *next;
	call_queues_sort(machine);
	int code = call_index_write(machine);
	HASH_ITER (hh, machine->queues.all, queue, next) {
		if (code == 0 && queue->calls != queue->calls_written)
			code = write_queue(machine, queue);
		if (code == 0)
			code = workload_write_queue(machine, queue);
		if (queue->calls == 0)
			remove_queue(machine, queue);
	}
	return code;
}

/* --- work in the background --- */

bool call_index_is_complete(const struct machine *machine)
{
	return machine->queues.next_unindexed == 0;
}

/* Loading an instance can change its rows while there is no transaction. */
bool call_index_needs_work(const struct machine *machine)
{
	return !call_index_is_complete(machine) || machine->queues.has_outdated ||
	       (call_index_unwritten(machine) != 0 && !catalog_writing(machine->catalog));
}

struct page {
	uint64_t ids[WORK_AT_ONCE];
	int count;
};

static bool note_instance(void *context, const struct catalog_call_entry *row)
{
	struct page *page = context;
	if (page->count == 0 || page->ids[page->count - 1] != row->instance)
		page->ids[page->count++] = row->instance;
	return page->count < WORK_AT_ONCE;
}

static int read_page(struct machine *machine, struct page *page)
{
	struct call_queues *queues = &machine->queues;
	if (call_index_is_complete(machine)) {
		const struct call_queue *outdated = find_outdated(machine);
		int code = outdated != NULL
		                   ? catalog_calls_of_queue(machine->catalog, outdated->id, note_instance, page)
		                   : 0;
		queues->has_outdated = outdated != NULL;
		return code < 0 ? code : 0;
	}
	page->count = catalog_instances_open(machine->catalog, queues->next_unindexed - 1, page->ids, WORK_AT_ONCE);
	if (page->count < 0)
		return page->count;
	queues->next_unindexed = page->count == WORK_AT_ONCE ? page->ids[WORK_AT_ONCE - 1] + 1 : 0;
	return catalog_call_indexing_set(machine->catalog, queues->next_unindexed);
}

int call_index_work(struct machine *machine, struct error *error)
{
	struct page page = {0};
	assert(machine->open);
	int code = call_index_write(machine);
	code = code_catalog_error(machine, code != 0 ? code : read_page(machine, &page), error);
	for (int i = 0; i < page.count && code == 0; i++) {
		struct running *running;
		code = machine_load(machine, page.ids[i], &running, error);
		if (code != 0)
			break;
		running_calls_changed(machine, running);
		call_queues_sort(machine);
	}
	return code;
}
