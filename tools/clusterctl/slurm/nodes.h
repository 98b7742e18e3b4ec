/* The nodes as Slurm's commands see them. Every tag is a feature. */
#ifndef CLUSTERCTL_SLURM_NODES_H
#define CLUSTERCTL_SLURM_NODES_H

#include "slurm.h"

struct slurm_node {
	const char *name;
	bool is_up;
	bool takes_work; /* It is neither drained nor ineligible. */
	bool only_selected;
	uint64_t cpus, megabytes;
	uint64_t used_cpus, used_megabytes;
	struct slurm_list tags;      /* Each is KEY=VALUE. */
	struct slice resources;      /* This JSON object has the ids of each counted resource. */
	struct slice free_resources; /* This one has their numbers. */
};

/* The array ends with a node that has no name. Returns NULL after printing an error. */
const struct slurm_node *slurm_nodes_load(struct context *context);
/* A tag without a value matches any value, as in the setting `on`. */
bool slurm_node_has(const struct slurm_node *node, const char *tag);
uint64_t slurm_node_count(const struct slurm_node *node, const char *resource);

/* sinfo.c: prints nodes or partitions for `scontrol show`. `names` may be NULL. Returns an exit code. */
int slurm_nodes_show(struct context *context, bool by_node, const char *names, bool is_one_line);

#endif
