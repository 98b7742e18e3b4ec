/* Functions that the job files of the state machine share for rollouts, endpoints and scheduled workflows. Private to
 * this directory. Those that return an int fail only if the catalog does. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOB_INTERNAL_H
#define CLUSTERD_COORDINATOR_STATE_JOB_INTERNAL_H

#include "coordinator/state/jobs/job_builds_internal.h"

/* jobs.c */
struct job *job_named(const struct machine *machine, struct slice name);
int job_resize(struct machine *machine, struct job *job, uint32_t count);
/* Makes `definition` the job's version. Tasks that it does not change keep running. */
int job_set_version(struct machine *machine, struct job *job, const struct definition *definition);
int job_finish(struct machine *machine, struct job *job, enum job_state state);
/* Users change a worker job, and not the jobs of its builds. Returns true if it has set the answer. */
bool job_refuse_if_build(const struct job *job, struct answer *ret_answer);
/* The unfinished job with this id. If it returns NULL, the answer is an error, unless the job has ended and
 * `may_be_over` is set. */
struct job *job_asked(struct machine *machine, uint64_t id, bool may_be_over, struct answer *ret_answer);

/* allocations.c */
/* Describes how an allocation ended: its error, signal or exit code. */
void allocation_print_exit(const struct allocation *ended, struct buffer *out);

/* job_control.c */
int apply_job_control(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);

/* job_prune.c */
int job_prune(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer);

/* job_rows.c */
/* The position of `name` among the first `count` names, or -1. */
int job_name_index(const char *const *names, int count, struct slice name);

/* job_ports.c */
int job_ports_record(struct machine *machine, const struct job *job, const struct definition *definition);
int job_ports_record_all(struct machine *machine); /* when the cluster reaches version 3 */
bool job_has_endpoints(const struct job *job, const struct definition *definition);

/* job_rollouts.c */
int rollouts_load(struct machine *machine);
int rollout_start(struct machine *machine, struct job *job);
int rollout_restart_tasks(struct machine *machine, struct job *child); /* the child job of a build */
int rollout_update(struct machine *machine, struct job *job, const struct definition *definition);
/* Notes that the build of a worker job may not have its names. The rollout fails for this reason when a task exits, or at
 * its deadline. A job that is not running yet then fails, too. */
int rollout_refuse_build(struct machine *machine, struct job *job, struct slice reason);
bool rollout_is_refused(const struct job *job); /* Only then does a running rollout have a reason. */
int rollout_forget_refusal(struct machine *machine, struct job *job);
/* Fails the rollout if it started this allocation. */
int rollout_allocation_failed(struct machine *machine, const struct allocation *ended, const char *node);
/* Whether the allocation belongs to a version that was given up, so that its failure does not count against the job. */
bool rollout_abandoned(const struct allocation *allocation);
int apply_rollout(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);

/* job_start.c */
int job_save_for_start(struct machine *machine, const struct job *job); /* when it begins to stop */
int job_start(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer);
struct catalog_job_run;
/* The job that the command names. Leaves `last` empty if it has never run, or has expired. */
int job_read_last(struct machine *machine, const Log__JobControl *control, struct catalog_job_run *last,
                  struct error *refusal);
/* Sets `refusal` if this version can no longer run. */
int job_check_start(struct machine *machine, const struct definition *definition, const struct catalog_job_run *last,
                    struct error *refusal);
void job_answer_start(const struct job *job, const char *change, struct slice warnings, struct answer *ret_answer);

/* job_volumes.c */
/* Binds the task's volumes to the node. `ret_bound` is false if they are elsewhere or in use. */
int volumes_bind(struct machine *machine, const struct definition *definition, uint32_t task,
                 const struct node_use *use, bool *ret_bound);
int volumes_used(struct machine *machine, const struct allocation *allocation); /* its command has run */
/* Call it before the node's row changes. If the node has a new name, its volumes are bound to that. */
int volumes_follow_name(struct machine *machine, uint64_t node, struct slice name);
int volumes_stamp(struct machine *machine, const Log__JobControl *control);
int volume_control(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer);
struct catalog_volume;
void volume_wake_jobs(struct machine *machine, const struct catalog_volume *volume);
/* Binds a volume that no task has to the node `to`. Without a stamp, it has not been created. */
int volume_switch(struct machine *machine, const struct catalog_volume *volume, const char *from, struct slice to,
                  struct slice stamp);

/* volume_moves.c */
int volume_move_control(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer);

/* job_schedules.c */
int schedules_load(struct machine *machine);
int schedule_due(struct machine *machine, struct job *job, const Log__Entry *command);
/* Call it before `definition` becomes the job's version. The next time stays, unless the schedule itself changes. */
int schedule_update(struct machine *machine, struct job *job, const struct definition *definition);
int schedule_control(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer);
/* The retry of an instance that a schedule has started is a new run. If it would overlap another, the run is pending
 * and sets `ret_waits`; before FEATURE_ORDERED_RETRIES it is refused. */
int schedule_check_retry(struct machine *machine, uint64_t instance, struct answer *ret_answer);
int schedule_adopt_retry(struct machine *machine, uint64_t instance, struct slice args, bool *ret_waits);
/* Lets the oldest pending run begin if it is its turn. */
int schedule_resume_next(struct machine *machine, struct job *job);

/* declared_schedules.c */
/* Starts, updates or stops the schedules of the workflows whose newest versions the registration has. */
int declared_schedules_follow(struct machine *machine, const struct registration *registration,
                              struct buffer *warnings);

/* job_runs.c */
/* Starts a run of the job's current version for a scheduled time. */
int job_run_for(struct machine *machine, struct job *periodic, msec due, struct job **ret_run);
/* Ends the periodic run that started this instance, if there is one. `error` may be NULL. */
int job_workflow_finished(struct machine *machine, uint64_t instance, const char *state, struct text *error);

/* job_calls.c */
void job_workflow_cancel(struct machine *machine, const struct job *run); /* at the end of the command */

#endif
