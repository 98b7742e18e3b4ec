/* What the leader and the runner of a node say to one another about calls. On the leader's own node these structs go from hand
 * to hand; to others they travel as frames (call_frames.c). All pointers are borrowed. */
#ifndef CLUSTERD_NODE_CALLS_CALL_REPORTS_H
#define CLUSTERD_NODE_CALLS_CALL_REPORTS_H

#include "base/text.h"
#include "coordinator/dispatcher/dispatch.h"
#include "records/program_usage.h"
#include "wire/crypto/secret.h"

/* Leader to runner: run this. */
struct call_order {
	struct call_id call;
	uint64_t term;
	uint64_t place;          /* 0: the executor, else of a connected worker */
	struct slice process;
	uint32_t version;
	uint64_t timeout_ms;
	uint64_t heartbeat_ms;
	const struct definition *definition; /* NULL: to be found by name and version */
	struct text *args;
	struct slice args_types; /* as in an Assignment */
	enum word_form words;
	struct slice traceparent; /* of the instance, with a NUL behind it; empty: none */
	msec started_ms;          /* of the instance */
	struct slice secrets;    /* a bundle of wire/crypto/user_secret.h; empty: none */
	bool urgent;             /* see ready_options */
	bool keep_failed;        /* keep the working directory if the attempt fails */
	uint64_t attempts_left;  /* these three are as in an Assignment */
	uint32_t crashes;
	bool no_function;
};

/* Runner to leader: what became of it. */
struct call_result {
	struct call_id call;
	bool failed;
	bool final;              /* failed: another attempt is of no use */
	bool timed_out;          /* failed: the node has enforced its timeout or heartbeat setting */
	bool lost;               /* failed: its worker has gone */
	bool left;               /* lost: the worker said that it was leaving, so it has not crashed */
	bool refused;            /* it was not begun: it is to go elsewhere */
	uint32_t pool_calls;     /* the new credit of its pool; 0: unchanged. With `refused`: dispatch the same attempt again */
	struct text *value;      /* failed: the message, in whatever bytes. NULL: refused */
	struct text *metadata;   /* NULL: none */
	struct program_usage usage;
};

/* Who a worker says that it is. */
struct worker_origin {
	uint64_t id;
	char host[256];
	uint32_t pid;
	uint64_t allocation; /* of the task in which it runs; 0: none */
	bool is_task;        /* it has the token of that task, which belongs to a worker job */
	bool disconnected;   /* its connection has closed, so it has probably died */
	bool retiring;       /* it is going to exit, and asks for a successor */
};

/* A connected worker of a node. */
struct place_report {
	uint64_t place;          /* its number: not given twice in the life of a node */
	bool gone;
	uint32_t credit;
	const struct offer *offers;
	size_t offer_count;
	struct worker_origin origin;
};

/* A call that a node has: it runs, or its result was not taken so far. */
struct run_report {
	struct call_id call;
	uint64_t place;
};

/* The keys of a node's cluster secret. */
struct key_ids {
	uint64_t ids[SECRET_KEYS_MAX];
	size_t count;
};

/* Runner to leader: what the node can run, and what it runs. In answer to a survey all of it, else what has changed. */
struct node_report {
	uint64_t term;           /* of the last survey */
	uint64_t survey;         /* its number */
	bool answer;             /* a part of the answer to it … */
	bool more;               /* … and others follow */
	bool lost;               /* what was told before may be lost: ask again */
	struct slice name;
	struct slice tags;       /* a JSON object */
	uint32_t machine_version; /* the newest that the node supports; 0: it does not report one */
	struct key_ids keys;
	uint32_t exec_slots;
	uint32_t pool_calls;
	uint64_t input_room; /* as in struct place_site */
	const struct place_report *places;
	size_t place_count;
	const struct run_report *runs; /* not an answer: those that came with a worker */
	size_t run_count;
};

/* Zero where it has no field, for it is hashed as bytes. */
static inline struct call_id call_key(struct call_id call)
{
	struct call_id key;
	memset(&key, 0, sizeof key);
	key.instance = call.instance;
	key.ref = call.ref;
	key.attempt = call.attempt;
	return key;
}

#endif
