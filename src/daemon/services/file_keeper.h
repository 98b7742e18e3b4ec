/* Searches a server's catalog for the files that it refers to, on a thread, whenever the replicator asks for that. */
#ifndef CLUSTERD_DAEMON_SERVICES_FILE_KEEPER_H
#define CLUSTERD_DAEMON_SERVICES_FILE_KEEPER_H

#include "executor/programs/programs.h"
#include "node/node.h"

struct file_keeper;

/* `node` and `programs` must outlive it. `grace` is how long the store keeps an unused file. */
int file_keeper_create(struct loop *loop, struct node *node, struct programs *programs, const char *catalog_path,
                       msec grace, struct file_keeper **ret_keeper, struct error *error);
void file_keeper_turn(struct file_keeper *keeper);    /* after each turn of the node; NULL is fine */
void file_keeper_destroy(struct file_keeper *keeper); /* NULL is fine */

#endif
