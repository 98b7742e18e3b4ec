/* What the other files of the state machine call for a workflow that is a function in a worker. Functions without a
 * `struct error` return the catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_CODE_HOOKS_H
#define CLUSTERD_COORDINATOR_STATE_CODE_HOOKS_H

#include "coordinator/state/functions/code.h"

/* How the failed attempts of a call are retried. */
struct retry_policy {
	uint32_t retries;
	msec backoff;
	msec backoff_max;
	bool jitter;
};

static inline bool runs_code(const struct running *running)
{
	return running->workflow->duties != NULL;
}

/* code_state.c */
int code_load(struct machine *machine, struct running *running, struct error *error); /* after its open calls */
int code_flush(struct machine *machine);
void code_release(struct running *running);

/* code_first.c */
int code_begin(struct machine *machine, struct running *running);
/* Asks a worker whether the function accepts its arguments. If so, flow_accepted gets an instance that has not begun. */
int code_probe(struct machine *machine, struct running *running);

/* code_activations.c */
/* Sends an activation if one is due. Call it after outcomes have been recorded. */
int code_continue(struct machine *machine, struct running *running);
int code_take_answer(struct machine *machine, struct call *activation, const Log__Returned *returned,
                     struct error *error);
int code_fire(struct machine *machine, struct call *call, msec due); /* one of its timers, which has been deleted */
int code_cancel(struct machine *machine, struct running *running, struct error *error);
/* The leader holds back the first activation, or the runs that have not begun, and no worker was given them. */
int code_cancel_unseen(struct machine *machine, struct running *running);
void code_unpaused(struct machine *machine, struct running *running);
/* For a run in backoff whose worker has not reported the end of its attempt. */
int code_attempt_lost(struct machine *machine, struct call *run);
void code_note_unreadable(struct machine *machine, const struct call *call, bool is_unreadable); /* after an attempt */

/* code_task.c */
/* Takes the verdict on the arguments from the end of a running attempt. If the task has got earlier arguments in place of
 * rejected ones, this sets `ret_again`, and the caller must record the failure and then call task_call_again. */
int task_take_verdict(struct machine *machine, struct call *call, Log__Returned *returned, bool *ret_again);
int task_call_again(struct machine *machine, struct call *call);

/* code_operations.c */
/* Restores the name of an open call, and the definition of a run. */
void code_call_loaded(struct call *call, const struct catalog_call *row);
struct retry_policy call_retry_policy(const struct call *call); /* of any call of a process */

/* code_messages.c */
int code_signal_arrived(struct machine *machine, struct call *wait, struct slice name, struct slice key,
                        struct slice value);
/* A signal without a key has been queued, because no open wait has its name. */
int code_signal_unmatched(struct machine *machine, struct running *running);
/* Sets a refusal if the value does not fit the type of the wait that would get it. */
int code_check_signal(struct machine *machine, const struct call *wait, struct slice value, struct answer *ret_answer);

/* code_journal.c: these two close a call and add its outcome to the journal. */
int code_call_returned(struct machine *machine, struct call *call, struct text *take_result, struct slice metadata);
int code_call_failed(struct machine *machine, struct call *call, const char *cause, struct slice message,
                     struct slice metadata);

/* code_children.c */
/* For an instance of any kind that is about to finish: tells its parents, cancels its children, and settles its
 * requests. */
int code_finishing(struct machine *machine, struct running *running, const struct effect *finished, bool terminated);
/* At the end of each command. It includes job_calls_settle, since each may give the other more to do. */
int code_settle(struct machine *machine, struct error *error);
void code_news_release(struct machine *machine);

/* code_retry.c */
/* Ends the delay of a blocked instance. Sets `ret_done` if it was one. */
int code_retry_blocked(struct machine *machine, uint64_t id, bool force, bool *ret_done, struct error *error);
/* Sets the answer if the failed instance cannot be retried. */
int code_prepare_retry(struct machine *machine, uint64_t id, bool force, struct answer *ret_answer,
                       struct error *error);
/* Sets the answer if a retry would repeat the work of a child that the failure has cancelled. */
int code_check_children(struct machine *machine, uint64_t id, struct answer *ret_answer);
/* For a forced retry: takes the operations that have handled the failure out of the journal. */
int code_supersede_handlers(struct machine *machine, uint64_t id);
int code_resume(struct machine *machine, struct running *running, struct error *error);

#endif
