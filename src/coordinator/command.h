/* Commands: what the log holds and the state machine applies. Slices are borrowed. */
#ifndef CLUSTERD_COORDINATOR_COMMAND_H
#define CLUSTERD_COORDINATOR_COMMAND_H

#include "records/end_cause.h"
#include "records/problem_row.h"
#include "records/program_usage.h"
#include "base/slice.h"
#include "records/stored_file_event.h"
#include "coordinator/job_control.h"
#include "coordinator/project_change.h"
#include "base/time.h"
#include "records/personal_job.h"
#include "records/version.h"

#include <stdbool.h>
#include <stdint.h>

enum command_kind {
	COMMAND_NOOP,          /* the first entry of a term */
	COMMAND_OPEN_SESSION,
	COMMAND_CLOSE_SESSION, /* closed by the client, or expired */
	COMMAND_REGISTER,
	COMMAND_START,
	COMMAND_RESULTS,       /* PEW's ReduceRequest: the results that waited for one instance */
	COMMAND_ASSIGNED,      /* calls that were handed to a node */
	COMMAND_TIMERS,
	COMMAND_CANCEL,
	COMMAND_RETRY,
	COMMAND_FORK,          /* these two since version 5 */
	COMMAND_QUEUE_LIMIT,
	COMMAND_PAUSE_PROCESS, /* since version 9 */
	COMMAND_PROBLEMS,      /* changes the list of problems; since version 5 */
	COMMAND_SIGNAL,
	COMMAND_CONTROL,       /* pause, resume, terminate or delete an instance */
	COMMAND_CHUNKS,        /* appends to the streams of instances; since version 5 */
	COMMAND_SET_SETTING,
	COMMAND_TOKEN,         /* creates or revokes a named token; since version 3 */
	COMMAND_REVOKE_LINKS,  /* these two since version 5 */
	COMMAND_CLAIM_FILE,    /* a scoped token has uploaded it */
	COMMAND_STORED_FILES,  /* since version 9 */
	COMMAND_EXPIRE,
	COMMAND_PUT_SECRET,    /* these three since version 3 */
	COMMAND_DELETE_SECRET,
	COMMAND_REENCRYPT,     /* replaces a stored envelope after a rotation, unless it has changed */
	COMMAND_IMAGE,         /* remembers what a registry has said about a digest; since version 6 */
	COMMAND_NODE,
	COMMAND_CONFIGURATION, /* who is in the group: Raft's, and written down by the state machine */
	COMMAND_PUT,
	COMMAND_DELETE_KEY,
	COMMAND_TRANSACT,
	COMMAND_GRANT_LEASE,
	COMMAND_END_LEASES,    /* revoked, expired, or more of the keys of those that end */
	COMMAND_RUN_JOBS,      /* as COMMAND_REGISTER, and the jobs among the definitions are to run */
	COMMAND_DISPATCH_JOB,  /* one run of a batch job, with arguments */
	COMMAND_STOP_JOB,
	COMMAND_SCALE_JOB,
	COMMAND_PLACE,         /* tasks that the leader's scheduler has found a node for */
	COMMAND_ALLOCATIONS,   /* what nodes have said of theirs */
	COMMAND_STOP_ALLOCATIONS, /* they are to end, and their tasks to be placed again */
	COMMAND_ELIGIBLE,      /* whether a node gets tasks */
	COMMAND_DRAIN,         /* a node is to be emptied, is empty, or is used again */
	COMMAND_JOB_DUE,       /* the time of a periodic job has come, or is known now */
	COMMAND_ROLLOUT,       /* changes the rollout of a service or system job; since version 3 */
	COMMAND_JOB_CONTROL,   /* since version 4 */
	COMMAND_PROJECT,       /* as COMMAND_REGISTER, with `project`; since version 6 */
	COMMAND_PUBLISH,
	COMMAND_UNPUBLISH,
	COMMAND_SUBSCRIBE,
	COMMAND_UNSUBSCRIBE,
	COMMAND_SWEEP,         /* more of what has lost its session or its topic */
	COMMAND_CORRECT_CLOCK, /* the time goes back to that of a corrected clock (state/cluster/clock.h) */
	COMMAND_COMPARE,       /* servers take a hash of their tables as they are now */
};

#define COMMAND_MEMBERS_MAX 32 /* of a group */

/* The state of COMMAND_NODE that deletes the row. */
#define NODE_GONE "gone"

/* Of the replicated group; a learner has no vote. */
struct command_member {
	uint64_t id;
	bool voter;
};

#define QUEUE_NAME_MAX 256       /* bytes */
#define QUEUE_CONCURRENCY_MAX 1000
#define DEADLINE_MAX_MS (INT64_C(100) * 365 * 24 * 3600 * 1000)
#define KEY_SIZE_MAX 1024        /* bytes of a key, which is UTF-8 without NUL and not empty */
#define TRANSACTION_PARTS_MAX 128 /* comparisons; and writes of each branch */
#define LEASES_ENDED_MAX 1000    /* in one command */
#define LEASE_TTL_MIN 500        /* ms */
#define LEASE_TTL_MAX (24 * 3600 * 1000)
#define LEASE_OWNER_MAX 256      /* bytes */
#define PLACEMENTS_MAX 256       /* in one command; changes of allocations too */
#define ALLOCATION_PORTS_MAX 16  /* of one */
#define ALLOCATION_TEXT_MAX 1024 /* bytes of why it ended */
#define SESSION_PROOF_SIZE 64    /* what is kept of a session's secret: bytes, hex digits */
#define SESSION_TTL_MIN 1000     /* ms */
#define SESSION_TTL_MAX (24 * 3600 * 1000)
#define TOPIC_NAME_MAX 200       /* bytes */
#define TOPIC_SCHEMA_MAX 4096    /* bytes */
#define TOPIC_ADDRESS_MAX 300    /* bytes */
#define TOPIC_PARTS_MAX 1024     /* of a topic; and publications of a keeper */

/* Why a call failed (LANGUAGE: Cause). */
enum failure_cause { CAUSE_ERROR, CAUSE_TIMEOUT, CAUSE_TYPE, CAUSE_LIMIT, CAUSE_RAISED, CAUSE_END };

struct command_file {
	struct slice path;
	struct slice text;
};

struct command_attachment {
	struct slice path;
	struct slice hash;
	bool executable;
	struct slice content;
};

struct command_returned {
	uint32_t ref;
	uint64_t attempt;      /* that ran; or that was not started in time, and would have run */
	bool failed;
	bool final;
	enum failure_cause cause;
	struct slice value;    /* JSON; failed: the message */
	struct slice metadata; /* a JSON object, or empty */
	struct program_usage usage; /* of an `exec` step; since FEATURE_USAGE */
	/* Since FEATURE_REUSE. If the value is that of another call, `attempt` is the version of the process instead. */
	uint64_t reused_instance;
	uint32_t reused_ref;
	uint64_t secrets_hash; /* reuse_secrets_hash when the attempt began; 0: unknown */
};

#define CHUNK_BATCHES_MAX 1000 /* in one command */

/* As ChunkBatch in wire.proto. */
struct command_chunks {
	uint64_t instance;
	uint32_t ref;
	uint64_t attempt;
	uint64_t seq;
	uint64_t offset;
	struct slice stream;
	struct slice values;
};

struct command_assignment {
	uint64_t instance;
	uint32_t ref;
	uint64_t attempt;
	bool after_refusal; /* the previous attempt was refused, so it never started */
};

enum control_action {
	CONTROL_PAUSE,
	CONTROL_RESUME,
	CONTROL_TERMINATE,
	CONTROL_DELETE,
	CONTROL_CANCEL_UNSEEN, /* a cancellation waits only for calls that no worker was given; since version 6 */
	CONTROL_RELEASE_FILES, /* since version 9 */
	CONTROL_KEEP,          /* since version 10, like the next */
	CONTROL_UNKEEP,
	CONTROL_END
};

/* What a key must be like. */
struct command_condition {
	bool given;
	uint64_t version; /* 0: it must not be there */
};

struct command_comparison {
	struct slice key;
	uint64_t version; /* 0: it is not there */
};

struct command_write {
	struct slice key;
	bool remove;
	struct slice value;
	uint64_t lease; /* 0: none */
};

enum drain_state { DRAIN_NONE, DRAIN_UNDER_WAY, DRAIN_DONE, DRAIN_END };
#define DRAIN_WITHIN_MAX (30ll * 24 * 3600 * 1000) /* ms */

struct command_placement {
	uint64_t job;
	uint32_t task;
	uint64_t node;
	const uint32_t *ports; /* one for each that the job declares */
	size_t port_count;
	uint64_t replaces; /* the allocation of this task that keeps running until the new one is healthy; 0: none */
	uint32_t version;  /* of the job, during an unfinished update; 0: that of job_placed_definition */
};

/* Clients request the first three. The leader decides the others. */
enum rollout_action {
	ROLLOUT_PROMOTE,
	ROLLOUT_REVERT,
	ROLLOUT_RESTART,
	ROLLOUT_PAUSE,
	ROLLOUT_COMPLETE,
	ROLLOUT_FAIL,
	ROLLOUT_RESUME, /* a canary has to be replaced; since version 4 */
	ROLLOUT_UNDO,   /* as ROLLOUT_FAIL, and stops the new tasks that are not healthy; since version 8 */
	ROLLOUT_JUDGE,  /* `version` is the verdict's cause, and `revision` its `entry`; since version 8 */
	ROLLOUT_ACTION_END,
};

enum command_allocation_event {
	ALLOCATION_EVENT_STARTED,
	ALLOCATION_EVENT_CHECKED,    /* `healthy` */
	ALLOCATION_EVENT_REGISTERED, /* of a group: it has said that it is there */
	ALLOCATION_EVENT_ENDED,
	ALLOCATION_EVENT_LOST,       /* its node was declared dead, or does not know it */
	ALLOCATION_EVENT_SERVING,    /* `healthy` is the result of the check `serves`; since FEATURE_REPLICAS */
	ALLOCATION_EVENT_END,
};

enum command_output { OUTPUT_NONE, OUTPUT_VALUE, OUTPUT_FAULT, OUTPUT_END };

struct command_allocation {
	uint64_t id;
	enum command_allocation_event event;
	bool healthy;
	bool declined;     /* LOST: its node gave it back without starting it; since FEATURE_CONTAINERS */
	bool backup_stop;  /* ENDED: its node stopped it for a backup; since FEATURE_PROBLEMS */
	int exit_code;     /* −1: it did not exit by itself */
	int exit_signal;   /* 0: none */
	struct slice text; /* why it ended, for people; may be empty */
	enum command_output output; /* ENDED, with exit code 0, of a job that a call began: what the call returns */
	enum failure_cause cause;   /* OUTPUT_FAULT */
	struct slice value;         /* JSON of the process's type; OUTPUT_FAULT: a message */
	struct program_usage usage; /* ENDED; since FEATURE_USAGE */
	enum end_cause end_cause;   /* ENDED; since FEATURE_PEOPLE */
};

/* How the data of a topic is spoken. */
enum topic_kind { TOPIC_ANY, TOPIC_STREAM, TOPIC_COLLECTION, TOPIC_SERVICE, TOPIC_KEEPER, TOPIC_KIND_END };

#define TOKENS_MAX 1000
#define AUDIT_TEXT_MAX 1024 /* bytes of each member below */

/* A row for the audit table, since version 3. An empty action: none. */
struct command_audit {
	struct slice token;
	struct slice action;
	struct slice object;
};

/* What a start or a signal carries beside its values, since version 5; see state/instances/requests.c. */
struct command_envelope {
	bool wants_reply;
	bool redeliver;
	struct slice traceparent; /* empty: none */
	/* The state machine sets the rest for itself. They are not in the log. */
	const struct command *start;         /* that sends this signal */
	const struct catalog_request *moved; /* the row of a signal that is being redelivered */
	uint64_t asker;
	uint32_t asker_ref;
};

/* Where the client of a session or a lease runs. It is only shown, and grants nothing. 0 stands for none. */
struct client_origin {
	uint64_t node; /* that of its task, or else the one that it is connected to */
	uint64_t allocation;
	uint64_t job; /* not in the log: the state machine looks it up */
};

struct command {
	enum command_kind kind;
	uint32_t machine_version;
	uint64_t stamp;          /* hybrid logical clock: ms << 16 | counter; strictly increasing over the log */
	uint64_t session;        /* 0: the node itself */
	uint64_t sequence;
	uint64_t answered_below;
	struct slice idempotency_key; /* empty: none; see state/idempotency.h */
	struct slice fingerprint;
	struct slice scope; /* the workflows of the token that starts or retries; empty: all */
	struct slice started_by; /* the token of a start, a fork or a dispatch; since FEATURE_STARTED_BY */
	struct command_audit audit;
	struct command_envelope envelope;
	const struct part *parts; /* see records/part.h */
	size_t part_count;
	union {
		struct {
			struct slice name;
			struct slice role; /* empty: revoke it */
			msec ttl;          /* 0: it never expires */
			struct slice identity;
			struct slice envelope;
			struct slice workflows, keys, user; /* its scope */
		} token;
		struct {
			struct slice target;
		} revoke_links;
		struct {
			struct slice hash;
			struct slice owner;
		} claim_file;
		struct {
			enum stored_file_event event;
			struct slice prefixes; /* see log.proto */
			const uint64_t *sizes;
			size_t count;
			msec kept;
			const uint64_t *instances;
			size_t instance_count;
		} stored_files;
		struct {
			const struct command_chunks *batches;
			size_t count;
		} chunks;
		struct {
			msec ttl;           /* 0: it lives as long as a connection it is used on, and for the setting session_ttl */
			struct slice proof; /* SESSION_PROOF_SIZE; empty: it has no secret, and owns nothing */
			struct client_origin origin;
		} open_session;
		struct {
			const uint64_t *sessions;
			size_t count;
		} close_session;
		struct {
			const struct command_file *files;
			size_t file_count;
			const struct command_attachment *attachments;
			size_t attachment_count;
			bool check_build; /* RUN_JOBS: only check the new builds of worker jobs */
			struct slice commit; /* RUN_JOBS, since version 6: of those builds; empty: unknown */
			bool private_files;
			const struct project_change *project;
		} registering;
		struct {
			struct slice process;
			uint32_t version;
			struct slice key; /* empty: none */
			struct slice args;
			int32_t priority;
			struct slice warning; /* about the arguments, for the response; empty: none */
			struct slice queue;   /* empty: none. This and the following since version 4 */
			msec at, delay;       /* at most one of them; 0: none */
			bool reuse_key;
			struct slice labels;  /* a JSON object; empty: none. This and the deadline since version 5 */
			msec deadline;        /* a duration; 0: none */
			struct slice signal;  /* empty: none */
			struct slice signal_key, signal_value;
			msec debounce, debounce_max; /* 0: none. These and `many` since version 6 */
			bool many;                   /* see log.proto */
			bool release_files;          /* since version 9 */
			struct slice reuse;          /* since version 9 */
		} start;
		struct {
			uint64_t instance;
			const struct command_returned *returned;
			size_t count;
		} results;
		struct {
			struct slice node; /* empty: the calls are admitted to the scheduler; since version 9 */
			const struct command_assignment *calls;
			size_t count;
		} assigned;
		struct {
			uint64_t instance;
			struct slice warning; /* for the answer, if the instance does not end at once; empty: none */
		} cancel;
		struct {
			uint64_t instance;
			enum control_action action;
		} control;
		struct {
			uint64_t instance;
			bool more;  /* under the limits of the settings, where they are larger than its own */
			bool renew; /* from now on with the newest versions of processes that have the same signature */
			bool stays; /* on its build, with the parent that retries it. It is not in the log. */
		} retry;
		struct {
			uint64_t instance;
			uint32_t from; /* the first operation that runs again; 0: no result is reused */
			bool force;    /* reuse results that may have been undone */
			bool once;     /* refuse it if the instance or an ancestor has a fork */
		} fork;
		struct {
			struct slice pattern; /* a name, or a prefix and "*" */
			uint32_t concurrency; /* 0: remove the limit */
		} queue_limit;
		struct {
			struct slice name;
			bool paused;
		} pause_process;
		struct {
			const struct problem_row *rows;
			size_t count;
			struct slice workflow, args; /* of a notice; empty: there is none */
			msec acknowledged_until_ms;  /* not 0: it only acknowledges the problem of its one row */
		} problems;
		struct {
			uint64_t instance;
			struct slice name;
			struct slice key;
			struct slice value;
			bool by_link;
		} signal;
		struct {
			struct slice name;
			struct slice value;
		} set_setting;
		struct {
			msec time;
		} correct_clock;
		struct {
			struct slice name;
			struct slice envelope;
			struct slice table;    /* REENCRYPT: "secret", "token" or "personal_input" */
			struct slice previous; /* REENCRYPT: the first ENVELOPE_OVERHEAD bytes of the old envelope */
		} secret;
		struct {
			struct slice name, manifests, description;
		} image;
		struct {
			uint64_t id;
			struct slice name, role, address, datacenter, state, tags;
			uint64_t generation;
			uint32_t cpu;    /* thousandths of a processor that tasks may have */
			uint64_t memory; /* bytes of them */
			uint32_t port_low, port_high; /* 0: it gives no ports */
		} node;
		struct {
			const struct command_member *members; /* at most COMMAND_MEMBERS_MAX */
			size_t count;
		} configuration;
		struct {
			struct slice key;
			struct slice value;
			uint64_t lease;
			struct command_condition condition;
		} put;
		struct {
			struct slice key;
			struct command_condition condition;
		} delete_key;
		struct {
			const struct command_comparison *comparisons;
			size_t comparison_count;
			const struct command_write *writes; /* when all comparisons hold */
			size_t write_count;
			const struct command_write *otherwise;
			size_t otherwise_count;
		} transact;
		struct {
			msec ttl;
			struct slice owner; /* for people */
			struct client_origin origin;
		} grant_lease;
		struct {
			const uint64_t *leases;
			size_t count;
		} end_leases;
		struct {
			struct slice name;
			uint32_t version; /* 0: the newest */
			struct slice args;
			struct slice key; /* empty: none */
			struct personal_job personal; /* If it has an owner, the other members are empty. */
		} dispatch_job;
		struct {
			uint64_t job;
			struct slice reason; /* not empty: it has failed, and why */
		} stop_job;
		struct {
			uint64_t job;
			uint32_t count;
			bool fits; /* The leader has found room for a group of that size; since FEATURE_GROWING_GROUPS. */
		} scale_job;
		struct {
			const struct command_placement *placements;
			size_t count;
		} place;
		struct {
			const struct command_allocation *changes;
			size_t count;
		} allocations;
		struct {
			const uint64_t *ids;
			size_t count;
			struct slice reason; /* for people; may be empty */
		} stop_allocations;
		struct {
			uint64_t node; /* 0: nobody knows `member` */
			struct slice member;
			bool eligible;
		} eligible;
		struct {
			uint64_t node; /* 0: nobody knows `member` */
			struct slice member;
			enum drain_state state;
			msec within; /* UNDER_WAY: how long batch tasks may go on */
			bool force;  /* UNDER_WAY: however many replicas it leaves down */
		} drain;
		struct {
			uint64_t job;
			uint32_t version; /* of the schedule that was looked at */
			msec due;         /* 0: only `next` is set */
			msec next;
			struct slice problem; /* why `next` could not be computed; may be empty */
			struct job_skip skipped; /* since version 4 */
		} job_due;
		struct {
			uint64_t job;
			enum rollout_action action;
			uint32_t version;    /* REVERT: 0 means the previous one */
			uint64_t revision;   /* the leader's actions: the revision of the rollout on which it decided */
			struct slice reason; /* FAIL */
		} rollout;
		struct job_control job_control;
		struct {
			struct slice topic;
			enum topic_kind kind;
			struct slice schema;  /* as topic_schema writes it */
			uint32_t partitions;  /* 0: it is not divided */
			uint32_t part;
			struct slice address;
			uint64_t allocation;  /* 0: none */
		} publish;
		struct {
			uint64_t publication;
		} unpublish;
		struct {
			struct slice topic;
			bool all;
			uint32_t part;       /* not all of it */
			enum topic_kind kind; /* TOPIC_ANY: any */
			struct slice schema; /* empty: any */
		} subscribe;
		struct {
			uint64_t subscription;
		} unsubscribe;
	};
};

/* Links are stored sealed (wire/crypto/link.h), except in keys and source files, which clients read back as they are. */
static inline bool command_seals_links(const struct command *command)
{
	return command->kind != COMMAND_PUT && command->kind != COMMAND_DELETE_KEY && command->kind != COMMAND_TRANSACT &&
	       command->kind != COMMAND_REGISTER && command->kind != COMMAND_RUN_JOBS && command->kind != COMMAND_PROJECT;
}

static inline msec stamp_ms(uint64_t stamp)
{
	return (msec)(stamp >> 16);
}

/* The number of the attempt after `last`: the term of the leader that hands it out, and a counter of the call. Always above
 * `last`, also when more than 65535 attempts were made. */
static inline uint64_t attempt_after(uint64_t last, uint64_t term)
{
	uint64_t next = term << 16 | ((last + 1) & 0xFFFF);
	return next > last ? next : last + 1;
}

/* The counter alone: 1, 2, … This is the number that steps and people see. */
static inline uint32_t attempt_number(uint64_t attempt)
{
	return (uint32_t)(attempt & 0xFFFF);
}

#endif
