/* See partitions.h. */
#include "partitions.h"

#include "queries/personal_listing.h"

#include <string.h>

static struct partition unlimited(const char *name, const char *tag)
{
	struct partition partition = {.is_default = strcmp(tag, ALL_NODES) == 0,
	                              .default_time_ms = POLICY_NONE,
	                              .max_time_ms = POLICY_NONE,
	                              .memory_per_cpu = POLICY_NONE,
	                              .max_memory = POLICY_NONE};
	snprintf(partition.name, sizeof partition.name, "%s", name);
	snprintf(partition.tag, sizeof partition.tag, "%s", tag);
	return partition;
}

static void add(struct slurm_partitions *partitions, struct partition partition)
{
	partitions->all = slurm_grow(partitions->all, partitions->count, sizeof *partitions->all);
	partitions->all[partitions->count++] = partition;
}

static const struct partition *find(const struct slurm_partitions *partitions, const char *name)
{
	PARTITION_EACH (one, *partitions) {
		if (name != NULL ? strcmp(one->name, name) == 0 : one->is_default)
			return one;
	}
	return NULL;
}

static void derive_from_tags(const struct slurm_node *nodes, struct slurm_partitions *partitions)
{
	add(partitions, unlimited(DEFAULT_PARTITION, ALL_NODES));
	for (; nodes->name != NULL; nodes++) {
		LIST_EACH (tag, nodes->tags) {
			const char *name = slurm_text("%.*s", (int)strcspn(tag, "="), tag);
			if (find(partitions, name) == NULL)
				add(partitions, unlimited(name, name));
		}
	}
}

int slurm_partitions_load(struct context *context, const struct slurm_node *nodes,
                          struct slurm_partitions *ret_partitions)
{
	struct slice rows;
	*ret_partitions = (struct slurm_partitions){0};
	if (ask_json(context, SQL(DECLARED_PARTITIONS), &rows) != 0)
		return EXIT_FAILED;
	JSON_EACH (row, rows) {
		struct partition partition = unlimited(cell_text(context, row, 0), cell_text(context, row, 1));
		partition.is_default = cell_number(row, 2) != 0;
		partition.default_time_ms = cell_number(row, 3);
		partition.max_time_ms = cell_number(row, 4);
		partition.memory_per_cpu = cell_number(row, 5);
		partition.max_memory = cell_number(row, 6);
		add(ret_partitions, partition);
	}
	ret_partitions->are_declared = ret_partitions->count > 0;
	if (!ret_partitions->are_declared)
		derive_from_tags(nodes, ret_partitions);
	return 0;
}

const struct partition *slurm_partition_named(const struct slurm_partitions *partitions, const struct slurm_node *nodes,
                                              const char *name)
{
	const struct partition *found = find(partitions, name);
	for (; found == NULL && !partitions->are_declared && nodes->name != NULL; nodes++) {
		if (!slurm_node_has(nodes, name))
			continue;
		struct partition *of_tag = arena_alloc(&slurm_arena, sizeof *of_tag);
		*of_tag = unlimited(name, name);
		found = of_tag;
	}
	return found;
}

bool slurm_partition_has(const struct partition *partition, const struct slurm_node *node)
{
	return strcmp(partition->tag, ALL_NODES) == 0 ? !node->only_selected : slurm_node_has(node, partition->tag);
}
