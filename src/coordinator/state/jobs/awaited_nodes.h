/* The nodes that a restored cluster waits for. A backup lacks the volumes that were created after it, and any of its nodes
 * may have one. So a restore records their names (catalog/file/copy.c), and the leader creates no volume for a job of
 * the backup while one of them is left. A name is removed when that node has listed its directories, or by `member remove`. */
#ifndef CLUSTERD_COORDINATOR_AWAITED_NODES_H
#define CLUSTERD_COORDINATOR_AWAITED_NODES_H

#include "coordinator/state/jobs/jobs.h"

int machine_awaited_nodes(const struct machine *machine, struct buffer *names); /* appends a JSON array, or nothing */
bool machine_awaits_node(const struct machine *machine, struct slice name);
/* Whether the job may not get a new volume yet. Appends the name of an awaited node to `name`, unless that is NULL. */
bool machine_awaits_volumes(const struct machine *machine, const struct job *job, struct buffer *name);
int awaited_nodes_remove(struct machine *machine, struct slice name);

#endif
