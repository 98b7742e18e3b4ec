/* Finds what is worth downloading of an instance that has no result: the files that its finished steps, and those of its
 * children, have returned, and that no finished step has taken as an input. */
#ifndef CLUSTERCTL_PARTIAL_RESULTS_H
#define CLUSTERCTL_PARTIAL_RESULTS_H

#include "command.h"

struct partial_result {
	const char *place; /* This is PROCESS/ITEM, and no other result has it. */
	struct slice shape;
	struct slice value; /* The consumed files in it are null. */
};

/* Returns an ERR_ code. The caller frees the list; its texts last as long as the command. */
int partial_results_find(struct context *context, uint64_t id, struct partial_result **ret_results, size_t *ret_count);

#endif
