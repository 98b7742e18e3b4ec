/* Tells the scheduler where a task belongs. A task that stops first prefers the node on which it last ran, because it
 * may have left data there. */
#include "node/jobs/placing_internal.h"

#include "catalog/tables/job_history.h"

struct scheduler_home homes_find(void *context, uint64_t id, uint32_t task)
{
	const struct node *node = context;
	struct scheduler_home home = {0};
	if (machine_job(node->machine, id) != NULL && catalog_task_last_node(node->catalog, id, task, &home.node) != 0)
		home.required = true; /* the catalog has failed, and the node is about to stop */
	return home;
}
