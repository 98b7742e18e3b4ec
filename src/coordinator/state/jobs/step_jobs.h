/* Runs the calls of processes with resources as jobs (workflow/jobs/step_job.h). Private to the state machine.
 *
 * Such a call waits in its queue like any other, so a backlog costs no job. The leader admits a few calls of each queue
 * (node/calls/admissions.h), and each gets a job. The call stays ready until that job is placed, which is recorded like the
 * assignment of another step. Until then nothing of it runs, so a pause or a cancellation simply withdraws the job.
 *
 * If the task is lost or stopped by the cluster, the job places it again, as the call's next attempt. A failure ends the
 * job, and the process's retries apply. The functions that return an int fail only if the catalog does. */
#ifndef CLUSTERD_COORDINATOR_STATE_STEP_JOBS_H
#define CLUSTERD_COORDINATOR_STATE_STEP_JOBS_H

#include "coordinator/state/jobs/jobs.h"

/* Applies a COMMAND_ASSIGNED that names no node. */
int apply_admissions(struct machine *machine, const Log__Entry *command, struct error *error);
/* Ends the job of a ready call, if it has one. */
int step_job_withdraw(struct machine *machine, struct call *call);
/* The same, and has the leader offer the call again. */
int step_job_requeue(struct machine *machine, struct call *call);

/* For allocations.c, whatever the job is. */
void step_job_task_ended(const struct allocation *ended, const Log__AllocationChange *change);
/* Keeps the text of a task that has returned a value for the call's result, if the job ends in this command. */
void job_call_notes(struct machine *machine, const struct job *job, struct slice lines);

/* For job_calls.c, at the end of a command. `node` may be NULL. */
int step_job_assign(struct machine *machine, struct call *call, uint64_t attempt, struct text *node);
/* `first` is the attempt with which the job began. */
int step_job_return(struct machine *machine, struct call *call, uint64_t first, Log__Returned returned,
                    struct error *error);

/* Replaces the definition of a process by that for the job `id` of one attempt. If the process is a person's, or computes
 * its resources or its timeout, that job owns the definition, which is released with it and freed by the next sweep. */
int step_job_definition(struct machine *machine, uint64_t id, struct slice args, uint64_t attempt,
                        const struct definition **definition);
bool step_job_is_computed(const struct job *job);
void step_job_release(struct machine *machine, const struct job *job);
void step_jobs_sweep(struct machine *machine);

#endif
