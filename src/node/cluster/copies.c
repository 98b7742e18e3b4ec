/* See copies.h. */
#include "node/cluster/internal.h"

#include "base/json_reader.h"
#include "coordinator/state/cluster/former_nodes.h"
#include "coordinator/state/cluster/store_replicas.h"
#include "coordinator/state/jobs/jobs.h"
#include "records/node_faults.h"

#include <stdlib.h>

#define KEY_JOINING "joining" /* gossip: "1" while a server does not know which stored files it lacks */
#define LAG_MS 10000          /* A server that is further behind the log has no whole catalog. */

/* The values of KEY_HAS_STORE. */
static const char *const report_texts[] = {
	[REPLICA_NONE] = "",         [REPLICA_UNLOADED] = "unloaded", [REPLICA_DAMAGED] = "damaged",
	[REPLICA_BEHIND] = "behind", [REPLICA_NEW] = "new",           [REPLICA_COPYING] = "copying",
	[REPLICA_WHOLE] = "1",
};

/* ---- Facts ---- */

static bool says(const struct gossip_member *member, const char *key)
{
	return gossip_value(member, key, &(struct slice){0});
}

static struct file_count file_count_at(struct slice list, size_t index)
{
	long long files = json_number(json_at(list, index));
	long long bytes = json_number(json_at(list, index + 1));
	return (struct file_count){files > 0 ? (uint64_t)files : 0, bytes > 0 ? (uint64_t)bytes : 0};
}

static void add_gossiped(const struct node *node, const struct gossip_member *member, struct copy_inventory *inventory)
{
	struct member_facts *facts = inventory_add_member(inventory, member->id, slice_of(member->name));
	struct slice value;
	facts->presence = gossip_is_live(member) ? MEMBER_LIVE : MEMBER_DOWN;
	facts->is_server = cluster_is_server(member);
	facts->votes = cluster_has_vote(node, member->id);
	facts->has_files = says(member, KEY_HAS_FILES);
	facts->is_joining = says(member, KEY_JOINING);
	gossip_value(member, KEY_SECRETS, &facts->secret_ids);
	gossip_value(member, KEY_FAULT_FILE, &facts->scarce_file);
	if (gossip_value(member, KEY_FILE_BACKLOG, &value) && json_check(value, NULL) == 0) {
		facts->backlog = file_count_at(value, 0);
		facts->missing = file_count_at(value, 2);
	}
	for (enum replica_report report = REPLICA_UNLOADED; report <= REPLICA_WHOLE; report++) {
		if (gossip_value(member, KEY_HAS_STORE, &value) && slice_is(value, report_texts[report]))
			facts->store = report;
	}
}

void copies_list_members(const struct node *node, struct copy_inventory *inventory)
{
	struct gossip_member member;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (member.state != GOSSIP_LEFT)
			add_gossiped(node, &member, inventory);
	}
	machine_store_replicas(node->machine, inventory);
}

/* Gossip forgets a failed member after an hour, and knows none after a restart. The catalog and Raft remember them. */
static void add_silent_members(const struct node *node, struct copy_inventory *inventory)
{
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		struct gossip_member known;
		if (use->left || strcmp(use->name, NODE_OF_BACKUP) == 0 || gossip_find(node->gossip, use->id, &known))
			continue;
		struct member_facts *member = inventory_find_member(inventory, use->id);
		member = member != NULL ? member : inventory_add_member(inventory, use->id, slice_of(use->name));
		member->presence = MEMBER_DOWN;
		member->has_files = member->is_server = cluster_is_seated(node, use->id);
	}
	for (uint32_t i = 0; i < configuration->count; i++) {
		struct member_facts *member = inventory_find_member(inventory, configuration->members[i].id);
		if (member == NULL) { /* A voter that gossip does not know still counts towards the quorum. */
			member = inventory_add_member(inventory, configuration->members[i].id, SLICE(""));
			member->presence = MEMBER_GONE;
		}
		member->votes = configuration->members[i].voter;
	}
}

/* Gossip can take a replaced member for alive for some seconds, so the catalog decides among members of one name. */
static bool is_gone(const struct node *node, const struct copy_inventory *inventory, const struct member_facts *member)
{
	if (member->presence == MEMBER_LIVE)
		return machine_node_successor(node->machine, member->id, member->name) != 0;
	return machine_node(node->machine, member->id) == NULL || inventory_successor(inventory, member) != NULL ||
	       roster_is_removed(node, member->id) || machine_node_is_former(node->machine, member->id);
}

void copies_list_all_members(const struct node *node, struct copy_inventory *inventory)
{
	copies_list_members(node, inventory);
	add_silent_members(node, inventory);
	for (size_t i = 0; i < inventory->member_count; i++) {
		if (is_gone(node, inventory, &inventory->members[i]))
			inventory->members[i].presence = MEMBER_GONE;
	}
}

static void measure_log(const struct node *node, struct member_facts *member)
{
	struct raft_progress progress;
	uint64_t committed = raft_commit_index(node->raft);
	member->has_log = member->id == node->id;
	if (!raft_progress(node->raft, member->id, &progress))
		return;
	member->entries_missing = progress.match < committed ? committed - progress.match : 0;
	member->has_log = member->entries_missing == 0 ||
	                  (progress.match > 0 && progress.state != RAFT_SNAPSHOT &&
	                   (member->votes || progress.keeps_up) && !lag_exceeds(node, member->id, LAG_MS));
}

static int compare_members(const void *left, const void *right)
{
	const struct member_facts *a = left;
	const struct member_facts *b = right;
	int order = strcmp(a->name, b->name);
	return order != 0 ? order : (a->id > b->id) - (a->id < b->id);
}

void copies_take_inventory(const struct node *node, struct copy_inventory *inventory)
{
	assert(node->leader);
	copies_list_all_members(node, inventory);
	for (size_t i = 0; i < inventory->member_count; i++)
		measure_log(node, &inventory->members[i]);
	qsort(inventory->members, inventory->member_count, sizeof *inventory->members, compare_members);
	inventory_count(inventory);
}

/* ---- The record ---- */

void copies_propose_record(struct node *node, const struct member_facts *member, enum replica_record record)
{
	Log__Entry command = ENTRY_JOB_CONTROL(.action = JOB_ACTION_SET_REPLICA, .node = member->id,
	                                       .node_name = bytes_of(member->name), .task = record);
	node_propose(node, &command, true);
	node->cluster->copies.proposed_index = raft_last_index(node->raft);
}

void copies_begin_term(struct node *node)
{
	node->cluster->copies.gossip_seen = node->cluster->copies.proposed_index = 0;
}

static bool has_any_replica(const struct node *node)
{
	struct gossip_member member;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (says(&member, KEY_HAS_STORE))
			return true;
	}
	return false;
}

/* Each review begins when the changes of the last one are applied, so no two replicas are called the first. */
void copies_lead(struct node *node)
{
	struct copies_state *state = &node->cluster->copies;
	struct copy_inventory inventory = {0};
	if ((state->gossip_seen == gossip_sequence(node->gossip) + 1 && state->proposed_index == 0) ||
	    state->proposed_index > machine_applied_index(node->machine) || catalog_committing(node->catalog))
		return;
	state->gossip_seen = gossip_sequence(node->gossip) + 1;
	state->proposed_index = 0;
	if (!has_any_replica(node))
		return;
	copies_list_all_members(node, &inventory);
	for (size_t i = 0; i < inventory.member_count && !node->failed; i++) {
		enum replica_record record = replicas_decide(&inventory, &inventory.members[i]);
		if (record != inventory.members[i].record)
			copies_propose_record(node, &inventory.members[i], record);
	}
	inventory_finish(&inventory);
}

/* ---- This node's own copies ---- */

void copies_announce(struct node *node)
{
	const struct copies_state *state = &node->cluster->copies;
	node_set_fault_detail(node, KEY_HAS_STORE, report_texts[state->own.store]);
	node_set_fault_detail(node, KEY_HAS_FILES, state->own.has_files ? "1" : "");
	node_set_fault_detail(node, KEY_JOINING, state->is_joining ? "1" : "");
}

static bool has_company(const struct node *node)
{
	struct gossip_statistics members;
	gossip_statistics(node->gossip, &members);
	return members.live > 1;
}

void copies_set_own(struct node *node, struct own_copies own, bool (*knows_files)(const struct node *node))
{
	struct copies_state *state = &node->cluster->copies;
	state->has_joined = state->has_joined || node->agent || knows_files(node);
	bool is_joining = !state->has_joined && has_company(node);
	bool is_news = own.store != state->own.store || own.has_files != state->own.has_files ||
	               is_joining != state->is_joining;
	state->own = own;
	state->is_joining = is_joining;
	if (is_news)
		copies_announce(node);
}

struct own_copies copies_own(const struct node *node)
{
	return node->cluster->copies.own;
}

static bool ask_about_self(const struct node *node,
                           bool (*rule)(const struct copy_inventory *inventory, const struct member_facts *member))
{
	struct copy_inventory inventory = {0};
	copies_list_members(node, &inventory);
	struct member_facts *self = inventory_find_member(&inventory, node->id);
	/* If this replica's state does not fit into gossip, the leader never decides whether it is the first. So a new
	 * replica then counts as copying. */
	if (self != NULL && self->store == REPLICA_NONE)
		self->store = copies_own(node).store == REPLICA_NEW ? REPLICA_COPYING : copies_own(node).store;
	bool answer = self != NULL && rule(&inventory, self);
	inventory_finish(&inventory);
	return answer;
}

bool copies_awaits_store(const struct node *node)
{
	enum replica_report store = copies_own(node).store;
	return (store == REPLICA_NEW || store == REPLICA_COPYING) && ask_about_self(node, replicas_awaits_copy);
}

bool copies_lacks_predecessors_store(const struct node *node)
{
	return ask_about_self(node, replicas_lacks_predecessors);
}
