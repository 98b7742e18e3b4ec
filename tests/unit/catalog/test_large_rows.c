/* Finding a small row must not read the large rows beside it, in any table that holds the values of users. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "catalog_fixture.h"

#include "base/memory.h"
#include "catalog/statement.h"

#include <string.h>

static void execute(sqlite3 *database, const char *sql)
{
	if (sqlite3_exec(database, sql, NULL, NULL, NULL) != SQLITE_OK)
		fail_msg("%s: %s", sql, sqlite3_errmsg(database));
}

static int pages_since_last_call(sqlite3 *database)
{
	int pages;
	int unused;
	sqlite3_db_status(database, SQLITE_DBSTATUS_CACHE_MISS, &pages, &unused, 1);
	return pages;
}

static void small_row_is_found_without_its_neighbours(void **state)
{
	/* `n` numbers the rows, and `v` has 50 pages in all but the 20th. */
	static const char *const tables[][3] = {
		{"kv", "n, v, 1, NULL, 1", "key = '20'"},
		{"signal", "n, 'a', 'b', 1, v", "instance = 20"},
		{"stream_chunk", "n, 1, 1, 1, 1, 1, v", "instance = 20"},
		{"value_types", "n, 'a', 1, v", "instance = 20"},
		{"pi_call_row (instance, ref, process, state, result, attempts, called_ms, kind, version, attempt, "
	         "step)",
	         "n, 1, 'P', 'done', v, 1, 1, 'process', 1, 1, 1", "instance = 20"},
	};
	sqlite3 *database = ((struct fixture *)*state)->catalog->database;
	for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
		char *fill = mem_format("WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 40)"
		                        " INSERT INTO %s SELECT %s"
		                        " FROM (SELECT n, hex(zeroblob(iif(n = 20, 1, 100000))) AS v FROM c)",
		                        tables[i][0], tables[i][1]);
		char *find = mem_format("SELECT * FROM %.*s WHERE %s", (int)strcspn(tables[i][0], " "), tables[i][0],
		                        tables[i][2]);
		execute(database, fill);
		execute(database, "PRAGMA shrink_memory");
		pages_since_last_call(database);
		execute(database, find);
		assert_in_range(pages_since_last_call(database), 1, 10);
		mem_free(fill);
		mem_free(find);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(small_row_is_found_without_its_neighbours, fixture_setup,
	                                        fixture_teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
