/* A batch job as an array of independent tasks: `max_failures` lets it go on when it gives up some, and it records
 * which did not complete, for job_retry.h. The functions that return an int fail only if the catalog does. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOB_ARRAYS_H
#define CLUSTERD_COORDINATOR_STATE_JOB_ARRAYS_H

#include "coordinator/state/jobs/jobs.h"

bool job_is_array(const struct machine *machine, const struct job *job);
/* The task of an allocation that has ended gets no further attempt. That stops any job without `max_failures`. */
int job_give_up_task(struct machine *machine, struct job *job, uint32_t task, struct text *take_reason);
/* Stops a batch job as failed, with a reason that lists the tasks that have failed. If none has, it ends as stopped. */
int job_fail_with_tasks(struct machine *machine, struct job *job);
/* Call it when a job begins to stop, while it still has its waiting tasks. */
int job_record_incomplete(struct machine *machine, const struct job *job);
/* A task may still complete while its job stops. */
int job_note_completed(struct machine *machine, const struct allocation *ended);
/* The task was stopped alone, and gets no further attempt unless the job is retried. */
int job_note_stopped_task(struct machine *machine, const struct job *job, uint32_t task);
int job_pause_batch(struct machine *machine, struct job *job, bool paused);
/* Whether the job to pause or resume is a batch job. job_steer applies those actions, and priorities. */
bool job_pauses_as_batch(struct machine *machine, const Log__JobControl *control);
int job_steer(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer);

#endif
