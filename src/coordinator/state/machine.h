/* The replicated state machine: commands in, catalog rows and effects out.
 *
 * Deterministic: every row, reference and event is a function of (state, command) (INVARIANTS, 1). It reads no clock; time is
 * the command's stamp. Between machine_begin and machine_commit any number of commands are applied in one transaction, with
 * pauses between them, in which effects may be acted on (INVARIANTS, 11).
 *
 * What is in memory is a cache of the catalog: instances that run (their engine's state is rebuilt from the recorded steps
 * when it is needed), open calls of atomic processes, sessions, definitions. */
#ifndef CLUSTERD_COORDINATOR_STATE_MACHINE_H
#define CLUSTERD_COORDINATOR_STATE_MACHINE_H

#include "base/text.h"
#include "catalog/catalog.h"
#include "coordinator/command.h"
#include "coordinator/state/cluster/clock.h"
#include "overlay/ipv4.h"
#include "workflow/engine/instance.h"
#include "workflow/registry/registry.h"

#include <sys/queue.h>
#include <uthash.h>

struct machine;

/* Rows of `setting`, with their defaults. Changed by command only. */
struct machine_settings {
	msec retention;          /* retention: of finished instances; default 7 d */
	uint32_t each_window;    /* each_window: default 256 */
	uint32_t reductions_max; /* reductions_max: of one step; default 100,000 */
	uint32_t value_max;      /* value_max: bytes; default 1 MiB */
	msec session_ttl;        /* session_ttl: default 60 s */
	uint32_t instances_cached; /* instances_cached: idle ones kept in memory; default 20,000 */
	uint64_t changes_kept;   /* changes_kept: of keys, for those who watch; default 100,000 */
	uint64_t change_bytes_kept; /* change_bytes_kept: their keys and values; default 64 MiB */
	uint32_t topic_entries;     /* topic_entries: publications and subscriptions in all; default 200,000 */
	uint32_t session_entries;   /* session_entries: those of one session; default 10,000 */
	uint32_t voters;            /* voters: so many servers have a vote, if there are so many; default 5 */
	msec compare_every;         /* compare_every: servers compare their tables; default 1 d */
	msec drift;                 /* drift: a server's clock may be so far ahead of most others'; default 500 ms */
	uint64_t retention_count;   /* retention_count: finished instances that are kept; default 1,000,000 */
	msec lost_after;      /* lost_after: how long a failed node keeps its work; default 20 s; since version 3 */
	bool paused;          /* paused: the leader starts no work; since version 4 */
	msec audit_retention; /* audit_retention: default 365 d; since version 3 */
	uint64_t audit_count; /* audit_count: rows of the audit table that are kept; default 100,000; since version 3 */
	msec problem_after; /* problem_after: how long a passing condition lasts before it is a problem; since version 5 */
	msec problem_quiet;  /* problem_quiet: how long a failure counts; default 1 h; since version 6 */
	msec problem_repeat; /* problem_repeat: between notices of a critical problem; default 1 d; since version 6 */
	bool hold_jobs;      /* hold_jobs: a hold for a large request also restrains batch jobs; since version 9 */
	struct ipv4_range network_range; /* network_range: of all cluster networks; since version 5 */
};

enum call_state { CALL_READY, CALL_RUNNING, CALL_BACKOFF, CALL_DONE, CALL_FAILED, CALL_CANCELLED };

/* The place of an open call in the index of instances/call_queues.h. */
struct call_entry {
	struct call_queue *queue; /* NULL: it is not the call of a step */
	uint64_t lane;
	uint64_t written_queue, written_lane; /* 0: it has no row */
	msec ready_ms;                        /* when it became ready, or was resumed */
	uint64_t ready_term;                  /* no leader of another term has dispatched it since; 0: unknown */
	bool changed, unwritten, moved;       /* it is in that list */
	TAILQ_ENTRY(call) changed_link, unwritten_link, moved_link;
};

/* An open call. Rows of pi_call are written from it, once a transaction. */
struct call {
	struct running *owner;
	uint32_t ref;
	enum instance_call_kind kind;
	enum call_state state;
	const struct definition *process; /* atomic processes */
	struct slice name;                /* of the process or signal; points into the definition */
	struct text *own_name;            /* holds the name instead, if the workflow is a function in a worker */
	uint64_t worker;                  /* DUTY_STARTED: the one that has begun it */
	struct text *args;
	struct text *result;              /* DONE */
	struct text *error;               /* FAILED, or the last attempt's */
	uint32_t attempts;
	uint32_t lost;                    /* attempts that ended without an outcome; they do not count as retries */
	uint32_t earlier;                 /* nor do those that were made before the instance was last retried */
	uint32_t crashes;                 /* its latest attempts, as far as they were lost with their workers */
	uint32_t batch_max;               /* A wait for a batch takes at most this many signals. Other calls have 0. */
	uint64_t attempt;
	struct text *node;                /* where it runs */
	uint32_t step;
	msec called_ms;
	msec started_ms;
	msec returned_ms;
	msec due_ms;
	enum instance_stop_kind stop;     /* its scope has stopped and awaits it; restored from the engine */
	uint64_t queued_seq;              /* a wait of a scoped workflow: the signal that is queued for it. 0 between commands,
	                                     except in a workflow function */
	uint64_t event;                   /* The event that is offered to a wait, or 0. `queued_seq` is then its position. */
	bool cleanup;                     /* a function has marked it so; not stored, and only the leader acts on it */
	bool takes_any_type;              /* a wait of a function that certainly has no `accepts`; not stored */
	bool dirty;
	bool offered;                     /* it is ready, and this leader has taken it up, so it stays in memory */
	bool looked_up;                   /* this node has found no result to reuse; not stored, like the next two */
	uint64_t secrets_attempt, secrets_hash; /* see reuse_note_dispatch */
	size_t bytes;                     /* as counted in its instance */
	struct call_entry entry;
	struct job_wait *job_wait;        /* see instances/process_facts.h */
	LIST_ENTRY(call) dirty_link;
	LIST_ENTRY(call) trouble_link;    /* see problems.h; all zero while it is not in that list */
	struct call *prev, *next;         /* in the running instance, by reference */
	struct call_key {
		uint64_t instance;
		uint64_t ref;
	} key;
	UT_hash_handle hh;                /* by key, in the machine */
};

bool call_has_filled_disk(const struct call *call); /* --protect-disk has ended its last attempt */

struct lease {
	uint64_t id;
	msec ttl;
	bool ending;             /* has ended; keys of it are left, which the next commands delete */
	uint64_t key_removed;    /* no later entry has removed a key from it. Not stored, so apply must not read it */
	UT_hash_handle hh;
	char prefix[];           /* This is the prefix of its namespace. */
};

/* What makes an instance fail, once nothing of it runs any more; as it stands in its row. */
enum failing { FAILING_NOT, FAILING_CALL, FAILING_RUNAWAY, FAILING_OVERFLOW };

/* What an unfinished instance does, beyond its state. In the first two it has no open calls and makes no steps. */
enum phase { PHASE_NONE, PHASE_DELAYED, PHASE_QUEUED, PHASE_CANCELLING };

/* An unfinished instance that is in memory. */
struct running {
	uint64_t id;
	const struct definition *workflow;
	struct instance *engine; /* NULL: not needed so far */
	struct code_state *code; /* in its place, if the workflow is a function in a worker and has begun */
	const struct definition *build; /* the version of a worker job that runs it (job_builds.h); NULL: none */
	uint32_t refused_build;  /* the last one that could not replay it */
	uint32_t move_to;        /* the build to which a retry or the user has asked it to move; 0: none */
	struct instance_limits limits; /* those of its start: under others its steps would not come out the same. A retry may give
	                                  more reductions and larger values, which no step has needed that was made */
	bool renewed;            /* by a retry: it calls the newest versions of processes that have the same signature */
	struct text *args;
	int32_t priority;
	struct text *traceparent; /* this and the next are read when they are first needed; see requests.c */
	uint32_t open_requests;
	bool knows_traceparent, knows_requests;
	bool knows_reuse;
	bool has_no_keys;        /* it certainly has no row in step_result */
	bool has_no_signals;     /* it certainly has no row in signal */
	bool has_no_types;       /* it certainly has no row in value_types */
	bool has_no_displaced;   /* it certainly has no row in displaced_start */
	struct text *reuse;      /* see reuse_options_of */
	struct text *queue;      /* NULL: none */
	struct text *started_by; /* the name of a token; NULL: unknown */
	enum phase phase;
	msec due_ms;             /* the end of its delay; 0: it has none */
	bool paused;             /* none of its steps may start */
	struct text *error;      /* the first failure, once failing */
	uint32_t step;
	uint32_t running_count;  /* calls in state RUNNING of atomic processes */
	uint32_t signals_due;    /* open calls of signals that have a timer */
	msec started_ms;
	enum failing failing;
	bool rejected;           /* The instance is about to fail because its arguments are invalid. */
	bool finished;           /* about to be released */
	bool pending;            /* results were posted that no step has taken: they came while it was failing */
	bool must_checkpoint;    /* the next step has a cause that no call records */
	bool retry_recorded;     /* while it resumes: the event `retried` was added before it had to wait */
	bool dirty;
	struct call *calls, *last_call; /* open ones, and closed ones until they are written */
	struct running *next_dirty;
	struct running *next_finished;
	size_t call_bytes, engine_bytes; /* estimates, for instances/cache.c */
	size_t cached_bytes;             /* 0: it is not in the cache's list */
	TAILQ_ENTRY(running) cache_link;
	UT_hash_handle hh;
};

static inline enum word_form running_word_form(const struct running *running)
{
	return running->limits.text_keeps_layout ? WORDS_AS_WRITTEN : WORDS_NORMAL;
}

static inline bool running_waits(const struct running *running)
{
	return running->phase == PHASE_DELAYED || running->phase == PHASE_QUEUED;
}

/* Whether the leader is to report the call as failed, unless it has started, instead of dispatching it. A call with an undo
 * that was started and then lost runs again, because it can be undone only if it returns. */
static inline bool call_is_unwanted(const struct call *call)
{
	return call->owner->failing != FAILING_NOT || call->stop == INSTANCE_STOP_AWAIT ||
	       (call->stop == INSTANCE_STOP_AWAIT_UNDO && (call->state == CALL_READY || call->started_ms == 0));
}

struct answer {
	uint64_t sequence;
	int code;            /* 0 or ERR_ */
	uint64_t number;     /* OPEN_SESSION: its id. START: the instance. Keys: the version that came of it; a condition that
	                        did not hold: the version that the key has, 0 for none. GRANT_LEASE: its id. PUBLISH,
	                        SUBSCRIBE: theirs. Others: 0 */
	bool existed;        /* START: the key was known. TRANSACT: the comparisons held */
	struct text *text;   /* an error's text; REGISTER: JSON of what was registered. NULL: none */
};

enum effect_kind {
	EFFECT_ANSWER,         /* session, sequence, answer (borrowed until the session's next command) */
	EFFECT_CALL_READY,     /* a call of an atomic process waits to be dispatched */
	EFFECT_CALL_WITHDRAWN, /* a call that waited to be dispatched is not to be any more */
	EFFECT_CALL_CLOSED,    /* `attempt` of (instance, ref) is over: its result is committed or no longer wanted */
	EFFECT_CALL_ABANDONED, /* a call that runs is to be stopped */
	EFFECT_PAUSE_CHANGED,  /* the instance was paused or resumed */
	EFFECT_PROCESS_PAUSE_CHANGED, /* some process was */
	EFFECT_FINISHED,       /* the instance is finished: state, result, error */
	EFFECT_GROWN,          /* its history has grown up to `seq` */
	EFFECT_CHUNKS,         /* one of its streams has grown */
	EFFECT_RESULTS_APPLIED, /* the results command of the instance is through */
	EFFECT_HIT_APPLIED,    /* the call has taken the result of another one, or has refused it */
	EFFECT_SESSION_CLOSED,
	EFFECT_TIMERS_CHANGED,
	EFFECT_REGISTERED,     /* definitions have been added */
	EFFECT_SECRETS_CHANGED,
	EFFECT_QUOTAS_CHANGED,
	EFFECT_KEY_CHANGED,    /* `key` was put or deleted; `seq` is its version */
	EFFECT_LEASE_GRANTED,
	EFFECT_LEASE_ENDING,   /* it has ended, and keys of it are left */
	EFFECT_LEASE_ENDED,    /* it has ended, and so have its keys */
	EFFECT_JOB_CHANGED,    /* `job`: its state, its count, its version, or what of it waits. It may be over */
	EFFECT_PROJECT_CHANGED,
	EFFECT_ALLOCATION_PLACED, /* `allocation` of `job`, for `node` */
	EFFECT_ALLOCATION_CHANGED, /* it has started, was checked, or is not wanted any more */
	EFFECT_ALLOCATION_ENDED, /* it is over, and machine_allocation does not know it any more */
	EFFECT_PLACEMENT_REFUSED, /* `task` of `job`: it was not placed at `node` */
	EFFECT_TOPIC_CHANGED,  /* the topic `key` has come or gone, or its publications have changed */
	EFFECT_OWNED_LEFT,     /* something has lost its session or its topic, and COMMAND_SWEEP removes it */
	EFFECT_CLOCK_CORRECTED, /* the time has gone back, and so have deadlines and the times of tokens */
	EFFECT_NODE_CHANGED,   /* `node`: what it has, or whether it may be used; or it is gone */
	EFFECT_REPLIED,        /* the request with the id `seq` has been settled, in `state` */
	EFFECT_VOLUME_LEFT,    /* the volume `key`, written as "JOB NAME TASK", no longer belongs to `node` */
	EFFECT_VOLUME_CHOSEN,  /* a task has created a volume on `node`; without that, another copy has become one */
	EFFECT_NAMESPACE_EMPTIED, /* the namespace with the prefix `key` has lost its definitions */
	EFFECT_FAILING,        /* the instance, or a scope of it, has stopped and awaits calls: see call_is_unwanted */
};

struct effect {
	enum effect_kind kind;
	uint64_t instance;
	uint32_t ref;
	uint64_t attempt;
	uint64_t seq;
	uint64_t session;
	uint64_t sequence;
	struct answer answer;  /* its text is held */
	const char *state;     /* FINISHED, JOB_CHANGED, ALLOCATION_ENDED */
	const struct definition *workflow; /* FINISHED */
	msec elapsed;          /* FINISHED: since its start */
	struct text *result;   /* FINISHED; held, or NULL */
	bool may_have_types;   /* FINISHED: the catalog may have types for the result */
	struct text *error;    /* FINISHED, JOB_CHANGED; held, or NULL */
	struct text *key;      /* KEY_CHANGED, TOPIC_CHANGED, VOLUME_LEFT; held */
	uint64_t lease;        /* LEASE_… */
	uint64_t job;
	uint64_t allocation;
	uint64_t node;
	uint32_t task;
};

/* Builds the state from the catalog. The handle is borrowed. */
int machine_create(struct catalog *catalog, struct machine **ret_machine, struct error *error);
void machine_destroy(struct machine *machine);

uint64_t machine_applied_index(const struct machine *machine);
uint64_t machine_last_stamp(const struct machine *machine);
/* Grows when the views `endpoint` and `route` may have changed. It is not the same on all nodes. */
uint64_t machine_services_version(const struct machine *machine);
/* Of the state machine: what apply does may depend on it. It rises with the first command that carries a higher one (INVARIANTS, 4a). */
uint64_t machine_version(const struct machine *machine);
msec machine_compared(const struct machine *machine); /* the stamp's time of the last COMMAND_COMPARE; 0: none so far */
/* 1: COMMAND_EXPIRE would delete something at this time; 0: nothing; or an ERR_. */
int machine_has_expired(struct machine *machine, msec now);
/* Whether this value of retention_count would delete an instance: 1, 0 or an ERR_. */
int machine_exceeds_count(const struct machine *machine, uint64_t count);
/* The tables are not what the others have: machine_create refuses them from now on, with ERR_CORRUPT and this text. */
#define MACHINE_DIFFERS \
	"the tables of this server, as they were after entry %" PRIu64 ", differ from those of the majority, because of a disk or memory" \
	" fault or a bug. Remove its data directory, and let it join with an empty one"
int machine_note_difference(struct machine *machine, uint64_t index, struct error *error);
const struct machine_settings *machine_settings(const struct machine *machine);
struct registry *machine_registry(struct machine *machine);
/* For a node that has no log: what is registered comes from another node, unit by unit. Units are numbered from 1 on, without a gap. */
uint64_t machine_unit_count(const struct machine *machine);
/* Whether the unit was registered since FEATURE_CONTAINERS. That decides which settings it may have, and their defaults. */
bool machine_unit_is_new(const struct machine *machine, uint64_t unit);
/* Registers the next unit, with the texts of its row (catalog_unit_read); in a transaction of its own. ERR_INVALID: it cannot be. */
int machine_supply_unit(struct machine *machine, struct slice files, struct slice attachments, bool is_new,
                        enum registrar registrar, struct error *error);
int machine_supply_file(struct machine *machine, struct slice hash, bool executable, struct slice content,
                        struct error *error);
/* The registry, which outlives the machine; nothing else than to destroy the machine may follow. */
struct registry *machine_take_registry(struct machine *machine);
uint64_t machine_last_event(const struct machine *machine);  /* Events are numbered from 1, without gaps. */
uint64_t machine_history_seq(const struct machine *machine); /* the last one given */

/* Who is in the group as of the applied index (INVARIANTS, 35): index 0, when the group began so; count 0: not known. */
struct machine_configuration {
	uint64_t index;
	size_t count;
	struct command_member members[COMMAND_MEMBERS_MAX];
};
const struct machine_configuration *machine_configuration(const struct machine *machine);
/* From meta.raft_configuration into a cleared one; false: it cannot be. */
bool machine_configuration_parse(struct slice text, struct machine_configuration *configuration);

/* Entries from `first` on have this term, up to the next run. */
struct machine_term_run {
	uint64_t first;
	uint64_t term;
};
#define MACHINE_TERM_RUNS 64 /* the newest are kept */
/* The terms of applied entries, oldest first: none below the first run. */
const struct machine_term_run *machine_term_runs(const struct machine *machine, size_t *ret_count);
uint64_t machine_applied_term(const struct machine *machine);

/* A group begins with these members, in a catalog to which nothing was applied; durable like all transactions. */
int machine_found(struct machine *machine, struct slice cluster_id, const struct command_member *members, size_t count,
                  struct error *error);

/* The catalog is of this cluster from now on, whose log or copy is to come. */
int machine_join(struct machine *machine, struct slice cluster_id, struct error *error);
/* Of a node that keeps no log: where a server was heard, for its next start. */
int machine_note_node(struct machine *machine, const struct catalog_node *row, struct error *error);

int machine_begin(struct machine *machine, struct error *error);
/* Applies the command of log entry (index, term). An ERR_ ends the node: the catalog failed, or the entry cannot be. A command
 * that is refused is no error: its answer says so. */
int machine_apply(struct machine *machine, uint64_t index, uint64_t term, const Log__Entry *command,
                  struct error *error);
/* Between two commands of a transaction: what is over is written and put out of memory, and effects may be acted on. What is still
 * going on is written by machine_commit, once, however often it has changed; every function here that reads it sees to that. */
int machine_pause(struct machine *machine, struct error *error);
/* Writes what is dirty, commits. */
int machine_commit(struct machine *machine, struct error *error);
/* The same with catalog_commit_start in place of catalog_commit. The next transaction may start immediately. */
int machine_commit_start(struct machine *machine, void (*wait)(void *context), void *context, struct error *error);
#define MACHINE_CANNOT_COMMIT "the catalog cannot commit: %s"
/* Whether applying the command needs no SQLite, so that it can proceed during a commit. */
bool machine_applies_in_memory(const struct machine *machine, uint64_t term, const Log__Entry *command);
bool machine_is_open(const struct machine *machine); /* a transaction is */

/* The effects of what was applied since machine_effects_done, in order, after machine_pause or machine_commit. */
const struct effect *machine_effects(const struct machine *machine, size_t *ret_count);
void machine_effects_done(struct machine *machine);

/* An unfinished instance, loaded from the catalog when it is not in memory; NULL: none, or finished. Its engine is not
 * loaded. */
int machine_load(struct machine *machine, uint64_t id, struct running **ret_running, struct error *error);
/* In memory only. */
struct running *machine_find(const struct machine *machine, uint64_t id);
struct call *machine_call(const struct machine *machine, uint64_t instance, uint32_t ref);
/* The instance has failed because of its limits, and the settings allow more by now. */
bool machine_has_more_for(struct machine *machine, uint64_t id);
/* Appends why a finished instance cannot be retried; nothing if it can. An ERR_ ends the node. */
int machine_retry_obstacle(struct machine *machine, uint64_t id, struct buffer *out, struct error *error);
/* Puts idle instances out of memory down to the setting; does nothing while a transaction is open. */
void machine_trim(struct machine *machine);
uint32_t machine_loaded_count(const struct machine *machine);
size_t running_size(const struct running *running); /* roughly, in bytes */
bool machine_cache_overflows(const struct machine *machine); /* the transaction should end, so that it can be trimmed */
/* The instances in memory, linked by hh.next. On the leader they include all that have an active or offered call. */
const struct running *machine_loaded(const struct machine *machine);

/* The state of an instance, running or finished, as it was after step `step` (0: after the last one), made again from its
 * recorded results; for a person. ERR_NOT_FOUND. */
int machine_print_instance(struct machine *machine, uint64_t id, uint32_t step, struct buffer *out, struct error *error);

/* A session's answer that is already known. false: none. ERR_EXPIRED: no such session; a sequence below its answered ones.
 * Returns 1 when there is one, 0 when the sequence is new. */
int machine_session_answer(const struct machine *machine, uint64_t session, uint64_t sequence,
                           const struct answer **ret_answer);
/* Of its secret: SESSION_PROOF_SIZE characters, "" when it has none; NULL: there is no such session. */
const char *machine_session_proof(const struct machine *machine, uint64_t session);
msec machine_session_ttl(const struct machine *machine, uint64_t session); /* its own; 0: the setting's */
/* Every session's id, in ascending order. */
size_t machine_sessions(const struct machine *machine, uint64_t *ret_ids, size_t count);
size_t machine_session_count(const struct machine *machine);
/* Whether the namespace with this prefix has at least `count` sessions. */
bool machine_has_sessions(const struct machine *machine, struct slice prefix, size_t count);
/* Whether so many answers are kept for a session from this sequence on. They are counted only when it has that many at all. */
bool machine_has_answers(const struct machine *machine, uint64_t session, uint64_t from, size_t count);

/* Changes of keys from a version on, as a seq of catalog_changes. 1: found; 0: there are none so far; ERR_COMPACTED: they are not
 * kept any more (those up to machine_compacted are gone); or another ERR_. */
int machine_changes_from(const struct machine *machine, uint64_t version, uint64_t *ret_seq);
uint64_t machine_compacted(const struct machine *machine);

/* What has lost its session or its topic is left: COMMAND_SWEEP removes it. */
bool machine_owned_left(const struct machine *machine);

/* NULL: there is none. */
const struct lease *machine_lease(const struct machine *machine, uint64_t id);
/* Every lease's id, in ascending order. */
size_t machine_leases(const struct machine *machine, uint64_t *ret_ids, size_t count);
size_t machine_lease_count(const struct machine *machine);
/* Whether the namespace with this prefix has at least `count` leases. */
bool machine_has_leases(const struct machine *machine, struct slice prefix, size_t count);

#endif
