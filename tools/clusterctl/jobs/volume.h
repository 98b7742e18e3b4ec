/* What volume.c shares with `compose`. */
#ifndef CLUSTERCTL_JOBS_VOLUME_H
#define CLUSTERCTL_JOBS_VOLUME_H

#include "command.h"

/* The id of the node that the client is connected to, or 0 with a message in the context. */
uint64_t volume_own_node(struct context *context);
/* Prints how to remove the directories that live nodes still have of a deleted volume, or of all of the job's
 * volumes if `name` is NULL. */
int volume_name_copies(struct context *context, const char *job, const char *name);
/* Prints which files a node's response says are set aside from a shared volume, and how to get them back. */
void volume_name_displaced(struct slice response, const char *volume);
int run_volume_put_back(struct context *context, const struct arguments *arguments);
int run_volume_move(struct context *context, const struct arguments *arguments);
int run_volume_create(struct context *context, const struct arguments *arguments);

#endif
