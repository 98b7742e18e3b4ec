/* The leader's part in backups. A run itself is a task on some node; see backup. */
#ifndef CLUSTERD_NODE_BACKUPS_BACKUPS_H
#define CLUSTERD_NODE_BACKUPS_BACKUPS_H

struct node;
struct problem_list;

/* Adds a damaged repository, and the volumes that get no reliable copy. A volume that a run could not save needs no rule,
 * because it fails that run. */
int backups_find_problems(struct node *node, struct problem_list *list);
/* Adds that the cluster has data outside its catalog, but no complete backup. Call it after jobs_find_problems. */
int backups_find_missing(struct node *node, struct problem_list *list);

#endif
