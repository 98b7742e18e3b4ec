/* See people.h. */
#include "node/cluster/people.h"

#include "node/cluster/internal.h"

#include <stdio.h>

void node_set_people(struct node *node, const char *people)
{
	if (node->failed)
		return;
	cluster_set(node, KEY_PEOPLE, people);
	node_on_member_updated(node, node->id);
}

struct slice people_tag(const struct gossip_member *member, char storage[sizeof TAG_PEOPLE + PERSONAL_OWNER_MAX])
{
	struct slice people = SLICE("");
	if (!gossip_value(member, KEY_PEOPLE, &people) || people.size == 0)
		return SLICE("");
	snprintf(storage, sizeof TAG_PEOPLE + PERSONAL_OWNER_MAX, TAG_PEOPLE "%.*s", SLICE_ARGS(people));
	return slice_of(storage);
}

int people_check_nodes(const struct node *node, struct slice owner, bool is_confined, struct error *error)
{
	struct gossip_member member;
	struct slice people;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (member.state != GOSSIP_LEFT && gossip_value(&member, KEY_PEOPLE, &people) &&
		    (slice_is(people, ANY_PERSON) || (!is_confined && slice_equal(people, owner))))
			return 0;
	}
	return error_set(
		error, ERR_CONFLICT,
		"no node can run a job as %.*s: that needs a node that runs as root%s, without --sandbox-strict; "
		"see `clusterctl machine add --root`",
		SLICE_ARGS(owner), is_confined ? "" : " or as that user");
}

uint32_t people_find_uid(const struct node *node, const char *user)
{
	bool may_ask = user[0] != '\0' && node->host->process.find_uid != NULL;
	return may_ask ? node->host->process.find_uid(node->context, user) : 0;
}
