/* In the daemon of a test build, CLUSTERD_TEST_MACHINE_VERSION holds the cluster at an older version of the state machine, as
 * one older server would. checked_log.c then shows what a leader logs in the middle of an upgrade from that release. */
#include "node/node.h"

#include <stdlib.h>

__typeof__(node_create) __real_node_create, __wrap_node_create;

int __wrap_node_create(const struct node_config *config, struct catalog *catalog, const struct node_host *host,
                       void *context, struct node **ret_node, struct error *error)
{
	struct node_config older = *config;
	const char *version = getenv("CLUSTERD_TEST_MACHINE_VERSION");
	if (version != NULL)
		older.machine_version = (uint32_t)strtoul(version, NULL, 10);
	return __real_node_create(&older, catalog, host, context, ret_node, error);
}
