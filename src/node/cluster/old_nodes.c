/* Keeps out the nodes that are older than RELEASE_OLDEST. Such a node is recognized by the version in its gossip profile.
 * Gossip never admits it, and its datagrams, exchanges and frames are dropped. Each member gossips whom it has refused,
 * and the leader lists those nodes as problems. */
#include "node/cluster/internal.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "coordinator/problems/list.h"
#include "records/node_faults.h"

#include <stdio.h>

#define KEY_TOO_OLD "too-old" /* gossip: a JSON object with the version of each refused node, by its name */
#define REMEMBERED_MS 60000   /* A node that runs tries to join far more often. */
#define OLD_NODES_MAX 1024

#define CAUSE "runs release %s, but this cluster accepts only " RELEASE_OLDEST " and later"
#define REMEDY                                                                                                    \
	"Upgrade clusterd on that node. If other nodes are as old, stop all nodes, upgrade them, and start them " \
	"again; `clusterctl machine upgrade` does that."

struct old_node {
	uint64_t id;
	uint64_t generation;
	uint32_t version;
	msec heard;
	char name[GOSSIP_NAME_MAX + 1];
	UT_hash_handle hh;
};

static struct old_node *find(const struct node *node, uint64_t id)
{
	struct old_node *old;
	HASH_FIND(hh, node->cluster->old_nodes, &id, sizeof id, old);
	return old;
}

/* Gossips as many of the refused nodes as fit. */
static void announce(struct node *node)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	for (const struct old_node *old = node->cluster->old_nodes; old != NULL; old = old->hh.next) {
		if (text.size + strlen(old->name) + strlen(",\"\":10}") <= FAULT_DETAIL_MAX)
			json_write_uint(&json, old->name, old->version);
	}
	json_end_object(&json);
	node_set_fault_detail(node, KEY_TOO_OLD, node->cluster->old_nodes != NULL ? buffer_string(&text) : "");
	buffer_finish(&text);
}

static void explain(const struct old_node *old, struct error *ret_error)
{
	error_set(ret_error, ERR_VERSION, "the node %s is refused, because it " CAUSE ". " REMEDY, old->name,
	          release_of_version(old->version));
}

static void remember(struct node *node, const struct gossip_update *update, uint32_t version)
{
	struct gossip_member member;
	struct error reason;
	struct old_node *old = find(node, update->id);
	if (gossip_find(node->gossip, update->id, &member) && member.generation >= update->generation)
		return; /* The node has been upgraded since. */
	if (old == NULL && HASH_COUNT(node->cluster->old_nodes) >= OLD_NODES_MAX)
		return;
	if (old == NULL) {
		old = mem_zero(sizeof *old);
		old->id = update->id;
		HASH_ADD(hh, node->cluster->old_nodes, id, sizeof old->id, old);
	}
	old->heard = node->host->clock.now(node->context);
	if (old->generation >= update->generation)
		return;
	old->generation = update->generation;
	old->version = version;
	snprintf(old->name, sizeof old->name, "%.*s", SLICE_ARGS(update->profile->name));
	explain(old, &reason);
	if (node->host->peers.too_old != NULL)
		node->host->peers.too_old(node->context, reason.text);
}

/* Returns MACHINE_VERSION for an update without a whole profile, because gossip admits nobody on such an update. */
static uint32_t version_in(const struct gossip_update *update)
{
	const struct gossip_profile *profile = update->profile;
	long long version = 0;
	if (profile == NULL || profile->base != 0)
		return MACHINE_VERSION;
	for (size_t i = 0; i < profile->pair_count; i++) {
		if (slice_is(profile->pairs[i].key, KEY_MACHINE))
			json_integer(profile->pairs[i].value, 0, UINT32_MAX, &version);
	}
	return (uint32_t)version;
}

static bool is_of_other_cluster(const struct node *node, const struct gossip_message *message)
{
	const char *own = node->identity.cluster_id;
	return own[0] != '\0' && message->cluster_id[0] != '\0' && strcmp(own, message->cluster_id) != 0;
}

void old_nodes_filter(struct node *node, struct gossip_message *message)
{
	/* Gossip refuses these messages by itself. */
	if (message->protocol != GOSSIP_PROTOCOL || !gossip_message_valid(message) ||
	    is_of_other_cluster(node, message))
		return;
	struct gossip_update *kept = arena_alloc(&node->arena, (message->update_count + 1) * sizeof *kept);
	size_t count = 0;
	for (const struct gossip_update *update = message->updates; update < message->updates + message->update_count;
	     update++) {
		uint32_t version = version_in(update);
		if (version >= MACHINE_VERSION_OLDEST)
			kept[count++] = *update;
		else if (update->state <= GOSSIP_SUSPECT && update->id != node->id)
			remember(node, update, version);
	}
	if (count < message->update_count)
		announce(node);
	message->updates = kept;
	message->update_count = count;
	struct old_node *sender = find(node, message->from);
	if (sender != NULL && sender->generation >= message->generation) {
		sender->heard = node->host->clock.now(node->context);
		message->protocol = 0; /* Gossip then tells the sender that its version does not fit. */
	}
}

/* While the stored state has an old version, a sender that gossip does not know yet may be an old server. With the votes of
 * such servers this node could become their leader, and its first entry would stop them. A new catalog has version 1. */
bool old_nodes_refuse_frame(const struct node *node, uint64_t sender)
{
	struct gossip_member member;
	uint64_t version = machine_version(node->machine);
	return find(node, sender) != NULL ||
	       (version > 1 && version < MACHINE_VERSION_OLDEST && !gossip_find(node->gossip, sender, &member));
}

void old_nodes_turn(struct node *node, msec now)
{
	struct old_node *old, *next;
	struct gossip_member member;
	unsigned before = HASH_COUNT(node->cluster->old_nodes);
	HASH_ITER (hh, node->cluster->old_nodes, old, next) {
		if (now - old->heard >= REMEMBERED_MS ||
		    (gossip_find(node->gossip, old->id, &member) && member.generation > old->generation)) {
			HASH_DELETE(hh, node->cluster->old_nodes, old);
			mem_free(old);
		}
	}
	if (HASH_COUNT(node->cluster->old_nodes) != before)
		announce(node);
}

void old_nodes_explain(const struct node *node, struct error *ret_error)
{
	if (node->cluster->old_nodes != NULL)
		explain(node->cluster->old_nodes, ret_error);
}

static void add_problem(struct problem_list *list, struct slice name, uint32_t version)
{
	problem_remedy(list, problem_add(list, PROBLEM_NODE_REFUSED, name, "it " CAUSE, release_of_version(version)),
	               REMEDY);
}

void old_nodes_find_problems(const struct node *node, const struct gossip_member *member, struct problem_list *list)
{
	struct json_iterator entries;
	struct slice text, name, version;
	for (const struct old_node *old = member->self ? node->cluster->old_nodes : NULL; old != NULL;
	     old = old->hh.next)
		add_problem(list, slice_of(old->name), old->version);
	if (!gossip_value(member, KEY_TOO_OLD, &text) || json_check(text, NULL) != 0 || json_kind(text) != JSON_OBJECT)
		return;
	for (json_iterate(&entries, text); json_next(&entries, &name, &version);)
		add_problem(list, name, (uint32_t)json_number(version));
}

void old_nodes_destroy(struct node *node)
{
	struct old_node *old = node->cluster->old_nodes;
	HASH_CLEAR(hh, node->cluster->old_nodes);
	while (old != NULL) {
		struct old_node *next = old->hh.next;
		mem_free(old);
		old = next;
	}
}
