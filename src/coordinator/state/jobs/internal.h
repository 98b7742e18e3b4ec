/* The part of the state machine for jobs, their tasks and the nodes that run them. Private to the state machine.
 *   jobs.c         jobs: run, dispatched, stopped; how they end
 *   job_scale.c    `job scale`
 *   allocations.c  tasks placed at nodes, and what became of them
 *   node_use.c     nodes, and what is taken of them
 *   job_runs.c     runs of periodic jobs
 *   job_rows.c     jobs between catalog and memory
 *   job_calls.c    jobs that calls of instances begin, and what those return */
#ifndef CLUSTERD_COORDINATOR_STATE_JOBS_INTERNAL_H
#define CLUSTERD_COORDINATOR_STATE_JOBS_INTERNAL_H

#include "coordinator/state/internal.h"
#include "coordinator/state/jobs/job_internal.h"

/* jobs.c */
int apply_run_jobs(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
int apply_dispatch_job(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
int apply_stop_job(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
struct job *job_find(const struct machine *machine, uint64_t id);
/* What a job begins with. */
struct job_origin {
	struct slice key;  /* empty: none */
	struct slice args; /* accepted; empty: none */
	uint64_t parent;
	struct call_key call; /* instance 0: none */
	uint64_t attempt;
	enum stdout_form form;
	bool is_retry;
	const struct personal_job *personal; /* NULL: it is not a personal job */
};
int job_create(struct machine *machine, const struct definition *definition, const struct job_origin *origin,
               struct job **ret_job);
/* Starts a job with this version, or updates the one that has its name. */
int job_run(struct machine *machine, const struct definition *definition, struct job **ret_job);
/* Arguments of a job that is run without any: its parameters' defaults. */
int job_default_args(const struct definition *definition, struct buffer *out, struct error *error);
/* It ends; as JOB_FAILED with a reason, else as JOB_STOPPED. */
int job_stop(struct machine *machine, struct job *job, struct text *take_reason);
/* Ends it when nothing of it is left to do. The job may be out of the table afterwards, and is released by the commit. */
int job_end_if_done(struct machine *machine, struct job *job);
void job_changed(struct machine *machine, struct job *job);

/* job_scale.c */
int apply_scale_job(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);

/* job_calls.c */
/* A call of a process that a job runs is ready: its job begins, and it runs. */
int job_call_begin(struct machine *machine, struct call *call);
/* For a running call: its job is not placed during a pause, so its start_timeout restarts afterwards. */
int job_call_pause_changed(struct machine *machine, struct call *call);
/* The call is over, or its attempt is: its job ends, should it still run. */
int job_call_end(struct machine *machine, struct call *call);
int job_call_expired(struct machine *machine, struct call *call, struct error *error); /* its timer is due */
void job_link(struct machine *machine, struct job *job); /* it is the job of its call's current attempt */
void job_unlink(struct machine *machine, struct job *job);
void job_call_output(struct job *job, const Log__AllocationChange *change); /* its task has completed */
void job_call_placed(struct machine *machine, const struct allocation *allocation);
void job_call_begun(struct machine *machine, const struct job *job);
void job_call_finished(struct machine *machine, const struct job *job);
/* Tells calls what has become of their jobs; at the end of each command. */
int job_calls_settle(struct machine *machine, struct error *error);
void job_news_release(struct machine *machine);

/* job_runs.c */
int apply_job_due(struct machine *machine, const Log__Entry *command);
int job_run_begin(struct machine *machine, struct job *periodic, const struct definition *definition, struct slice args,
                  struct slice key, struct job **ret_run);
void job_run_link(struct job *periodic, struct job *run);
int job_run_ended(struct machine *machine,
                  struct job *run); /* it may have been the last one of a periodic job that ends */
int job_runs_stop(struct machine *machine, struct job *periodic);

/* allocations.c */
int job_reach_task(struct machine *machine, struct job *job,
                   uint32_t task); /* All earlier tasks that were never placed wait. */
int apply_place(struct machine *machine, const Log__Entry *command);
int apply_allocations(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
void apply_stop_allocations(struct machine *machine, const Log__Entry *command);
void allocation_stop(struct machine *machine,
                     struct allocation *allocation); /* it is told to end; nothing, when it has been */
struct allocation *allocation_find(const struct machine *machine, uint64_t id);

/* node_use.c */
void node_use_set(struct machine *machine, const struct catalog_node *row);
/* And its row; not one that is alive again, nor one whose tasks have not ended. */
int node_use_forget(struct machine *machine, uint64_t id);
struct node_use *node_use_find(const struct machine *machine, uint64_t id);
/* Takes what the allocation asks for; or gives it back. */
void node_use_take(struct node_use *use, struct allocation *allocation);
void node_use_give(struct allocation *allocation);
bool allocation_keeps_running(const struct allocation *allocation); /* as allocation_is_up, but healthy or not */
bool node_use_has_room(const struct node_use *use, const struct job_settings *settings, const uint16_t *ports);
/* The first free ids for a request. Returns false if the node has too few. */
bool node_use_choose_ids(const struct node_use *use, const struct resource_request *request,
                         struct resource_ids *ret_ids);
int node_use_set_resources(struct machine *machine, const Log__JobControl *control);
int apply_eligible(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
int apply_drain(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
void nodes_release(struct machine *machine);

/* job_rows.c */
int jobs_load(struct machine *machine, struct error *error);
int jobs_flush(struct machine *machine);
/* A service that has failed is a problem until its owner stops it. Other jobs are left alone. */
int job_stop_failed(struct machine *machine, uint64_t id);
void jobs_release(struct machine *machine);
struct job *job_add(struct machine *machine, uint64_t id, const struct definition *definition, uint64_t parent,
                    enum job_state state);
void job_dirty(struct machine *machine, struct job *job);
void allocation_dirty(struct machine *machine, struct allocation *allocation);
struct job_task *task_wait(struct job *job, uint32_t task); /* in memory; attempts and times are the caller's to set */
struct allocation *allocation_add(struct machine *machine, struct job *job, const struct definition *definition,
                                  struct node_use *use, uint64_t id);
bool job_has_name(const struct job *job); /* one of its name at a time */
extern const char *const stdout_form_names[];

#endif
