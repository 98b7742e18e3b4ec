/* The leader's part in templates. Private to node/jobs. */
#ifndef CLUSTERD_NODE_JOBS_TEMPLATES_H
#define CLUSTERD_NODE_JOBS_TEMPLATES_H

#include "coordinator/assignment.h"
#include "node/jobs/jobs.h"

/* template_render.c */
/* A hash of the endpoints, keys and secrets that the templates of a version read. */
uint64_t templates_hash_inputs(const struct node *node, const struct definition *definition);
/* Whether the templates cannot be rendered for a new task. Appends the reason to `why`, unless that is NULL. */
bool templates_fail(const struct node *node, const struct job *job, struct buffer *why);
void templates_pack(const struct node *node, const struct allocation *allocation, Clusterd__Wire__TaskOrder *order,
                    struct arena *arena);
/* Returns NULL if the order has none. */

/* template_watch.c */
void templates_watch(struct node *node, const struct job *job); /* does nothing for a job without templates */
void templates_ordered(struct node *node, const struct job *job);
void templates_outdated(struct node *node, const struct allocation *allocation); /* as its node has reported */
/* A rollout cannot restart a job whose update is paused or has failed, so updates.c replaces each task that needs it. */
bool templates_need_restart(const struct placing *placing, const struct allocation *allocation);
void templates_note_restart(struct placing *placing, const struct allocation *old);
/* Whether the job's waiting task was stopped for that reason, and had the new version. */
bool templates_restart_new_version(const struct placing *placing, const struct job *job);

#endif
