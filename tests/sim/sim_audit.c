#include "sim/sim_audit.h"
#include "sim/sim_backlog.h"
#include "sim/sim_jobs.h"
#include "sim/sim_queues.h"

#include <inttypes.h>

/* What the catalog must say, asked with SQL as anybody may. */

sqlite3 *audit_open(struct server *server)
{
	sqlite3 *database;
	if (server->node != NULL)
		node_settle(server->node);
	if (sqlite3_open_v2(SIM_CATALOG, &database, SQLITE_OPEN_READWRITE, server->vfs_name) != SQLITE_OK)
		server_fail(server, "the catalog cannot be opened to read");
	sqlite3_db_config(database, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
	loads_define_owner(server->sim, database);
	return database;
}

sqlite3_stmt *audit_prepare(struct sim *sim, sqlite3 *database, const char *sql)
{
	sqlite3_stmt *statement;
	if (sqlite3_prepare_v2(database, sql, -1, &statement, NULL) != SQLITE_OK)
		sim_fail(sim, "%s: %s", sql, sqlite3_errmsg(database));
	return statement;
}

bool audit_row(struct sim *sim, sqlite3 *database, sqlite3_stmt *statement)
{
	int code = sqlite3_step(statement);
	if (code != SQLITE_ROW && code != SQLITE_DONE)
		sim_fail(sim, "%s: %s", sqlite3_sql(statement), sqlite3_errmsg(database));
	return code == SQLITE_ROW;
}

struct slice audit_text(sqlite3_stmt *statement, int column)
{
	const char *text = (const char *)sqlite3_column_text(statement, column);
	return text != NULL ? (struct slice){text, (size_t)sqlite3_column_bytes(statement, column)} : SLICE("");
}

uint64_t audit_number(struct sim *sim, sqlite3 *database, const char *sql)
{
	sqlite3_stmt *statement = audit_prepare(sim, database, sql);
	uint64_t number = audit_row(sim, database, statement) ? (uint64_t)sqlite3_column_int64(statement, 0) : 0;
	sqlite3_finalize(statement);
	return number;
}

void audit_define(struct sim *sim, sqlite3 *database, const char *name, int argument_count,
                  void (*function)(sqlite3_context *context, int count, sqlite3_value **values))
{
	if (sqlite3_create_function(database, name, argument_count, SQLITE_UTF8, NULL, function, NULL, NULL) != SQLITE_OK)
		sim_fail(sim, "cannot define %s(): %s", name, sqlite3_errmsg(database));
}

void audit_expect_nothing(struct sim *sim, sqlite3 *database, const char *const *queries, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		sqlite3_stmt *statement = audit_prepare(sim, database, queries[i]);
		if (audit_row(sim, database, statement))
			sim_fail(sim, "%s", (const char *)sqlite3_column_text(statement, 0));
		sqlite3_finalize(statement);
	}
}

/* The bookings of a workflow that have returned, each with the undos that were called for it. */
#define BOOKINGS \
	"WITH booking AS (SELECT b.instance, b.ref, b.step, u.ref AS undo, u.state, u.called_ms, u.returned_ms FROM pi_call AS b" \
	" LEFT JOIN pi_call AS u ON u.instance = b.instance AND u.process = 'Release' AND u.args = '{\"n\":' || b.result || '}'" \
	" WHERE b.process = 'Book' AND b.state = 'done') "

/* A restored cluster leaves out many numbers. */
#define NOT_SKIPPED(gap) " AND NOT (" gap " > 1000000 AND EXISTS (SELECT 1 FROM meta WHERE key = 'restored_jobs'))"

static const char *const always[] = {
	BOOKINGS "SELECT 'call ' || ref || ' of workflow ' || instance || ' was undone twice' FROM booking"
	" GROUP BY instance, ref HAVING count(*) > 1",
	BOOKINGS "SELECT 'undo ' || ref || ' of workflow ' || instance || ' is for no call that returned' FROM pi_call"
	" WHERE process = 'Release' AND (instance, ref) NOT IN (SELECT instance, undo FROM booking WHERE undo IS NOT NULL)",
	BOOKINGS "SELECT 'undo ' || old.undo || ' of workflow ' || instance || ' started before a newer call was undone'"
	" FROM booking AS old JOIN booking AS new USING (instance) WHERE old.step < new.step AND old.undo IS NOT NULL"
	" AND (new.state IS NOT 'done' OR new.undo > old.undo OR new.returned_ms > old.called_ms)",
	"SELECT 'call ' || c.ref || ' of workflow ' || i.id || ' outlived its scope' FROM pi_instance AS i"
	" JOIN pi_call AS handler ON handler.instance = i.id AND handler.process = 'Left'"
	" JOIN pi_call AS c ON c.instance = i.id AND c.ref <> handler.ref"
	" WHERE i.process = 'Saga' AND (c.ref > handler.ref OR c.returned_ms IS NULL OR c.returned_ms > handler.called_ms)",
	"SELECT 'time goes back at seq ' || seq FROM (SELECT seq, time_ms, lag(time_ms, 1, 0) OVER (ORDER BY seq) AS last"
	" FROM pi_history) WHERE time_ms < last",
	"SELECT 'call ' || ref || ' of workflow ' || instance || ' returned ' || count(*) || ' times' FROM pi_history"
	" WHERE kind = 'return' GROUP BY instance, ref HAVING count(*) > 1",
	"SELECT 'call ' || ref || ' of workflow ' || instance || ' was called ' || count(*) || ' times' FROM pi_history"
	" WHERE kind = 'call' GROUP BY instance, ref HAVING count(*) > 1",
	"SELECT 'call ' || ref || ' of workflow ' || instance || ' is ' || state || ', and its history says otherwise'"
	/* A function's cancelled wait may have given its signal back. */
	" FROM pi_call AS c WHERE kind <> 'restart' AND NOT (kind = 'signal' AND state = 'cancelled' AND attempt <> 0)"
	" AND (state = 'done') <> EXISTS (SELECT 1 FROM pi_history AS h"
	" WHERE h.instance = c.instance AND h.ref = c.ref AND h.kind = 'return')",
	"SELECT 'workflow ' || id || ' did not start once' FROM pi_instance AS i WHERE 1 <>"
	" (SELECT count(*) FROM pi_history AS h WHERE h.instance = i.id AND h.kind = 'start')",
	"SELECT 'workflow ' || id || ' is ' || state || ', and has other ends than that' FROM pi_instance AS i WHERE"
	" (state NOT IN ('running', 'paused')) <>"
	" (SELECT total(kind IN ('result', 'failed', 'cancelled', 'terminated', 'no_result', 'runaway', 'overflow'))"
	" - total(kind = 'retried' OR kind = 'cancelled' AND " FOLLOWS_FAILURE ") FROM pi_history AS h WHERE h.instance = i.id)",
	"SELECT 'workflow ' || instance || ' goes on after its end' FROM pi_history AS h WHERE kind IN ('result', 'cancelled')"
	" AND EXISTS (SELECT 1 FROM pi_history AS l WHERE l.instance = h.instance AND l.seq > h.seq)",
	"SELECT 'workflow ' || id || ' is ' || state || ' without a time of its end, or with one' FROM pi_instance"
	" WHERE (state IN ('running', 'paused')) <> (finished_ms IS NULL)",
	"SELECT 'workflow ' || i.id || ' is ' || i.state || ', and its call ' || ref || ' is open' FROM pi_call AS c"
	" JOIN pi_instance AS i ON i.id = c.instance WHERE i.state NOT IN ('running', 'paused')"
	" AND c.state IN ('ready', 'running', 'backoff')",
	"SELECT 'a timer for call ' || t.ref || ' of workflow ' || t.instance || ', which does not wait for it' FROM timer AS t"
	" LEFT JOIN pi_call AS c ON c.instance = t.instance AND c.ref = t.ref AND c.due_ms = t.due_ms"
	" AND (c.state = 'backoff' OR c.state = 'running' AND (c.kind IN ('sleep', 'signal')"
	" OR c.process IN ('Fourfold', 'Hasty', 'Named')))"
	" WHERE c.instance IS NULL AND t.ref BETWEEN 1 AND 2147483646", /* the others are those of deadlines and activations */
	"SELECT 'call ' || c.ref || ' of workflow ' || c.instance || ' waits for no timer' FROM pi_call AS c"
	" LEFT JOIN timer AS t ON c.instance = t.instance AND c.ref = t.ref AND c.due_ms = t.due_ms"
	" WHERE (c.state = 'backoff' OR c.kind = 'sleep' AND c.state = 'running' AND coalesce(c.attempt, 0) = 0)"
	" AND t.instance IS NULL", /* A function's timer that has fired waits for its turn. */
	"SELECT 'workflow ' || min(id) || ' and ' || max(id) || ' have the same key' FROM pi_instance"
	" WHERE key IS NOT NULL GROUP BY key HAVING count(*) > 1",
	"SELECT 'call ' || ref || ' of workflow ' || instance || ' had ' || attempts || ' attempts, and ' ||"
	" (SELECT count(*) FROM pi_history AS h WHERE h.instance = c.instance AND h.ref = c.ref"
	" AND h.kind IN ('attempt_failed', 'call_failed')) || ' of them failed' FROM pi_call AS c WHERE c.kind = 'process'"
	" AND NOT (c.attempts = 0 AND c.instance IN (SELECT instance FROM instance_fork))" /* a failure of its origin */
	" AND c.state <> 'cancelled' AND c.attempts < (SELECT count(*) FROM pi_history AS h WHERE h.instance = c.instance"
	" AND h.ref = c.ref AND h.kind IN ('attempt_failed', 'call_failed') AND h.seq > (SELECT coalesce(max(seq), 0)"
	" FROM pi_history AS r WHERE r.instance = c.instance AND r.kind = 'retried'))",
	"SELECT 'the file is damaged: ' || integrity_check FROM pragma_integrity_check WHERE integrity_check <> 'ok'",
};

static const char *const with_whole_history[] = {
	"SELECT 'a gap or repetition in seq before ' || seq FROM (SELECT seq, lag(seq, 1, 0) OVER (ORDER BY seq) AS last"
	" FROM pi_history) WHERE seq <> last + 1" NOT_SKIPPED("seq - last"),
	"SELECT 'meta.history_seq is not the last seq' FROM meta WHERE key = 'history_seq'"
	" AND value <> (SELECT coalesce(max(seq), 0) FROM pi_history)"
	NOT_SKIPPED("value - (SELECT coalesce(max(seq), 0) FROM pi_history)"),
};

/* The operator, unlike the other clients, sends more signals than a workflow takes. */
static const char *const with_exact_signals[] = {
	"SELECT 'a signal is kept for workflow ' || s.instance || ', which has completed' FROM signal AS s"
	" LEFT JOIN pi_instance AS i ON i.id = s.instance WHERE i.state IS NULL OR i.state = 'completed'",
};

/* The workflows of sim_retries.c fail by design, and leave signals unconsumed. */
static const char *const when_done[] = {
	("SELECT 'workflow ' || id || ' (' || process || ') is ' || state || ', its calls: ' || (SELECT coalesce(group_concat("
	 "ref || ' ' || process || ' ' || state, ', '), 'none') FROM pi_call WHERE instance = id AND state <> 'done')"
	 " FROM pi_instance WHERE state NOT IN ('completed', 'cancelled')"
	 " AND NOT (state = 'failed' AND owner(process) = 'retries')"),
	("SELECT 'call ' || c.ref || ' of workflow ' || i.id || ' is ' || c.state FROM pi_call AS c"
	 " JOIN pi_instance AS i ON i.id = c.instance WHERE i.state = 'completed' AND c.state <> 'done'"
	 " AND i.process NOT IN ('Saga', 'Race', 'Rounds', 'Function', 'Cart', 'Till')"),
	(BOOKINGS "SELECT 'call ' || ref || ' of workflow ' || id || ' is ' || iif(undo IS NULL, 'not ', '') || 'undone'"
	 " FROM booking JOIN pi_instance AS i ON id = instance"
	 " WHERE (booking.state IS 'done') = (i.process = 'Rounds' AND i.state = 'completed')"),
	("SELECT 'workflow ' || id || ' had no checkpoint' FROM pi_instance WHERE process = 'Rounds' AND state = 'completed'"
	 " AND id NOT IN (SELECT instance FROM pi_checkpoint)"),
	"SELECT 'timers are left' FROM timer",
	("SELECT 'signals are left for workflow ' || instance FROM signal"
	 " WHERE instance NOT IN (SELECT id FROM pi_instance WHERE state = 'cancelled' OR owner(process) = 'retries')"),
};

/* --- the doors ----------------------------------------------------------------------------------------------------- */

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

void audit_catalog(struct server *server)
{
	sqlite3 *database = audit_open(server);
	bool has_whole_history = true;
	audit_expect_nothing(server->sim, database, always, COUNT(always));
	if (!sim_has_load(server->sim, LOAD_OPERATED))
		audit_expect_nothing(server->sim, database, with_exact_signals, COUNT(with_exact_signals));
	FOR_LOADS_WITH(deletes_history, load, server->sim)
		has_whole_history = false;
	if (has_whole_history)
		audit_expect_nothing(server->sim, database, with_whole_history, COUNT(with_whole_history));
	backlog_audit(server->sim, database);
	queues_audit(server->sim, database);
	jobs_audit_always(server->sim, database);
	FOR_LOADS_WITH(audit, load, server->sim)
		load->audit(server->sim, database);
	sqlite3_close(database);
}

void audit_end(struct server *server)
{
	sqlite3 *database = audit_open(server);
	audit_expect_nothing(server->sim, database, when_done, COUNT(when_done));
	sqlite3_close(database);
}

void audit_empty(struct server *server)
{
	static const char *const nothing[] = {
		"SELECT 'workflow ' || id || ' is left' FROM pi_instance",
		"SELECT 'a call of workflow ' || instance || ' is left' FROM pi_call",
		"SELECT 'history of workflow ' || instance || ' is left' FROM pi_history",
		"SELECT 'the checkpoint of workflow ' || instance || ' is left' FROM pi_checkpoint",
		"SELECT 'a signal of workflow ' || instance || ' is left' FROM signal",
		"SELECT 'request ' || id || ' is left' FROM request",
		"SELECT 'the parent of workflow ' || instance || ' is left' FROM instance_parent",
		"SELECT 'job ' || id || ' is left' FROM job WHERE id NOT IN (SELECT job FROM problem WHERE kind = 'service_failed')",
		"SELECT 'allocation ' || id || ' is left' FROM allocation",
		"SELECT 'task ' || task || ' of job ' || job || ' waits' FROM job_task",
	};
	sqlite3 *database = audit_open(server);
	audit_expect_nothing(server->sim, database, nothing, COUNT(nothing));
	sqlite3_close(database);
}
