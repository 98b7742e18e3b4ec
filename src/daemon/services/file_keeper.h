/* Tells a server's store which files its catalog refers to. The store keeps these, fetches those that it lacks, and
 * deletes the others after a grace period. The catalog is searched periodically on a thread. */
#ifndef CLUSTERD_DAEMON_SERVICES_FILE_KEEPER_H
#define CLUSTERD_DAEMON_SERVICES_FILE_KEEPER_H

#include "executor/programs/programs.h"
#include "node/node.h"

struct file_keeper;

/* `node` and `programs` must outlive it. `grace` is how long the store keeps an unused file. An agent has no
 * `catalog_path`, and its keeper only hands files over. */
int file_keeper_create(struct loop *loop, struct node *node, struct programs *programs, const char *catalog_path,
                       msec grace, struct file_keeper **ret_keeper, struct error *error);
struct file_handover file_keeper_hand_over(struct file_keeper *keeper, bool begin); /* see struct node_host */
/* The hash of a file that this server keeps lacking, and that fewer than a majority of the voters have; or "". */
const char *file_keeper_scarce_file(struct file_keeper *keeper);
void file_keeper_destroy(struct file_keeper *keeper); /* NULL is fine */

#endif
