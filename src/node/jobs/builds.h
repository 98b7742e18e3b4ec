/* The job controller's soft state about worker jobs (coordinator/state/jobs/job_builds.h). For the files of this part.
 *
 *   builds.c       scaling each build, its rollout and check, and its release
 *   build_tasks.c  the health of its tasks, and their stop */
#ifndef CLUSTERD_NODE_JOBS_BUILDS_H
#define CLUSTERD_NODE_JOBS_BUILDS_H

#include "base/table.h"
#include "coordinator/scaling.h"
#include "coordinator/state/jobs/job_builds.h"
#include "node/node_internal.h"

struct placing;

struct placing_builds {
	struct known_build *known;
	struct silent_task *silent;
	struct table preempted; /* allocations */
	msec review_at;
	uint64_t awaited;       /* the stamp of the last decision */
	bool may_release;       /* only instances keep some build */
	msec release_at;        /* they are not looked for before this */
	uint64_t release_index; /* the catalog had committed this index when they last were */
};

/* builds.c */
void worker_jobs_turn(struct node *node);
msec worker_jobs_deadline(const struct node *node);
void worker_jobs_effect(struct node *node, const struct effect *effect);
void worker_jobs_clear(struct placing *placing);

/* build_tasks.c */
/* Proposes changes of their health, and returns their load with the `backlog` of waiting calls. */
struct scaling_load build_tasks_review(struct node *node, const struct build *build, const struct job *child,
                                       uint64_t backlog, msec now);
bool build_task_must_finish(const struct node *node, const struct allocation *allocation); /* before its stop signal */
void build_task_ended(struct placing *placing, uint64_t allocation);
void build_tasks_clear(struct placing *placing);

#endif
