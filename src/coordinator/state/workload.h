/* Keeps the two tables that the view `workload` needs. Like the index of calls, they are each server's own.
 *
 * call_share counts the calls of a queue for each token that started their instances. The token is not a trait of the queue
 * itself, because it must not change the order of the calls. task_request has what the tasks and steps of a definition ask
 * for and run, also for the view `job_program`. The catalog otherwise has only the definition's source.
 * The job of a step that computes its resources has a row of its own while it lives, with its negated id as the attempt. */
#ifndef CLUSTERD_COORDINATOR_STATE_WORKLOAD_H
#define CLUSTERD_COORDINATOR_STATE_WORKLOAD_H

#include "catalog/tables/call_queues.h"
#include "coordinator/state/instances/call_queues.h"

/* These convert the name of a token. An unknown one is NULL as a text, and SQL's NULL as a slice. */
static inline struct text *started_by_text(struct slice name)
{
	return name.size != 0 ? text_create(name) : NULL;
}

static inline struct slice started_by_slice(const struct text *name)
{
	return name != NULL ? text_slice(name) : (struct slice){NULL, 0};
}

void call_share_load(struct call_queue *queue, const struct catalog_call_share *row);
void call_share_join(struct call_queue *queue, const struct running *owner, msec now);
void call_share_leave(struct call_queue *queue, const struct running *owner);
void call_shares_release(struct call_queue *queue);

/* Both are part of a commit, and return the catalog's code. */
int workload_write_queue(struct machine *machine, struct call_queue *queue);
int workload_write_jobs(struct machine *machine); /* while the changed jobs are still dirty */

#endif
