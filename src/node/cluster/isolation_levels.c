/* Which members can isolate work, and run sandboxes and images. A node that cannot says so in gossip. The scheduler and
 * the dispatcher see that as tags, which the work that needs the ability excludes. The member's own tags do not include
 * them.
 *
 * While no member can run a sandbox, no member is excluded for that, and the same holds for isolation. The work is then
 * tried, and fails with the reason, instead of waiting for a node that the cluster does not have. */
#include "node/cluster/internal.h"

#include "base/memory.h"
#include "node/cluster/people.h"
#include "workflow/jobs/image.h"

#include <string.h>

static const char *const level_names[] = {
	[ISOLATES_IMAGES] = "images",
	[ISOLATES_SANDBOXES] = "sandboxes",
	[ISOLATES_NOTHING] = "nothing",
};

const char *isolation_level_name(enum isolation_level level)
{
	return level_names[level];
}

static enum isolation_level level_of(const struct node *node, uint64_t id)
{
	struct gossip_member member;
	struct slice name;
	if (id == node->id)
		return node->cluster->isolation_level;
	if (!gossip_find(node->gossip, id, &member) || !gossip_value(&member, KEY_ISOLATES, &name))
		return ISOLATES_IMAGES;
	if (slice_is(name, level_names[ISOLATES_NOTHING]))
		return ISOLATES_NOTHING;
	return slice_is(name, level_names[ISOLATES_SANDBOXES]) ? ISOLATES_SANDBOXES : ISOLATES_IMAGES;
}

static bool runs_sandboxes(const struct node *node, uint64_t id)
{
	return level_of(node, id) != ISOLATES_NOTHING;
}

static bool isolates(const struct node *node, uint64_t id)
{
	struct gossip_member member;
	struct slice value;
	return !gossip_find(node->gossip, id, &member) || !gossip_value(&member, KEY_ADMIN_ONLY, &value) ||
	       value.size == 0;
}

/* A failed member counts, because it may only be restarting. */
static bool any_member(const struct node *node, bool (*is_able)(const struct node *node, uint64_t id))
{
	struct gossip_member member;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (member.state != GOSSIP_LEFT && is_able(node, member.id))
			return true;
	}
	return false;
}

size_t isolation_level_tags(const struct node *node, uint64_t id, struct slice ret_tags[ISOLATION_TAGS_MAX])
{
	enum isolation_level level = level_of(node, id);
	size_t count = 0;
	if (level != ISOLATES_IMAGES)
		ret_tags[count++] = SLICE(TAG_NO_IMAGES);
	if (level == ISOLATES_NOTHING && node->cluster->has_sandboxes)
		ret_tags[count++] = SLICE(TAG_NO_SANDBOX);
	if (!node->cluster->lacks_isolation && !isolates(node, id))
		ret_tags[count++] = SLICE(TAG_NO_ISOLATION);
	return count;
}

void isolation_level_print_own_tags(const struct node *node, struct buffer *out)
{
	struct slice tags[ISOLATION_TAGS_MAX];
	size_t count = isolation_level_tags(node, node->id, tags);
	size_t length = strlen(node->tags);
	buffer_append(out, node->tags, length - 1);
	for (size_t i = 0; i < count; i++)
		buffer_format(out, "%s\"%.*s\":\"1\"", i > 0 || length > 2 ? "," : "", SLICE_ARGS(tags[i]));
	struct gossip_member self;
	char storage[sizeof TAG_PEOPLE + PERSONAL_OWNER_MAX];
	if (gossip_find(node->gossip, node->id, &self) && slice_is(people_tag(&self, storage), TAG_PEOPLE ANY_PERSON))
		buffer_format(out, "%s\"%.*s\":\"" ANY_PERSON "\"", count > 0 || length > 2 ? "," : "",
		              (int)strlen(TAG_PEOPLE) - 1, TAG_PEOPLE);
	buffer_append_char(out, '}');
}

void isolation_levels_review(struct node *node)
{
	bool has_sandboxes = any_member(node, runs_sandboxes);
	bool lacks_isolation = !any_member(node, isolates);
	if (has_sandboxes == node->cluster->has_sandboxes && lacks_isolation == node->cluster->lacks_isolation)
		return;
	node->cluster->has_sandboxes = has_sandboxes;
	node->cluster->lacks_isolation = lacks_isolation;
	if (!runs_sandboxes(node, node->id) || !isolates(node, node->id))
		node_on_tags_changed(node);
	struct gossip_member member;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (!runs_sandboxes(node, member.id) || !isolates(node, member.id))
			node_on_member_updated(node, member.id);
	}
}

void node_set_isolation_level(struct node *node, enum isolation_level level)
{
	if (node->failed || level == node->cluster->isolation_level)
		return;
	node->cluster->isolation_level = level;
	cluster_set(node, KEY_ISOLATES, level_names[level]);
	isolation_levels_review(node);
	node_on_tags_changed(node);
	node_on_member_updated(node, node->id);
}

/* An absent key counts as empty. Returns whether the value has changed. */
static bool announce(struct node *node, const char *key, const char *value)
{
	struct gossip_member self;
	struct slice known = SLICE("");
	if (node->failed || !gossip_find(node->gossip, node->id, &self))
		return false;
	gossip_value(&self, key, &known);
	if (slice_is(known, value))
		return false;
	cluster_set(node, key, value);
	return true;
}

void node_set_admin_only(struct node *node, bool is_admin_only)
{
	if (announce(node, KEY_ADMIN_ONLY, is_admin_only ? "1" : ""))
		isolation_levels_review(node);
}

void node_set_network_obstacle(struct node *node, const char *reason)
{
	if (announce(node, KEY_NO_NETWORKS, reason))
		node_on_member_updated(node, node->id);
}

void node_set_network_state(struct node *node, const char *state, const char *answering)
{
	announce(node, KEY_NETWORK, state);
	announce(node, KEY_ANSWERING, answering);
}

void node_set_backups(struct node *node, const char *list)
{
	announce(node, KEY_BACKUPS, list);
}
