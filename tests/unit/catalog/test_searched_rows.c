/* A search for references that skips rows finds the same as one that reads all. Its cost is counted in SQLite's steps. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "catalog_fixture.h"

#include "catalog/statement.h"
#include "catalog/tables/file_references.h"

#define MENTION "'sha256:' || printf('%064d', n)"
#define FOR_ROWS(count) "WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < " #count ")"
#define PUT_KEYS(count, value) FOR_ROWS(count) " INSERT OR REPLACE INTO kv SELECT n, " value ", 1, NULL, 1 FROM s;"

struct cost {
	int references, steps;
};

static void apply(struct fixture *fixture, const char *sql)
{
	begin(fixture);
	assert_int_equal(sqlite3_exec(fixture->catalog->database, sql, NULL, NULL, NULL), SQLITE_OK);
	must(fixture, catalog_meta_set_number(fixture->catalog, "applied_index", fixture->catalog->applied_index + 1));
	commit(fixture);
}

static void count_reference(void *cost, const struct file_reference *reference)
{
	(void)reference;
	((struct cost *)cost)->references++;
}

static int count_step(void *cost)
{
	((struct cost *)cost)->steps++;
	return 0;
}

/* Searches the state that `reader` sees, closes it, and returns the number of steps. */
static int finds(sqlite3 *reader, int references)
{
	struct cost cost = {};
	sqlite3_progress_handler(reader, 1, count_step, &cost);
	const struct file_search search = {.reference = count_reference, .context = &cost, .skips_searched_rows = true};
	assert_int_equal(file_search_run(reader, &search), SQLITE_OK);
	assert_int_equal(cost.references, references);
	sqlite3_close(reader);
	return cost.steps;
}

static sqlite3 *snapshot(struct fixture *fixture)
{
	sqlite3 *reader = outside_open(fixture, SQLITE_OPEN_READONLY);
	assert_int_equal(sqlite3_exec(reader, "BEGIN; SELECT count(*) FROM meta", NULL, NULL, NULL), SQLITE_OK);
	return reader;
}

static void rows_without_a_mention_are_read_once(void **state)
{
	struct fixture *fixture = *state;
	apply(fixture, PUT_KEYS(1, MENTION));
	int empty = finds(snapshot(fixture), 1);
	apply(fixture, PUT_KEYS(5000, "iif(n = 70, " MENTION ", 'plain')")
	                       FOR_ROWS(5000) " INSERT INTO instance_label SELECT n, 'name', iif(n = 9, " MENTION
	                                      ", 'plain') FROM s");
	assert_true(finds(snapshot(fixture), 2) > empty + 5000);
	assert_in_range(finds(snapshot(fixture), 2), 0, empty + 200);
}

static void written_rows_are_read_again(void **state)
{
	struct fixture *fixture = *state;
	apply(fixture, PUT_KEYS(5000, "'plain'"));
	finds(snapshot(fixture), 0);
	apply(fixture, "UPDATE kv SET value = (SELECT " MENTION " FROM (SELECT 1 AS n)) WHERE key IN ('7', '4000')");
	finds(snapshot(fixture), 2);
	/* In descending order, each write takes a range, and they do not all fit. */
	apply(fixture, FOR_ROWS(5000) " INSERT OR REPLACE INTO kv (rowid, key, value, version, created)"
	                              " SELECT 5001 - n, 5001 - n, iif(n % 1000 = 1, " MENTION ", ''), 1, 1 FROM s");
	finds(snapshot(fixture), 5);
	finds(snapshot(fixture), 5);
}

static void searches_of_older_states_lose_nothing(void **state)
{
	struct fixture *fixture = *state;
	apply(fixture, PUT_KEYS(2, MENTION));
	sqlite3 *first = snapshot(fixture), *second = snapshot(fixture);
	apply(fixture, "DELETE FROM kv WHERE key = '1';" FOR_ROWS(3) " INSERT INTO kv SELECT -n, " MENTION
	                                                             ", 1, NULL, 1 FROM s");
	finds(first, 2);
	finds(snapshot(fixture), 4);
	finds(second, 2);
	finds(snapshot(fixture), 4);
}

static void renumbered_rows_are_found(void **state)
{
	struct fixture *fixture = *state;
	apply(fixture, PUT_KEYS(9, "iif(n = 9, " MENTION ", '')") "DELETE FROM kv WHERE key < '5'");
	finds(snapshot(fixture), 1);
	outside_run(fixture, "UPDATE kv SET rowid = 1 WHERE key = '9'; VACUUM");
	finds(snapshot(fixture), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(rows_without_a_mention_are_read_once),
		TEST(written_rows_are_read_again),
		TEST(searches_of_older_states_lose_nothing),
		TEST(renumbered_rows_are_found),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
