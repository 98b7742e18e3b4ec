/* Takes a backup while an operated run is busy, and makes it the catalog of the first server of a new cluster, as
 * daemon/storage/restore.c does. The other servers join that one. The original has gone on after the backup, and the new cluster
 * must not give out anything again that the original has. For attempts, calls_note_attempt checks that. */
#include "sim/sim_operator.h"

#include "base/memory.h"
#include "catalog/file/copy.h"
#include "sim/sim_audit.h"
#include "sim/sim_queues.h"

#include <inttypes.h>

#define BACKUP "backup.db"
#define RESTORED_CLUSTER_ID "00000000000000000000000000000008"

enum { EVENTS, INSTANCES, JOBS, ALLOCATIONS, COUNTERS };

static const struct {
	const char *table, *column;
} counters[COUNTERS] = {{"pi_history", "seq"}, {"pi_instance", "id"}, {"job", "id"}, {"allocation", "id"}};

static struct {
	struct buffer file;
	struct buffer history;
	uint64_t index;
	uint64_t highest[COUNTERS];
} backup;

/* At its end. */
static struct {
	uint64_t index, term;
	uint64_t highest[COUNTERS];
} original;

static void read_highest(struct sim *sim, sqlite3 *database, uint64_t *highest)
{
	for (int i = 0; i < COUNTERS; i++) {
		char *sql = mem_format("SELECT max(%s) FROM %s", counters[i].column, counters[i].table);
		highest[i] = audit_number(sim, database, sql);
		mem_free(sql);
	}
}

/* The retry of a function turns its events call_failed into attempt_failed. */
static void read_history(struct sim *sim, sqlite3 *database, struct buffer *out)
{
	sqlite3_stmt *statement = audit_prepare(
		sim, database,
		"SELECT json_array(seq, instance, replace(kind, 'call_', 'attempt_'), ref, detail)"
		" FROM pi_history WHERE seq <= ?1 ORDER BY seq");
	sqlite3_bind_int64(statement, 1, (sqlite3_int64)backup.highest[EVENTS]);
	while (audit_row(sim, database, statement))
		buffer_append_slice(out, audit_text(statement, 0));
	sqlite3_finalize(statement);
}

static void read_file(const struct faulty_vfs *vfs, const char *name, struct buffer *out)
{
	faulty_vfs_read(vfs, name, 0, (size_t)faulty_vfs_size(vfs, name), out);
}

static void change_file(struct sim *sim, const char *name, const char *sql)
{
	sqlite3 *database;
	if (sqlite3_open(name, &database) != SQLITE_OK || sqlite3_exec(database, sql, NULL, NULL, NULL) != SQLITE_OK)
		sim_fail(sim, "cannot change %s: %s", name, sqlite3_errmsg(database));
	sqlite3_close(database);
}

void restore_take_backup(struct sim *sim, sqlite3 *database)
{
	struct faulty_vfs *vfs = faulty_vfs_create("sim-backup", true, 1);
	struct error error = {0};
	sqlite3 *copy;
	sqlite3_backup *transfer = sqlite3_open(BACKUP, &copy) == SQLITE_OK
	                                   ? sqlite3_backup_init(copy, "main", database, "main")
	                                   : NULL;
	if (transfer == NULL || sqlite3_backup_step(transfer, -1) != SQLITE_DONE)
		sim_fail(sim, "cannot take a backup: %s", sqlite3_errmsg(copy));
	sqlite3_backup_finish(transfer);
	sqlite3_close(copy);
	change_file(sim, BACKUP, "PRAGMA journal_mode = DELETE");
	if (catalog_trim_backup(BACKUP, &error) != 0)
		sim_fail(sim, "%s", error.text);
	read_file(vfs, BACKUP, &backup.file);
	faulty_vfs_destroy(vfs);
	backup.index = log_last(&sim->committed);
	read_highest(sim, database, backup.highest);
	read_history(sim, database, &backup.history);
	sim_trace(sim, "--- a backup as of entry %" PRIu64, backup.index);
}

void restore_note_end(struct sim *sim, sqlite3 *database)
{
	original.index = log_last(&sim->committed);
	original.term = log_at(&sim->committed, original.index)->term;
	read_highest(sim, database, original.highest);
}

static void inject_bug(struct sim *sim)
{
	char *sql = NULL;
	if (sim->options.plant == PLANT_RESTORE_REUSES_IDS)
		sql = mem_format("UPDATE meta SET value = %" PRIu64 " WHERE key = 'next_instance'",
		                 backup.highest[INSTANCES] + 1);
	if (sim->options.plant == PLANT_RESTORE_LOSES_TIMERS)
		sql = mem_string("DELETE FROM timer");
	if (sql != NULL)
		change_file(sim, SIM_CATALOG, sql);
	mem_free(sql);
}

void restore_begin(struct sim *sim)
{
	struct server *first = sim->servers[0];
	struct catalog_facts facts = CATALOG_FACTS_EMPTY;
	struct error error = {0};
	memcpy(sim->cluster_id, RESTORED_CLUSTER_ID, sizeof RESTORED_CLUSTER_ID);
	faulty_vfs_put(first->vfs, SIM_CATALOG, &backup.file);
	buffer_finish(&backup.file);
	disk_use(first);
	if (catalog_begin_cluster(SIM_CATALOG, sim->cluster_id, first->id, server_wall(first), &sim->first_term,
	                          &error) != 0 ||
	    catalog_facts_read(SIM_CATALOG, &facts, &error) != 0)
		sim_fail(sim, "cannot restore the backup: %s", error.text);
	inject_bug(sim);
	read_file(first->vfs, SIM_CATALOG, &sim->restored);
	if (facts.applied_index < original.index || sim->first_term < original.term)
		sim_fail(sim, "the restored cluster reuses indexes or terms of the original");
	sim->committed.base = first->installing = facts.applied_index;
	catalog_facts_finish(&facts);
	queues_forget_limits_after(backup.index);
	sim->counts[COUNT_RESTORES]++;
	sim_trace(sim, "--- the backup is restored into a new cluster");
}

void restore_check(struct sim *sim, sqlite3 *database)
{
	buffer_clear(&sim->scratch);
	read_history(sim, database, &sim->scratch);
	if (!slice_equal(buffer_slice(&sim->scratch), buffer_slice(&backup.history)))
		sim_fail(sim, "the restored cluster does not have the history of the backup");
	buffer_finish(&backup.history);
	for (int i = 0; i < COUNTERS; i++) {
		const char *column = counters[i].column;
		char *sql = mem_format("SELECT min(%s) FROM %s WHERE %s > %" PRIu64, column, counters[i].table, column,
		                       backup.highest[i]);
		uint64_t first_new = audit_number(sim, database, sql);
		if (first_new != 0 && first_new <= original.highest[i])
			sim_fail(sim, "the restored cluster reuses %s %" PRIu64 " of the original's %s", column,
			         first_new, counters[i].table);
		mem_free(sql);
	}
}
