/* The partitions as Slurm's commands see them. Until the administrator declares one, every tag is a partition, and the default
 * partition has all nodes except those that take only work which selects them. */
#ifndef CLUSTERCTL_SLURM_PARTITIONS_H
#define CLUSTERCTL_SLURM_PARTITIONS_H

#include "nodes.h"

#include "records/policy.h"

struct slurm_partitions {
	struct partition *all;
	size_t count;
	bool are_declared;
};

#define PARTITION_EACH(one, partitions) \
	for (const struct partition *one = (partitions).all; one < (partitions).all + (partitions).count; one++)

/* Returns an exit code, after printing what is wrong. */
int slurm_partitions_load(struct context *context, const struct slurm_node *nodes,
                          struct slurm_partitions *ret_partitions);
/* A name of NULL means the default. Without declared partitions, KEY=VALUE also is a name. Returns NULL if there is none. */
const struct partition *slurm_partition_named(const struct slurm_partitions *partitions, const struct slurm_node *nodes,
                                              const char *name);
bool slurm_partition_has(const struct partition *partition, const struct slurm_node *node);

#endif
