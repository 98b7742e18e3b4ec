/* Reads the leader's inventory of the cluster's data (ListCopies in wire.proto) for the commands that add or remove a node. */
#ifndef CLUSTERCTL_CLUSTER_COPIES_H
#define CLUSTERCTL_CLUSTER_COPIES_H

#include "command.h"

#define LEADER_RESPONSE_MS 5000 /* A command that can do without the leader waits no longer for it. */

#define HOST_PATH_ADVICE "drain the node, copy the files if you need them, and run `clusterctl host-path forget`"
#define REPOSITORY_ADVICE "copy it to another node, and name that with `clusterctl backup configure --node`"

/* Returns the inventory. It is empty if the leader does not respond. */
struct slice copies_of(struct context *context);
/* Returns a JSON array of the copies of that kind, or an empty slice. */
struct slice copies_of_kind(struct slice inventory, const char *kind);
/* These return the entry of "nodes" with this name or id, and that member's entry of a list of copies, or an empty slice. */
struct slice copies_find_member(struct slice inventory, const char *node, bool is_running);
struct slice copies_find_copy(struct slice copies, struct slice member);
/* Returns the names of the data of that kind that is on the member, separated by commas. */
const char *copies_names_of_kind(struct context *context, struct slice inventory, struct slice member,
                                 const char *kind);
/* Names the data of which a failed member with this name or id has the last copy. holdings.h names its volumes. */
void warn_of_last_copies(struct context *context, struct slice inventory, const char *node);
/* Warns if a former member of this name had a replica of the store. Returns when `problems` lists that too. */
void warn_of_lost_replica(struct context *context, const char *node);

#endif
