/* Applies committed log entries to the state machine, a few milliseconds at a time, and decides when the catalog's
 * transaction is committed. One transaction holds the entries of many loop iterations. */
#include "node/apply.h"

#include "base/memory.h"
#include "node/api/api.h"
#include "node/calls/calls.h"
#include "node/cluster/cluster.h"
#include "node/jobs/jobs.h"
#include "node/replication/replication.h"
#include "wire/command.h"

#include <assert.h>
#include <inttypes.h>

#define APPLY_STRETCH_US 5000
/* A transaction goes on over many turns: what it changes often is written once, and nobody waits for its end (INVARIANTS, 11). It
 * ends when nothing has come for a while, in any case after this time, or with so much in it. */
#define COMMIT_QUIET_MS 50 /* longer than a slow sync, or each of those would end one */
#define COMMIT_MS 1000
#define COMMIT_ENTRIES 16384
#define COMMIT_BYTES (16u << 20)
#define LOCK_RETRY_MS 10 /* while another program holds the write lock of the catalog */

struct apply {
	bool reading;            /* entries are being read from the disk */
	bool hold;               /* the host wants no transaction to start */
	bool again;              /* committed entries wait to be applied */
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
	size_t open_bytes;   /* of its entries */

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
	runner_definitions(node);
	replica_raise_clock(node, machine_last_stamp(machine));
	return 0;
}

void apply_note_applicable(struct node *node, uint64_t index)
{
	struct apply *apply = node->apply;
	apply->again = apply->again || index > apply->committed_seen;
}

static int apply_entry(struct node *node, uint64_t index, uint64_t term, struct slice body, struct error *error)
{
	struct command command;
	int code = command_decode(body, &node->arena, &command, error);
	if (code != 0) {
		error_prefix(error, "log entry %" PRIu64, index);
		return code;
	}
	replica_raise_clock(node, command.stamp);
	code = machine_apply(node->machine, index, term, &command, error);
	if (code == 0 && command.kind == COMMAND_ASSIGNED)
		node_calls_recorded(node, &command);
	if (code == 0)
		metrics_count_command(node, &command);
	arena_reset(&node->arena);
	if (code == 0 && (command.kind == COMMAND_CONFIGURATION || command.kind == COMMAND_NODE))
		node_tell(node, WAIT_CONFIGURATION, index);
	if (code == 0 && command.kind == COMMAND_COMPARE)
		node->apply->compare_due = index;
	return code;
}

/* Others are let in after a while; tables that are to be compared must be of this entry, and no later one. */
static bool stops_here(const struct node *node, long long begun)
{
	return node->apply->compare_due != 0 || node->host->clock.now_us(node->context) - begun > APPLY_STRETCH_US;
}

static msec apply_commit_deadline(const struct node *node)
{
	if (!machine_is_open(node->machine))
		return MSEC_NEVER;
	return msec_earlier(node->apply->open_since + COMMIT_MS, node->apply->open_changed + COMMIT_QUIET_MS);
}

static int open_transaction(struct node *node, struct error *error)
{
	struct apply *apply = node->apply;
	if (machine_is_open(node->machine))
		return 0;
	assert(!node->installing);
	apply->open_since = node->host->clock.now(node->context);
	apply->open_after = machine_applied_index(node->machine);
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

msec node_locked_ms(const struct node *node)
{
	return node->apply->locked ? node->host->clock.now(node->context) - node->apply->locked_since : 0;
}

msec apply_deadline(const struct node *node)
{
	return node->apply->locked ? node->apply->retry_at : apply_commit_deadline(node);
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
	uint64_t entries = machine_applied_index(node->machine) - apply->open_after;
	if (apply->hold || apply->compare_due != 0 || entries >= COMMIT_ENTRIES || apply->open_bytes >= COMMIT_BYTES)
		node_settle(node);
	if (apply->compare_due != 0 && !node->failed) {
		uint64_t index = apply->compare_due;
		apply->compare_due = 0;
		comparing_begin(node, index);
	}
	if (node->failed)
		return;
	reads_applied(node);
	if (node->failed) /* what was read could not be */
		return;
	if (!node->ready && node->leader && machine_applied_term(node->machine) == raft_term(node->raft)) {
		node->ready = true;
		node_calls_lead(node);
		placing_lead(node);
		topics_sweep(node);
	}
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
	int code = open_transaction(node, &error);
	if (code == ERR_BUSY)
		return;
	while (code == 0 && applied < commit) {
		const struct tail_entry *entry = tail_at(tail, applied + 1);
		assert(entry != NULL && entry->index == applied + 1);
		code = apply_entry(node, entry->index, entry->term, buffer_slice(&entry->body), &error);
		replica_entry_applied(node, entry->body.size);
		apply->open_bytes += entry->body.size;
		applied++;
		if (stops_here(node, begun))
			break;
	}
	if (code != 0) {
		node_fail(node, &error);
		return;
	}
	apply->again = applied < commit;
	after_apply(node);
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
	int code = open_transaction(node, &error);
	if (code == ERR_BUSY)
		return;
	uint64_t applicable = replica_applicable(node);
	for (size_t i = 0; i < count && code == 0 && records[i].index <= applicable; i++) {
		code = apply_entry(node, records[i].index, records[i].term, records[i].body, &error);
		apply->open_bytes += records[i].body.size;
		if (stops_here(node, begun))
			break; /* the others are read again */
	}
	if (code != 0) {
		node_fail(node, &error);
		return;
	}
	apply->again = true;
	after_apply(node);
}

static bool applies(const struct node *node)
{
	const struct apply *apply = node->apply;
	bool waits = apply->locked && node->host->clock.now(node->context) < apply->retry_at;
	return apply->again && !waits && !apply->hold && !node->installing && !node->failed;
}

bool node_applies(const struct node *node)
{
	return applies(node) || apply_commit_deadline(node) <= node->host->clock.now(node->context);
}

void node_apply(struct node *node)
{
	if (apply_commit_deadline(node) <= node->host->clock.now(node->context))
		node_settle(node);
	if (applies(node))
		apply_committed(node);
}

void node_hold(struct node *node, bool hold)
{
	if (hold)
		node_settle(node);
	node->apply->hold = hold;
}

bool node_return_pages(struct node *node)
{
	struct error error;
	node_settle(node);
	if (node->failed || node->apply->hold || node->installing)
		return false;
	int returned = catalog_return_pages(node->catalog);
	if (returned < 0 && returned != ERR_BUSY) {
		error_set(&error, returned, "cannot write the catalog: %s", catalog_error(node->catalog));
		node_fail(node, &error);
	}
	return returned > 0;
}
