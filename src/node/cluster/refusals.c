/* Machines that must not be members: the copy of a running node (daemon/transport/copies.c), one that another has
 * replaced, and a node of another cluster, such as one that this was restored from. The member that refuses such a machine gossips that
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
#define FOREIGN_MS 600000 /* A node tries an absent member about every 20 s, and a seed every 200 s. */

/* The value of each key in gossip is the address of the other cluster's node. */
static const struct {
	const char *key;
	enum problem_kind problem;
	const char *what;
} foreign_kinds[FOREIGN_KINDS] = {
	[FOREIGN_ANCESTOR] = {"ancestor", PROBLEM_ANCESTOR_RUNNING,
                              "a node of a cluster that this one was restored from is running, and has contacted"},
	[FOREIGN_OTHER] = {"other_cluster", PROBLEM_OTHER_CLUSTER,
                           "a node of another cluster with the same cluster secret is in contact with"},
};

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
	const char *own = node->identity.cluster_id;
	msec now = node->host->clock.now(node->context);
	if (own[0] == '\0' || cluster_id[0] == '\0' || strcmp(own, cluster_id) == 0)
		return;
	struct foreign_node *heard =
		&node->cluster->foreign[cluster_id_continues(own, cluster_id) ? FOREIGN_ANCESTOR : FOREIGN_OTHER];
	if (heard->ends > now + FOREIGN_MS / 2)
		return;
	heard->ends = now + FOREIGN_MS;
	snprintf(heard->address, sizeof heard->address, "%s", address);
}

void refusals_turn(struct node *node, msec now)
{
	for (size_t kind = 0; kind < FOREIGN_KINDS; kind++) {
		struct foreign_node *heard = &node->cluster->foreign[kind];
		if (heard->ends != 0)
			node_set_fault_detail(node, foreign_kinds[kind].key, now < heard->ends ? heard->address : "");
		heard->ends = now < heard->ends ? heard->ends : 0;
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
	for (size_t kind = 0; kind < FOREIGN_KINDS; kind++) {
		if (gossip_value(member, foreign_kinds[kind].key, &text) && !is_member_address(node, text))
			problem_add(list, foreign_kinds[kind].problem, text, "%s %s", foreign_kinds[kind].what,
			            member->name);
	}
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

/* Gossip calls a machine live for seconds after it has stopped. It may then be a suspect, or its successor has its address. */
static bool seems_to_run(const struct node *node, const struct gossip_member *member, uint64_t successor)
{
	struct gossip_member other;
	return member->state == GOSSIP_ALIVE &&
	       !(gossip_find(node->gossip, successor, &other) && gossip_is_live(&other) &&
	         strcmp(other.address, member->address) == 0);
}

void refusals_dismiss(struct node *node, const struct gossip_member *member, uint64_t successor)
{
	char *text = mem_format(
		"another node has replaced this one as %s, so its data is outdated; to use it anyway, run "
		"`clusterctl member remove %" PRIu64 "`",
		member->name, successor);
	const struct slice reason = slice_of(text);
	node->host->peers.send(node->context, member->id, FRAME_SET_BACK, 0, NULL, &reason, 1);
	if (seems_to_run(node, member, successor))
		node_report_refusal(node, successor, "the machine that this node has replaced", member->address);
	mem_free(text);
}
