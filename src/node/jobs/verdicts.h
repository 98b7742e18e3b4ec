/* The leader's part in verdicts. It collects the facts about each job for coordinator/verdict.h, proposes the next step
 * of its rollout, and records its verdict when that changes. The rest of the leader asks here about tasks and rollouts.
 * A job that is ready is judged again only when something happens to it or to a node. */
#ifndef CLUSTERD_NODE_JOBS_VERDICTS_H
#define CLUSTERD_NODE_JOBS_VERDICTS_H

#include "coordinator/verdict.h"

struct allocation;
struct effect;
struct job;
struct job_facts;
struct node;

void verdicts_effect(struct node *node, const struct effect *effect);

/* Judges the job now. Returns the stamp of the step that it has proposed, or 0. `ret_is_open` may be NULL. */
uint64_t verdicts_advance(struct node *node, const struct job *job, const struct rollout_progress *progress,
                          bool *ret_is_open);
void verdicts_describe(const struct node *node, const struct job *job, struct job_facts *facts); /* for its problems */
/* Whether the crashes of the job repeat: 1, 0 or an ERR_ code. The arguments are those of catalog_crashes. */
int verdicts_find_crashes(const struct node *node, const struct job *job, msec *ret_times, struct buffer *last);

enum task_health {
	HEALTH_DOWN,    /* It does not exist or run, is to stop, or its node has failed. */
	HEALTH_UNKNOWN, /* Its check has not passed, and no reachable node says that it fails. */
	HEALTH_FAILING,
	HEALTH_UNCONFIRMED, /* It is healthy in the catalog, but its node is out of contact, or a change of it is proposed. */
	HEALTH_GOOD,
};
enum task_health task_health(const struct node *node, const struct allocation *one);

/* port_holders.c: appends who holds the job's fixed ports. Returns whether services of other projects will keep one on
 * every node that could run the job. */
bool ports_name_holders(const struct node *node, const struct job *job, struct buffer *out);
bool job_is_reverting(const struct job *job); /* automatically, or because a user has asked */

#endif
