/* Chooses the nodes for a consistency level. The node's selector counts quorums over the live members, so that an
 * isolated node would be a quorum by itself. The store also counts the members that have failed, and adds nodes to the
 * selector's choice or reports that there are too few. */
#include "store.h"

#include <string.h>

struct choice {
	const char *level;
	struct clusterd_node self;
	struct clusterd_node *nodes;
	size_t count;
	struct bytes *ids;
};

static bool is_chosen(const struct choice *choice, uint64_t id)
{
	const uint64_t *ids = (const void *)choice->ids->data;
	for (size_t i = 0; i < choice->ids->size / sizeof id; i++)
		if (ids[i] == id)
			return true;
	return id == choice->self.id;
}

static bool is_in(const struct clusterd_node *node, const char *datacenter)
{
	return datacenter == NULL || strcmp(node->datacenter, datacenter) == 0;
}

/* Extends the choice to a majority, or all, of the members of a data centre (NULL: of the cluster). */
static int complete(struct choice *choice, const char *datacenter, bool all, struct clusterd_error *error)
{
	size_t members = 0;
	size_t chosen = 0;
	for (size_t i = 0; i < choice->count; i++) {
		if (is_in(&choice->nodes[i], datacenter)) {
			members++;
			chosen += is_chosen(choice, choice->nodes[i].id);
		}
	}
	size_t required = all ? members : members / 2 + 1;
	for (size_t i = 0; i < choice->count && chosen < required; i++) {
		const struct clusterd_node *node = &choice->nodes[i];
		if (node->live && is_in(node, datacenter) && !is_chosen(choice, node->id)) {
			bytes_append(choice->ids, &node->id, sizeof node->id);
			chosen++;
		}
	}
	if (chosen >= required)
		return 0;
	bool named = datacenter != NULL && datacenter[0] != '\0';
	return clusterd_error_set(error, CLUSTERD_ERR_BUSY, "level %s needs %zu nodes%s%s, but only %zu are alive",
	                          choice->level, required, named ? " in data centre " : "", named ? datacenter : "",
	                          chosen);
}

static int complete_each(struct choice *choice, struct clusterd_error *error)
{
	int code = 0;
	for (size_t i = 0; i < choice->count && code == 0; i++) {
		size_t first = 0;
		while (!is_in(&choice->nodes[first], choice->nodes[i].datacenter))
			first++;
		if (first == i)
			code = complete(choice, choice->nodes[i].datacenter, false, error);
	}
	return code;
}

int level_select(struct clusterd_extension *extension, const char *level, struct bytes *ids,
                 struct clusterd_error *error)
{
	uint64_t *selected;
	size_t count;
	int code = clusterd_extension_select(extension, level, &selected, &count, error);
	if (code != 0)
		return code;
	bytes_append(ids, selected, count * sizeof *selected);
	clusterd_free(selected);

	struct choice choice = {.level = level, .ids = ids};
	clusterd_extension_self(extension, &choice.self);
	choice.nodes = clusterd_extension_nodes(extension, &choice.count);
	if (strcmp(level, "all") == 0)
		code = complete(&choice, NULL, true, error);
	else if (strcmp(level, "quorum") == 0)
		code = complete(&choice, NULL, false, error);
	else if (strcmp(level, "local_quorum") == 0)
		code = complete(&choice, choice.self.datacenter, false, error);
	else if (strcmp(level, "each_quorum") == 0)
		code = complete_each(&choice, error);
	clusterd_free(choice.nodes);
	return code;
}
