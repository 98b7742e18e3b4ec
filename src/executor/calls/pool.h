/* `pool`: children that live on and speak JSON lines; pool.c chooses among them, pool_child.c speaks to one. */
#ifndef CLUSTERD_EXECUTOR_CALLS_POOL_H
#define CLUSTERD_EXECUTOR_CALLS_POOL_H

#include "base/arena.h"
#include "executor/calls/call.h"
#include "executor/calls/piped.h"

struct pool_call {
	struct call call;
	uint64_t id;               /* what the child knows it by */
	struct pool *pool;
	struct pool_child *child;  /* NULL: waits */
	msec queued_at;
	bool overdue;              /* abandoned, and the grace is over */
	bool suspect;              /* a child exited while it had this call and others: it now gets a child to itself */
	UT_hash_handle by_id;
};

struct pool_child {
	struct pool *pool;
	TAILQ_ENTRY(pool_child) link;
	struct executor *executor;
	struct piped *piped;      /* NULL: it is gone, and only its directory is left */
	uint32_t collecting;      /* calls whose files are being collected; each still takes its place in the child */
	char *directory;
	struct pool_call *calls;  /* sent to it and not answered, by id */
	uint32_t abandoned_count; /* of these */
	uint32_t overdue_count;   /* of these: it gets no new calls, and is killed when nothing else is left in it */
	bool ending;              /* gets no new calls, is gone soon */
	bool dismissed;           /* ending because the executor wants it so */
	char *breach;             /* not NULL: killed, for it broke the protocol like that */
	msec idle_since;
	msec kill_at;             /* ending, but still there then */
	bool warned;              /* of an answer that nobody waits for */
	struct complaints complaint;
	struct complaints_rate complaints;
	struct secret_values *secrets; /* that it was started with; NULL: none */
	struct mask_stream *strays;    /* masks the lines of stdout that are not responses */
};

/* Of one version of a process. It outlives the definition, so it has its own copy of what it needs. */
struct pool {
	struct executor *executor;
	struct arena arena;
	struct slice key;
	char *name;
	struct slice head;        /* of a call, behind its id: ,"process":"Name","input": */
	const char **words;
	struct process_settings settings; /* files, env, prepare and isolation only */
	const char *prepare_hash;         /* It is NULL without `prepare`. */
	struct slice argument_files;
	struct slice result_files;
	struct secret_values *secrets; /* for new children; a child with other values gets no more calls */
	uint64_t secrets_call;         /* the id of the call that brought them */
	bool secret_deleted;           /* since then, so no child stays idle */
	char *staging;            /* has those of its files that come from the store; NULL: none, or not yet */
	struct transfer *transfer; /* that places them */
	TAILQ_HEAD(, pool_child) children;
	uint32_t child_count;     /* the ending ones too */
	struct call_queue waiting;
	uint32_t waiting_count;
	uint32_t depth;           /* calls that it accepts for each child, the queued ones included; 0: it does not adapt */
	uint32_t call_us;         /* moving average of the duration of its calls */
	msec backoff;             /* 0: no child has failed since the last good answer */
	msec next_start;
	UT_hash_handle hh;
};

/* ---- pool_child.c ---- */

int pool_child_start(struct pool *pool, struct pool_child **ret_child, struct error *error);
void pool_child_destroy(struct pool_child *child); /* it has no calls any more */
bool pool_child_takes_calls(const struct pool_child *child);
uint32_t pool_child_load(const struct pool_child *child);
void pool_child_send(struct pool_child *child, struct pool_call *call);
void pool_child_cancel(struct pool_child *child, struct pool_call *call);
/* The grace of a cancelled call is over. */
void pool_child_overdue(struct pool_child *child, struct pool_call *call);
/* Closes its stdin and asks it to end; what has not ended within the grace is killed. */
void pool_child_dismiss(struct pool_child *child);
void pool_child_kill(struct pool_child *child);

/* ---- pool_directory.c: they do nothing unless the call is isolated ---- */

void pool_directory_share(const struct call *call); /* once, when its files have been placed */
void pool_directory_lend(struct pool_call *call, const struct pool_child *child);
void pool_directory_take_back(struct call *call); /* its child has exited */

/* ---- pool_queue.c ---- */

void pool_queue_init(struct pool *pool, const struct definition *process);
void pool_queue_add(struct pool *pool, struct pool_call *call);
/* A child has answered the call. Adapts the depth, and notes the new credit for the call's result. */
void pool_queue_observe(struct pool *pool, struct pool_call *call);
/* Returns queued calls to the leader if the queue has stalled. Returns the time of the next check. */
msec pool_queue_tick(struct pool *pool, msec now);

/* ---- pool.c, for pool_child.c ---- */

void pool_pump(struct pool *pool); /* there may be room in a child */
void pool_child_gone(struct pool_child *child, const struct runner_exit *how);

#endif
