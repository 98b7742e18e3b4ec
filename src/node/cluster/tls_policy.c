/* A node of release 0.10 accepts connections without TLS until its leader tells it not to. This leader always does, so
 * that the setting require_tls holds during an upgrade. */
#include "node/cluster/internal.h"

#include "wire/frame.h"

void tls_policy_send(struct node *node, uint64_t id)
{
	Clusterd__Wire__TlsPolicy policy = CLUSTERD__WIRE__TLS_POLICY__INIT;
	struct gossip_member member;
	if (!node->leader || !gossip_find(node->gossip, id, &member) || member.self || !gossip_is_live(&member) ||
	    versions_of_member(&member) >= FEATURE_TLS_ONLY)
		return;
	policy.term = raft_term(node->raft);
	policy.require_tls = policy.all_upgraded = true;
	node->host->peers.send(node->context, id, FRAME_TLS_POLICY, 0, &policy.base, NULL, 0);
}

void tls_policy_begin_term(struct node *node)
{
	struct gossip_member member;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id)
		tls_policy_send(node, member.id);
}
