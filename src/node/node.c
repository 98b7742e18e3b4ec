/* The top of the node: creates its parts, gives each its turn in a fixed order, and routes the events of lower parts
 * to higher ones. */
#include "node/apply.h"

#include "base/memory.h"
#include "node/api/api.h"
#include "node/calls/calls.h"
#include "node/cluster/cluster.h"
#include "node/jobs/jobs.h"
#include "node/problems.h"
#include "node/projects/projects.h"
#include "node/replication/replication.h"
#include "records/node_faults.h"

#include <assert.h>

#define HOUSEKEEPING_MS 5000
#define LEASED_SESSIONS_MS 500 /* where sessions have a time to live of their own */
#define EXPIRING_MS 15         /* from one command that deletes finished instances to the next, while there are more */

void node_fail(struct node *node, const struct error *error)
{
	if (node->failed)
		return;
	node->failed = true;
	node->host->process.fail(node->context, error);
}

void node_on_log_conflict(struct node *node, const struct error *error)
{
	node_announce_stop(node, FAULT_LOG_CONFLICT);
	node_on_refused(node, error);
}

void node_on_refused(struct node *node, const struct error *error)
{
	node->refused = node->refused || !node->failed;
	node_fail(node, error);
}

bool node_was_refused(const struct node *node)
{
	return node->refused;
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

int node_create(const struct node_config *config, struct catalog *catalog, const struct node_host *host, void *context,
                struct node **ret_node, struct error *error)
{
	struct machine *machine;
	int code = machine_create(catalog, &machine, error);
	if (code != 0)
		return code;
	struct node *node = mem_zero(sizeof *node);
	node->host = host;
	node->context = context;
	node->catalog = catalog;
	node->machine = machine;
	node->secret = config->secret;
	node->id = config->id;
	node->agent = config->agent;
	node->identity = config->identity;
	node->generation = config->generation;
	code = replica_create(node, config, error);
	if (code != 0) {
		machine_destroy(machine);
		mem_free(node);
		return code;
	}
	node->name = mem_string(config->name);
	node->address = mem_string(config->address);
	node->listening = mem_string(config->listening);
	node->network_id = mem_string(config->network_id);
	node->tags = mem_string(config->tags);
	node->apply = apply_create(machine_applied_index(machine));
	node->placing = placing_create(config->seed);
	node->tasks = tasks_create();
	node->deletions = deletions_create(node);
	api_create(node, config);
	calls_create(node, config);
	code = cluster_create(node, config, error);
	if (code != 0) {
		node_destroy(node);
		return code;
	}
	*ret_node = node;
	return 0;
}

void node_destroy(struct node *node)
{
	if (node == NULL)
		return;
	calls_destroy(node);
	cluster_destroy(node);
	replica_destroy(node);
	api_destroy(node);
	placing_destroy(node->placing);
	tasks_destroy(node);
	mem_free(node->deletions);
	problems_forget(node);
	metrics_finish(&node->metrics);
	mentioned_hashes_finish(&node->mentioned);
	machine_destroy(node->machine);
	apply_destroy(node->apply);
	mem_free(node->name);
	mem_free(node->address);
	mem_free(node->listening);
	mem_free(node->network_id);
	mem_free(node->tags);
	mem_free(node->refusal);
	buffer_finish(&node->scratch);
	arena_finish(&node->arena);
	arena_finish(&node->encoding);
	mem_free(node);
}

void node_start(struct node *node)
{
	replica_step(node, &(struct raft_event){.kind = RAFT_START});
	cluster_start(node);
}

/* --- from the disk ------------------------------------------------------------------------------------------------- */

void node_vote_saved(struct node *node)
{
	replica_vote_saved(node);
	cluster_vote_saved(node);
}

void node_entries(struct node *node, uint64_t tag, const struct wal_record *records, size_t count)
{
	if (tag == NODE_READ_APPLY)
		apply_read(node, records, count);
	else
		replica_entries(node, tag, records, count);
}

void node_snapshot_installed(struct node *node)
{
	struct error error = {0};
	assert(node->installing);
	if (apply_reload_machine(node, &error) != 0) {
		node_fail(node, &error);
		return;
	}
	replica_snapshot_installed(node);
	api_snapshot_installed(node);
	api_committed(node);
}

/* --- events of replication ----------------------------------------------------------------------------------------- */

void node_on_term_started(struct node *node)
{
	/* The leader serves nothing until this entry is applied, so every request finds at least this version. It does not
	 * wait for a server that is down, because that server can return only with a release that knows the version. */
	if (versions_current(node) < MACHINE_VERSION_OLDEST)
		replica_raise_version(node, MACHINE_VERSION_OLDEST);
	node_propose(node, &ENTRY_NOOP(), true);
	roster_begin_term(node);
	calls_timers_changed(node, true);
	sessions_granted(node);
	leases_granted(node);
	replica_flush(node);
}

void node_on_stepped_down(struct node *node)
{
	node->ready = false;
	node_calls_unlead(node);
	sites_stepped_down(node);
	placing_unlead(node);
	problems_forget(node);
	api_stepped_down(node);
}

void node_on_applicable(struct node *node, uint64_t index)
{
	apply_note_applicable(node, index);
}

void node_on_entry_truncated(struct node *node, uint64_t index)
{
	api_entry_truncated(node, index);
}

void node_on_read_ready(struct node *node, uint64_t id, int result)
{
	consistency_read_ready(node, id, result);
}

/* --- events of jobs ------------------------------------------------------------------------------------------------ */

bool node_on_namespace_forgotten(struct node *node, struct slice prefix, uint64_t index)
{
	metrics_forget_namespace(&node->metrics, prefix);
	return node_committed_index(node) >= index;
}

/* --- events of the cluster ----------------------------------------------------------------------------------------- */

void node_on_member_updated(struct node *node, uint64_t member)
{
	placing_member_changed(node, member);
}

void node_on_member_alive(struct node *node, uint64_t member, const char *name)
{
	node_member_alive(node, member, name);
}

void node_on_member_dead(struct node *node, uint64_t member, const char *name)
{
	node_member_dead(node, member, name);
}

void node_on_members_changed(struct node *node)
{
	followers_members_changed(node);
	tokens_members_changed(node);
}

void node_on_tags_changed(struct node *node)
{
	runner_tags_changed(node);
}

void node_on_voter_replaced(struct node *node, uint64_t member)
{
	node_tell(node, WAIT_DISPLACED, member);
}

void node_on_left(struct node *node)
{
	node_tell(node, WAIT_LEFT, 0);
}

void node_on_leave_refused(struct node *node, const struct error *error)
{
	api_leave_refused(node, error);
}

/* --- turns --------------------------------------------------------------------------------------------------------- */

static void housekeeping(struct node *node)
{
	msec now = node->host->clock.now(node->context);
	if (!node->ready || now < node->next_housekeeping || catalog_committing(node->catalog))
		return;
	bool leased = sessions_keep(node, now);
	correction_turn(node);
	comparing_ask(node);
	node->next_housekeeping = now + (leased ? LEASED_SESSIONS_MS : HOUSEKEEPING_MS);
	if (machine_has_expired(node->machine, node_time(node)) > 0) {
		node_propose(node, &ENTRY_EXPIRE(), true);
		node->next_housekeeping = now + EXPIRING_MS;
	}
}

/* What a leader begins by itself. */
static void lead(struct node *node)
{
	calls_timers_turn(node);
	housekeeping(node);
	leases_end(node);
	node_calls_scan(node);
	if (!node->failed)
		sites_turn(node);
	if (!node->failed && secrets_turn(node))
		placing_secrets_changed(node);
	if (node->failed)
		return; /* the catalog could not be read: nothing more is begun */
	node_calls_expire(node, job_explain_wait);
	if (!node->failed)
		node_calls_pump(node);
	for (uint64_t instance; (instance = stops_next_changed(node)) != 0;)
		placing_pause_changed(node, instance);
	if (!node->failed)
		placing_turn(node);
	if (!node->failed)
		projects_turn(node);
	if (!node->failed)
		problems_turn(node);
	if (!node->failed)
		calls_propose(node);
}

void node_turn(struct node *node)
{
	msec now = node->host->clock.now(node->context);
	if (node->failed)
		return;
	replica_clock_turn(node, now);
	cluster_clock_turn(node);
	standstill_look(node, now);
	forward_look(node);
	reads_expire(node, now);
	api_turn(node, now);
	if (!node->failed)
		runner_turn(node);
	if (!node->failed)
		tasks_turn(node);
	if (!node->failed)
		deletions_turn(node);
	if (!node->failed)
		supply_turn(node, now);
	if (!node->failed && node->leader && !node->installing)
		lead(node);
	if (!node->failed && !node->leader && !node->installing)
		restarts_follower_turn(node);
	if (!node->failed && !node->installing)
		cluster_turn(node, now);
	if (!node->failed && !node->installing)
		slow_disks_turn(node, now);
	if (!node->failed)
		replica_turn(node, now);
	if (!node->failed && !node->leader)
		replica_flush(node);
	api_end_turn(node);
}

msec node_deadline(const struct node *node)
{
	msec now = node->host->clock.now(node->context);
	if (node->failed)
		return MSEC_NEVER;
	if (calls_scan_is_due(node))
		return now;
	msec deadline = msec_earlier(raft_deadline(node->raft), reads_deadline(node));
	deadline = msec_earlier(deadline, msec_earlier(calls_deadline(node, now), placing_deadline(node)));
	deadline = msec_earlier(deadline, msec_earlier(api_deadline(node), tasks_deadline(node)));
	deadline = msec_earlier(deadline, msec_earlier(problems_deadline(node), projects_deadline(node)));
	deadline = msec_earlier(deadline, msec_earlier(bulk_deadline(node), deletions_deadline(node)));
	if (apply_deadline(node) > now) /* else node_applies */
		deadline = msec_earlier(deadline, apply_deadline(node));
	if (!node->installing)
		deadline = msec_earlier(deadline, cluster_deadline(node));
	if (node->ready && !catalog_committing(node->catalog))
		deadline = msec_earlier(deadline, node->next_housekeeping);
	return deadline;
}

void node_refuse(struct node *node, const char *reason)
{
	bool refused = node->refusal != NULL;
	mem_free(node->refusal);
	node->refusal = reason[0] != '\0' ? mem_string(reason) : NULL;
	if (refused == (node->refusal != NULL) || node->failed)
		return;
	runner_capacity_changed(node);
	cluster_set(node, KEY_FULL, refused ? "0" : "1");
}

void node_set_room(struct node *node, enum node_room room, uint64_t spare_bytes)
{
	node->room = room;
	node->spare_bytes = spare_bytes;
	if (node->refusal == NULL)
		node->largest_value = 0;
}

void node_drain(struct node *node)
{
	node->draining = true;
	runner_drain(node);
}

bool node_quiet(const struct node *node)
{
	if (node->commit_wanted) /* responses may be waiting for it */
		return false;
	if (!tasks_quiet(node))
		return false;
	/* What others lead goes on without this node. */
	if (node->draining && !node->leader)
		return !replica_disk_busy(node) && runner_quiet(node);
	return node->draining && !replica_disk_busy(node) && calls_all_proposed(node) &&
	       raft_last_index(node->raft) == machine_applied_index(node->machine) && runner_quiet(node);
}
