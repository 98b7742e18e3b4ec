/* Answers the questions that the replicator of stored files has about the members (stored_files/cluster_view.h). */
#include "node/cluster/internal.h"

#include "base/memory.h"

struct peer_list {
	const struct node *node;
	struct file_peer *peers;
	size_t count;
};

static void add(struct peer_list *list, struct file_peer peer)
{
	for (size_t i = 0; i < list->count; i++) {
		if (list->peers[i].id == peer.id)
			return;
	}
	if (list->count < FILE_PEERS_MAX)
		list->peers[list->count++] = peer;
}

static void add_source(struct peer_list *list, const struct gossip_member *member, bool is_named)
{
	const struct node *node = list->node;
	/* It would cost each file a timeout. A silence of a moment may still end with a relay. */
	bool is_silent = contact_is_silent(node, member->id) &&
	                 contact_deadline(node, member->id, 0, 0) <= node->host->clock.now(node->context);
	if (!is_silent && member->id != node->id && gossip_is_live(member))
		add(list,
		    (struct file_peer){.id = member->id, .is_server = cluster_is_server(member), .is_named = is_named});
}

static size_t list_sources(const void *context, const struct slice *names, size_t count,
                           struct file_peer ret_peers[FILE_PEERS_MAX])
{
	const struct node *node = context;
	struct peer_list list = {node, ret_peers, 0};
	struct gossip_member member;
	for (size_t i = 0; i < count; i++) {
		char *name = mem_format("%.*s", SLICE_ARGS(names[i]));
		if (cluster_find(node, name, &member))
			add_source(&list, &member, true);
		mem_free(name);
	}
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (cluster_is_server(&member))
			add_source(&list, &member, false);
	}
	for (uint64_t id = 0; list.count < FILE_PEERS_MAX && gossip_next(node->gossip, id, &member); id = member.id)
		add_source(&list, &member, false);
	return list.count;
}

/* Whether a member has left, was removed, or was rebuilt under its name. */
static bool is_gone(const struct node *node, const struct gossip_member *member)
{
	struct gossip_member successor;
	if (gossip_is_live(member))
		return false;
	return member->state == GOSSIP_LEFT || cluster_was_removed(node, member) ||
	       (gossip_find_name(node->gossip, member->name, &successor) && gossip_is_live(&successor));
}

/* Gossip may not have told a new server of all members of the configuration, and a failed server can lose its place there. */
static size_t list_servers(const void *context, struct file_peer ret_peers[FILE_PEERS_MAX])
{
	const struct node *node = context;
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	struct peer_list list = {node, ret_peers, 0};
	struct gossip_member member;
	for (uint32_t i = 0; !node->agent && i < configuration->count; i++) {
		const struct file_peer peer = {.id = configuration->members[i].id,
		                               .is_server = true,
		                               .votes = configuration->members[i].voter};
		if (peer.votes || !gossip_find(node->gossip, peer.id, &member))
			add(&list, peer);
	}
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (cluster_is_server(&member) && (node->agent ? gossip_is_live(&member) : !is_gone(node, &member)))
			add(&list, (struct file_peer){.id = member.id, .is_server = true, .votes = node->agent});
	}
	return list.count;
}

static bool is_live(const void *context, uint64_t id)
{
	struct gossip_member member;
	return gossip_find(((const struct node *)context)->gossip, id, &member) && gossip_is_live(&member);
}

static const char *name_of(const void *node, uint64_t id)
{
	return cluster_member_name(node, id);
}

struct cluster_view node_cluster_view(const struct node *node)
{
	return (struct cluster_view){list_sources, list_servers, is_live, name_of, node};
}
