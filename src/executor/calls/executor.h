/* Runs calls of atomic processes on this machine: `exec` (a child per call) and `pool` (long-lived children that speak JSON
 * lines), as LANGUAGE ("How a child is run") says. Used by clusterd and by `clusterctl worker run`. On the loop's thread. */
#ifndef CLUSTERD_EXECUTOR_CALLS_EXECUTOR_H
#define CLUSTERD_EXECUTOR_CALLS_EXECUTOR_H

#include "base/error.h"
#include "base/text.h"
#include "executor/calls/isolation_policy.h"
#include "executor/files/directory_user.h"
#include "executor/files/transfer.h"
#include "executor/tasks/retention.h"
#include "net/loop.h"
#include "records/program_usage.h"
#include "workflow/definitions/definition.h"

struct executor;
struct secret;
struct step_logs;

/* Names one attempt of a call. */
struct executor_key {
	uint64_t instance;
	uint32_t ref;
	uint64_t attempt; /* its low 16 bits count the attempts of the call from 1 on: what the child is told */
};
#define EXECUTOR_ATTEMPT_MASK 0xFFFFu

struct executor_result {
	struct executor_key key;
	bool failed;
	bool final;            /* failed: another attempt is of no use ("retry": false) */
	bool timed_out;        /* failed: because of a limit given to executor_limit */
	bool requeue;          /* `pool_queues`: no child received the call, which is to be dispatched again; there is no value */
	uint32_t pool_calls;   /* `pool_queues`: the number of calls that the call's pool now accepts; 0: unchanged */
	struct slice value;    /* the raw output, not yet checked against the type (stdout as stdout_form says, already turned
	                          into JSON); failed: the message, plain UTF-8 */
	struct slice metadata; /* JSON object, or empty */
	struct program_usage usage; /* of an `exec` step whose program has exited */
};

struct executor_handler {
	void (*finished)(void *context, const struct executor_result *result); /* once for each call started */
	void (*heartbeat)(void *context, struct executor_key key);
	/* Content of an attachment; 0 or ERR_. */
	int (*fetch)(void *context, struct slice hash, struct buffer *ret_content, struct error *error);
	/* The executor still has a call that was given to executor_limit. Called three times within its shorter limit. */
	void (*renew)(void *context, struct executor_key key);
	/* Nothing runs any more of a call that was given to executor_abandon, which may call this itself. May be NULL. */
	void (*stopped)(void *context, struct executor_key key);
	/* This answers executor_compare_paths, and may be NULL if that is never called. */
	void (*compared)(void *context, struct executor_key key, bool is_unchanged);
};

#define POOL_DEPTH_DEFAULT 1 /* a child answers one call before it reads the next, unless it is said to take more */

struct executor_options {
	const char *directory;     /* for working directories and cached attachments; made when absent; emptied at start */
	const char *node_name;     /* CLUSTERD_NODE */
	bool has_gpus;             /* The node declares some, so a step gets an empty CUDA_VISIBLE_DEVICES. */
	const char *log_directory; /* for step logs, on the file system of `directory`; NULL: none are kept */
	struct retention_limits logs_kept;
	uint64_t failed_kept_size; /* bytes of the working directories that are kept with the logs; 0: the default */
	const char *pool_directory; /* where children of pools run; NULL: each in a working directory of its own */
	const char *volume_directory; /* It holds the environments of processes with `prepare`, which need it. */
	struct file_store store;   /* for File values and large attachments */
	struct isolation_policy isolation;
	const struct secret *secret; /* decrypts the secrets of calls; may be NULL */
	uint32_t exec_slots;       /* exec children at once */
	uint32_t pool_children;    /* children of one pool at most */
	uint32_t pool_depth;       /* calls that one pool child has at once at most; default POOL_DEPTH_DEFAULT */
	bool pool_queues;          /* a pool with short calls asks for more than its children take (pool_queue.c) */
	uint32_t output_max;       /* bytes of a child's output; default 8 MiB, at most 16 MiB. More: the attempt
	                              fails, the child is killed */
	uint32_t stderr_max;       /* bytes of the end of stderr kept for the message; default 4 KiB */
	msec kill_grace;           /* from SIGTERM to SIGKILL; default 5 s */
	msec pool_idle;            /* then a pool child without calls is ended, unless it is the last; default 60 s */
	msec pool_idle_last;       /* … and then the last one; default 10 min */
};

int executor_create(struct loop *loop, const struct executor_options *options, const struct executor_handler *handler,
                    void *context, struct executor **ret_executor, struct error *error);
/* Kills all children; `finished` is not called any more. */
void executor_destroy(struct executor *executor);
/* true: the process has `exec` or `pool`. */
bool executor_serves(const struct definition *process);
/* How many more calls it would start at once now. */
uint32_t executor_room(const struct executor *executor, const struct definition *process);
/* The id from which the idempotency keys of calls are derived. The first one that is not empty stays. */
void executor_set_lineage(struct executor *executor, const char *lineage);
/* Starts a call; `args` is held. Errors come by `finished`, never from inside this call. The definition must live on.
 * `secrets` is a bundle of wire/crypto/user_secret.h, or empty. */
void executor_start(struct executor *executor, struct executor_key key, const struct definition *process,
                    struct text *args, enum word_form words, struct slice secrets, struct slice traceparent);
/* Compares the Paths in a result of the process with the disk. `value` is held, and the definition must live on. */
void executor_compare_paths(struct executor *executor, struct executor_key key, const struct definition *process,
                            struct text *value);
/* Instead of executor_start: the attempt fails with this message, and runs nothing. */
void executor_refuse(struct executor *executor, struct executor_key key, const struct definition *process,
                     struct text *args, const char *message);
/* Makes the executor enforce the time limits of a call that was started. They count only while a child has the call.
 * `heartbeat` may be 0. */
void executor_limit(struct executor *executor, struct executor_key key, msec timeout, msec heartbeat);
/* A call with `exec` that was started goes first, and may use one slot more than there are. */
void executor_expedite(struct executor *executor, struct executor_key key);
/* If this call with `exec` fails, its working directory is kept with its log. */
void executor_keep_failed(struct executor *executor, struct executor_key key);
/* Ends the pool children that have the value of this secret, as soon as they are idle. */
void executor_drop_secret(struct executor *executor, struct slice name);
/* Ends the pools of a deleted namespace. Once none of its calls is left either, it deletes their logs and returns true. */
bool executor_clean_namespace(struct executor *executor, struct slice prefix);
/* Cancelled or timed out: SIGTERM, after the grace SIGKILL (exec); a pool child gets {"call":…,"cancel":true} and, if it has
 * not answered within the grace, is killed when nothing else runs in it, otherwise the answer is ignored. `finished` is not
 * called for it. Unknown keys are ignored. */
void executor_abandon(struct executor *executor, struct executor_key key);
void executor_each_directory(const struct executor *executor, directory_user_visitor *visit, void *context);
/* Kills the child that has this call, which deletes its directory, and calls `finished`. False: no child has it. */
bool executor_kill(struct executor *executor, struct executor_key key, const char *message);
struct step_logs *executor_logs(const struct executor *executor); /* NULL without `log_directory` */
uint32_t executor_running(const struct executor *executor);

#endif
