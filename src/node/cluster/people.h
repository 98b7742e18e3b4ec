/* Whose personal jobs each member can run. A node says that in gossip, and the scheduler sees it as a tag. */
#ifndef CLUSTERD_NODE_CLUSTER_PEOPLE_H
#define CLUSTERD_NODE_CLUSTER_PEOPLE_H

#include "node/cluster/cluster.h"
#include "records/node_tags.h"
#include "records/personal_job.h"

#define KEY_PEOPLE "people" /* In gossip, this has the argument of node_set_people. */

/* Returns the member's tag, which is empty if it runs no personal job. */
struct slice people_tag(const struct gossip_member *member, char storage[sizeof TAG_PEOPLE + PERSONAL_OWNER_MAX]);
/* Returns ERR_CONFLICT if no member, not even one that is down, could run a job of this owner. */
int people_check_nodes(const struct node *node, struct slice owner, bool is_confined, struct error *error);
/* Returns the uid that the user has on this machine, or 0 if it is unknown or the cluster cannot record it yet. */
uint32_t people_find_uid(const struct node *node, const char *user);

#endif
