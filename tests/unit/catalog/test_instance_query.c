/* The SQL of instance lists, on the real schema. The cost of a query is its number of SQLite VM instructions. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "catalog_fixture.h"
#include "queries/instance_query.h"

#define INSTANCES "100000"
#define COST_MAX 5000 /* a scan costs several instructions for each row */

/* Instance N started at the time 10 N. The interesting ones are the oldest, and ids 20 to 29 are missing. */
static const char rows[] = {
	"WITH RECURSIVE n(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n WHERE id < " INSTANCES ") "
	"INSERT INTO pi_instance (id, key, process, version, state, started_ms, finished_ms, step, failing, error) "
	"SELECT id, iif(id = 5, 'five', NULL), iif(id IN (2, 6), 'Rare', 'Common'), 1, "
	"CASE WHEN id < 3 THEN 'failed' WHEN id = 3 THEN 'running' WHEN id = 4 THEN 'paused' ELSE 'completed' END, "
	"id * 10, iif(id IN (3, 4), NULL, id * 10 + 1), 1, 0, iif(id < 3, 'declined ' || id, NULL) "
	"FROM n WHERE id NOT BETWEEN 20 AND 29",
};

static void check_list(sqlite3 *database, struct instance_filter filter, const char *expected)
{
	struct instance_query query;
	struct buffer ids = BUFFER_EMPTY;
	sqlite3_stmt *statement;
	filter.limit = 3;
	assert_int_equal(instance_query_build(&filter, "id, process || '@' || version AS process", &query, NULL), 0);
	assert_int_equal(sqlite3_prepare_v2(database, query.sql, -1, &statement, NULL), SQLITE_OK);
	for (size_t i = 0; i < query.parameter_count; i++)
		sqlite3_bind_text(statement, (int)i + 1, query.parameters[i], -1, SQLITE_STATIC);
	while (sqlite3_step(statement) == SQLITE_ROW)
		buffer_format(&ids, "%s%d", ids.size != 0 ? " " : "", sqlite3_column_int(statement, 0));
	int cost = sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 0);
	if (cost > COST_MAX)
		fail_msg("%d instructions for %s", cost, query.sql);
	assert_string_equal(buffer_string(&ids), expected);
	assert_int_equal(sqlite3_finalize(statement), SQLITE_OK);
	buffer_finish(&ids);
	instance_query_finish(&query);
}

static void no_filter_scans_the_finished_instances(void **state)
{
	static const struct {
		struct instance_filter filter;
		const char *ids;
	} cases[] = {
		{{.before_id = 31}, "30 19 18"},
		{{.state = "failed"}, "2 1"},
		{{.error = "clined", .only = ONLY_WITH_ERROR}, "2 1"},
		{{.error = "d 1", .state = "failed", .only = ONLY_WITH_ERROR}, "1"},
		{{.error_group = "declined *", .only = ONLY_WITH_ERROR}, "2 1"},
		{{.state = "running"}, "3"},
		{{.state = "paused"}, "4"},
		{{.state = "stuck"}, ""},
		{{.key = "five"}, "5"},
		{{.key = "five", .process = "Common"}, "5"},
		{{.key_prefix = "fi"}, "5"},
		{{.key_prefix = "fi", .process = "Common", .state = "completed"}, "5"},
		{{.key_prefix = "fi", .since_ms = 1, .before_id = 90000}, "5"},
		{{.key_prefix = "f%"}, ""},
		{{.key_contains = "iv"}, "5"},
		{{.key_contains = "ve", .process = "Common", .state = "completed"}, "5"},
		{{.key_contains = "IV"}, "5"},
		{{.key_contains = "%"}, ""},
		{{.process = "Rare"}, "6 2"},
		{{.process = "Rare", .state = "completed"}, "6"},
		{{.process = "Common", .state = "failed"}, "1"},
		{{.process = "Common", .state = "running"}, "3"},
		{{.process = "Common", .until_ms = 70}, "5 4 3"},
		{{.process = "Common", .before_id = 8}, "7 5 4"},
		{{.since_ms = 190, .until_ms = 301}, "30 19"},
		{{.since_ms = 191, .until_ms = 300}, ""},
		{{.since_ms = 1, .until_ms = 11}, "1"},
		{{.since_ms = INT32_MAX}, ""},
		{{.since_ms = INT32_MAX, .process = "Common"}, ""},
		{{.state = "failed", .since_ms = 20}, "2"},
		{{.state = "running", .until_ms = INT32_MAX}, "3"},
		{{.state = "failed", .since_ms = 1, .until_ms = INT32_MAX}, "2 1"},
		{{.process = "Rare", .since_ms = 1, .until_ms = INT32_MAX}, "6 2"},
	};
	outside_run(*state, rows);
	sqlite3 *database = outside_open(*state, SQLITE_OPEN_READONLY);
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
		check_list(database, cases[i].filter, cases[i].ids);
	sqlite3_close(database);
}

static void a_page_by_label_reads_only_its_own_rows(void **state)
{
	static const struct {
		struct instance_filter filter;
		const char *ids;
	} cases[] = {
		{{.labels = "{\"all\":\"yes\"}", .before_id = 31}, "30 19 18"},
		{{.labels = "{\"all\":\"yes\"}", .after_id = 18, .form = LIST_OLDEST_FIRST}, "19 30 31"},
		{{.labels = "{\"all\":\"yes\"}", .until_ms = 70}, "6 5 4"},
		{{.labels = "{\"id\":\"7\"}"}, "7"},
		{{.labels = "{\"id\":\"7\",\"all\":\"yes\"}"}, "7"},
		{{.labels = "{\"id\":\"7\",\"all\":\"no\"}"}, ""},
		{{.labels = "{\"id\":\"2\"}", .state = "failed", .process = "Rare"}, "2"},
		{{.labels = "{\"id\":\"07\"}"}, ""},
		{{.labels = " {}", .before_id = 3}, "2 1"},
		{{.state = "failed", .only = ONLY_UNFORKED, .form = LIST_OLDEST_FIRST}, "2"},
		{{.forked_from = 1}, "9"},
		{{.only = ONLY_UNFINISHED, .process = "Common", .form = LIST_OLDEST_FIRST}, "3 4"},
		{{.only = ONLY_FINISHED, .after_id = 1, .form = LIST_OLDEST_FIRST}, "2 5 6"},
		{{.waiting = "no_worker", .waiting_ids = "[4,5]"}, "4"},
		{{.waiting = "signal:go"}, ""},
	};
	outside_run(*state, rows);
	outside_run(*state,
	            "INSERT INTO instance_label SELECT id, 'all', 'yes' FROM pi_instance"
	            " UNION ALL SELECT id, 'id', id FROM pi_instance; INSERT INTO instance_fork VALUES (9, 1, NULL)");
	sqlite3 *database = outside_open(*state, SQLITE_OPEN_READONLY);
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
		check_list(database, cases[i].filter, cases[i].ids);
	sqlite3_close(database);
}

static void an_argument_matches_a_whole_value_at_any_depth(void **state)
{
	static const char *const cases[][2] = {
		{"7", "2 1"},     {"id=7", "1"}, {"id=77", "2"}, {"a=b", "2"},   {"note=a=b", "2"},
		{"ok=true", "1"}, {"1", ""},     {"é", "1"},     {"tags=é", ""}, {"id", ""},
	};
	outside_run(*state, "INSERT INTO pi_instance (id, args, process, version, state, started_ms, step, failing) "
	                    "SELECT column1, column2, 'P', 1, 'running', 1, 1, 0 FROM (VALUES "
	                    "(1, '{\"order\":{\"id\":7,\"ok\":true},\"tags\":[\"\\u00e9\"]}'),"
	                    "(2, '{\"id\":77,\"n\":\"7\",\"note\":\"a=b\"}'), (3, NULL))");
	sqlite3 *database = outside_open(*state, SQLITE_OPEN_READONLY);
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
		check_list(database, (struct instance_filter){.argument = cases[i][0]}, cases[i][1]);
	sqlite3_close(database);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(no_filter_scans_the_finished_instances, fixture_setup,
	                                        fixture_teardown),
		cmocka_unit_test_setup_teardown(a_page_by_label_reads_only_its_own_rows, fixture_setup,
	                                        fixture_teardown),
		cmocka_unit_test_setup_teardown(an_argument_matches_a_whole_value_at_any_depth, fixture_setup,
	                                        fixture_teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
