/* The state machine's part of workflows that are functions in a worker. Private to the files code_*.c.
 *
 * An operation of the function is an ordinary row of pi_call, and the journal is the instance's history: the events that
 * open and close those rows, in their order. Each value is therefore stored once, and no server runs user code.
 *
 * An activation is a call to a worker that has no row. It tells the function of the outcomes up to a position in the
 * history, and its result is a list of commands. The little state beyond the rows is the instance's checkpoint. Like an
 * open call it is written only when the catalog commits, so a short instance never has one.
 *
 *   code_state.c        that state, between memory and the catalog
 *   code_activations.c  sending activations and applying their answers
 *   code_first.c        the first activation, and the verdict on the arguments
 *   code_operations.c   runs, calls, sleeps and signal waits
 *   code_messages.c     the order of signals, timers and the cancellation
 *   code_events.c       waits for events
 *   code_holds.c        steps that wait until the function has handled an event or its cancellation
 *   code_batches.c      waits that take several signals
 *   code_waits.c        signals of the wrong type, and those that a wait gives back
 *   code_children.c     operations on other instances
 *   code_sends.c        signals and requests to other instances
 *   code_scope.c        what the function of a scoped worker may reach
 *   code_journal.c      recording outcomes, and reading them back
 *   code_retry.c        retrying a failed instance
 *   code_task.c         plain tasks, which have no function */
#ifndef CLUSTERD_COORDINATOR_STATE_CODE_INTERNAL_H
#define CLUSTERD_COORDINATOR_STATE_CODE_INTERNAL_H

#include "coordinator/state/functions/code_hooks.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/instances/types.h"
#include "workflow/code/answer.h"

#define JOURNAL_OPERATIONS_MAX 100000
#define JOURNAL_OPERATIONS_WARNING 80000
#define PUBLISHED_NAMES_MAX 1000
#define MANY_CALLS 1000   /* an instance with more open calls stays in memory */
#define FIRST_START_SEQ 1 /* the position of the first journal's start: before every event but the first */
#define NO_SUCH_KEY "there is no workflow with the key \"%.*s\""

enum cancel_state { CANCEL_NONE, CANCEL_PENDING, CANCEL_RAISED };

/* No step begins unless this is HOLD_NONE. */
enum event_hold {
	HOLD_NONE,
	HOLD_EVENT_DUE,  /* An event is on its way to an open wait. */
	HOLD_EVENT_NEXT, /* The only such event is the function's next outcome, so its activation may begin runs. */
};

/* The numbers in a checkpoint, in this order. Append new ones. */
struct code_numbers {
	uint64_t first_ref, next_ref;
	uint64_t start_seq, start_ms;
	uint64_t answered; /* the function's commands for the outcomes up to here are recorded */
	uint64_t until;    /* the last outcome of the open or the previous activation */
	uint64_t latest;   /* the last outcome */
	uint64_t activations;
	uint64_t worker; /* that answered last */
	uint64_t cancel; /* enum cancel_state */
	uint64_t published;
	uint64_t failures;             /* attempts of the open activation that got nowhere */
	uint64_t losses;               /* the last of those, as far as they were lost or stalled */
	uint64_t settled, compensated; /* of a failed instance; see the command `fail` */
	/* The open activation, as of the checkpoint. */
	uint64_t is_open, attempt, due_ms;
	/* If an exception has failed the instance, its error is "TYPE: MESSAGE\nTRACEBACK". These tell the parts. */
	uint64_t type_size, summary_size;
	/* The numbers from here on came with version 5. A checkpoint leaves them out while they are 0. */
	uint64_t last_message;  /* the last outcome that is a signal or the cancellation */
	uint64_t cancel_seq;    /* of the request while it is pending, and then of the outcome */
	uint64_t retried;       /* how often a retry has revived the instance */
	uint64_t seed_instance; /* of a fork with results: the instance whose random values it replays */
	uint64_t forced_seq;    /* the signals that were queued up to here do not keep it on its build */
	uint64_t moved_seq;     /* of its last move to another build */
	uint64_t held;          /* it has been paused since it began, so no worker has seen it */
	uint64_t unreadable;    /* version 6: the first call whose last attempt could not decode a value */
	uint64_t dropped;       /* Counts the signals that it has dropped. Version 11 wrote at most 1. */
	uint64_t accepted_seq;  /* A forced retry has accepted other arguments for the operations up to here. */
	uint64_t is_beside;     /* A retry has revived it although a successor has its key. */
	uint64_t event_hold;    /* This is an enum event_hold. */
	uint64_t loss_seq;      /* A move was forced here, so it may drop recorded fields. A retry does not set it. */
};

struct code_state {
	struct running *owner;
	struct code_numbers is;
	char token[ANSWER_TOKEN_MAX + 1];
	struct text *obstacle; /* "REASON: MESSAGE" of the last attempt that got nowhere, or NULL */
	struct call *activation;
	struct text *exception; /* of a failed instance: an object with the JSON members of `fail`, or NULL */

	/* While an answer is applied: the current command, and the first that may be a run without its outcome. */
	const struct code_command *applying, *unrecorded;

	/* Not replicated: a lost attempt of an activation may have begun the runs with lower references. */
	uint64_t maybe_begun_below;

	bool may_hold_messages; /* false: no open call has a queued signal or a fired timer */

	/* Not replicated: the entries of the outcomes after `answered`, which spare the worker a read of the journal. */
	struct buffer inbox;
	size_t inbox_sent; /* the bytes up to `until` */
	bool inbox_whole;

	bool saved; /* the catalog has a checkpoint */
	bool dirty;
	LIST_ENTRY(code_state) dirty_link;
};

static inline int code_catalog_error(const struct machine *machine, int code, struct error *error)
{
	return code == 0 ? 0 : error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog));
}

/* code_state.c */
struct code_state *code_create(struct running *running);
void code_dirty(struct machine *machine, struct code_state *state);
/* From memory or the checkpoint. Returns 1, 0 if the instance has neither, or an ERR_. */
int code_read_numbers(struct machine *machine, uint64_t id, struct code_numbers *ret_numbers);
/* Appends the `exception` of a failed instance, if it has one. */
int code_read_exception(struct machine *machine, uint64_t id, struct buffer *out);
/* Writes or deletes the checkpoint of an instance that finishes. */
int code_save_finished(struct machine *machine, struct code_state *state, bool failed);

/* code_activations.c */
/* Creates the call of the activation, with the input that the state describes. */
struct call *activation_create(struct machine *machine, struct code_state *state);
int activation_offer(struct machine *machine, struct call *activation);
int activation_close(struct machine *machine, struct code_state *state);
msec delay_after(uint64_t failures); /* of an attempt that got nowhere, after this many before it */
int code_fail(struct machine *machine, struct running *running, const struct code_command *command);
/* Begins a function whose first activation has the number after `activations`. */
int code_begin_after(struct machine *machine, struct running *running, uint64_t activations);
int code_apply_answer(struct machine *machine, struct code_state *state, const struct code_answer *answer,
                      struct slice metadata, struct error *error);

/* code_first.c */
bool code_is_probed(const struct running *running);
int code_apply_first_answer(struct machine *machine, struct running *running, const struct code_answer *answer,
                            struct slice metadata, struct error *error);

/* code_retry.c */
/* If a cancellation is pending behind a signal at which the function is blocked, drops that signal and continues. */
int code_drop_signal(struct machine *machine, struct code_state *state, struct error *error);
/* Ends an instance that runs beside its successor, in place of a restart with these arguments. */
int code_end_round(struct machine *machine, struct running *running, struct slice args);

/* code_task.c */
int task_continue(struct machine *machine, struct running *running);

/* code_operations.c */
/* Creates the call of an operation, and adds it to the journal. */
int operation_open(struct machine *machine, struct running *running, const struct code_command *command,
                   struct call **ret_call);
struct call *operation_create(struct machine *machine, struct running *running, uint32_t ref, enum code_op op,
                              struct slice name);
/* Carries out an operation whose call exists. */
int operation_begin(struct machine *machine, struct call *call, const struct code_command *command,
                    struct error *error);
int operation_cancel(struct machine *machine, struct running *running, uint32_t ref);
int operation_set_timer(struct machine *machine, struct call *call, msec due);
/* That of the command, or else that of the instance. */
struct slice operation_traceparent(struct machine *machine, const struct call *call,
                                   const struct code_command *command);
int operation_refuse(struct machine *machine, struct call *call, const struct error *why);
/* Appends the arguments as the newest version that accepts them has them, and returns that version, or NULL. */
const struct definition *operation_resolve(struct machine *machine, const struct code_command *command,
                                           enum definition_kind kind, struct buffer *out, struct error *why);
int value_check_size(const struct machine *machine, const char *what, struct slice value, struct error *why);
/* A copy of a closed call's row, in the arena. Its `ref` is 0 if there is none. */
/* Appends the JSON array of that name in the command that failed the instance. */
int code_read_refs(struct machine *machine, uint64_t id, const char *name, struct buffer *out);
int operation_read(struct machine *machine, struct arena *arena, uint64_t instance, uint32_t ref,
                   struct catalog_call *ret_row);
enum code_op operation_of_kind(struct slice kind);

int operation_record_cancelled(struct machine *machine, struct call *call);

/* code_waits.c. Both do nothing unless the closed call is a wait that has taken a signal, which they queue again. */
/* The journal loses the outcome, which the function must not have seen. */
int wait_give_back(struct machine *machine, struct running *running, const struct catalog_call *row);
int wait_unread(struct machine *machine, struct running *running, const struct code_command *command);

/* code_holds.c */
void hold_set(struct machine *machine, struct code_state *state, enum event_hold hold);
/* An event has been recorded for a function that had answered all outcomes. */
void hold_note_next(struct machine *machine, struct code_state *state);
/* The function has answered an activation in whole. Ends the hold unless another event is due. */
int hold_note_answer(struct machine *machine, struct code_state *state, struct error *error);
/* Returns true if the command starts a child that has to wait. Its call stays open then. */
bool hold_start(struct call *call, const struct code_command *command);
int hold_release_starts(struct machine *machine, struct code_state *state, struct error *error);
/* Returns the input of an activation that is being sent. The caller releases it. */
struct text *hold_activation_input(const struct call *activation);

/* code_batches.c */
/* Sets `queued_seq` to the signal that fills the batch, or to 0. */
int batch_peek(struct machine *machine, struct call *wait);
/* Closes the wait with the queued signals up to this position. */
int batch_give(struct machine *machine, struct call *wait, uint64_t until);

/* code_messages.c */
/* Records the next messages, if the function is ready for them. It has answered all outcomes before `seen`. */
int messages_deliver(struct machine *machine, struct code_state *state, uint64_t seen);
uint64_t messages_seen(const struct code_state *state);
/* Whether the function has yet to answer a signal that arrived before the pending cancellation. */
bool messages_precede_cancel(struct code_state *state);
int message_look_up(struct machine *machine, struct call *wait); /* in the queue, for an open wait */
/* Offers a new event to the instance's open waits for it, and adds their number to `woken`. */
int message_event_arrived(struct machine *machine, struct running *running, struct slice name, struct slice key,
                          uint32_t *woken);
int message_timer_fired(struct machine *machine, struct call *call);
int messages_load(struct machine *machine, struct code_state *state);

/* code_children.c */
/* Calls `settle` at the end of the current command, when no instance is in the middle of a change. */
void code_defer(struct machine *machine, int (*settle)(struct machine *, uint64_t id, struct error *), uint64_t id);
/* The instance that a command names by its id, its key or an earlier operation; 0 if there is none. */
int operation_target(struct machine *machine, const struct call *call, const struct code_command *command,
                     uint64_t *ret_id);
int child_operation_begin(struct machine *machine, struct call *call, const struct code_command *command,
                          struct error *error);
int child_abandon(struct machine *machine, const struct call *call, bool terminate);
/* Cancels an operation, and reports its child if that cancels one. */
int child_drop(struct machine *machine, struct running *running, uint32_t ref);
/* Reports a step that the end of the function has kept a task from beginning. */
int step_drop(struct machine *machine, struct running *running, struct slice name);
/* Closes the call if it is the open start of a detached child, which needs its parent no longer. */
int child_leave_detached(struct machine *machine, struct call *call);
/* For a retry: takes up the previous child of a `start` if that is possible, and then sets `ret_done`. */
int child_resume(struct machine *machine, struct call *call, const struct code_command *command, bool *ret_done,
                 struct error *error);

/* code_sends.c */
static inline bool command_emits(const struct code_command *command)
{
	return command->op == CODE_SEND && command->child == 0 && command->instance == 0 &&
	       command->instance_key.size == 0;
}
int send_begin(struct machine *machine, struct call *call, const struct code_command *command, uint64_t target,
               struct error *error);
int emit_begin(struct machine *machine, struct call *call, const struct code_command *command, struct error *error);
int ask_settle(struct machine *machine, uint64_t request,
               struct error *error); /* tells the operation that waits for it */
/* For a retry: goes on waiting for the previous request of an `ask` unless that has failed, and then sets `ret_done`. */
int ask_resume(struct machine *machine, struct call *call, const struct code_command *command, uint64_t request,
               bool *ret_done);

/* code_scope.c */
#define DENIED_KEY "\"clusterd:denied\"" /* A wait that was outside the scope has this in place of its key. */
/* The patterns that an answer is limited to. They have no data if it is not limited. */
struct slice scope_of_answer(const struct machine *machine, struct slice metadata);
int operation_begin_in_scope(struct machine *machine, struct call *call, const struct code_command *command,
                             struct slice scope, struct error *error);
bool operation_was_denied(const struct machine *machine, const struct catalog_call *row);

/* code_journal.c */
/* Copies the arguments of the current round into the arena if the function has restarted, and sets `ret_ref` to the
 * restart, or else to 0. */
int journal_round_args(struct machine *machine, struct arena *arena, uint64_t id, struct slice *args,
                       uint32_t *ret_ref);
/* `ref` is that of the restart which has these arguments, or else 0. */
int journal_start(struct machine *machine, struct code_state *state, struct slice args, uint32_t ref);
/* Closes a call with a value that already has its place elsewhere. */
int journal_pass_on(struct machine *machine, struct call *call, struct text *take_value, struct value_place from);
/* Closes a run with the output in its command. */
int journal_output(struct machine *machine, struct call *run, const struct code_command *command);
/* Closes a wait with the signal at `seq`. */
int journal_signal(struct machine *machine, struct call *wait, struct slice name, uint64_t seq,
                   struct text *take_value);
int journal_batch(struct machine *machine, struct call *wait, struct text *take_signals);
/* A wait has taken the signal at `seq`. Writes the members that its outcome gains, and moves its types to `out_types`. */
int journal_describe_signal(struct machine *machine, const struct call *wait, uint64_t seq, struct json_writer *outcome,
                            struct buffer *out_types);
int journal_raise_cancel(struct machine *machine, struct code_state *state);

/* code_namespace.c. The second sets `why` if the operation would reach into another namespace. */
void command_add_prefix(struct arena *arena, const struct running *running, struct code_command *command);
int operation_check_namespace(struct machine *machine, const struct call *call, const struct code_command *command,
                              struct error *why);

#endif
