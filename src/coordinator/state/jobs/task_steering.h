/* `job requeue` and `job stop --task`, which act on the tasks of a batch job and leave the job active. The reason with
 * which an allocation is stopped is stored in its row, and decides what becomes of its task when it has ended. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOBS_TASK_STEERING_H
#define CLUSTERD_COORDINATOR_STATE_JOBS_TASK_STEERING_H

#include "coordinator/state/jobs/jobs.h"

#define STOPPED_TO_REQUEUE "it was requeued"
#define STOPPED_ALONE "this task was stopped"

/* Applies JOB_ACTION_REQUEUE, JOB_ACTION_REQUEUE_TASK or JOB_ACTION_STOP_TASK. Fails only if the catalog does. */
int tasks_steer(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer);
/* Whether the allocation was stopped with this reason, which is one of the two above. */
bool allocation_is_steered(const struct machine *machine, const struct allocation *allocation, const char *reason);

#endif
