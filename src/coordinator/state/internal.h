/* What all parts of the state machine share, for its own files only. Each folder has a subject, and its own internal.h
 * (functions/ has code_internal.h and code_hooks.h). The files beside this one serve all subjects:
 *   machine.c      transactions, the switch over commands, settings
 *   sessions.c     sessions and their answers
 *   events.c       history rows and effects */
#ifndef CLUSTERD_COORDINATOR_STATE_INTERNAL_H
#define CLUSTERD_COORDINATOR_STATE_INTERNAL_H

#include "base/table.h"
#include "base/buffer.h"
#include "base/heap.h"
#include "catalog/tables/namespace_deletion.h"
#include "coordinator/state/instances/activity.h"
#include "coordinator/state/instances/call_queues.h"
#include "coordinator/state/instances/ended_attempts.h"
#include "coordinator/state/machine.h"

/* An answer that its client has not said to have. */
struct kept_answer {
	struct answer answer;
	size_t place; /* in the heap of its session */
	UT_hash_handle hh;
};

/* Where the client of a session or a lease runs. It is only shown, and grants nothing. 0 stands for none. */
struct client_origin {
	uint64_t node; /* that of its task, or else the one that it is connected to */
	uint64_t allocation;
	uint64_t job;
};

struct session {
	uint64_t id;
	msec opened_ms;
	msec ttl;               /* 0: the setting's */
	char proof[SESSION_PROOF_SIZE + 1]; /* "": it has no secret */
	char prefix[NAME_PREFIX_SIZE];      /* The session counts for the namespace with this prefix. */
	struct client_origin origin;
	uint64_t answered_below;
	struct kept_answer *answers; /* by sequence; the hash table links them in the order they were given */
	struct heap lowest_answers;  /* the same ones, the lowest sequence first */
	bool dirty;
	bool closed;
	struct session *next_dirty;
	UT_hash_handle hh;
};

/* What is kept of the changes of keys: rows `first` … `last` of kv_change. */
struct key_changes {
	uint64_t first, last; /* seq; 0: there are none */
	uint64_t first_bytes, last_bytes; /* up to and with them */
	uint64_t last_version;
	uint64_t compacted; /* the version of the last one that is gone; 0: none is */
};

struct code_news;

/* For functions/. */
struct code_shared {
	LIST_HEAD(, code_state) dirty;
	struct code_news *news, *last_news; /* between parents and children; empty between commands */
	enum { LINKS_UNKNOWN, LINKS_NONE, LINKS_SOME } links;
};

/* For jobs/. */
struct builds {
	struct build *all;
	struct build_name *owners;
	uint64_t revision; /* not replicated */
	/* Instances whose build has changed. Writing that at once would end the batching of their rows. */
	struct binding *bindings;
	size_t binding_count, binding_capacity;
};

struct machine {
	struct catalog *catalog;
	struct registry *registry;
	struct machine_settings settings;
	struct running *instances;
	struct call *calls; /* of all instances in memory */
	LIST_HEAD(, call) troubled_calls;
	TAILQ_HEAD(, running) cache; /* see instances/cache.c */
	size_t cache_bytes, trimmed_bytes;
	struct call_queues queues;
	struct {
		struct shared_definition *definitions, *unused;
	} personal; /* See jobs/personal_jobs.c. */
	struct computed_job *unused_step_jobs; /* See step_job_definition. */
	struct table written_requests; /* the addresses of the definitions that task_request has; see workload.h */
	bool has_written_loaded;       /* they include those of the jobs that were loaded */
	bool is_forecast;              /* A dry run has not uploaded its inputs, so no namespace owns them. */
	struct process_pause *process_pauses;
	struct process_facts *process_facts;
	struct session *sessions;
	struct lease *leases;
	struct stored_secret *secrets;
	struct known_image *images;
	struct key_changes changes;
	struct job *jobs;
	struct job *jobs_by_name;
	struct job *jobs_by_call;
	struct builds builds;
	struct allocation *allocations;
	struct node_use *nodes;
	struct topic *topics;               /* by name */
	struct publication *publications;
	struct subscription *subscriptions;
	struct owner *owners;
	struct heap ended_owners;           /* sessions that have ended and of which something is left, by id */
	struct heap ended_topics;           /* topics that are gone and to which there are subscriptions, by id */

	uint64_t applied_index;
	uint64_t applied_term;
	uint64_t last_stamp;
	struct machine_clock clock;
	uint64_t next_instance;
	uint64_t next_session;
	uint64_t next_unit;
	uint64_t next_job;
	uint64_t last_old_job; /* the last one that began before FEATURE_NORMAL_TEXT */
	uint64_t last_old_unit; /* the last one that was registered before FEATURE_CONTAINERS */
	uint64_t first_new_unit; /* on an agent, which has no version: the first one since FEATURE_CONTAINERS, or 0 */
	uint64_t next_allocation;
	uint64_t history_seq;
	uint64_t last_event; /* This is the id of the newest event, or 0. */
	uint64_t version;
	uint64_t compared_ms;
	uint64_t finished_count; /* instances that have finished, and have not expired */
	struct machine_configuration configuration;
	struct machine_term_run runs[MACHINE_TERM_RUNS];
	size_t run_count;
	struct {
		uint64_t applied_term, next_instance, next_session, next_unit, kv_compacted, next_job, next_allocation, version,
			compared_ms, last_old_job, last_old_unit, first_new_unit;
	} saved; /* what meta holds */

	bool no_part_waits; /* The table waiting_part is known to be empty. */
	struct deletion_summary deletions; /* of namespaces */

	/* Of the transaction that is open. */
	bool open;
	bool within; /* a command was applied that neither machine_pause nor machine_commit has followed */
	LIST_HEAD(, call) dirty_calls; /* changed since the last pause */
	LIST_HEAD(, call) kept_calls;  /* changed before it, and open: written by the commit */
	struct running *dirty_instances;
	struct running *finished; /* out of the table, released when its calls are written; linked by next_finished */
	struct code_shared code;
	struct activity_buffer activity;
	struct ended_attempts ended_attempts;
	struct session *dirty_sessions;
	bool services_dirty; /* a dirty job or allocation may show in the views `endpoint` and `route` */
	uint64_t services_version;
	struct buffer store_replicas; /* This is the record that cluster/store_replicas.h describes. */
	struct job *dirty_jobs;              /* those that are over are released when they are written */
	struct allocation *dirty_allocations; /* these too */
	struct job_news *job_news, *job_news_last; /* of jobs, for the calls that have begun them; empty between commands */
	struct effect *effects;
	size_t effect_count;
	size_t effect_capacity;
	struct buffer scratch;
	struct buffer progressed_projects; /* see projects/outcomes.c */
	struct buffer detail; /* of history_format */

	/* Of the command that is being applied. */
	struct slice requester; /* the name of its token, if it can start a job; otherwise empty */
	uint32_t signals_taken; /* that had come before their wait */
	uint32_t drop_steps;    /* steps that only took dropped calls */
	msec now;
};

/* sessions.c */
int sessions_load(struct machine *machine, struct error *error);
void sessions_release(struct machine *machine);
int sessions_flush(struct machine *machine);
struct client_origin origin_resolve(const struct machine *machine, uint64_t node, uint64_t allocation);
void session_open(struct machine *machine, const Log__Entry *command);
int session_close(struct machine *machine, uint64_t id);
/* NULL: there is none. */
struct session *session_find(const struct machine *machine, uint64_t id);
/* false: the command is not to be executed; its answer, if any, is among the effects. */
bool session_admit(struct machine *machine, const Log__Entry *command, struct session **ret_session);
/* Records (session may be NULL) and emits the answer; takes its text. */
void session_answer(struct machine *machine, struct session *session, const Log__Entry *command,
                    struct answer take_answer);
struct answer answer_error(int code, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* What a key that was looked up with `code` (catalog_instance_by_key, catalog_job_by_key) is answered: with its `id`, or that it `did`
 * something else than `name`. False: it is new, or the catalog has failed. */
bool answer_known(const struct machine *machine, int code, struct slice key, uint64_t id, const char *did, struct slice name,
                  struct answer *ret_answer);

/* definitions.c */
int definitions_load(struct machine *machine, struct error *error);
/* This key in `meta` holds the id of the last unit that was registered before FEATURE_UNREADABLE_FIELDS. Up to that
 * unit, `as` gives an unreadable field its default. */
#define META_LAST_LENIENT_UNIT "last_lenient_unit"
/* This key holds the id of the last unit from before FEATURE_TASK_LIMITS. The jobs up to that unit keep `write`. */
#define META_LAST_WRITING_UNIT "last_writing_unit"
int apply_register(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);

/* What definitions.c does for COMMAND_REGISTER: `ret_registration` is released by the caller when 0 comes back and nothing was refused,
 * which the answer says. */
int register_unit(struct machine *machine, const Log__Entry *command, struct registration *ret_registration,
                  struct buffer *ret_diagnostics, struct answer *ret_answer);
/* Appends the JSON that answers a registration. */
void registration_print(const struct machine *machine, const Log__Entry *command,
                        const struct registration *registration, struct slice warnings, struct buffer *out);
/* registry_register_at with the command's files. It stores nothing in the catalog. */
int register_command(struct machine *machine, const Log__Entry *command, bool dry_run,
                     struct registration *ret_registration, struct buffer *diagnostics, struct error *error);

/* retention.c. Call the first when the row of an instance says that it has ended. */
int retention_note_end(struct machine *machine, uint64_t id, bool has_failed);
/* Deletes a finished instance and frees its key. Call machine_flush first. */
int retention_delete(struct machine *machine, uint64_t id);
int apply_purge(struct machine *machine, struct answer *ret_answer);

/* parts.c */
/* As command_execute, with the command's parts. */
int parts_execute(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error);
/* Applies or drops the waiting parts whose job has an outcome. */
int parts_settle(struct machine *machine, struct error *error);

/* events.c */
/* `detail`: the inside of a JSON object, or "". */
int history(struct machine *machine, uint64_t instance, const char *kind, uint32_t ref, struct slice detail);
int history_format(struct machine *machine, uint64_t instance, const char *kind, uint32_t ref, const char *format, ...)
	__attribute__((format(printf, 5, 6)));
struct effect *effect_add(struct machine *machine, enum effect_kind kind, uint64_t instance);
void effects_release(struct machine *machine);

struct slice phase_name(enum phase phase); /* without data for PHASE_NONE */
extern const char *const call_state_names[];
enum call_state call_state_parse(struct slice name);

/* commands.c */
int command_execute(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error);

/* machine.c */
int apply_setting(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);

#endif
