/* The leader's part in verdicts. It collects the facts about each job for coordinator/verdict.h, and records the result
 * when that changes. A job that is ready is judged again only when something happens to it or to a node. */
#ifndef CLUSTERD_NODE_JOBS_VERDICTS_H
#define CLUSTERD_NODE_JOBS_VERDICTS_H

#include "coordinator/verdict.h"

struct effect;
struct job;
struct node;
struct placing;

void verdicts_effect(struct node *node, const struct effect *effect);
void verdicts_turn(struct node *node);
msec verdicts_deadline(const struct node *node);
void verdicts_clear(struct placing *placing);

/* Proposes that a rollout fails at its deadline, with `what` and its cause as the reason. Returns the command's stamp. */
uint64_t verdicts_fail_late(struct node *node, const struct job *job, const char *what);

/* port_holders.c: appends who holds the job's fixed ports. Returns whether services of other projects will keep one on
 * every node that could run the job. */
bool ports_name_holders(const struct node *node, const struct job *job, struct buffer *out);

#endif
