/* Moves the times that a clock which was ahead has left in the catalog: those that decide when something is due or
 * expires, and those that are shown beside them. coordinator/state/cluster/clock.c changes the copies in memory, and must agree
 * with these statements. Instances and jobs that finished earlier are not read. */
#include "catalog/tables/times.h"

#include "catalog/statement.h"
#include "catalog/tables/instance_options.h"
#include "catalog/tables/pending.h"

/* ?1, ?2 and ?3 are the members of struct time_shift. */
#define EVENT(column) " " #column " = iif(" #column " > ?1, max(" #column " - ?2, ?3), " #column ")"
#define DEADLINE(column) " " #column " = iif(" #column " > ?1, max(" #column " - ?2, ?1), " #column ")"
#define RECENT "(finished_ms IS NULL OR finished_ms > ?1)"
#define OF_RECENT "instance IN (SELECT id FROM pi_instance WHERE " RECENT ")"
/* A wait for a signal may also have a timer that is due at once, which is no timeout. */
#define EARLIER_WAIT "(called_ms <= ?1 AND (kind = 'sleep' OR (kind IN ('signal', 'ask') AND due_ms > ?1 + ?2)))"
/* A deadline that was set before the jump has always been right. */
#define LATE_DEADLINE                                                                         \
	"due_ms - duration_ms > ?1 AND instance IN (SELECT id FROM pi_instance WHERE " RECENT \
	" AND (started_ms > ?1 OR ifnull(due_ms, 0) <= ?1) AND NOT " GIVEN_START ")"
/* A date that a user gave does not depend on the clock, and neither does a deadline that counts from such a start. */
#define GIVEN(table)                                                                                             \
	"EXISTS (SELECT 1 FROM instance_date AS d WHERE d.instance = " #table ".instance AND d.due_ms = " #table \
	".due_ms AND d.ref = " #table ".ref)"
#define GIVEN_START                                                                                               \
	"(phase IS 'delayed' AND EXISTS (SELECT 1 FROM instance_date AS d WHERE d.instance = pi_instance.id AND " \
	"d.due_ms = pi_instance.due_ms AND d.ref = 0))"
#define TEXT_OF(number) #number
#define NUMBER(macro) TEXT_OF(macro)

static const char floor_sql[] =
	"SELECT max(1, ifnull((SELECT max(finished_ms) FROM pi_instance WHERE finished_ms <= ?1), 0),"
	" ifnull((SELECT max(time_ms) FROM pi_history WHERE " OF_RECENT " AND time_ms <= ?1), 0),"
	" ifnull((SELECT max(time_ms) FROM event WHERE time_ms <= ?1), 0),"
	" ifnull((SELECT max(finished_ms) FROM allocation WHERE finished_ms <= ?1), 0),"
	" ifnull((SELECT max(ifnull(started_ms, placed_ms)) FROM allocation WHERE " RECENT
	"  AND ifnull(started_ms, placed_ms) <= ?1), 0),"
	" ifnull((SELECT max(submitted_ms) FROM job WHERE " RECENT " AND submitted_ms <= ?1), 0))";

/* clang-format off */
static const char *const updates[] = {
	"UPDATE timer SET" DEADLINE(due_ms) " WHERE NOT " GIVEN(timer) " AND NOT EXISTS"
	" (SELECT 1 FROM pi_call AS c WHERE c.instance = timer.instance AND c.ref = timer.ref AND " EARLIER_WAIT ")"
	" AND NOT (ref = 0 AND EXISTS"
	" (SELECT 1 FROM pi_instance WHERE id = timer.instance AND phase = 'delayed' AND started_ms <= ?1))"
	" AND (ref <> " NUMBER(DEADLINE_TIMER) " OR instance IN (SELECT instance FROM instance_deadline WHERE " LATE_DEADLINE "))",
	"UPDATE instance_deadline SET" DEADLINE(due_ms) " WHERE " LATE_DEADLINE,
	"UPDATE pi_instance SET" DEADLINE(due_ms) " WHERE " RECENT " AND started_ms > ?1 AND due_ms > ?1 AND NOT " GIVEN_START,
	"UPDATE pi_call_row SET" DEADLINE(due_ms) " WHERE " OF_RECENT " AND due_ms > ?1 AND NOT " EARLIER_WAIT
	" AND NOT " GIVEN(pi_call_row),
	"UPDATE pi_call_row SET" EVENT(called_ms) "," EVENT(started_ms) "," EVENT(returned_ms)
	" WHERE " OF_RECENT " AND (called_ms > ?1 OR started_ms > ?1 OR returned_ms > ?1)",
	"UPDATE step_result SET" EVENT(computed_ms) " WHERE " OF_RECENT " AND computed_ms > ?1",
	"UPDATE rerun SET" EVENT(time_ms),
	"UPDATE stored_file SET" DEADLINE(kept_until_ms) " WHERE kept_until_ms > ?1",
	"UPDATE call_entry SET" EVENT(ready_ms) " WHERE ready_ms > ?1",
	"UPDATE call_share SET" EVENT(since_ms),
	"UPDATE pi_history SET" EVENT(time_ms) " WHERE " OF_RECENT " AND time_ms > ?1",
	"UPDATE pi_checkpoint SET" EVENT(oldest_ms) " WHERE oldest_ms > ?1",
	"UPDATE request SET" EVENT(created_ms) "," EVENT(finished_ms) " WHERE " OF_RECENT,
	"UPDATE pi_instance SET" EVENT(started_ms) "," EVENT(finished_ms)
	" WHERE " RECENT " AND (started_ms > ?1 OR finished_ms > ?1)",
	"UPDATE unpublished_event SET" EVENT(time_ms) "," EVENT(finished_ms) " WHERE finished_ms > ?1",
	"UPDATE event SET" EVENT(time_ms) " WHERE time_ms > ?1",
	"UPDATE event SET" EVENT(held_ms) " WHERE state = 'held' AND held_ms > ?1",
	"UPDATE event_listener SET" EVENT(counts_from_ms) "," EVENT(restarted_from_ms) " WHERE counts_from_ms > ?1",
	"UPDATE early_expiry SET" EVENT(time_ms) " WHERE time_ms > ?1",
	"UPDATE pi_instance SET" EVENT(forked_ms) " WHERE forked_ms > ?1",
	"UPDATE remembered_key SET" EVENT(finished_ms) " WHERE finished_ms > ?1",
	"UPDATE abandoned_child SET" EVENT(time_ms) " WHERE time_ms > ?1",
	"UPDATE unhandled_signal SET" EVENT(time_ms) " WHERE time_ms > ?1",
	"UPDATE OR REPLACE rate_window SET" EVENT(time_ms) " WHERE time_ms > ?1",
	"UPDATE OR REPLACE rate_value_window SET" EVENT(time_ms) " WHERE time_ms > ?1",
	"UPDATE job SET" EVENT(submitted_ms) "," EVENT(started_ms) "," EVENT(finished_ms) " WHERE " RECENT,
	"UPDATE allocation SET" EVENT(placed_ms) "," EVENT(started_ms) "," EVENT(finished_ms) "," EVENT(window_ms)
	" WHERE " RECENT,
	"UPDATE job_task SET" EVENT(window_ms) "," DEADLINE(due_ms),
	"UPDATE rollout SET" EVENT(started_ms) "," EVENT(finished_ms),
	"UPDATE node SET" DEADLINE(drain_until_ms),
	"UPDATE token SET" EVENT(created_ms) "," DEADLINE(expires_ms) " WHERE created_ms > ?1",
	"UPDATE audit SET" EVENT(time_ms) " WHERE time_ms > ?1",
	"UPDATE idempotency_key SET" EVENT(created_ms) " WHERE created_ms > ?1",
};
/* clang-format on */

/* A statement that returns a row sets the floor. */
static int run(struct catalog *catalog, const char *sql, struct time_shift *shift)
{
	const msec values[] = {shift->now, shift->back, shift->floor};
	sqlite3_stmt *statement = NULL;
	int code = sqlite3_prepare_v2(catalog->database, sql, -1, &statement, NULL);
	for (int i = 0; i < 3 && code == SQLITE_OK && i < sqlite3_bind_parameter_count(statement); i++)
		bind_number(statement, i + 1, (uint64_t)values[i]);
	if (code == SQLITE_OK)
		code = sqlite3_step(statement);
	if (code == SQLITE_ROW)
		shift->floor = (msec)column_number(statement, 0);
	int result = code == SQLITE_ROW || code == SQLITE_DONE ? 0 : catalog_failure(catalog, code, "write to");
	sqlite3_finalize(statement);
	return result;
}

int catalog_shift_times(struct catalog *catalog, struct time_shift *shift)
{
	int result = catalog_resume(catalog);
	catalog_forget_expiry_groups(catalog); /* The new times can change which instances are the oldest. */
	if (result == 0)
		result = pending_write_all(catalog);
	if (result == 0)
		result = run(catalog, floor_sql, shift);
	for (size_t i = 0; i < sizeof updates / sizeof updates[0] && result == 0; i++)
		result = run(catalog, updates[i], shift);
	return result;
}

int catalog_timers_from_ref(struct catalog *catalog, uint32_t first_ref, struct buffer *ret_timers)
{
	static const char sql[] = "SELECT " ROW_NAMES(
		TIMER_COLUMNS) " FROM timer WHERE ref >= ?1 ORDER BY instance, ref";
	sqlite3_stmt *statement = NULL;
	int code = sqlite3_prepare_v2(catalog->database, sql, -1, &statement, NULL);
	if (code == SQLITE_OK)
		bind_number(statement, 1, first_ref);
	while ((code == SQLITE_OK || code == SQLITE_ROW) && (code = sqlite3_step(statement)) == SQLITE_ROW) {
		ROW_READ(struct catalog_timer, TIMER_COLUMNS);
		buffer_append(ret_timers, &row, sizeof row);
	}
	int result = code == SQLITE_DONE ? 0 : catalog_failure(catalog, code, "read");
	sqlite3_finalize(statement);
	return result;
}
