/* Read-only queries about the members of the cluster, as gossip and the Raft configuration know them, and the member
 * list as JSON. */
#include "node/cluster/internal.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "coordinator/state/jobs/jobs.h"

#include <inttypes.h>

bool cluster_is_server(const struct gossip_member *member)
{
	struct slice role;
	return gossip_value(member, GOSSIP_KEY_ROLE, &role) && slice_is(role, "server");
}

bool cluster_has_room(const struct gossip_member *member)
{
	struct slice full;
	return !gossip_value(member, KEY_FULL, &full) || !slice_is(full, "1");
}

bool cluster_is_leaving(const struct gossip_member *member)
{
	struct slice leaving;
	return gossip_value(member, KEY_LEAVING, &leaving) && slice_is(leaving, "1");
}

bool cluster_find(const struct node *node, const char *name_or_id, struct gossip_member *ret_member)
{
	long long id;
	if (gossip_find_name(node->gossip, name_or_id, ret_member))
		return true;
	return json_integer(slice_of(name_or_id), 1, GOSSIP_ID_MAX, &id) == 0 &&
	       gossip_find(node->gossip, (uint64_t)id, ret_member);
}

const char *cluster_member_name(const struct node *node, uint64_t id)
{
	struct gossip_member member;
	if (id == node->id)
		return node->name;
	if (id == 0)
		return "";
	if (gossip_find(node->gossip, id, &member))
		return member.name;
	const struct node_use *use = machine_node(node->machine, id); /* Raft is heard before gossip after a restart */
	return use != NULL ? use->name : "";
}

static const char *seat(const struct node *node, uint64_t id)
{
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	for (uint32_t i = 0; i < configuration->count; i++) {
		if (configuration->members[i].id == id)
			return configuration->members[i].voter ? "voter" : "learner";
	}
	return "";
}

bool cluster_is_seated(const struct node *node, uint64_t id)
{
	return seat(node, id)[0] != '\0';
}

bool cluster_has_vote(const struct node *node, uint64_t id)
{
	return strcmp(seat(node, id), "voter") == 0;
}

bool cluster_is_learner(const struct node *node, uint64_t id)
{
	return strcmp(seat(node, id), "learner") == 0;
}

static struct slice value_of(const struct gossip_member *member, const char *key)
{
	struct slice value = SLICE("");
	gossip_value(member, key, &value);
	return value;
}

static void print_pairs(struct buffer *out, const struct gossip_member *member, const char *kind)
{
	size_t prefix = strlen(kind);
	struct json_writer json = {.out = out};
	json_begin_object(&json, NULL);
	for (size_t i = 0; i < member->pair_count; i++) {
		struct slice key = member->pairs[i].key;
		if (!gossip_key_has_prefix(key, kind))
			continue;
		json_write_key(&json, (struct slice){key.data + prefix, key.size - prefix});
		json_write_slice(&json, NULL, member->pairs[i].value);
	}
	json_end_object(&json);
}

void cluster_print_tags(struct buffer *out, const struct gossip_member *member)
{
	print_pairs(out, member, GOSSIP_KEY_TAG);
}

struct address_search {
	uint64_t id;
	struct buffer found;
};

static void look_at_row(void *context, const struct catalog_node *row)
{
	struct address_search *search = context;
	if (row->id == search->id)
		buffer_append_slice(&search->found, row->address);
}

static void write_stored_address(const struct node *node, uint64_t id, struct json_writer *json)
{
	struct address_search search = {.id = id};
	catalog_nodes(node->catalog, look_at_row, &search); /* or none is found */
	json_write_slice(json, "address", buffer_slice(&search.found));
	buffer_finish(&search.found);
}

/* Who has a seat and was forgotten, or not heard of so far: as it is written down. */
static void print_unknown(const struct node *node, uint64_t leader, struct json_writer *json)
{
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	struct gossip_member member;
	for (uint32_t i = 0; i < configuration->count; i++) {
		uint64_t id = configuration->members[i].id;
		const struct node_use *use = machine_node(node->machine, id);
		if (gossip_find(node->gossip, id, &member))
			continue;
		json_begin_object(json, NULL);
		json_write_uint(json, "id", id);
		json_write_string(json, "name", use != NULL ? use->name : "");
		json_write_string(json, "role", "server");
		write_stored_address(node, id, json);
		json_write_string(json, "datacenter", use != NULL ? use->datacenter : "");
		json_write_string(json, "state", "unknown");
		json_write_string(json, "seat", seat(node, id));
		json_write_bool(json, "leader", id == leader);
		json_write_uint(json, "generation", 0);
		json_write_raw(json, "tags", SLICE("{}"));
		json_write_string(json, "drain", drain_state_names[use != NULL ? use->drain : DRAIN_NONE]);
		json_write_string(json, "memory_limits", "");
		json_write_string(json, "network", "");
		json_write_string(json, "version", "unknown");
		json_write_raw(json, "values", SLICE("{}"));
		json_end_object(json);
	}
}

/* Gossip remembers a failed member for an hour, even if an operator has removed it. */
bool cluster_was_removed(const struct node *node, const struct gossip_member *member)
{
	bool knows = !node->agent && (node->leader ? node->ready : replica_caught_up(node));
	return knows && member->state == GOSSIP_FAILED && !cluster_is_seated(node, member->id) &&
	       (machine_node(node->machine, member->id) == NULL || roster_is_removed(node, member->id));
}

void cluster_print_members(struct node *node, uint64_t leader, struct buffer *out)
{
	struct gossip_member member;
	struct json_writer json = {.out = out};
	json_begin_array(&json, NULL);
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (cluster_was_removed(node, &member))
			continue;
		const struct node_use *use = machine_node(node->machine, member.id);
		bool has_networks = value_of(&member, KEY_NO_NETWORKS).size == 0;
		json_begin_object(&json, NULL);
		json_write_uint(&json, "id", member.id);
		json_write_string(&json, "name", member.name);
		json_write_slice(&json, "role", value_of(&member, GOSSIP_KEY_ROLE));
		json_write_string(&json, "address", member.address);
		json_write_slice(&json, "datacenter", value_of(&member, GOSSIP_KEY_DATACENTER));
		json_write_string(&json, "state", gossip_state_name(member.state));
		json_write_string(&json, "seat", seat(node, member.id));
		json_write_bool(&json, "leader", member.id == leader);
		json_write_uint(&json, "generation", member.generation);
		json_write_key(&json, SLICE("tags"));
		cluster_print_tags(out, &member);
		json.comma = true;
		json_write_string(&json, "drain", drain_state_names[use != NULL ? use->drain : DRAIN_NONE]);
		json_write_slice(&json, "memory_limits", value_of(&member, KEY_LIMITS));
		json_write_slice(&json, "network",
		                 has_networks ? value_of(&member, KEY_NETWORK) : SLICE("unavailable"));
		json_write_slice(&json, "version", release_of_member(&member));
		json_write_key(&json, SLICE("values"));
		print_pairs(out, &member, GOSSIP_KEY_EXTENSION);
		json.comma = true;
		json_end_object(&json);
	}
	print_unknown(node, leader, &json);
	json_end_array(&json);
}

size_t node_voters(const struct node *node, bool with_self, uint64_t ret_ids[RAFT_MEMBERS_MAX])
{
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	size_t count = 0;
	for (uint32_t i = 0; i < configuration->count; i++) {
		if (configuration->members[i].voter && (with_self || configuration->members[i].id != node->id))
			ret_ids[count++] = configuration->members[i].id;
	}
	return count;
}
