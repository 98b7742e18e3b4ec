/* Collects the facts about nodes, for coordinator/problems/rules.h, and gossips the faults of this one. */
#include "node/cluster/internal.h"

#include "coordinator/problems/rules.h"
#include "coordinator/state/jobs/jobs.h"

#include <stdio.h>

#define KEY_FAULTS "faults" /* gossip: a sum of enum node_fault */

void node_set_faults(struct node *node, unsigned faults)
{
	struct gossip_member self;
	char text[12];
	if (node->failed || !gossip_find(node->gossip, node->id, &self) ||
	    cluster_number(&self, KEY_FAULTS, UINT32_MAX) == faults)
		return;
	snprintf(text, sizeof text, "%u", faults);
	cluster_set(node, KEY_FAULTS, text);
}

static bool was_replaced(const struct node *node, const struct node_use *use)
{
	struct gossip_member other;
	return gossip_find_name(node->gossip, use->name, &other) && other.id != use->id && gossip_is_live(&other);
}

static void look_at_node(const struct node *node, const struct node_use *use, bool reached, struct problem_list *list)
{
	struct gossip_member member;
	struct node_facts facts = {.name = slice_of(use->name),
	                           .address = slice_of(use->host),
	                           .responds = use->alive,
	                           .reached = reached};
	if (gossip_find(node->gossip, use->id, &member)) {
		facts.address = slice_of(member.address);
		facts.refuses = !cluster_has_room(&member);
		facts.faults = (unsigned)cluster_number(&member, KEY_FAULTS, UINT32_MAX);
		facts.sync_ms = slow_disks_sync_time(&member);
		facts.clock_ahead = cluster_is_seated(node, use->id) ? clocks_ahead_of_most(node, use->id) : 0;
	}
	rule_node(list, &facts);
}

void cluster_find_problems(const struct node *node, member_test *is_connected, struct problem_list *list)
{
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (use->alive || (!use->left && strcmp(use->name, NODE_OF_BACKUP) != 0 && !was_replaced(node, use)))
			look_at_node(node, use, is_connected(node, use->id), list);
	}
	rule_cluster(list, machine_settings(node->machine)->paused, node_time(node) - node_wall(node));
}
