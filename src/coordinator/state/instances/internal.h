/* The part of the state machine for instances of workflows. Private to the state machine.
 *   loading.c      instances between catalog and memory
 *   cache.c        which of them stay in memory; call_queues.c indexes the calls of all
 *   starts.c       starts, delays and queues
 *   signals.c      the keys and values of signals
 *   requests.c     signals with a reply, and traceparents; redelivery.c sends a signal on to the next instance
 *   reducer.c      steps of instances: results, timers, signals
 *   ending.c       how instances end: completion, failure, cancellation
 *   retry.c        how a failed instance continues
 *   scopes.c       what workflows with try, race and undo need in addition
 *   replay.c       the state of an instance from its checkpoint and its recorded results */
#ifndef CLUSTERD_COORDINATOR_STATE_INSTANCES_INTERNAL_H
#define CLUSTERD_COORDINATOR_STATE_INSTANCES_INTERNAL_H

#include "coordinator/state/instances/requests.h"
#include "coordinator/state/internal.h"

/* loading.c */
struct running *running_create(struct machine *machine, uint64_t id, const struct definition *workflow,
                               struct text *args);
void running_destroy(struct machine *machine, struct running *running);
struct call *call_create(struct machine *machine, struct running *running, uint32_t ref, enum instance_call_kind kind);
void call_dirty(struct machine *machine, struct call *call);
void running_dirty(struct machine *machine, struct running *running);
int running_flush(struct machine *machine, const struct running *running);
int machine_flush(struct machine *machine);       /* dirty calls and instances into the catalog */
int machine_flush_calls(struct machine *machine); /* the same without checkpoints, which memory can stand in for */
/* Writes the dirty calls of the instance, or of all if that is 0. They stay dirty and in memory, so a command may go on. */
int machine_write_calls(struct machine *machine, uint64_t instance);
int machine_flush_closed(struct machine *machine); /* those that are over; other calls stay dirty */
/* The limits that an instance starts with, and as text in its row, with whether it was renewed. */
struct instance_limits machine_limits(const struct machine *machine);
void limits_print(const struct instance_limits *limits, bool renewed, struct buffer *out);
bool limits_parse(struct slice text, struct instance_limits *ret_limits, bool *ret_renewed);

/* cache.c */
void cache_touch(struct machine *machine, struct running *running); /* it was used, or may not have to stay any more */
void cache_remove(struct machine *machine, struct running *running);
void cache_count_call(struct machine *machine, struct call *call); /* it has changed or closed */

/* replay.c */
int running_need_engine(struct machine *machine, struct running *running, struct error *error);
/* The engine of an instance, running or finished, as it was after `step` (0: after all recorded results). */
int replay_instance(struct machine *machine, uint64_t id, uint32_t step, struct instance **ret_engine,
                    struct error *error);
int checkpoint_write(struct machine *machine, uint64_t id, uint32_t step, const struct instance *engine,
                     struct buffer *out);
/* Directly after a step: takes a checkpoint if one is due, and goes on with the engine that it restores. The previous
 * engine, which the step refers to, is then the caller's to destroy. */
int running_checkpoint(struct machine *machine, struct running *running, struct instance **ret_previous);

/* scopes.c */
/* Stops the calls that a step names. Then posts what the next step can take right away, if anything. */
int scopes_follow_step(struct machine *machine, struct running *running, const struct instance_step *step,
                       bool *ret_posted);
/* Posts the oldest queued signal that is waited for. */
int scopes_take_signal(struct machine *machine, struct running *running, bool *ret_posted);
/* These close a call and tell the engine; they count for the next step. */
int scopes_drop_call(struct machine *machine, struct call *call);
void scopes_fail_call(struct call *call, const char *cause);
int scopes_cancel(struct machine *machine, struct running *running, struct error *error);
/* Sets the answer if the failed instance cannot be retried. */
int scopes_prepare_retry(struct machine *machine, const Log__Entry *command, uint32_t step, struct answer *ret_answer,
                         struct error *error);

/* starts.c; see also starts.h */
/* Applies the one or many starts of a command, within the scope of its token. */
int apply_starts(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error);
int apply_start(struct machine *machine, const Log__Entry *command, struct signal_source source,
                struct answer *ret_answer, struct error *error);

/* reducer.c */
/* Makes the first step of an instance. Returns the catalog's code. */
int running_begin(struct machine *machine, struct running *running);
/* The detail of a `start` or `call` event; valid until the next one. */
struct slice process_detail(struct machine *machine, struct slice name, uint32_t version);
/* Adds the `call` event. `process` is the definition that runs a call of a process. */
int history_call(struct machine *machine, uint64_t id, const struct instance_call *call,
                 const struct definition *process);
int apply_results(struct machine *machine, const Log__Entry *command, struct error *error);
int apply_assigned(struct machine *machine, const Log__Entry *command, struct error *error);
int apply_timers(struct machine *machine, struct error *error);
int apply_signal(struct machine *machine, const Log__Entry *command, struct signal_source source,
                 struct answer *ret_answer, struct error *error);
/* A call of a process is to be run: by who takes it, or by its job. */
int call_ready(struct machine *machine, struct call *call);
/* What has become of calls of an instance that runs; reduces, and ends it when that is due. */
int running_take(struct machine *machine, struct running *running, Log__Returned *const *returned, size_t count,
                 struct error *error);
/* A ready call begins to run, or a running one goes on as a later attempt. */
void call_start(struct machine *machine, struct call *call, uint64_t attempt, struct text *node);
void call_over(struct machine *machine, uint64_t instance, uint32_t ref, uint64_t attempt); /* EFFECT_CALL_CLOSED */
static inline bool call_has_job(const struct call *call)
{
	return call->kind == INSTANCE_CALL_PROCESS && call->process->settings.job != NULL;
}
/* The same, or its process has resources (jobs/step_jobs.h). */
static inline bool call_runs_as_job(const struct call *call)
{
	return call_has_job(call) ||
	       (call->kind == INSTANCE_CALL_PROCESS && process_is_scheduled(&call->process->settings));
}
#define SIGNALS_AT_ONCE 256 /* of those that came before their wait; in one command */
/* A signal that has come before its wait is taken from the catalog: it stands in ->result until signals_return_early, and sets `*early`.
 * When this command has taken many the call gets a timer instead. */
int signal_take_early(struct machine *machine, struct call *call, bool *early);
/* Gives the call a timer that is due now, which takes its signal. */
int signal_defer(struct machine *machine, struct call *call);
int signal_peek(struct machine *machine, struct call *call); /* sets ->queued_seq */
int signal_take(struct machine *machine, struct call *call, bool *early);
/* Of calls from `first` on. */
int signals_return_early(struct machine *machine, struct running *running, uint32_t first);
/* Puts a result in and closes the call; counts for the next step. */
int call_return(struct machine *machine, struct call *call, struct text *take_result, struct slice metadata);
/* Reduces after results were put in, opens what comes of it, ends the instance when it is done. */
int running_reduce(struct machine *machine, struct running *running, struct error *error);

/* ending.c */
/* The dispatcher is not to hand it out any more, should it wait for that. */
void call_withdraw(struct machine *machine, const struct call *call);
int call_cancel(struct machine *machine, struct call *call);
int call_failed(struct machine *machine, struct call *call, const Log__Returned *returned);
/* What has not started of it is cancelled, what runs is awaited. */
int running_begin_failing(struct machine *machine, struct running *running, enum failing why, struct text *take_error);
/* A failing instance ends when nothing of it runs any more. */
int running_end_if_quiet(struct machine *machine, struct running *running);
int running_finish(struct machine *machine, struct running *running, const char *state, const char *event,
                   struct text *take_result, struct text *take_error);
/* Answers a command for an instance that has finished or does not exist. */
int refuse_finished(struct machine *machine, uint64_t id, struct answer *ret_answer);
/* Shows that a cancelled instance has work left before it ends. */
int running_mark_cancelling(struct machine *machine, struct running *running, struct error *error);
int apply_cancel(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error);

/* retry.c */
int apply_retry(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error);
/* The same, for a parent that decides whether its child `stays` on its build. */
int instance_retry(struct machine *machine, const Log__Entry *command, bool stays, struct answer *ret_answer,
                   struct error *error);
/* Opens the failed calls of a retried instance again, and continues it. */
int running_resume_failed(struct machine *machine, struct running *running, struct error *error);
/* Opens a call again whose failure the engine had held. */
int call_reopen(struct machine *machine, struct running *running, uint32_t ref);
/* The number of a call's current attempt, for its history. */
uint32_t call_attempt_number(const struct machine *machine, const struct call *call);

#endif
