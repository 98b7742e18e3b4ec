/* Decides which plain-text connections the nodes refuse. The leader sends every upgraded member the settings
 * `require_tls` and `allow_plaintext_peers`, and whether all members support TLS. It does so whenever these change or
 * its connection to the member is new. Agents have no settings of their own, and servers use the same path.
 *
 * A node that has once heard that all members support TLS keeps refusing plain peers, also if a later leader does not
 * know all members yet. Only `allow_plaintext_peers` ends that. The host stores the result across restarts. */
#include "node/cluster/internal.h"

#include "wire/frame.h"

#define CHECK_MS 200 /* between two scans of the members during an upgrade */

bool node_requires_tls(const struct node *node)
{
	return node->cluster->tls.policy.clients;
}

void tls_policy_take(struct node *node, const Clusterd__Wire__TlsPolicy *message)
{
	struct tls_state *tls = &node->cluster->tls;
	if (message->term < tls->term || message->term < raft_term(node->raft))
		return;
	struct tls_policy policy = {
		.peers = !message->allow_plaintext_peers && (tls->policy.peers || message->all_upgraded),
		.clients = message->require_tls,
	};
	tls->term = message->term;
	if (policy.peers == tls->policy.peers && policy.clients == tls->policy.clients)
		return;
	tls->policy = policy;
	if (node->host->process.tls_policy != NULL)
		node->host->process.tls_policy(node->context, policy);
}

static void send_to(struct node *node, const struct gossip_member *member)
{
	if (!member->self && versions_of_member(member) >= FEATURE_ENCRYPTION)
		node->host->peers.send(node->context, member->id, FRAME_TLS_POLICY, 0, &node->cluster->tls.sent.base,
		                       NULL, 0);
}

void tls_policy_send(struct node *node, uint64_t id)
{
	struct gossip_member member;
	if (node->leader && node->cluster->tls.sent.term == raft_term(node->raft) &&
	    gossip_find(node->gossip, id, &member))
		send_to(node, &member);
}

struct row_check {
	const struct node *node;
	bool all_known;
};

static void check_row(void *context, const struct catalog_node *row)
{
	struct row_check *check = context;
	struct gossip_member member;
	if (slice_is(row->state, "alive") && !gossip_find(check->node->gossip, row->id, &member))
		check->all_known = false;
}

/* A failed member counts until gossip forgets it, because it may come back. After a restart of the servers, gossip may
 * not know an agent yet, so the table of nodes is checked too. */
static bool all_support_tls(struct node *node, msec now)
{
	struct tls_state *tls = &node->cluster->tls;
	struct row_check check = {.node = node, .all_known = true};
	struct gossip_member member;
	if (versions_current(node) < FEATURE_ENCRYPTION || now < tls->check_at || catalog_committing(node->catalog))
		return false;
	tls->check_at = now + CHECK_MS;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (member.state != GOSSIP_LEFT && versions_of_member(&member) < FEATURE_ENCRYPTION)
			return false;
	}
	return catalog_nodes(node->catalog, check_row, &check) == 0 && check.all_known;
}

void tls_policy_lead(struct node *node, msec now)
{
	struct tls_state *tls = &node->cluster->tls;
	const struct machine_settings *settings = machine_settings(node->machine);
	Clusterd__Wire__TlsPolicy message = CLUSTERD__WIRE__TLS_POLICY__INIT;
	struct gossip_member member;
	message.term = raft_term(node->raft);
	message.require_tls = settings->require_tls;
	message.allow_plaintext_peers = settings->allow_plaintext_peers;
	message.all_upgraded = !settings->allow_plaintext_peers && (tls->policy.peers || all_support_tls(node, now));
	if (message.term == tls->sent.term && message.require_tls == tls->sent.require_tls &&
	    message.allow_plaintext_peers == tls->sent.allow_plaintext_peers &&
	    message.all_upgraded == tls->sent.all_upgraded)
		return;
	tls->sent = message;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (gossip_is_live(&member))
			send_to(node, &member);
	}
	tls_policy_take(node, &message);
}
