/* Membership and node selection for extensions, read from the node's gossip state. */
#include "extension/internal.h"

#include "base/utf8.h"
#include "client/selector.h"

#include <inttypes.h>

/* These limits apply to all extensions of a node together. A member's whole state must fit into one datagram. */
constexpr size_t VALUES_MAX = 8;
constexpr size_t VALUE_BYTES_MAX = 256;
constexpr size_t PREFIX_SIZE = sizeof GOSSIP_KEY_EXTENSION - 1;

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

static bool has_room(const struct clusterd_extension *extension, struct slice key, const char *value)
{
	struct gossip_member self = {};
	size_t count = 1;
	size_t bytes = key.size - PREFIX_SIZE + strlen(value);
	gossip_find(gossip_of(extension), extension->runtime->node_id, &self);
	for (size_t i = 0; i < self.pair_count; i++) {
		const struct gossip_pair *pair = &self.pairs[i];
		if (gossip_key_has_prefix(pair->key, GOSSIP_KEY_EXTENSION) && !slice_equal(pair->key, key)) {
			count++;
			bytes += pair->key.size - PREFIX_SIZE + pair->value.size;
		}
	}
	return key.size <= GOSSIP_KEY_MAX && count <= VALUES_MAX && bytes <= VALUE_BYTES_MAX;
}

int clusterd_extension_set_value(struct clusterd_extension *extension, const char *key, const char *value,
                                 struct clusterd_error *error)
{
	if (!rpc_is_name(slice_of(key)) || (value != NULL && !utf8_is_text(slice_of(value))))
		return clusterd_error_set(
			error, CLUSTERD_ERR_INVALID,
			"a key must consist of letters, digits, '_', '-' and '.', and a value of UTF-8");
	char *name = mem_format(GOSSIP_KEY_EXTENSION "%s.%s", extension->name, key);
	int code = value == NULL || has_room(extension, slice_of(name), value)
	                   ? node_set_extension_pair(extension->runtime->node, slice_of(name), value)
	                   : ERR_LIMIT;
	mem_free(name);
	if (code == 0 || code == ERR_NOT_FOUND)
		return 0;
	if (code != ERR_LIMIT)
		return clusterd_error_set(error, code, "cannot set %s, because the node is stopping", key);
	return clusterd_error_set(
		error, code,
		"cannot set %s.%s: a name may have %zu bytes, and the extensions of a node %zu values "
		"of %zu bytes in all, if its tags leave that room",
		extension->name, key, GOSSIP_KEY_MAX - PREFIX_SIZE, VALUES_MAX, VALUE_BYTES_MAX);
}

const char *clusterd_extension_value(const struct clusterd_extension *extension, uint64_t node, const char *owner,
                                     const char *key)
{
	struct gossip_member member;
	struct slice value;
	char *name = mem_format(GOSSIP_KEY_EXTENSION "%s.%s", owner != NULL ? owner : extension->name, key);
	bool is_set = gossip_find(gossip_of(extension), node != 0 ? node : extension->runtime->node_id, &member) &&
	              gossip_value(&member, name, &value);
	mem_free(name);
	return is_set ? arena_string(&extension->runtime->strings, value) : NULL;
}

/* Each deletion replaces the member's pairs, so this copies the keys first. */
void members_delete_values(struct clusterd_extension *extension)
{
	struct gossip_member self = {};
	const char *keys[GOSSIP_PAIRS_MAX];
	size_t count = 0;
	char *prefix = mem_format(GOSSIP_KEY_EXTENSION "%s.", extension->name);
	gossip_find(gossip_of(extension), extension->runtime->node_id, &self);
	for (size_t i = 0; i < self.pair_count; i++)
		if (gossip_key_has_prefix(self.pairs[i].key, prefix))
			keys[count++] = arena_string(&extension->runtime->strings, self.pairs[i].key);
	for (size_t i = 0; i < count; i++)
		node_set_extension_pair(extension->runtime->node, slice_of(keys[i]), NULL);
	mem_free(prefix);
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
