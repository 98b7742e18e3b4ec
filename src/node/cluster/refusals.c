/* Machines that must not be members: the copy of a running node (daemon/transport/copies.c), one that another has
 * replaced, and a node of a cluster that this one was restored from. The member that refuses such a machine gossips that
 * for a while, and the leader lists it as a problem. */
#include "node/cluster/internal.h"

#include "base/hex.h"
#include "base/memory.h"
#include "coordinator/problems/list.h"
#include "coordinator/state/cluster/former_nodes.h"
#include "coordinator/state/jobs/jobs.h"
#include "records/cluster_id.h"
#include "wire/frame.h"

#include <inttypes.h>
#include <stdio.h>

#define KEY_REFUSED "refused" /* gossip: the id of the true member, and then the problem's cause */
#define ID_DIGITS 16
#define KEY_ANCESTOR "ancestor" /* gossip: the address of its node */
#define ANCESTOR_MS 600000      /* A node tries one of its absent members about every 20 s. */

void node_report_refusal(struct node *node, uint64_t member, const char *what, const char *address)
{
	char *text = mem_format("%016" PRIx64 "%s tried to join from %s, and was refused", member, what, address);
	node->cluster->refusal_ends = node->host->clock.now(node->context) +
	                              machine_settings(node->machine)->problem_quiet;
	node_set_fault_detail(node, KEY_REFUSED, text);
	mem_free(text);
}

/* Several nodes may take turns, so the address changes at most twice in ANCESTOR_MS. */
void node_heard_cluster(struct node *node, const char *cluster_id, const char *address)
{
	struct cluster *cluster = node->cluster;
	const char *own = node->identity.cluster_id;
	msec now = node->host->clock.now(node->context);
	if (strcmp(own, cluster_id) == 0 || !cluster_id_continues(own, cluster_id) ||
	    cluster->ancestor_ends > now + ANCESTOR_MS / 2)
		return;
	cluster->ancestor_ends = now + ANCESTOR_MS;
	snprintf(cluster->ancestor, sizeof cluster->ancestor, "%s", address);
}

void refusals_turn(struct node *node, msec now)
{
	if (node->cluster->ancestor_ends != 0) {
		bool lasts = now < node->cluster->ancestor_ends;
		node_set_fault_detail(node, KEY_ANCESTOR, lasts ? node->cluster->ancestor : "");
		node->cluster->ancestor_ends = lasts ? node->cluster->ancestor_ends : 0;
	}
	if (node->cluster->refusal_ends == 0 || now < node->cluster->refusal_ends)
		return;
	node->cluster->refusal_ends = 0;
	node_set_fault_detail(node, KEY_REFUSED, "");
}

/* The machine may have joined this cluster since. */
static bool is_member_address(const struct node *node, struct slice address)
{
	struct gossip_member member;
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (use->alive && gossip_find(node->gossip, use->id, &member) && slice_is(address, member.address))
			return true;
	}
	return false;
}

void refusals_find_problem(const struct node *node, const struct gossip_member *member, struct problem_list *list)
{
	struct slice text;
	if (gossip_value(member, KEY_ANCESTOR, &text) && !is_member_address(node, text))
		problem_add(list, PROBLEM_ANCESTOR_RUNNING, text,
		            "a node of a cluster that this one was restored from is running, and has contacted %s",
		            member->name);
	if (!gossip_value(member, KEY_REFUSED, &text) || text.size <= ID_DIGITS)
		return;
	const struct node_use *use = machine_node(node->machine, hex_number(text.data));
	if (use != NULL)
		problem_add(list, PROBLEM_NODE_REFUSED, slice_of(use->name), "%.*s", (int)text.size - ID_DIGITS,
		            text.data + ID_DIGITS);
}

/* A server that still has its vote is not replaced yet, and the quorum may need it. */
uint64_t refusals_successor(const struct node *node, const struct gossip_member *member)
{
	const struct node_use *use = machine_node(node->machine, member->id);
	if ((use != NULL && use->alive && use->generation == member->generation) || cluster_has_vote(node, member->id))
		return 0;
	return machine_node_successor(node->machine, member->id, member->name);
}

void refusals_dismiss(struct node *node, const struct gossip_member *member, uint64_t successor)
{
	char *text = mem_format(
		"another node has replaced this one as %s, so its data is outdated; to use it anyway, run "
		"`clusterctl member remove %" PRIu64 "`",
		member->name, successor);
	const struct slice reason = slice_of(text);
	node->host->peers.send(node->context, member->id, FRAME_SET_BACK, 0, NULL, &reason, 1);
	node_report_refusal(node, successor, "the machine that this node has replaced", member->address);
	mem_free(text);
}
