/* The stored verdict on each active job. The leader decides it (coordinator/verdict.h). A command that changes what a job
 * should be resets it in the same entry, so a client never takes an earlier verdict for the outcome of its command.
 * These functions do nothing before state machine version 8, or for a job that has no rollouts. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOB_VERDICTS_H
#define CLUSTERD_COORDINATOR_STATE_JOB_VERDICTS_H

#include "coordinator/state/jobs/jobs.h"

bool job_has_verdict(const struct machine *machine, const struct job *job);
/* Appends the names of the job's secrets that have changed after this time, with commas. */
int job_new_secrets(const struct machine *machine, const struct job *job, msec time, struct buffer *out);
/* Whether a restart for a changed secret has failed. */
bool job_secret_has_failed(const struct job *job);

/* The rest is for the state machine itself. */
int verdicts_load(struct machine *machine);
/* Call it before a rollout starts, to note which secrets the running tasks lack. */
int verdict_note_secrets(struct machine *machine, struct job *job);
/* These record how long each version of a project's service needed to become healthy, since state machine version 9.
 * Call the first when a task passes its check, and the second before an update. `heir` is the new version if that keeps
 * the tasks, or else NULL. */
int verdict_note_healthy(struct machine *machine, const struct allocation *allocation);
int verdict_keep_startup(struct machine *machine, const struct job *job, const struct definition *heir);
int verdict_reset(struct machine *machine, struct job *job);
int verdict_record(struct machine *machine, const Log__Entry *command);
int verdict_forget(struct machine *machine, const struct job *job);

#endif
