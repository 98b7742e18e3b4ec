/* The catalog: SQLite, and every SQL statement of the project that changes it. A handle, nothing global. Not
 * thread-safe, except for catalog_commit_run. The tables and columns that users query are a public interface.
 *
 * Functions return 0 or an ERR_ (ERR_IO, ERR_NO_SPACE, ERR_CORRUPT, …) with the text in catalog_error; after an I/O
 * error the node ends: the first one is remembered, and every later call fails with it. Not remembered are ERR_BUSY,
 * ERR_EXISTS (the row's key is taken), ERR_LIMIT and ERR_NOT_FOUND.
 *
 * Slices given are copied by SQLite; slices received are valid until the next call on the same cursor. An absent
 * text is a slice with data NULL and becomes SQL NULL, or '' in a column that cannot be NULL.
 *
 * A callback `each` that returns an int ends the walk with anything but 0, which is then the result. It must not
 * call the function that calls it. */
#ifndef CLUSTERD_CATALOG_CATALOG_H
#define CLUSTERD_CATALOG_CATALOG_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/time.h"
#include "catalog/tables/columns.h"
#include "records/registrar.h"

#include <stdbool.h>
#include <stdint.h>

#define CATALOG_SCHEMA_VERSION 14

struct catalog;

/* Opens the file (made when absent, schema and migrations run), WAL, synchronous=NORMAL, no automatic checkpoint, page
 * size and auto_vacuum=INCREMENTAL set at creation. `vfs`: name of a registered SQLite VFS, NULL for the default one.
 * ERR_VERSION: a newer program made it. ERR_CORRUPT: no database, or one that is not a catalog; it is left as it is. */
int catalog_open(const char *path, const char *vfs, struct catalog **ret_catalog, struct error *error);
/* Creates a catalog that its caller deletes after use. It is never synced, and has no guard against other programs. */
int catalog_open_scratch(const char *path, struct catalog **ret_catalog, struct error *error);
void catalog_close(struct catalog *catalog);
const char *catalog_error(const struct catalog *catalog); /* text of the last failure */

/* Writes outside of begin and commit are transactions of their own. ERR_BUSY, immediately: another program holds the write lock. */
int catalog_begin(struct catalog *catalog);
/* COMMIT. A failure ends the node (nothing after it can be trusted). */
int catalog_commit(struct catalog *catalog);

/* A commit on another thread. After catalog_commit_start has returned 0, call catalog_commit_run once on any thread, and
 * then catalog_commit_finish on the handle's. In between, a function that needs SQLite first calls `wait`, which must
 * return when catalog_commit_run has. These do not need it: catalog_begin, catalog_key_set, catalog_changes_delete,
 * catalog_change_sizes for a change in memory, and the functions that return no error code. */
int catalog_commit_start(struct catalog *catalog, void (*wait)(void *context), void *context);
void catalog_commit_run(struct catalog *catalog);
void catalog_commit_finish(struct catalog *catalog);
/* Waits for that commit if it is unfinished. Returns its result. */
int catalog_commit_wait(struct catalog *catalog);
uint64_t catalog_commit_waits(const struct catalog *catalog); /* how often it has waited */
bool catalog_committing(const struct catalog *catalog);
/* Such a commit keeps the write lock, so that the next transaction cannot fail to start. That transaction starts in
 * memory only; SQLite's starts with catalog_resume, or with the first write that is not buffered. If no transaction
 * follows, release the lock with catalog_unlock. */
bool catalog_keeps_lock(const struct catalog *catalog);
int catalog_resume(struct catalog *catalog);
void catalog_unlock(struct catalog *catalog);
bool catalog_writing(const struct catalog *catalog); /* SQLite's transaction is open or being committed */

/* Whether another program has changed the tables since the catalog was opened (guard.h). Every read and every transaction checks this,
 * and all fail with ERR_CONFLICT from then on. Call it before using what was read on another connection; it takes a few microseconds. */
bool catalog_foreign_write(struct catalog *catalog);
/* Appends the name of a table that another program has changed at any time, if there is one. Uses a connection of its own. */
int catalog_find_change(const char *path, struct buffer *out, struct error *error);
#define CATALOG_CHANGED "another program has written to the catalog (%s)"
/* Before catalog_install, if the handle may be read until catalog_accept. */
void catalog_expect_install(struct catalog *catalog);
/* After catalog_install: what this program's other connection wrote is taken as it is and is no foreign write. An older schema is
 * brought up to date, as when opening. */
int catalog_accept(struct catalog *catalog);

/* meta: integers and texts. Absent: 0, empty. */
int catalog_meta_number(struct catalog *catalog, const char *key, uint64_t *ret_value);
int catalog_meta_set_number(struct catalog *catalog, const char *key, uint64_t value);
int catalog_meta_text(struct catalog *catalog, const char *key, struct buffer *ret_value);
int catalog_meta_set_text(struct catalog *catalog, const char *key, struct slice value);

/* setting(name, value): what apply reads. */
int catalog_setting_set(struct catalog *catalog, struct slice name, struct slice value);
int catalog_settings(struct catalog *catalog, void (*each)(void *context, struct slice name, struct slice value),
                     void *context);

/* --- definitions -------------------------------------------------------------------------------------------------- */

/* unit(id, files, attachments, registered_ms, by_admin): what was registered together, as JSON arrays of {path, text} and
 * {path, hash}. */
struct catalog_unit {
	uint64_t id;
	struct slice files;
	struct slice attachments;
	enum registrar registrar;
};
int catalog_unit_insert(struct catalog *catalog, const struct catalog_unit *unit, msec now);
int catalog_units(struct catalog *catalog, int (*each)(void *context, const struct catalog_unit *unit), void *context);
/* The `number`-th in the order of their ids, from 1: these have a gap where the cluster began anew. Both buffers are replaced.
 * `ret_registrar` may be NULL. ERR_NOT_FOUND. */
int catalog_unit_read(struct catalog *catalog, uint64_t number, struct buffer *ret_files,
                      struct buffer *ret_attachments, enum registrar *ret_registrar);
/* file(hash, executable, content): the attachments. `executable` is what was said when it was registered, and decides nothing: all are
 * executable where they are placed, for a script without the mark is run, too, or read. Inserting a hash that is there does nothing. */
int catalog_file_insert(struct catalog *catalog, struct slice hash, bool executable, struct slice content);
int catalog_file_read(struct catalog *catalog, struct slice hash, bool *ret_executable, struct buffer *ret_content);

#define PROCESS_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, name, name) NEXT(uint32_t, version, number) \
	NEXT(struct slice, kind, name) /* process, workflow */ \
	NEXT(struct slice, signature, name) NEXT(struct slice, source, text) NEXT(msec, registered_ms, number) \
	NEXT(uint64_t, unit, number)
struct catalog_process { ROW_MEMBERS(PROCESS_COLUMNS) };
int catalog_process_insert(struct catalog *catalog, const struct catalog_process *row);

/* --- instances ---------------------------------------------------------------------------------------------------- */

#define INSTANCE_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, id, number) \
	NEXT(struct slice, key, text) /* NULL: none */ \
	NEXT(struct slice, process, name) \
	NEXT(uint32_t, version, number) \
	NEXT(struct slice, state, name) /* running, completed, failed, cancelled, stuck */ \
	NEXT(struct slice, args, text) \
	NEXT(struct slice, result, text) /* NULL: none */ \
	NEXT(struct slice, error, text)  /* NULL: none */ \
	NEXT(msec, started_ms, number) \
	NEXT(msec, finished_ms, optional) /* 0: not yet (SQL NULL) */ \
	NEXT(uint32_t, step, number)      /* reductions made so far */ \
	NEXT(uint32_t, failing, number)   /* not 0: a call has failed for good, or it went beyond its limits, and others are awaited */ \
	NEXT(struct slice, limits, text)  /* what bounds its reduction: the state machine's own text */ \
	NEXT(int32_t, priority, number) \
	NEXT(struct slice, queue, text) /* NULL: none */ \
	NEXT(struct slice, phase, text) /* delayed, queued, cancelling; NULL: none */ \
	NEXT(msec, due_ms, optional)    /* until when its start is or was delayed */ \
	NEXT(struct slice, started_by, text) /* NULL: unknown */
struct catalog_instance { ROW_MEMBERS(INSTANCE_COLUMNS) };
int catalog_instance_insert(struct catalog *catalog, const struct catalog_instance *instance);
/* state, result, error, finished_ms, step, failing, phase; limits, if they are given, when it had finished and goes on.
 * The result of a completed instance must never change, because its calls may refer to it. */
int catalog_instance_update(struct catalog *catalog, const struct catalog_instance *instance);
/* ERR_NOT_FOUND. Slices are valid until the next call of this function. */
int catalog_instance_read(struct catalog *catalog, uint64_t id, struct catalog_instance *ret_instance);
/* ERR_NOT_FOUND; ERR_CONFLICT, with its id: it is of another process. */
int catalog_instance_by_key(struct catalog *catalog, struct slice key, struct slice process, uint64_t *ret_id);
/* Ids of unfinished instances above `after`, ascending, up to `count`; returns how many or an ERR_. */
int catalog_instances_open(struct catalog *catalog, uint64_t after, uint64_t *ret_ids, int count);
/* Retention: deletes up to `count` instances that finished before `before`, with their calls, history and signals;
 * oldest first, ties by id. Returns how many or an ERR_. Bounded: at most 64 · count rows of all these go at
 * once, so that a large instance takes several calls, and fewer than `count` does not mean that none is left. Gives
 * free pages back, some at a time, also when it deletes nothing. */
int catalog_instances_expire(struct catalog *catalog, msec before, int count);
/* Gives some free pages back however few there are, for a disk that is full. In the open transaction; it adds 4 MiB at most to the
 * WAL. 1, 0: there are none, or an ERR_. */
int catalog_return_pages(struct catalog *catalog);
struct catalog_space {
	uint64_t total, unused; /* bytes of all pages, and of the free ones */
	uint64_t growth;        /* bytes by which a checkpoint would extend the file */
};
int catalog_space(struct catalog *catalog, struct catalog_space *ret_space);

/* The list has the order of the table, because SQLite otherwise copies each value of a batch once more. */
#define CALL_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, instance, number) \
	NEXT(uint32_t, ref, number) \
	CALL_UPDATE_COLUMNS(NEXT, NEXT)
#define CALL_UPDATE_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, process, name) /* its name; for a signal the signal's name */ \
	NEXT(struct slice, state, name)   /* ready, running, backoff, done, failed, cancelled */ \
	NEXT(struct slice, args, text) \
	NEXT(struct slice, result, text) /* NULL: none */ \
	NEXT(struct slice, error, text)  /* NULL: none */ \
	NEXT(uint32_t, attempts, number) /* begun so far */ \
	NEXT(struct slice, node, text)   /* where it runs; NULL */ \
	NEXT(msec, called_ms, number) \
	NEXT(msec, returned_ms, optional) \
	NEXT(struct slice, kind, name) /* process, sleep, signal */ \
	NEXT(uint32_t, version, number) \
	NEXT(uint64_t, attempt, number)  /* number of the current one, 0: none */ \
	NEXT(uint32_t, step, number)     /* which reduction took its result; 0: none */ \
	NEXT(msec, started_ms, optional) /* of the current attempt */ \
	NEXT(msec, due_ms, optional)     /* sleep, backoff: when it goes on */ \
	NEXT(uint32_t, lost, number)     /* of its attempts, the ones that ended without an outcome */ \
	NEXT(uint32_t, earlier, number)  /* of the others, the ones made before the instance was last retried */ \
	NEXT(uint32_t, crashes, number)  /* its latest attempts, as far as they were lost with their workers */ \
	NEXT(uint32_t, batch_max, optional) /* A wait for a batch takes at most this many signals. */
/* The table pi_call_row also has these, which only tables/call_values.c sets. */
#define CALL_SHARING_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, args_key, optional) NEXT(struct slice, args_end, text) NEXT(uint64_t, result_key, optional)
#define CALL_ROW_COLUMNS(FIRST, NEXT) CALL_COLUMNS(FIRST, NEXT) CALL_SHARING_COLUMNS(NEXT, NEXT)
struct catalog_call { ROW_MEMBERS(CALL_ROW_COLUMNS) };
/* Inserts or replaces the whole row. */
int catalog_call_put(struct catalog *catalog, const struct catalog_call *call);
/* Calls `found` if there is such a row. */
int catalog_call_read(struct catalog *catalog, uint64_t instance, uint32_t ref,
                      void (*found)(void *context, const struct catalog_call *call), void *context);
/* Of a call that did not come to its end: this attempt was handed out, and its number may not come again. */
int catalog_call_used(struct catalog *catalog, uint64_t instance, uint32_t ref, uint64_t attempt);
/* The first two leave out the calls that were closed at the instance's checkpoint. By step, only those that a step took. */
enum catalog_call_order { CATALOG_CALLS_BY_REF, CATALOG_CALLS_BY_STEP, CATALOG_CALLS_ALL_BY_STEP };
int catalog_calls(struct catalog *catalog, uint64_t instance, enum catalog_call_order order,
                  int (*each)(void *context, const struct catalog_call *call), void *context);

/* 1: some instance finished before `before`; 0: none; or an ERR_. */
int catalog_finished_before(struct catalog *catalog, msec before);
/* How many instances have finished. It counts them. */
int catalog_finished_count(struct catalog *catalog, uint64_t *ret_count);

/* History: `detail` is a JSON object. ref 0: of no call (SQL NULL). Values are not repeated: the view pi_event shows
 * those of pi_call and pi_instance beside their events. */
int catalog_history_append(struct catalog *catalog, uint64_t seq, uint64_t instance, msec time, struct slice kind,
                           uint32_t ref, struct slice detail);
/* Within a transaction, new instances, calls and events wait in memory (pending.h), so a duplicate is reported by a later
 * call and ends the handle. This writes those of finished instances if there are enough. Call it between commands. */
int catalog_limit_rows(struct catalog *catalog);
/* 1: the instance has ended because it went beyond its limits, as its history says; 0: not so; or an ERR_. */
int catalog_ended_by_limits(struct catalog *catalog, uint64_t instance);

/* timer(due_ms, instance, ref): sleeps and backoffs. */
int catalog_timer_insert(struct catalog *catalog, msec due, uint64_t instance, uint32_t ref);
int catalog_timer_delete(struct catalog *catalog, msec due, uint64_t instance, uint32_t ref);
/* The earliest; MSEC_NEVER when there is none. */
int catalog_timer_next(struct catalog *catalog, msec *ret_due);
/* clang-format off */
#define TIMER_COLUMNS(FIRST, NEXT) \
	FIRST(msec, due, number, "due_ms") \
	NEXT(uint64_t, instance, number) \
	NEXT(uint32_t, ref, number)
struct catalog_timer { ROW_MEMBERS(TIMER_COLUMNS) };
/* clang-format on */
/* Those due at `now`, by (due, instance, ref), up to `count`; returns how many or an ERR_. */
int catalog_timers_due(struct catalog *catalog, msec now, struct catalog_timer *ret_timers, int count);

/* signal(instance, name, key, seq, value): signals that came before their wait, first in first out per (instance, name,
 * key). `key` is JSON text. */
int catalog_signal_push(struct catalog *catalog, uint64_t instance, struct slice name, struct slice key, uint64_t seq,
                        struct slice value);
/* Takes the oldest out; ERR_NOT_FOUND. */
int catalog_signal_pop(struct catalog *catalog, uint64_t instance, struct slice name, struct slice key,
                       struct buffer *ret_value);
int catalog_signals_drop(struct catalog *catalog, uint64_t instance, uint32_t count); /* so many of an instance */

/* --- sessions ----------------------------------------------------------------------------------------------------- */

#define SESSION_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, id, number) NEXT(msec, opened_ms, number) NEXT(uint64_t, answered_below, number) \
	NEXT(struct slice, answers, name) /* the state machine's own text */ \
	NEXT(msec, ttl_ms, optional) \
	NEXT(struct slice, proof, text) /* of its secret; NULL: none */ \
	NEXT(uint64_t, node, optional) NEXT(uint64_t, job, optional) NEXT(uint64_t, allocation, optional) \
	NEXT(struct slice, session_prefix, filled) /* This is the prefix of the namespace that its token is confined to. */
struct catalog_session {
	ROW_MEMBERS(SESSION_COLUMNS)
};
int catalog_session_put(struct catalog *catalog, const struct catalog_session *row);
int catalog_session_delete(struct catalog *catalog, uint64_t id);
/* By id. */
int catalog_sessions(struct catalog *catalog, int (*each)(void *context, const struct catalog_session *session), void *context);

/* --- nodes -------------------------------------------------------------------------------------------------------- */

/* catalog_node_put writes these columns. */
#define NODE_PUT_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, name, name) NEXT(struct slice, role, name) NEXT(struct slice, address, text) \
	NEXT(struct slice, datacenter, text) NEXT(struct slice, state, name) NEXT(uint64_t, generation, number) \
	NEXT(struct slice, tags, text)   /* JSON object */ \
	NEXT(uint32_t, cpu, optional)    /* thousandths of a processor */ \
	NEXT(uint64_t, memory, optional) /* bytes */ \
	NEXT(uint32_t, port_low, optional) NEXT(uint32_t, port_high, optional)
#define NODE_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, id, number) \
	NODE_PUT_COLUMNS(NEXT, NEXT) \
	NEXT(bool, eligible, number)    /* only read: catalog_node_put leaves it alone, new ones are */ \
	NEXT(struct slice, drain, text) /* only read: draining, drained; NULL: neither */ \
	NEXT(msec, drain_until_ms, optional) NEXT(bool, drain_awaits_people, optional) \
	NEXT(struct slice, resources, filled) /* only read: a JSON object; NULL: none */
struct catalog_node { ROW_MEMBERS(NODE_COLUMNS) };
int catalog_node_put(struct catalog *catalog, const struct catalog_node *row);
int catalog_node_delete(struct catalog *catalog, uint64_t id);
int catalog_node_eligible(struct catalog *catalog, uint64_t id, bool eligible);
int catalog_node_drain(struct catalog *catalog, uint64_t id, struct slice drain /* NULL: none */, msec until,
                       bool awaits_people);
int catalog_node_resources(struct catalog *catalog, uint64_t id, struct slice resources); /* empty: none */
int catalog_nodes(struct catalog *catalog, void (*each)(void *context, const struct catalog_node *node), void *context);

/* --- keys and leases (keys.c) --------------------------------------------------------------------------------------- */

/* clang-format off */
#define KEY_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, key, text) \
	NEXT(struct slice, value, bytes) /* any bytes */ \
	NEXT(uint64_t, version, number) /* log index of its last change */ \
	NEXT(uint64_t, lease, optional) /* 0: none */ \
	NEXT(uint64_t, created, number) /* log index of the change that made it */
struct catalog_key { ROW_MEMBERS(KEY_COLUMNS) };
/* clang-format on */
/* 1: found, 0: there is no such key, or an ERR_. In `ret_key` is neither key nor value; the value is appended to `ret_value`. */
int catalog_key_read(struct catalog *catalog, struct slice key, struct catalog_key *ret_key, struct buffer *ret_value);
int catalog_key_stat(struct catalog *catalog, struct slice key, struct catalog_key *ret_key); /* without the value */
int catalog_key_put(struct catalog *catalog, const struct catalog_key *key);
int catalog_key_delete(struct catalog *catalog, struct slice key);
/* Keys that begin with `prefix`, by their bytes, those behind `after` (empty: all). */
int catalog_keys(struct catalog *catalog, struct slice prefix, struct slice after,
                 int (*each)(void *context, const struct catalog_key *key), void *context);

/* kv_change(seq, version, key, lease, created, bytes, value): what happened to keys, of late. */
struct catalog_change {
	uint64_t seq;
	struct catalog_key key; /* value.data NULL: it was deleted */
	uint64_t bytes;
};
int catalog_change_append(struct catalog *catalog, const struct catalog_change *change); /* seq is the last one + 1 */
/* A put without a lease, and its change, with no lookup. The key keeps its `created` if it exists, and leaves its lease. */
int catalog_key_set(struct catalog *catalog, const struct catalog_change *change);
/* Keys and changes are buffered until the commit. Whether the buffer has reached its limit, and the caller should commit. */
bool catalog_keys_full(const struct catalog *catalog);
/* Whether catalog_change_sizes can start at this change without SQLite. */
bool catalog_change_in_memory(const struct catalog *catalog, uint64_t seq);
/* One key, or all keys that begin with it. */
struct key_selection {
	struct slice key;
	bool is_prefix;
};
bool key_is_selected(struct key_selection selection, struct slice key);
/* Visits the changes from `seq` on, ascending. Those of keys that are not `wanted` may be left out. */
int catalog_changes(struct catalog *catalog, uint64_t seq, struct key_selection wanted,
                    int (*each)(void *context, const struct catalog_change *change), void *context);
/* Visits all changes from `seq` on, without lease, key and value. */
int catalog_change_sizes(struct catalog *catalog, uint64_t seq,
                         int (*each)(void *context, const struct catalog_change *change), void *context);
/* The first and the last one that are kept, without key and value. 1, or 0: there are none. */
int catalog_changes_kept(struct catalog *catalog, struct catalog_change *ret_first, struct catalog_change *ret_last);
/* seq of the first one of `first` … `last` whose version is `version` at least; last + 1: none. */
int catalog_change_find(struct catalog *catalog, uint64_t first, uint64_t last, uint64_t version, uint64_t *ret_seq);
int catalog_changes_delete(struct catalog *catalog, uint64_t before); /* those below that seq */

#define LEASE_ROW_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, id, number) NEXT(msec, ttl_ms, number) NEXT(struct slice, owner, name) NEXT(msec, granted_ms, number) \
	NEXT(struct slice, state, name) /* "held", or "ending" while its keys are being deleted */ \
	NEXT(uint64_t, node, optional) NEXT(uint64_t, job, optional) NEXT(uint64_t, allocation, optional)
struct catalog_lease {
	ROW_MEMBERS(LEASE_ROW_COLUMNS)
};
int catalog_lease_put(struct catalog *catalog, const struct catalog_lease *row);
int catalog_lease_end(struct catalog *catalog, uint64_t id); /* from now on it is ending */
int catalog_lease_delete(struct catalog *catalog, uint64_t id);
int catalog_leases(struct catalog *catalog, int (*each)(void *context, const struct catalog_lease *lease), void *context);
int catalog_lease_key_insert(struct catalog *catalog, uint64_t lease, struct slice key);
int catalog_lease_key_delete(struct catalog *catalog, uint64_t lease, struct slice key);
/* The first key of a lease. 1: there is one, appended; 0: none; or an ERR_. */
int catalog_lease_key_first(struct catalog *catalog, uint64_t lease, struct buffer *ret_key);

/* --- jobs (jobs.c) ---------------------------------------------------------------------------------------------------- */

/* catalog_job_update writes these columns. The others of JOB_COLUMNS keep the values that the job was inserted with. */
#define JOB_UPDATE_COLUMNS(FIRST, NEXT) \
	FIRST(uint32_t, version, number) \
	NEXT(struct slice, state, name) /* pending, running, stopping, completed, failed, stopped */ \
	NEXT(struct slice, error, text) /* NULL: none */ \
	NEXT(uint32_t, count, number) NEXT(uint32_t, running, number) NEXT(uint32_t, completed, number) \
	NEXT(uint32_t, failed, number) NEXT(uint32_t, lost, number) NEXT(uint32_t, next_task, number) \
	NEXT(uint32_t, priority, number) \
	NEXT(msec, next_ms, optional) NEXT(msec, started_ms, optional) NEXT(msec, finished_ms, optional)
#define JOB_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, id, number) \
	NEXT(uint64_t, parent, optional)   /* the periodic job that it is a run of */ \
	NEXT(uint64_t, instance, optional) /* of the call that it was begun by, and so the next two */ \
	NEXT(uint32_t, ref, optional) \
	NEXT(uint64_t, attempt, optional) \
	NEXT(struct slice, output, text) /* json, text, lines, none; NULL: it returns nothing to a call */ \
	NEXT(struct slice, key, text)    /* NULL: none */ \
	NEXT(struct slice, name, name) \
	NEXT(struct slice, started_by, text) /* NULL: unknown */ \
	NEXT(struct slice, type, name)       /* batch, service, system, periodic */ \
	NEXT(struct slice, args, text)       /* NULL: none */ \
	NEXT(msec, submitted_ms, optional) \
	NEXT(struct slice, job_owner, text) /* Only a personal job has these three. */ \
	NEXT(struct slice, job_label, text) NEXT(struct slice, input_name, text) \
	JOB_UPDATE_COLUMNS(NEXT, NEXT)
struct catalog_job { ROW_MEMBERS(JOB_COLUMNS) };
int catalog_job_insert(struct catalog *catalog, const struct catalog_job *row);
int catalog_job_update(struct catalog *catalog, const struct catalog_job *row);
/* ERR_NOT_FOUND; ERR_CONFLICT, with its id: it has another name. */
int catalog_job_by_key(struct catalog *catalog, struct slice key, struct slice name, uint64_t *ret_id);
/* Of one that there is, whatever its state; both are replaced. 1: found; 0: none; or an ERR_. */
int catalog_job_state(struct catalog *catalog, uint64_t id, struct buffer *ret_state, struct buffer *ret_error);
/* Those that have not finished, by id. */
int catalog_jobs_open(struct catalog *catalog, int (*each)(void *context, const struct catalog_job *job), void *context);

#define ALLOCATION_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, id, number) NEXT(uint64_t, job, number) NEXT(uint32_t, task, number) \
	NEXT(uint32_t, version, number) NEXT(uint64_t, node, number) \
	NEXT(struct slice, state, name) /* placed, running, completed, failed, stopped, lost */ \
	NEXT(uint32_t, attempt, number) \
	NEXT(struct slice, ports, text) /* a JSON array; NULL: none */ \
	NEXT(struct maybe_number, healthy, maybe) /* It is known once the task has been checked. */ \
	NEXT(struct maybe_number, serving, maybe) /* It is known if the job has the setting `serves`. */ \
	NEXT(struct maybe_number, exit_code, maybe) NEXT(struct maybe_number, exit_signal, maybe) \
	NEXT(struct slice, error, text) /* NULL: none */ \
	NEXT(msec, placed_ms, optional) NEXT(msec, started_ms, optional) NEXT(msec, finished_ms, optional) \
	NEXT(bool, registered, number) NEXT(bool, stopping, number) \
	NEXT(uint32_t, failures, number) NEXT(msec, window_ms, optional) \
	NEXT(bool, backup_stop, number)     /* it has ended because a backup stopped it */ \
	NEXT(struct slice, resources, text) /* a JSON object; NULL: none */ \
	NEXT(uint32_t, cpu, optional)       /* these two as it asked for them */ \
	NEXT(uint64_t, memory, optional) \
	NEXT(struct maybe_number, cpu_ms, maybe) NEXT(uint64_t, peak_memory, optional) \
	NEXT(struct slice, end_cause, text) /* See records/end_cause.h. */
struct catalog_allocation { ROW_MEMBERS(ALLOCATION_COLUMNS) };
int catalog_allocation_put(struct catalog *catalog, const struct catalog_allocation *row);
/* Those that have not finished, by id. */
int catalog_allocations_open(struct catalog *catalog,
                             int (*each)(void *context, const struct catalog_allocation *allocation), void *context);

/* Tasks that wait to be placed again. */
#define JOB_TASK_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, job, number) NEXT(uint32_t, task, number) NEXT(uint32_t, attempts, number) \
	NEXT(uint32_t, failures, number) NEXT(msec, window_ms, optional) NEXT(msec, due_ms, optional)
struct catalog_task { ROW_MEMBERS(JOB_TASK_COLUMNS) };
int catalog_task_put(struct catalog *catalog, const struct catalog_task *row);
int catalog_task_delete(struct catalog *catalog, uint64_t job, uint32_t task);
int catalog_tasks_delete(struct catalog *catalog, uint64_t job, uint32_t from); /* those from `from` on */
int catalog_tasks(struct catalog *catalog, int (*each)(void *context, const struct catalog_task *task), void *context);
/* Retention: deletes up to `count` allocations that finished before `before`, then up to `count` jobs that did and have none. Returns how
 * many rows or an ERR_. With `by_job`, the allocations of a batch job or a finished job expire only when that job does. */
int catalog_jobs_expire(struct catalog *catalog, msec before, int count, bool by_job);
/* 1: catalog_jobs_expire would delete something; 0: nothing; or an ERR_. */
int catalog_jobs_finished_before(struct catalog *catalog, msec before, bool by_job);

/* --- topics (topics.c) ------------------------------------------------------------------------------------------------ */

#define TOPIC_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, id, number) NEXT(struct slice, name, name) \
	NEXT(struct slice, kind, name) /* stream, collection, service, keeper */ \
	NEXT(struct slice, schema, name) NEXT(uint32_t, partitions, number) \
	NEXT(uint64_t, version, number) /* log index of its last change */ \
	NEXT(msec, created_ms, optional)
struct catalog_topic { ROW_MEMBERS(TOPIC_COLUMNS) };
int catalog_topic_put(struct catalog *catalog, const struct catalog_topic *row); /* a new one */
int catalog_topic_version(struct catalog *catalog, uint64_t id, uint64_t version);
int catalog_topic_delete(struct catalog *catalog, uint64_t id);
/* All of these by id. */
int catalog_topics(struct catalog *catalog, int (*each)(void *context, const struct catalog_topic *topic), void *context);

#define PUBLICATION_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, id, number) NEXT(uint64_t, topic, number) NEXT(uint32_t, part, number) \
	NEXT(uint64_t, session, number) NEXT(struct slice, address, name) NEXT(uint64_t, job, optional) \
	NEXT(uint64_t, allocation, optional) NEXT(msec, published_ms, optional)
struct catalog_publication { ROW_MEMBERS(PUBLICATION_COLUMNS) };
int catalog_publication_put(struct catalog *catalog, const struct catalog_publication *row); /* a new one */
int catalog_publication_delete(struct catalog *catalog, uint64_t id);
int catalog_publications(struct catalog *catalog,
                         int (*each)(void *context, const struct catalog_publication *publication), void *context);

#define SUBSCRIPTION_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, id, number) NEXT(uint64_t, topic, number) \
	NEXT(struct maybe_number, part, maybe) /* A subscription to all parts has none. */ \
	NEXT(uint64_t, session, number) NEXT(msec, subscribed_ms, optional)
struct catalog_subscription { ROW_MEMBERS(SUBSCRIPTION_COLUMNS) };
int catalog_subscription_put(struct catalog *catalog, const struct catalog_subscription *row); /* a new one */
int catalog_subscription_delete(struct catalog *catalog, uint64_t id);
int catalog_subscriptions(struct catalog *catalog,
                          int (*each)(void *context, const struct catalog_subscription *subscription), void *context);

/* --- as a service (recent.c) ---------------------------------------------------------------------------------------- */

enum catalog_table {
	CATALOG_EXECUTOR,
	CATALOG_JOB,
	CATALOG_ALLOCATION,
	CATALOG_TOPIC,
	CATALOG_PUBLICATION,
	CATALOG_SUBSCRIPTION,
	CATALOG_MEMBER,
	CATALOG_TABLE_COUNT
};
const char *catalog_table_name(enum catalog_table table);
bool catalog_table_find(struct slice name, enum catalog_table *ret_table); /* false: there is none */
/* Rows with ids from `low` to `high`, ascending, each as a JSON object with the names of the columns. */
int catalog_rows(struct catalog *catalog, enum catalog_table table, uint64_t low, uint64_t high,
                 int (*each)(void *context, uint64_t id, struct slice row), void *context);

/* A row was written, or deleted, with this entry of the log or one shortly before it. */
struct recent_change {
	uint64_t index;
	uint64_t id;
	enum catalog_table table;
};
#define CATALOG_RECENT_MAX 65536u /* of them are known */
/* What was written before is not known any more; this entry was applied last. */
void catalog_recent_begin(struct catalog *catalog, uint64_t applied_index);
void catalog_recent_at(struct catalog *catalog, uint64_t index); /* what is written from now on has this index */
/* They are numbered; the last one is the one before this. */
uint64_t catalog_recent_end(const struct catalog *catalog);
/* The number of the first one that has this index at least, or the end. ERR_COMPACTED: some of them are not known any more. */
int catalog_recent_find(const struct catalog *catalog, uint64_t index, uint64_t *ret_number);
/* `number` as catalog_recent_find gave it, up to the end. */
struct recent_change catalog_recent_change(const struct catalog *catalog, uint64_t number);

/* --- the whole file ----------------------------------------------------------------------------------------------- */

/* On a connection of its own, from any one thread: moves WAL frames into the file and syncs it. `ret_applied_index`:
 * the applied index that is in the file for sure when it returns 0; only meaningful when `ret_complete`. Never
 * blocks a writer, waits for no reader. Not complete: a reader holds frames back, or another checkpoint is under
 * way.
 *
 * The WAL begins anew with the first transaction that begins after a checkpoint moved all that was there. Beside a
 * writer that never pauses there is no such moment: when catalog_wal_size has passed a limit, begin no transaction
 * while a checkpoint runs (after one beside the writer, so that little is left to move). */
int catalog_checkpoint(const char *path, uint64_t *ret_applied_index, bool *ret_complete, struct error *error);
uint64_t catalog_wal_size(const struct catalog *catalog); /* bytes in use; the file itself may be longer */
/* A checkpoint was complete and nothing was written since: the next commit can restart the WAL, so its size counts as 0. */
void catalog_wal_emptied(struct catalog *catalog);
/* On a connection of its own, from any one thread. After ERR_IO or ERR_NO_SPACE of the sync nothing more may be written. */
int catalog_wal_sync(const char *path, struct error *error);
/* XXH3-64 over all rows of all tables in a fixed order: equal on nodes that applied the same log. */
int catalog_hash(struct catalog *catalog, uint64_t *ret_hash);
/* The tables as they are when it is opened, to be hashed on any thread while the catalog goes on. Its WAL does not begin anew before the
 * view is closed. */
struct catalog_view;
int catalog_view_open(const char *path, struct catalog_view **ret_view, struct error *error);
int catalog_view_hash(struct catalog_view *view, uint64_t *ret_hash, struct error *error);
void catalog_view_close(struct catalog_view *view);
/* A hash over the rows of a closed catalog, each server's own too. ANALYZE, VACUUM and added indexes do not change it. With
 * `check`, this also verifies every page and index. Returns 0 if that fails, or if the file cannot be read. */
uint64_t catalog_rows_hash(const char *path, bool check);

#endif
