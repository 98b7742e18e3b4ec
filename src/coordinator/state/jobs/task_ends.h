/* Two ways in which tasks end without `job stop`: an `attached` job ends with the lease of its client, and a task of a
 * service with `end_alone` stays ended. Such a task has no allocation and does not wait for one. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOBS_TASK_ENDS_H
#define CLUSTERD_COORDINATOR_STATE_JOBS_TASK_ENDS_H

#include "coordinator/state/jobs/jobs.h"

/* Stops the `attached` jobs that depend on this key. */
int jobs_key_removed(struct machine *machine, struct slice key);
/* The job ends with its last task, as failed if that has a reason. */
int task_end_alone(struct machine *machine, struct job *job, struct text *take_reason);
bool job_has_ended_tasks(const struct machine *machine, const struct job *job);
/* Makes them wait for a node again. The leader learns of that from a change of the job's rollout, so outside the start of
 * one, use the second function (job_rollouts.c). */
int tasks_revive(struct machine *machine, struct job *job);
int rollout_revive_tasks(struct machine *machine, struct job *job);

#endif
