/* A PiInstance: the state of one running workflow, reduced step by step.
 *
 * The same program, arguments and sequence of steps give the same state, the same calls and the same references, always.
 * A step is: post some results, then reduce fully. So an instance is rebuilt by making the same steps again
 * (the catalog keeps each result with the number of its step), starting from its last checkpoint.
 *
 * Reduction: a channel on which a term waits for what another sends communicates; when no channel can communicate, calls
 * whose arguments are ground are opened, in the order in which their terms were released, and get the next references
 * (1, 2, …). Values are shared by reference count and never copied byte by byte until a call's arguments are made.
 *
 * A workflow that is `scoped` handles failures itself. Its steps also name the calls to stop, it is told of calls that
 * failed or were dropped, and it takes one result in each step, so that the order of the results decides a race. */
#ifndef CLUSTERD_WORKFLOW_INSTANCE_H
#define CLUSTERD_WORKFLOW_INSTANCE_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/text.h"
#include "base/time.h"
#include "workflow/definitions/definition.h"

struct instance;

enum instance_call_kind {
	INSTANCE_CALL_PROCESS,
	INSTANCE_CALL_SLEEP,
	INSTANCE_CALL_SIGNAL,
	/* Only a workflow that is a function in a worker makes the rest; see workflow/code/answer.h. */
	INSTANCE_CALL_CHILD,
	INSTANCE_CALL_SEND,
	INSTANCE_CALL_STOP,
	INSTANCE_CALL_IDENTIFY,
	INSTANCE_CALL_CHANGED,
	INSTANCE_CALL_RESTART,
	INSTANCE_CALL_ASK,
	INSTANCE_CALL_AWAIT,
};

/* A call that a step opened. Valid until the next function of the instance is called; `args` is held by it. */
struct instance_call {
	enum instance_call_kind kind;
	uint32_t ref;                       /* 1, 2, … */
	const struct definition *process;   /* INSTANCE_CALL_PROCESS */
	const struct call_options *options; /* PROCESS: for registry_resolve_call; may be NULL */
	struct text *args;   /* PROCESS: an object keyed by parameter. SLEEP: milliseconds. SIGNAL: the key, or
	                                     the JSON text null */
	struct slice signal; /* SIGNAL: its name */
	const char *purpose; /* "undo" or "finally" if it is part of one; else NULL */
};

/* What becomes of an open call when its scope has failed, lost a race or was cancelled. */
enum instance_stop_kind {
	INSTANCE_STOP_NONE,
	INSTANCE_STOP_AWAIT, /* no further attempt starts: post its result or failure if it runs, else instance_drop */
	INSTANCE_STOP_AWAIT_UNDO, /* the same for a call that has an undo */
	INSTANCE_STOP_KILL,       /* the instance has closed it; stop whatever runs of it */
};

struct instance_stop {
	uint32_t ref;
	enum instance_stop_kind kind;
};

enum instance_state {
	INSTANCE_RUNNING,   /* calls are open */
	INSTANCE_COMPLETED, /* the result is ground and no call is open */
	INSTANCE_STUCK,     /* no call is open, and no result: a bug in a definition; see instance_blocked */
	INSTANCE_RUNAWAY,   /* the bound on reductions of one step was passed */
	INSTANCE_OVERFLOW,  /* a value, or all of them together, grew past its limit */
	INSTANCE_FAILED, /* a failure was not caught; see instance_error. If scoped, no call is open and the undos have run */
	INSTANCE_CANCELLED, /* instance_cancel is complete */
};

/* As `each_window`, for a dry run: all elements begin at once, whatever limit the `each` has, and the state may be larger. */
#define EACH_WINDOW_ALL UINT32_MAX

/* 0 stands for the default. Part of what makes steps the same: an instance is rebuilt under the limits it was made with. */
struct instance_limits {
	uint32_t reductions;  /* of one step; default 100,000. Taking JSON apart counts one more for each KiB scanned */
	uint32_t each_window; /* elements that one `each` has at work at most; default 256 */
	uint32_t value_size;  /* bytes of one value (arguments, result); default 1 MiB */
	size_t state_size; /* bytes of all that the instance holds, and of all arguments of one step; default 64 MiB */
	bool text_keeps_layout; /* as before version 4: `text` and f-strings show a value as it was written */
	bool no_each_allowance; /* as before version 3: the elements of a long `each` do not raise the limit on reductions */
	bool keep_going; /* An uncaught failure waits for the work that does not depend on it; see keep_going.c. */
};

struct instance_step {
	enum instance_state state;
	const struct instance_call *calls; /* opened by this step, in the order of their references */
	uint32_t call_count;
	uint32_t reductions;               /* done in this step */
	const struct instance_stop *stops; /* by reference; may name calls of this step. Valid across instance_drop */
	uint32_t stop_count;
	const uint32_t *reopened; /* After a retry, the step has opened these failed calls again. */
	uint32_t reopened_count;
};

/* Makes the instance and its first step: parameters are sent, then full reduction. `args` is the object that
 * definition_accept_args made (held). The definition must outlive the instance. */
int instance_create(const struct definition *workflow, struct text *args, const struct instance_limits *limits,
                    struct instance **ret_instance, struct instance_step *ret_step);
void instance_destroy(struct instance *instance);

/* Puts a result on the output channel of a call (held). 0; ERR_NOT_FOUND when the reference is not open: ignored, which is
 * what makes duplicates harmless. Takes effect with the next instance_reduce. In a RUNAWAY or an OVERFLOW calls still close,
 * but nothing more comes of it. */
int instance_post(struct instance *instance, uint32_t ref, struct text *result);
/* The next step. */
void instance_reduce(struct instance *instance, struct instance_step *ret_step);

/* The limit may change between steps: a step that kept to a limit comes out the same under a higher one. */
void instance_set_each_allowance(struct instance *instance, bool allowed);
enum instance_state instance_state(const struct instance *instance);

/* --- failures --- */

/* A value of the type Failure; one reference, the caller's. `cause` is a label of Cause. */
struct text *instance_failure(struct slice process, const char *cause, struct slice message);
/* Whether instance_fail is to be told that this open call has failed. If not, nothing catches the failure and nothing is
 * to be undone: the caller fails the instance and leaves the call open, so that it can be retried. */
bool instance_handles_failure(const struct instance *instance, uint32_t ref);
/* Like instance_post, for a call that has used up its retries. `failure` is held. */
int instance_fail(struct instance *instance, uint32_t ref, struct text *failure);
/* Like instance_post, for a call that was to be awaited and had not started. */
int instance_drop(struct instance *instance, uint32_t ref);
/* Whether ending the instance now could leave something to be undone. */
bool instance_must_unwind(const struct instance *instance);
/* Stops all calls and runs the undos, from the next instance_reduce on. Returns false if it is cancelled already. */
bool instance_cancel(struct instance *instance);
/* In a FAILED instance, runs the undos that failed again, from the next instance_reduce on. One that has run nothing but
 * cleanups returns to where its call failed, so that the calls of that time are open again. One with held
 * failures opens their calls again in the next steps. False: none of this applies. */
bool instance_retry_undos(struct instance *instance);
/* Appends why it is FAILED, or which expression caused an OVERFLOW. Returns false if there is no such failure. */
bool instance_error(const struct instance *instance, struct buffer *out);
/* The same, but only the message of the failure. */
bool instance_failure_message(const struct instance *instance, struct buffer *out);
/* Whether a RUNNING instance holds failures, and has no work left that is worth waiting for. The caller then fails it and
 * stops its calls, as for a failure that the instance does not handle. */
bool instance_gives_up(const struct instance *instance);
/* Appends a line for each held failure that instance_error does not name. */
void instance_held_errors(const struct instance *instance, struct buffer *out);

/* --- checkpoints --- */

/* Whether replaying the steps since the last checkpoint costs enough, relative to the size of the state, to take one. */
bool instance_wants_checkpoint(const struct instance *instance);
/* Appends the state. Only directly after a step that left it RUNNING, or left a scoped one FAILED or CANCELLED. */
void instance_save(const struct instance *instance, struct buffer *out);
/* The restored instance means the same, but may order independent work differently. A caller that needs the same
 * references as a later recovery continues with it instead of the saved one. ERR_CORRUPT: not a state of this workflow. */
int instance_restore(const struct definition *workflow, const struct instance_limits *limits, struct slice saved,
                     struct instance **ret_instance, struct error *error);
uint32_t instance_last_ref(const struct instance *instance);
/* Appends the references of the open calls, and of those that a retry can open again, as a JSON array. */
void instance_print_open(const struct instance *instance, struct buffer *out);

/* --- inspection --- */

/* The options of an open call, and whether it is being stopped. Returns false if it is not open. */
bool instance_describe_call(const struct instance *instance, uint32_t ref, const struct call_options **ret_options,
                            enum instance_stop_kind *ret_stop);
const char *instance_call_purpose(const struct instance *instance, uint32_t ref); /* as in instance_call */
bool instance_call_has_undo(const struct instance *instance, uint32_t ref);
bool instance_call_open(const struct instance *instance, uint32_t ref);
uint32_t instance_open_count(const struct instance *instance);
/* The result as JSON; one reference, the caller's. Only when COMPLETED. */
struct text *instance_result(struct instance *instance);
/* What cannot go on, for a person: one line for each channel that waits, with the term that waits there. */
void instance_blocked(const struct instance *instance, struct buffer *out);
/* The state, for a person and for tests: pending inputs, outputs, waiting calls, open calls, in a fixed order. The same
 * state prints the same. */
void instance_print(const struct instance *instance, struct buffer *out);
/* Bytes it holds, values that it shares included. */
size_t instance_size(const struct instance *instance);

#endif
