/* Membership and node selection for extensions, read from the node's gossip state. */
#include "extension/internal.h"

#include "client/selector.h"

#include <inttypes.h>

static const struct gossip *gossip_of(const struct clusterd_extension *extension)
{
	return node_gossip(extension->runtime->node);
}

/* Gossip values are not terminated, so the name is copied. The copies last until the end of the loop iteration. */
static struct clusterd_node describe(struct extensions *runtime, const struct gossip_member *member)
{
	struct slice datacenter = SLICE("");
	gossip_value(member, GOSSIP_KEY_DATACENTER, &datacenter);
	return (struct clusterd_node){
		.id = member->id,
		.generation = member->generation,
		.name = member->name,
		.address = member->address,
		.datacenter = arena_string(&runtime->strings, datacenter),
		.live = gossip_is_live(member),
	};
}

const char *members_name(const struct extensions *runtime, uint64_t id)
{
	struct gossip_member member;
	return gossip_find(node_gossip(runtime->node), id, &member) ? member.name : "an unknown node";
}

int members_check_callable(const struct extensions *runtime, uint64_t id, struct clusterd_error *error)
{
	struct gossip_member member;
	if (id == runtime->node_id)
		return 0;
	if (!gossip_find(node_gossip(runtime->node), id, &member))
		return clusterd_error_set(error, CLUSTERD_ERR_NOT_FOUND, "there is no node with id %" PRIu64, id);
	if (!gossip_is_live(&member))
		return clusterd_error_set(error, CLUSTERD_ERR_CLOSED, "node %s has %s", member.name,
		                          gossip_state_name(member.state));
	return 0;
}

void clusterd_extension_self(const struct clusterd_extension *extension, struct clusterd_node *ret_node)
{
	struct gossip_member member = {.name = "", .address = ""};
	gossip_find(gossip_of(extension), extension->runtime->node_id, &member);
	*ret_node = describe(extension->runtime, &member);
}

bool clusterd_extension_is_leader(const struct clusterd_extension *extension)
{
	return node_leader(extension->runtime->node) == extension->runtime->node_id;
}

void clusterd_extension_stats(const struct clusterd_extension *extension, struct clusterd_stats *ret_stats)
{
	struct gossip_statistics statistics;
	gossip_statistics(gossip_of(extension), &statistics);
	*ret_stats = (struct clusterd_stats){statistics.live, statistics.dead, statistics.datacenters};
}

struct clusterd_node *clusterd_extension_nodes(const struct clusterd_extension *extension, size_t *ret_count)
{
	struct clusterd_node *nodes = NULL;
	struct gossip_member member;
	size_t capacity = 0;
	size_t count = 0;
	for (uint64_t id = 0; gossip_next(gossip_of(extension), id, &member); id = member.id) {
		if (member.state == GOSSIP_LEFT)
			continue;
		mem_grow(nodes, capacity, count + 1);
		nodes[count++] = describe(extension->runtime, &member);
	}
	*ret_count = count;
	return nodes;
}

static int select_by_datacenter(void *context, const char *level, const struct clusterd_node *nodes, size_t count,
                                uint64_t *ret_ids, size_t *ret_count, struct clusterd_error *error)
{
	struct clusterd_extension *extension = context;
	struct clusterd_node self;
	struct error failure = {0};
	enum selector_level parsed;
	if (selector_level_parse(slice_of(level), &parsed) != 0)
		return clusterd_error_set(
			error, CLUSTERD_ERR_INVALID,
			"invalid level \"%s\"; use none, one, two, three, quorum, local_quorum, each_quorum or all",
			level);
	struct selector_node *candidates = mem_array(count + 1, sizeof *candidates);
	for (size_t i = 0; i < count; i++)
		candidates[i] = (struct selector_node){nodes[i].id, slice_of(nodes[i].datacenter)};
	clusterd_extension_self(extension, &self);
	int code = selector_pick(parsed, self.id, slice_of(self.datacenter), candidates, count,
	                         &extension->runtime->random, ret_ids, ret_count, NULL, &failure);
	mem_free(candidates);
	return code == 0 ? 0 : clusterd_error_set(error, code, "%s", failure.text);
}

int clusterd_extension_select(struct clusterd_extension *extension, const char *level, uint64_t **ret_ids,
                              size_t *ret_count, struct clusterd_error *error)
{
	struct clusterd_error failure = {0};
	size_t known;
	size_t live = 0;
	size_t count = 0;
	struct clusterd_node *nodes = clusterd_extension_nodes(extension, &known);
	for (size_t i = 0; i < known; i++) {
		if (nodes[i].live && nodes[i].id != extension->runtime->node_id)
			nodes[live++] = nodes[i];
	}
	uint64_t *ids = mem_array(live + 1, sizeof *ids);
	int code = extension->selector != NULL
	                   ? extension->selector(extension->selector_context, level, nodes, live, ids, &count, &failure)
	                   : select_by_datacenter(extension, level, nodes, live, ids, &count, &failure);
	mem_free(nodes);
	if (code != 0) {
		mem_free(ids);
		return clusterd_error_set(error, code, "%s", failure.text);
	}
	*ret_ids = ids;
	*ret_count = count;
	return 0;
}

void clusterd_extension_set_selector(struct clusterd_extension *extension, clusterd_selector *selector, void *context)
{
	extension->selector = selector;
	extension->selector_context = context;
}
