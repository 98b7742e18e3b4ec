#include "node/cluster/internal.h"

/* Which version of the state machine a cluster uses (INVARIANTS, 4a): the highest one that all its servers know. So they can be replaced by
 * newer ones one at a time: until the last one is, all go on as the old ones do. Each says by gossip what it knows. Once all of the group
 * know a higher one, the leader's entries carry it, and the first of them raises it (machine_version). From then on nobody gets into the
 * group who does not know it. */

static uint32_t version_of(const struct gossip_member *member)
{
	return (uint32_t)cluster_number(member, KEY_MACHINE, UINT32_MAX);
}

uint32_t versions_of_member(const struct gossip_member *member)
{
	return version_of(member);
}

/* Who is not heard of may be an old one, and comes back. */
static uint32_t known_by_all(const struct node *node)
{
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	uint32_t version = node->cluster->machine_known;
	for (uint32_t i = 0; i < configuration->count; i++) {
		struct gossip_member member;
		if (configuration->members[i].id == node->id)
			continue;
		uint32_t known = gossip_find(node->gossip, configuration->members[i].id, &member) ? version_of(&member) : 0;
		version = known < version ? known : version;
	}
	return version;
}

void versions_raise(struct node *node)
{
	uint32_t version = known_by_all(node);
	if (version <= versions_current(node))
		return;
	replica_raise_version(node, version);
	node_propose(node, &ENTRY_NOOP(), true);
	roster_changed(node); /* the new version may record more about the members */
}

bool versions_suffice(const struct node *node, const struct gossip_member *member)
{
	return version_of(member) >= versions_current(node);
}

bool versions_left_behind(const struct node *node)
{
	struct gossip_member member;
	uint32_t others = 0;
	if (node->agent || raft_configuration(node->raft)->count > 0)
		return false;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (member.self || !gossip_is_live(&member) || !cluster_is_server(&member))
			continue;
		if (version_of(&member) <= node->cluster->machine_known)
			return false;
		others++;
	}
	return others > 0;
}
