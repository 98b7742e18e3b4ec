/* Each node announces by gossip the ids of its cluster secrets, so that a rotation can check that its next step cuts no
 * member off. */
#include "node/cluster/internal.h"

#include "base/json_writer.h"
#include "coordinator/problems/list.h"
#include "coordinator/state/cluster/secrets.h"
#include "wire/crypto/envelope.h"
#include "wire/crypto/keyring.h"

void secret_keys_turn(struct node *node)
{
	char id[KEYRING_ID_SIZE];
	struct buffer text = BUFFER_EMPTY;
	if (node->secret == NULL || node->cluster->announced_keys == secret_revision(node->secret) + 1)
		return;
	node->cluster->announced_keys = secret_revision(node->secret) + 1;
	for (size_t i = 0; i < secret_key_count(node->secret); i++) {
		keyring_format_id(secret_key_id(node->secret, i), id);
		buffer_format(&text, "%s%s", i == 0 ? "" : " ", id);
	}
	/* If the tags leave no space, announcing nothing is safer than announcing the previous keys. */
	if (cluster_change(node, GOSSIP_SET, SLICE(KEY_SECRETS), buffer_slice(&text)) != 0)
		cluster_change(node, GOSSIP_DELETE, SLICE(KEY_SECRETS), SLICE(""));
	buffer_finish(&text);
}

void secret_keys_find_problem(const struct node *node, const struct gossip_member *member, struct problem_list *list)
{
	char id[KEYRING_ID_SIZE];
	struct slice keys;
	if (!gossip_value(member, KEY_SECRETS, &keys))
		return;
	for (struct slice name = SLICE(""); (name = machine_next_secret(node->machine, name)).size != 0;) {
		keyring_format_id(envelope_key_id(machine_secret(node->machine, name)), id);
		if (memmem(keys.data, keys.size, id, strlen(id)) == NULL)
			problem_add(list, PROBLEM_SECRETS_UNREADABLE, slice_of(member->name),
			            "the node lacks cluster secret %s, so it cannot decrypt secrets such as \"%.*s\"",
			            id, SLICE_ARGS(name));
	}
}

static void print_member(struct json_writer *json, const char *name, const char *state, struct slice keys)
{
	size_t first = keys.size < KEYRING_ID_SIZE ? keys.size : KEYRING_ID_SIZE - 1;
	json_begin_object(json, NULL);
	json_write_string(json, "name", name);
	json_write_string(json, "state", state);
	json_write_bool(json, "upgraded", true); /* Without it, a clusterctl before 0.11 calls the node too old. */
	json_write_slice(json, "uses", (struct slice){keys.data, first});
	json_write_slice(json, "accepts", keys);
	json_end_object(json);
}

/* The catalog says who is a member. Gossip forgets a stopped member, and remembers a removed one. */
void cluster_print_secret_keys(const struct node *node, struct buffer *out)
{
	struct copy_inventory inventory = {0};
	struct json_writer json = {.out = out};
	(node->agent ? copies_list_members : copies_list_all_members)(node, &inventory);
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < inventory.member_count; i++) {
		const struct member_facts *member = &inventory.members[i];
		struct gossip_member heard;
		struct slice keys = SLICE("");
		if (member->presence == MEMBER_GONE && !member->votes)
			continue;
		bool is_known = gossip_find(node->gossip, member->id, &heard);
		if (is_known)
			gossip_value(&heard, KEY_SECRETS, &keys);
		print_member(&json, member->name, is_known ? gossip_state_name(heard.state) : "unknown", keys);
	}
	json_end_array(&json);
	inventory_finish(&inventory);
}
