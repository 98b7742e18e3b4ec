/* See successors.h. */
#include "node/successors.h"

#include "node/cluster/cluster.h"
#include "node/replication/replication.h"

#include <inttypes.h>
#include <stdio.h>

#define KEY_LISTED "listed"     /* gossip: "1" once discovery has listed this node */
#define KEY_REPLACES "replaces" /* gossip: the id of this node's predecessor */

struct listing {
	const char *const *addresses;
	size_t count;
};

static bool is_listed(struct listing listing, const char *address)
{
	for (size_t i = 0; i < listing.count; i++) {
		if (strcmp(listing.addresses[i], address) == 0)
			return true;
	}
	return false;
}

static bool has_vanished(const struct node *node, struct listing listing, const struct gossip_member *member)
{
	return member->state == GOSSIP_FAILED && gossip_value(member, KEY_LISTED, &(struct slice){}) &&
	       !is_listed(listing, member->address) && !contact_has(node, member->id) &&
	       !cluster_was_removed(node, member);
}

static const char *format_id(uint64_t id, char text[static 24])
{
	snprintf(text, 24, "%" PRIu64, id);
	return text;
}

/* Returns the lowest id among the members that name this predecessor, or 0. */
static uint64_t successor_of(const struct node *node, uint64_t predecessor)
{
	struct gossip_member member;
	struct slice named;
	char text[24];
	format_id(predecessor, text);
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (gossip_value(&member, KEY_REPLACES, &named) && slice_is(named, text))
			return member.id;
	}
	return 0;
}

/* Finds the member of this node's role that has vanished last and has no successor. Returns 0 if there is none. */
static uint64_t find_predecessor(const struct node *node, struct listing listing)
{
	struct gossip_member member;
	struct gossip_member found = {};
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (has_vanished(node, listing, &member) && cluster_is_server(&member) != node->agent &&
		    (found.id == 0 || member.since > found.since) && successor_of(node, member.id) == 0)
			found = member;
	}
	return found.id;
}

/* The predecessor may stop after its successor has joined, so the search goes on for the delay. */
static void name_predecessor(struct successors *state, struct node *node, struct listing listing, msec now)
{
	struct gossip_member named;
	char text[24];
	if (state->joined_at == 0 && !node_has_joined(node))
		return;
	if (state->joined_at == 0)
		state->joined_at = now;
	/* The predecessor has returned, or two nodes have named it at once. */
	if (gossip_find(node->gossip, state->predecessor, &named) &&
	    (gossip_is_live(&named) || successor_of(node, named.id) != node->id))
		state->predecessor = 0;
	if (state->predecessor == 0 && now - state->joined_at <= state->delay)
		state->predecessor = find_predecessor(node, listing);
	node_set_fault_detail(node, KEY_REPLACES, state->predecessor != 0 ? format_id(state->predecessor, text) : "");
}

/* A member counts as holding data if the catalog cannot be read. */
static bool holds_data(struct node *node, uint64_t id)
{
	struct copy_inventory inventory = {};
	bool holds = node_take_inventory(node, &inventory) != 0;
	const struct member_facts *member = inventory_find_member(&inventory, id);
	holds = holds || member == nullptr || member->store != REPLICA_NONE || member->record != RECORD_NONE;
	for (const struct data_set *data = inventory.first; data != nullptr && !holds; data = data->next) {
		for (size_t i = 0; i < data->count && data_has_single_copy(data); i++)
			holds = holds || data->copies[i].member == member;
		holds = holds || data_depends_on(data, member);
	}
	inventory_finish(&inventory);
	return holds;
}

/* Raft refuses the change while another is under way, or if the remaining voters are no quorum. The next review tries again. */
static bool remove_member(struct node *node, uint64_t id)
{
	struct raft_event event = {.kind = RAFT_CHANGE, .change = {RAFT_REMOVE, id}};
	if (cluster_is_seated(node, id) && replica_step(node, &event) != 0)
		return false;
	roster_remove(node, id);
	return true;
}

const char *successors_review(struct successors *state, struct node *node, const char *const *listed, size_t count)
{
	const struct listing listing = {listed, count};
	const msec now = node->host->clock.now(node->context);
	struct gossip_member member;
	/* An answer that omits this running node says nothing about the others. */
	if (node->failed || catalog_committing(node->catalog) || !is_listed(listing, node->address))
		return nullptr;
	node_set_fault_detail(node, KEY_LISTED, "1");
	if (state->is_new && node->identity.founder_count == 0)
		name_predecessor(state, node, listing, now);
	if (!node->leader || !node->ready || node->failed || raft_transferee(node->raft) != 0)
		return nullptr;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (has_vanished(node, listing, &member) && now - member.since >= state->delay &&
		    successor_of(node, member.id) != 0 && !holds_data(node, member.id))
			return remove_member(node, member.id) ? member.name : nullptr;
	}
	return nullptr;
}
