/* Applies committed log entries to the state machine, a few milliseconds at a time, and decides when the catalog's
 * transaction is committed. One transaction holds the entries of many loop iterations.
 *
 * The host commits on another thread. Meanwhile, and while the host holds, SQLite is unavailable: plain puts are applied
 * to the catalog's memory table, and the first other entry waits. */
#include "node/apply.h"

#include "base/memory.h"
#include "coordinator/state/instances/call_queues.h"
#include "node/api/api.h"
#include "node/calls/calls.h"
#include "node/cluster/cluster.h"
#include "node/jobs/jobs.h"
#include "node/projects/projects.h"
#include "node/replication/replication.h"
#include "wire/commands/command.h"

#include <assert.h>
#include <inttypes.h>

#define APPLY_STRETCH_US 5000
/* A transaction goes on over many turns: what it changes often is written once, and nobody waits for its end (INVARIANTS, 11). It
 * ends when nothing has come for a while, in any case after this time, or with so much in it. */
#define COMMIT_QUIET_MS 50 /* longer than a slow sync, or each of those would end one */
#define COMMIT_MS 1000
#define COMMIT_ENTRIES 16384 /* not counting plain puts, which catalog_keys_full limits */
/* The loop writes the rows of placed tasks before a commit, on all servers at once. So each counts as many entries. */
#define ENTRIES_PER_PLACEMENT 32
#define COMMIT_BYTES (16u << 20)
#define TIGHT_DIVISOR 64 /* of both limits, when the disk has little room */
#define SCARCE_DIVISOR 1024
#define LOCK_RETRY_MS 10 /* while another program holds the write lock of the catalog */

struct apply {
	bool reading;            /* entries are being read from the disk */
	bool hold;               /* the host wants no transaction to start */
	bool again;              /* committed entries wait to be applied */
	bool blocked;            /* the next of them needs SQLite, which is unavailable */
	bool committing;         /* until node_committed */
	uint64_t committed_seen; /* the applicable index at the last attempt */
	uint64_t compare_due;    /* the tables are to be hashed as of this entry; 0: they are not */

	/* The last attempt to start a transaction found the catalog locked. */
	bool locked;
	msec locked_since;
	msec retry_at;

	/* The open transaction. */
	msec open_since;
	msec open_changed;   /* when an entry was last applied */
	uint64_t open_after; /* the applied index before it */
	size_t open_entries;
	size_t open_bytes;

	uint64_t commit_after; /* the applied index before the transaction that is being committed */

	/* Registries of states that a snapshot replaced. Running calls may still use their definitions. */
	struct registry **former;
	size_t former_count;
	size_t former_capacity;
};

struct apply *apply_create(uint64_t applied_index)
{
	struct apply *apply = mem_zero(sizeof *apply);
	apply->committed_seen = applied_index;
	return apply;
}

void apply_destroy(struct apply *apply)
{
	for (size_t i = 0; i < apply->former_count; i++)
		registry_destroy(apply->former[i]);
	mem_free(apply->former);
	mem_free(apply);
}

int apply_reload_machine(struct node *node, struct error *error)
{
	struct apply *apply = node->apply;
	struct machine *machine;
	int code = machine_create(node->catalog, &machine, error);
	if (code != 0)
		return code;
	mem_grow(apply->former, apply->former_capacity, apply->former_count + 1);
	apply->former[apply->former_count++] = machine_take_registry(node->machine);
	machine_destroy(node->machine);
	node->machine = machine;
	apply->locked = false;
	apply->compare_due = 0;
	runner_definitions(node);
	replica_raise_clock(node, machine_last_stamp(machine));
	return 0;
}

void apply_note_applicable(struct node *node, uint64_t index)
{
	struct apply *apply = node->apply;
	apply->again = apply->again || index > apply->committed_seen;
}

static bool sqlite_unavailable(const struct node *node)
{
	return node->apply->committing || node->apply->hold;
}

static bool transaction_full(const struct node *node)
{
	const struct apply *apply = node->apply;
	unsigned divisor = node->room == NODE_ROOM_AMPLE   ? 1
	                   : node->room == NODE_ROOM_TIGHT ? TIGHT_DIVISOR
	                                                   : SCARCE_DIVISOR;
	return machine_is_open(node->machine) &&
	       (apply->open_entries * divisor >= COMMIT_ENTRIES || apply->open_bytes * divisor >= COMMIT_BYTES ||
	        catalog_keys_full(node->catalog) || machine_cache_overflows(node->machine));
}

static int open_transaction(struct node *node, struct error *error)
{
	struct apply *apply = node->apply;
	if (machine_is_open(node->machine))
		return 0;
	assert(!node->installing);
	apply->open_since = node->host->clock.now(node->context);
	apply->open_after = machine_applied_index(node->machine);
	apply->open_entries = 0;
	apply->open_bytes = 0;
	int code = machine_begin(node->machine, error);
	if (code == ERR_BUSY) {
		apply->locked_since = apply->locked ? apply->locked_since : apply->open_since;
		apply->retry_at = apply->open_since + LOCK_RETRY_MS;
		apply->again = true;
	}
	apply->locked = code == ERR_BUSY;
	return code;
}

/* Opens the transaction for an entry. ERR_BUSY: the entry must wait. */
static int admit(struct node *node, uint64_t term, const Log__Entry *command, struct error *error)
{
	struct apply *apply = node->apply;
	bool in_memory = machine_applies_in_memory(node->machine, term, command);
	/* A watch that a put wakes reads from SQLite. */
	apply->blocked = sqlite_unavailable(node) &&
	                 (!in_memory || watches_wait_for(node, to_slice(command->put->key)));
	int code = apply->blocked ? ERR_BUSY : open_transaction(node, error);
	if (code != 0 || in_memory)
		return code;
	apply->open_entries += 1 + (command_kind(command) == COMMAND_PLACE
	                                    ? command->place->n_placements * ENTRIES_PER_PLACEMENT
	                                    : 0);
	code = catalog_resume(node->catalog);
	return code != 0 ? error_set(error, code, "the catalog cannot begin a transaction: %s",
	                             catalog_error(node->catalog))
	                 : 0;
}

/* 1: the entry must wait. */
static int apply_entry(struct node *node, uint64_t index, uint64_t term, struct slice body, struct error *error)
{
	Log__Entry *command;
	int code = command_decode(body, &node->arena, &command, error);
	if (code != 0) {
		error_prefix(error, "log entry %" PRIu64, index);
		return code;
	}
	code = admit(node, term, command, error);
	if (code != 0) {
		arena_reset(&node->arena);
		return node->apply->blocked || node->apply->locked ? 1 : code;
	}
	node->apply->open_bytes += body.size;
	replica_raise_clock(node, command->stamp);
	code = machine_apply(node->machine, index, term, command, error);
	if (code == 0 && command_kind(command) == COMMAND_ASSIGNED)
		node_calls_recorded(node, command);
	if (code == 0 && command_kind(command) == COMMAND_DELETE_SECRET)
		secrets_deleted(node, to_slice(command->put_secret->name));
	if (code == 0) {
		metrics_count_command(node, command);
		mentioned_hashes_apply(&node->mentioned, command, index);
	}
	/* The command lies in the arena, which those who are told below may use. */
	enum command_kind kind = command_kind(command);
	bool has_parts = command->n_parts > 0;
	bool revokes_tokens = kind == COMMAND_DELETE_NAMESPACE && !command->delete_namespace->continues;
	bool changes_members = kind == COMMAND_CONFIGURATION || kind == COMMAND_NODE ||
	                       (kind == COMMAND_JOB_CONTROL &&
	                        (command->job_control->action == JOB_ACTION_END_AWAITING ||
	                         command->job_control->action == JOB_ACTION_SET_REPLICA));
	arena_reset(&node->arena);
	if (code == 0 && changes_members)
		node_tell(node, WAIT_CONFIGURATION, index);
	if (code == 0 && kind == COMMAND_STORED_FILES)
		uploads_recorded(node, index);
	if (code == 0 && (kind == COMMAND_TOKEN || kind == COMMAND_REENCRYPT || kind == COMMAND_CORRECT_CLOCK ||
	                  has_parts || revokes_tokens))
		tokens_changed(node);
	if (code == 0 && kind == COMMAND_COMPARE)
		node->apply->compare_due = index;
	return code;
}

/* Others are let in after a while; tables that are to be compared must be of this entry, and no later one. */
static bool stops_here(const struct node *node, long long begun)
{
	return node->apply->compare_due != 0 || transaction_full(node) ||
	       node->host->clock.now_us(node->context) - begun > APPLY_STRETCH_US;
}

static msec apply_commit_deadline(const struct node *node)
{
	const struct apply *apply = node->apply;
	if (node->failed || apply->committing)
		return MSEC_NEVER;
	if (!machine_is_open(node->machine)) /* node_settle may have done what was wanted */
		return node->commit_wanted ? 0 : MSEC_NEVER;
	if (apply->hold)
		return catalog_writing(node->catalog) ? 0 : MSEC_NEVER;
	if (node->commit_wanted || transaction_full(node))
		return 0;
	return msec_earlier(apply->open_since + COMMIT_MS, apply->open_changed + COMMIT_QUIET_MS);
}

msec node_locked_ms(const struct node *node)
{
	return node->apply->locked ? node->host->clock.now(node->context) - node->apply->locked_since : 0;
}

msec apply_deadline(const struct node *node)
{
	return node->apply->locked ? node->apply->retry_at : apply_commit_deadline(node);
}

static void release_lock(struct node *node)
{
	if (!sqlite_unavailable(node) && !machine_is_open(node->machine))
		catalog_unlock(node->catalog);
}

/* Continues what has waited for a commit. */
static void after_commit(struct node *node)
{
	struct apply *apply = node->apply;
	if (node->failed)
		return;
	machine_trim(node->machine);
	release_lock(node);
	node->commit_wanted = false; /* whatever still has to wait asks again */
	uint64_t compare = apply->compare_due;
	apply->compare_due = 0;
	if (compare != 0 && !node->installing)
		comparing_begin(node, compare);
	api_committed(node);
}

static void start_commit(struct node *node)
{
	struct apply *apply = node->apply;
	struct error error = {0};
	if (node->host->catalog.commit == NULL || !machine_is_open(node->machine)) {
		node_settle(node);
		after_commit(node);
		return;
	}
	if (machine_commit_start(node->machine, node->host->catalog.wait, node->context, &error) != 0) {
		node_fail(node, &error);
		return;
	}
	machine_trim(node->machine);
	apply->committing = true;
	apply->commit_after = apply->open_after;
	node->host->catalog.commit(node->context);
}

static bool commit_due(const struct node *node)
{
	return apply_commit_deadline(node) <= node->host->clock.now(node->context);
}

void node_committed(struct node *node)
{
	node->apply->committing = false;
	node->apply->blocked = false;
	if (!node->failed && replica_await_commit(node))
		after_commit(node);
}

uint64_t node_committed_index(const struct node *node)
{
	if (catalog_committing(node->catalog))
		return node->apply->commit_after;
	return machine_is_open(node->machine) ? node->apply->open_after : machine_applied_index(node->machine);
}

/* Some entries were applied. What follows from them does not wait for the catalog: they are in the logs of most nodes and in this
 * one's, from where the catalog gets them again when it loses them. */
static void after_apply(struct node *node)
{
	struct apply *apply = node->apply;
	struct error error = {0};
	assert(machine_applied_index(node->machine) <= replica_applicable(node));
	apply->open_changed = node->host->clock.now(node->context);
	replica_applied(node);
	if (machine_pause(node->machine, &error) != 0) {
		node_fail(node, &error);
		return;
	}
	node_effects(node);
	if (apply->compare_due != 0)
		node->commit_wanted = true;
	if (node->failed)
		return;
	reads_applied(node);
	if (!node->failed)
		forward_applied(node);
	if (node->failed) /* what was read could not be */
		return;
	if (!node->ready && node->leader && machine_applied_term(node->machine) == raft_term(node->raft)) {
		node->ready = true;
		node_calls_lead(node);
		placing_lead(node);
		projects_wake(node);
		topics_sweep(node);
	}
	if (commit_due(node))
		start_commit(node);
}

/* Applies what is committed and at hand, for about 5 ms at a time, then lets the loop go on (INVARIANTS, 8). */
static void apply_committed(struct node *node)
{
	struct apply *apply = node->apply;
	struct error error = {0};
	const struct tail *tail = replica_tail(node);
	uint64_t commit = replica_applicable(node);
	uint64_t applied = machine_applied_index(node->machine);
	long long begun = node->host->clock.now_us(node->context);
	apply->again = false;
	apply->committed_seen = commit;
	if (applied >= commit || node->failed)
		return;
	if (tail_at(tail, applied + 1) == NULL) {
		if (!apply->reading) {
			uint64_t last = tail->first - 1 < commit ? tail->first - 1 : commit;
			apply->reading = true;
			node->host->log.read(node->context, NODE_READ_APPLY, applied + 1, last);
		}
		return;
	}
	uint64_t before = applied;
	int code = 0;
	while (applied < commit) {
		const struct tail_entry *entry = tail_at(tail, applied + 1);
		assert(entry != NULL && entry->index == applied + 1);
		code = apply_entry(node, entry->index, entry->term, buffer_slice(&entry->body), &error);
		if (code != 0)
			break;
		replica_entry_applied(node, entry->body.size);
		applied++;
		if (stops_here(node, begun))
			break;
	}
	if (code < 0) {
		if (error.code == 0) /* A function of the catalog returns only a code. */
			error_set(&error, code, "cannot apply log entry %" PRIu64 ": %s", applied + 1,
			          catalog_error(node->catalog));
		node_fail(node, &error);
		return;
	}
	apply->again = applied < commit;
	if (applied != before)
		after_apply(node);
}

/* Whether the state of the transaction admits more entries. */
static bool may_apply(const struct node *node)
{
	if (node->commit_wanted || transaction_full(node))
		return false;
	return !sqlite_unavailable(node) || (!node->apply->blocked && catalog_keeps_lock(node->catalog));
}

void apply_read(struct node *node, const struct wal_record *records, size_t count)
{
	struct apply *apply = node->apply;
	struct error error = {0};
	apply->reading = false;
	if (node->installing)
		return;
	if (count == 0 || records[0].index != machine_applied_index(node->machine) + 1) {
		error_set(&error, ERR_CORRUPT, "the Raft log is missing entry %" PRIu64 ", which must be applied next",
		          machine_applied_index(node->machine) + 1);
		node_fail(node, &error);
		return;
	}
	long long begun = node->host->clock.now_us(node->context);
	int code = 0;
	uint64_t applicable = may_apply(node) ? replica_applicable(node) : 0;
	for (size_t i = 0; i < count && code == 0 && records[i].index <= applicable; i++) {
		code = apply_entry(node, records[i].index, records[i].term, records[i].body, &error);
		if (stops_here(node, begun))
			break; /* the others are read again */
	}
	if (code < 0) {
		node_fail(node, &error);
		return;
	}
	apply->again = true;
	if (machine_applied_index(node->machine) >= records[0].index)
		after_apply(node);
}

static bool applies(const struct node *node)
{
	const struct apply *apply = node->apply;
	bool waits = apply->locked && node->host->clock.now(node->context) < apply->retry_at;
	return apply->again && !waits && may_apply(node) && !node->installing && !node->failed;
}

static bool indexes_calls(const struct node *node)
{
	bool waits = node->apply->locked && node->host->clock.now(node->context) < node->apply->retry_at;
	return !node->failed && !node->installing && !waits && !sqlite_unavailable(node) && may_apply(node) &&
	       call_index_needs_work(node->machine);
}

static void index_calls(struct node *node)
{
	struct error error = {0};
	long long begun = node->host->clock.now_us(node->context);
	int code = open_transaction(node, &error);
	if (code == ERR_BUSY)
		return;
	do
		code = code != 0 ? code : call_index_work(node->machine, &error);
	while (code == 0 && call_index_needs_work(node->machine) && !stops_here(node, begun));
	node->apply->open_changed = node->host->clock.now(node->context);
	if (code != 0)
		node_fail(node, &error);
}

bool node_applies(const struct node *node)
{
	return applies(node) || indexes_calls(node) || commit_due(node);
}

void node_apply(struct node *node)
{
	if (commit_due(node))
		start_commit(node);
	if (applies(node))
		apply_committed(node);
	if (indexes_calls(node))
		index_calls(node);
}

void node_hold(struct node *node, bool hold)
{
	node->apply->hold = hold;
	node->apply->blocked = false;
	if (hold && commit_due(node))
		start_commit(node);
	release_lock(node);
}

bool node_return_pages(struct node *node)
{
	struct error error;
	struct catalog_space space = {0};
	if (node->failed || sqlite_unavailable(node) || node->installing || node->apply->locked)
		return false;
	int code = catalog_space(node->catalog, &space);
	if (code == 0 && space.unused == 0)
		return false;
	if (code == 0)
		code = open_transaction(node, &error);
	node->apply->locked = false; /* no entry is waiting */
	if (code == 0)
		code = catalog_return_pages(node->catalog);
	if (code < 0 && code != ERR_BUSY) {
		error_set(&error, code, "cannot write the catalog: %s", catalog_error(node->catalog));
		node_fail(node, &error);
	}
	node_request_commit(node);
	return code > 0;
}
