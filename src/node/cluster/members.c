/* Read-only queries about the members of the cluster, as gossip and the Raft configuration know them, and the member
 * list as JSON. */
#include "node/cluster/internal.h"

#include "base/json.h"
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

static void print_value(struct buffer *out, const struct gossip_member *member, const char *key)
{
	struct slice value = SLICE("");
	gossip_value(member, key, &value);
	json_quote(out, value);
}

void cluster_print_tags(struct buffer *out, const struct gossip_member *member)
{
	size_t prefix = strlen(GOSSIP_KEY_TAG);
	const char *comma = "";
	buffer_append_char(out, '{');
	for (size_t i = 0; i < member->pair_count; i++) {
		struct slice key = member->pairs[i].key;
		if (key.size <= prefix || memcmp(key.data, GOSSIP_KEY_TAG, prefix) != 0)
			continue;
		buffer_append_string(out, comma);
		json_quote(out, (struct slice){key.data + prefix, key.size - prefix});
		buffer_append_char(out, ':');
		json_quote(out, member->pairs[i].value);
		comma = ",";
	}
	buffer_append_char(out, '}');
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

static void print_written_address(const struct node *node, uint64_t id, struct buffer *out)
{
	struct address_search search = {.id = id};
	catalog_nodes(node->catalog, look_at_row, &search); /* or none is found */
	json_quote(out, buffer_slice(&search.found));
	buffer_finish(&search.found);
}

/* Who has a seat and was forgotten, or not heard of so far: as it is written down. */
static void print_unknown(const struct node *node, uint64_t leader, const char *comma, struct buffer *out)
{
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	struct gossip_member member;
	for (uint32_t i = 0; i < configuration->count; i++) {
		uint64_t id = configuration->members[i].id;
		const struct node_use *use = machine_node(node->machine, id);
		if (gossip_find(node->gossip, id, &member))
			continue;
		buffer_format(out, "%s{\"id\":%" PRIu64 ",\"name\":", comma, id);
		json_quote(out, slice_of(use != NULL ? use->name : ""));
		buffer_append_string(out, ",\"role\":\"server\",\"address\":");
		print_written_address(node, id, out);
		buffer_append_string(out, ",\"datacenter\":");
		json_quote(out, slice_of(use != NULL ? use->datacenter : ""));
		buffer_format(out, ",\"state\":\"unknown\",\"seat\":\"%s\",\"leader\":%s,\"generation\":0,\"tags\":{},",
		              seat(node, id), id == leader ? "true" : "false");
		buffer_format(out, "\"drain\":\"%s\",\"memory_limits\":\"\",\"network\":\"\",\"version\":\"unknown\"}",
		              drain_state_names[use != NULL ? use->drain : DRAIN_NONE]);
		comma = ",";
	}
}

void cluster_print_members(struct node *node, uint64_t leader, struct buffer *out)
{
	struct gossip_member member;
	const char *comma = "";
	buffer_append_char(out, '[');
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		buffer_format(out, "%s{\"id\":%" PRIu64 ",\"name\":", comma, member.id);
		json_quote(out, slice_of(member.name));
		buffer_append_string(out, ",\"role\":");
		print_value(out, &member, GOSSIP_KEY_ROLE);
		buffer_append_string(out, ",\"address\":");
		json_quote(out, slice_of(member.address));
		buffer_append_string(out, ",\"datacenter\":");
		print_value(out, &member, GOSSIP_KEY_DATACENTER);
		buffer_format(out,
		              ",\"state\":\"%s\",\"seat\":\"%s\",\"leader\":%s,\"generation\":%" PRIu64 ",\"tags\":",
		              gossip_state_name(member.state), seat(node, member.id),
		              member.id == leader ? "true" : "false", member.generation);
		cluster_print_tags(out, &member);
		const struct node_use *use = machine_node(node->machine, member.id);
		buffer_format(out, ",\"drain\":\"%s\",\"memory_limits\":",
		              drain_state_names[use != NULL ? use->drain : DRAIN_NONE]);
		print_value(out, &member, KEY_LIMITS);
		struct slice obstacle = SLICE("");
		gossip_value(&member, KEY_NO_NETWORKS, &obstacle);
		buffer_append_string(out, obstacle.size != 0 ? ",\"network\":\"unavailable\"" : ",\"network\":");
		if (obstacle.size == 0)
			print_value(out, &member, KEY_NETWORK);
		buffer_append_string(out, ",\"version\":");
		json_quote(out, release_of_member(&member));
		buffer_append_char(out, '}');
		comma = ",";
	}
	print_unknown(node, leader, comma, out);
	buffer_append_char(out, ']');
}
