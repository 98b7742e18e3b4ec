/* Which actions of other programs count as a change of the catalog, and that a changed row is never returned. */
#include "catalog/file/copy.h"
#include "catalog_fixture.h"

#include "base/memory.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

static const struct {
	const char *sql;
	const char *table;
} changes[] = {
	{"UPDATE kv SET value = 'oops'", "kv"},
	{"DELETE FROM kv", "kv"},
	{"REPLACE INTO kv VALUES ('db', 'oops', 1, NULL, 1)", "kv"},
	{"INSERT OR FAIL INTO setting VALUES ('a', 'b'), ('c', 'd')", "setting"},
	{"UPDATE kv SET value = 'oops'; VACUUM; PRAGMA wal_checkpoint(TRUNCATE)", "kv"},
	{"DROP TABLE kv", "kv"},
	{"DROP TABLE meta", "meta"},
	{"ALTER TABLE kv ADD COLUMN note TEXT", "kv"},
	{"DROP INDEX job_finished", "job"},
	{"CREATE UNIQUE INDEX one_value ON kv (value)", "kv"},
	{"DROP TRIGGER guard_kv_update; UPDATE kv SET value = 'oops'", "kv"},
	{"DELETE FROM guard_change; UPDATE kv SET value = 'oops'", "guard_change"},
	{"DELETE FROM guard_schema", "guard_schema"},
	{"DROP TABLE guard_schema", "guard_change"},
};

static void write_key(struct fixture *fixture, uint64_t index)
{
	const struct catalog_key key = {.key = SLICE("db"), .value = SLICE("prod"), .version = index, .created = 1};
	begin(fixture);
	must(fixture, catalog_key_put(fixture->catalog, &key));
	must(fixture, catalog_meta_set_number(fixture->catalog, "applied_index", index));
	commit(fixture);
}

static int read_key(struct fixture *fixture)
{
	struct catalog_key key;
	struct buffer value = BUFFER_EMPTY;
	int code = catalog_key_read(fixture->catalog, SLICE("db"), &key, &value);
	assert_string_equal(buffer_string(&value), code == 1 ? "prod" : "");
	buffer_finish(&value);
	return code;
}

static void expect_change(const char *path, const char *table)
{
	struct buffer found = BUFFER_EMPTY;
	struct error error;
	assert_int_equal(catalog_find_change(path, &found, &error), 0);
	assert_string_equal(buffer_string(&found), table);
	buffer_finish(&found);
}

static void changes_fail_the_next_access_and_stay_recorded(void **state)
{
	(void)state;
	for (size_t i = 0; i < 2 * sizeof changes / sizeof changes[0]; i++) {
		void *inner = NULL;
		assert_int_equal(fixture_setup(&inner), 0);
		struct fixture *fixture = inner;
		write_key(fixture, 1);
		outside_run(fixture, changes[i / 2].sql);
		assert_true((i % 2 == 0 ? read_key(fixture) : catalog_begin(fixture->catalog)) < 0);
		assert_true(catalog_foreign_write(fixture->catalog));
		catalog_close(fixture->catalog);
		fixture->catalog = NULL;
		expect_change(fixture->path, changes[i / 2].table);
		fixture_teardown(&inner);
	}
}

static void maintenance_and_additions_are_not_changes(void **state)
{
	static const char *const harmless[] = {
		"ANALYZE",
		"ANALYZE",
		"PRAGMA wal_checkpoint(TRUNCATE)",
		"VACUUM",
		"REINDEX",
		"BEGIN; DELETE FROM kv; ROLLBACK",
		"UPDATE kv SET value = 1 WHERE key = 'missing'",
		"CREATE VIEW mine AS SELECT key FROM kv",
		"CREATE TABLE notes (text); INSERT INTO notes VALUES (1)",
		"CREATE INDEX by_version ON kv (version)",
	};
	struct fixture *fixture = *state;
	write_key(fixture, 1);
	for (size_t i = 0; i < sizeof harmless / sizeof harmless[0]; i++) {
		outside_run(fixture, harmless[i]);
		assert_int_equal(read_key(fixture), 1);
		write_key(fixture, i + 2);
		expect_change(fixture->path, "");
	}
}

static void every_table_is_guarded(void **state)
{
	assert_int_equal(outside_number(*state, "SELECT count(*) FROM sqlite_schema WHERE type = 'trigger'"),
	                 3 * (outside_number(*state, "SELECT count(*) FROM sqlite_schema WHERE type = 'table'") - 1));
}

static void older_copy_over_the_live_file_is_a_change(void **state)
{
	struct fixture *fixture = *state;
	char *copy = mem_format("%s/copy.db", fixture->directory);
	write_key(fixture, 1);
	assert_int_equal(catalog_copy(fixture->path, copy, &fixture->error), 0);
	write_key(fixture, 2);
	assert_int_equal(catalog_install(copy, fixture->path, 0, &fixture->error), 0);
	assert_int_equal(read_key(fixture), ERR_CONFLICT);
	mem_free(copy);
}

static void expected_install_is_not_a_change(void **state)
{
	struct fixture *fixture = *state;
	char *copy = mem_format("%s/copy.db", fixture->directory);
	write_key(fixture, 1);
	assert_int_equal(catalog_copy(fixture->path, copy, &fixture->error), 0);
	write_key(fixture, 2);
	catalog_expect_install(fixture->catalog);
	assert_int_equal(catalog_install(copy, fixture->path, 0, &fixture->error), 0);
	assert_int_equal(read_key(fixture), 1);
	outside_run(fixture, "UPDATE kv SET value = 'oops'"); /* but a change made just after it is */
	must(fixture, catalog_accept(fixture->catalog));
	assert_int_equal(read_key(fixture), ERR_CONFLICT);
	mem_free(copy);
}

static void restore_accepts_an_edited_copy(void **state)
{
	struct fixture *fixture = *state;
	char *copy = mem_format("%s/copy.db", fixture->directory);
	uint64_t term = 0;
	write_key(fixture, 1);
	outside_run(fixture, "UPDATE kv SET value = 'oops'");
	assert_int_equal(catalog_copy(fixture->path, copy, &fixture->error), 0);
	expect_change(copy, "kv");
	assert_int_equal(catalog_begin_cluster(copy, "new", 7, 0, &term, &fixture->error), 0);
	expect_change(copy, "");
	mem_free(copy);
}

static void trimmed_backup_is_no_catalog_until_it_is_restored(void **state)
{
	struct fixture *fixture = *state;
	char *copy = mem_format("%s/copy.db", fixture->directory);
	uint64_t term = 0;
	write_key(fixture, 1);
	assert_int_equal(catalog_copy(fixture->path, copy, &fixture->error), 0);
	expect_change(copy, "");
	assert_int_equal(catalog_trim_backup(copy, &fixture->error), 0);
	expect_change(copy, "meta");
	assert_int_equal(catalog_begin_cluster(copy, "new", 7, 0, &term, &fixture->error), 0);
	expect_change(copy, "");
	mem_free(copy);
}

static void run_commit(void *catalog)
{
	catalog_commit_run(catalog);
}

static void write_lock_is_kept_after_a_commit_on_another_thread(void **state)
{
	struct fixture *fixture = *state;
	sqlite3 *other = outside_open(fixture, SQLITE_OPEN_READWRITE);
	sqlite3_busy_timeout(other, 0);
	must(fixture, catalog_begin(fixture->catalog));
	must(fixture, catalog_commit_start(fixture->catalog, run_commit, fixture->catalog));
	must(fixture, catalog_commit_wait(fixture->catalog));
	assert_int_equal(sqlite3_exec(other, "BEGIN IMMEDIATE", NULL, NULL, NULL), SQLITE_BUSY);
	catalog_unlock(fixture->catalog);
	assert_int_equal(sqlite3_exec(other, "BEGIN IMMEDIATE", NULL, NULL, NULL), SQLITE_OK);
	assert_int_equal(catalog_begin(fixture->catalog), ERR_BUSY);
	sqlite3_close(other);
	write_key(fixture, 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(changes_fail_the_next_access_and_stay_recorded),
		TEST(maintenance_and_additions_are_not_changes),
		TEST(every_table_is_guarded),
		TEST(older_copy_over_the_live_file_is_a_change),
		TEST(expected_install_is_not_a_change),
		TEST(restore_accepts_an_edited_copy),
		TEST(trimmed_backup_is_no_catalog_until_it_is_restored),
		TEST(write_lock_is_kept_after_a_commit_on_another_thread),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
