/* What the files of the executor share: calls on their way, and the executor itself. */
#ifndef CLUSTERD_EXECUTOR_CALLS_CALL_H
#define CLUSTERD_EXECUTOR_CALLS_CALL_H

#include "base/heap.h"
#include "executor/calls/attachments.h"
#include "executor/calls/complaints.h"
#include "executor/calls/executor.h"
#include "executor/calls/piped.h"
#include "executor/calls/secret_values.h"
#include "executor/calls/step_logs.h"
#include "executor/calls/workdir.h"
#include "process/child.h"

#include <sys/queue.h>
#include <uthash.h>

enum call_kind { CALL_EXEC, CALL_POOL };

/* One attempt, from executor_start until `finished` or, abandoned, until its child is done with it. The head of
 * `struct exec_call` and `struct pool_call`. */
struct call {
	struct executor *executor;
	struct executor_key key; /* its padding is zero: it is hashed as bytes */
	enum call_kind kind;
	struct text *args;
	struct secret_values *secrets; /* NULL: none */
	bool abandoned;          /* not in by_key any more; `finished` is not called */
	bool stopping;           /* `stopped` is still to be called */
	bool failed;             /* it has failed or timed out, so its log is evidence */
	bool keep_failed;        /* if it fails, its directory goes to its log */
	bool isolated;           /* it has a user or a sandbox */
	bool dying;              /* in the executor's `dying` */
	char *failure;           /* not NULL: in the executor's `failed`, to be told of by the loop */
	msec kill_at;            /* abandoned: the end of the grace */
	msec refused;            /* since when the machine cannot give what it takes to run it; 0: it could */
	const struct definition *process; /* of a pool's call: only until its files are placed */
	char *directory;          /* its own; a pool's call has one only if it takes or returns files */
	struct transfer *transfer; /* not NULL: in the executor's `moving` */
	struct pool_child *lender; /* the child from whose directory files are being collected */
	struct text *metadata;    /* of the result, meanwhile */
	uint32_t pool_calls;      /* for its result */
	struct program_usage usage; /* likewise */
	struct step_log *log;     /* NULL: it has logged nothing */
	struct piped *running_in; /* NULL: no child has the call, so its timeouts do not run */
	struct {
		msec timeout;
		msec heartbeat; /* 0: none */
		msec started;
		msec heard;
		msec due;     /* of the next check */
		size_t index; /* in the executor's `clocks` */
	} clock;
	TAILQ_ENTRY(call) waiting; /* in the exec queue, a pool's queue, or `failed` */
	TAILQ_ENTRY(call) grace;   /* in `dying` */
	UT_hash_handle hh;         /* by key */
};

TAILQ_HEAD(call_queue, call);

struct pool;

struct executor {
	struct loop *loop;
	struct runners *runners;
	struct executor_options options; /* defaults filled in; not its strings */
	char *node_name;
	char *lineage; /* NULL: unknown */
	char *pool_directory; /* NULL: none for all */
	char *volume_directory;
	struct loop_timer *marking; /* It marks the prepared environments that running programs use. */
	struct executor_handler handler;
	void *context;
	struct workdirs *workdirs;
	struct attachments *attachments;
	struct step_logs *logs;     /* NULL: none are kept */
	struct call *by_key;        /* those whose end is to be told */
	struct call_queue failed;   /* ended before they began */
	struct call_queue moving;   /* their files are being placed or collected */
	struct call_queue dying;    /* abandoned and running, in the order of kill_at */
	struct loop_timer *turn;    /* soon: failures to tell, starts that had to wait */
	struct loop_timer *wake;    /* the earliest deadline */
	msec wake_at;
	struct heap clocks;         /* calls that have time limits, by `clock.due` */
	/* exec */
	struct call_queue exec_waiting;
	struct call_queue exec_running;
	uint32_t exec_waiting_count;
	uint32_t exec_running_count; /* the abandoned ones included: they hold their slots until they are gone */
	uint32_t exec_started;       /* in this turn of the loop */
	msec exec_again;             /* the machine has refused to start one: none is before this */
	struct complaints_rate exec_complaints;
	TAILQ_HEAD(, path_comparison) comparisons;
	/* pool */
	struct pool *pools;
	uint64_t next_id;            /* of calls, for the children */
	struct buffer scratch;       /* a pool's key, for a look-up */
};

void path_comparisons_destroy_all(struct executor *executor);

/* ---- executor.c ---- */

void call_init(struct call *call, struct executor *executor, enum call_kind kind, struct executor_key key,
               struct text *args);
/* Takes the call out of all lists but those of its kind, and lets its arguments go. The memory is the caller's to
 * free. */
void call_forget(struct call *call);
/* Tell of the end, unless abandoned, after call_forget. */
void call_succeed(struct call *call, struct slice value, struct slice metadata);
void call_fail(struct call *call, bool final, struct slice message);
void call_requeue(struct call *call);
/* Like call_fail, from the loop: for what fails inside executor_start. The call is freed afterwards. */
void call_fail_soon(struct call *call, const char *message);
/* Nothing of it was executed, for a reason of the machine that may pass (launch_error). When to try it again; MSEC_NEVER: it has failed. */
msec call_again(struct call *call);
void call_start_grace(struct call *call); /* …_grace_over follows, unless it is forgotten before */
/* Appends to the step log of the call. */
void call_log(struct call *call, struct slice process, struct slice bytes);
struct call *call_find(const struct executor *executor, struct executor_key key); /* NULL: unknown or abandoned */
void executor_wake_by(struct executor *executor, msec deadline);
void executor_turn(struct executor *executor); /* wants executor's `turn` to run soon */

/* ---- call_clock.c ---- */

void call_clocks_init(struct executor *executor);
/* A child has received the call; its timeouts start now. */
void call_started(struct call *call, struct piped *child);
void call_clock_stop(struct call *call);
/* Fails the calls whose time has run out. Returns the time of the next check. */
msec call_clocks_tick(struct executor *executor, msec now);

/* ---- call_files.c ---- */

/* Places the call's File arguments, and those of `attachments` that are in the store, in its directory. True: exec_placed or
 * pool_placed follows, unless the call fails. False: there are none. */
bool call_place_files(struct call *call, const struct process_file *attachments, uint32_t count);
/* Collects the files that a result names, from the call's directory or that of its pool child. True: the call is finished
 * and freed afterwards. False: there are none. */
bool call_collect_files(struct call *call, struct slice shape, struct slice value, struct slice metadata,
                        const char *child_directory);
void call_drop_moving(struct call *call); /* frees it */

/* ---- exec.c ---- */

void exec_submit(struct executor *executor, struct executor_key key, const struct definition *process,
                 struct text *args, enum word_form words, struct slice traceparent, struct secret_values *take_secrets);
void exec_pump(struct executor *executor); /* starts what waits */
void exec_mark_environments(const struct executor *executor); /* See prepared_mark_used. */
void exec_placed(struct call *call);
void exec_abandon(struct call *call);
void exec_grace_over(struct call *call);
void exec_destroy_all(struct executor *executor);

/* ---- pool.c ---- */

void pool_submit(struct executor *executor, struct executor_key key, const struct definition *process,
                 struct text *args, struct secret_values *take_secrets);
uint32_t pool_room(const struct executor *executor, const struct definition *process);
void pool_placed(struct call *call);
void pool_child_collected(struct pool_child *child); /* a call no longer needs its directory */
void pool_abandon(struct call *call);
void pool_grace_over(struct call *call);
/* Starts children whose time has come, ends idle ones; the next deadline of all pools. */
msec pool_tick(struct executor *executor, msec now);
void pool_destroy_all(struct executor *executor);

/* These are for executor_clean_namespace. They return true if nothing of the namespace is left. */
bool pools_end_namespace(struct executor *executor, struct slice prefix);
bool path_comparisons_lack_namespace(const struct executor *executor, struct slice prefix);

#endif
