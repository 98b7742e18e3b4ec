/* See nodes.h. */
#include "nodes.h"

#include "queries/personal_listing.h"
#include "records/node_tags.h"

#include <string.h>

static struct slice object_in(struct context *context, struct slice row, size_t column)
{
	const char *text = cell_text(context, row, column);
	return slice_of(text[0] == '{' ? text : "{}");
}

static void read_tags(struct slice object, struct slurm_node *node)
{
	struct json_iterator tags;
	struct slice key, value;
	for (json_iterate(&tags, object); json_next(&tags, &key, &value);) {
		const char *name = arena_string(&slurm_arena, key), *text = json_keep(&slurm_arena, value);
		node->only_selected |= strcmp(name, TAG_ONLY_SELECTED) == 0;
		if (strncmp(name, "clusterd.", strlen("clusterd.")) != 0)
			list_add(&node->tags, slurm_text("%s=%s", name, text));
	}
}

const struct slurm_node *slurm_nodes_load(struct context *context)
{
	struct slice rows;
	if (ask_json(context, SQL(NODES_WITH_ROOM), &rows) != 0)
		return NULL;
	struct slurm_node *nodes = arena_alloc(&slurm_arena, (json_count(rows) + 1) * sizeof *nodes), *node = nodes;
	JSON_EACH (row, rows) {
		*node = (struct slurm_node){.name = cell_text(context, row, 0),
		                            .is_up = cell_number(row, 1) != 0,
		                            .takes_work = cell_number(row, 2) != 0,
		                            .cpus = (uint64_t)cell_number(row, 3) / 1000,
		                            .megabytes = (uint64_t)cell_number(row, 4) / MEBIBYTE,
		                            .used_cpus = ((uint64_t)cell_number(row, 5) + 999) / 1000,
		                            .used_megabytes = (uint64_t)cell_number(row, 6) / MEBIBYTE,
		                            .resources = object_in(context, row, 8),
		                            .free_resources = object_in(context, row, 9)};
		read_tags(object_in(context, row, 7), node++);
	}
	return nodes;
}

bool slurm_node_has(const struct slurm_node *node, const char *tag)
{
	size_t size = strlen(tag);
	LIST_EACH (own, node->tags) {
		if (strncmp(own, tag, size) == 0 && (own[size] == '\0' || own[size] == '='))
			return true;
	}
	return false;
}

uint64_t slurm_node_count(const struct slurm_node *node, const char *resource)
{
	struct slice ids = json_get(node->resources, resource);
	return ids.size != 0 && json_kind(ids) == JSON_ARRAY ? json_count(ids) : 0;
}
