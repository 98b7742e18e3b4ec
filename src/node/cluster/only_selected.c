/* See only_selected.h. */
#include "node/cluster/only_selected.h"

#include "base/json.h"
#include "node/cluster/internal.h"

bool only_selected_in(const char *tags)
{
	struct slice object = json_trim(slice_of(tags));
	struct slice value;
	return json_check(object, NULL) == 0 && json_kind(object) == JSON_OBJECT &&
	       json_member(object, SLICE(TAG_ONLY_SELECTED), &value);
}

bool only_selected_member(const struct gossip_member *member)
{
	struct slice value;
	return gossip_value(member, GOSSIP_KEY_TAG TAG_ONLY_SELECTED, &value);
}

bool only_selected_awaits_upgrade(const struct node *node, uint64_t member)
{
	struct gossip_member found;
	return node->gossip != NULL && gossip_find(node->gossip, member, &found) &&
	       cluster_number(&found, KEY_AWAITS_UPGRADE, UINT32_MAX) == 1;
}

void only_selected_review(struct node *node)
{
	if (!node->agent || node->failed)
		return;
	bool awaits = only_selected_in(node->tags) && !versions_in_use(node, FEATURE_ONLY_SELECTED);
	if (awaits == only_selected_awaits_upgrade(node, node->id))
		return;
	cluster_set(node, KEY_FULL, awaits || node->refusal != NULL ? "1" : "0");
	cluster_set(node, KEY_AWAITS_UPGRADE, awaits ? "1" : "0");
	node_on_tags_changed(node); /* reports the slots again */
}
