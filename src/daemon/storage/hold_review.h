/* Ends the holds on the directories of finished tasks and steps (executor/tasks/retention.h). An agent has no catalog, so
 * every node asks the cluster whether their jobs and instances still exist. A hold ends only with a consistent answer.
 * The review also measures the results of submitted jobs, and reports a fault when they take a tenth of the disk. */
#ifndef CLUSTERD_DAEMON_STORAGE_HOLD_REVIEW_H
#define CLUSTERD_DAEMON_STORAGE_HOLD_REVIEW_H

#include "executor/tasks/retention.h"
#include "net/loop.h"
#include "node/node.h"

#define HOLD_REVIEW_CONNECTION (NODE_HOST_CONNECTION + 161) /* its queries come from this connection id */

struct hold_review;

/* The files and output of submitted jobs on this node. */
struct kept_results {
	uint64_t bytes;
	uint64_t largest_job, largest_bytes;
};

struct hold_review *hold_review_create(struct loop *loop, struct node *node, const char *data_directory,
                                       struct retention *of_tasks, struct retention *of_steps);
void hold_review_destroy(struct hold_review *review); /* NULL is fine */
/* A response on HOLD_REVIEW_CONNECTION. `review` may be NULL. */
void hold_review_answered(struct hold_review *review, uint32_t stream, const Clusterd__Wire__Response *response,
                          struct slice payload);
/* Begins the next review soon, because results were deleted. */
void hold_review_hurry(struct hold_review *review);
struct kept_results hold_review_results(const struct hold_review *review); /* as of the last review */

#endif
