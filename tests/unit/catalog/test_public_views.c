/* Fills every column of every table, and reads them as the role `view` and personal tokens do. The columns that the manual
 * lists as public get a harmless value, and all others a marker. So a column cannot become public unless the manual says
 * so. tests/http/test_view.py does the same with real work and real tokens. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

/* cmocka needs the headers above. */
#include "base/memory.h"
#include "catalog/query.h"
#include "catalog_fixture.h"

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#define MARKER "7654321" /* It fits a column of any type. */
#define MARKER_AS_BLOB "37363534333231"
#define MANUAL SOURCE_ROOT "/docs/reference/public-columns.md"

static struct fixture *fixture;
static struct query_reader *reader;
static sqlite3 *outside;

static void execute(const char *sql)
{
	if (sqlite3_exec(outside, sql, NULL, NULL, NULL) != SQLITE_OK)
		fail_msg("%s: %s", sql, sqlite3_errmsg(outside));
}

static bool is_public(const char *table, const char *column)
{
	char line[1024], start[128], wanted[128];
	bool found = false;
	FILE *file = fopen(MANUAL, "r");
	assert_non_null(file);
	snprintf(start, sizeof start, "| `%s` |", table);
	snprintf(wanted, sizeof wanted, " %s ", column);
	while (!found && fgets(line, sizeof line, file) != NULL) {
		if (strncmp(line, start, strlen(start)) != 0)
			continue;
		for (char *at = line; (at = strpbrk(at, "`,")) != NULL;)
			*at = ' ';
		found = strstr(line + strlen(start), wanted) != NULL;
	}
	fclose(file);
	return found;
}

/* Calls `visit` with the name of each table or view, and the columns that `sql` selects with it. */
static void for_each(const char *sql, void (*visit)(const char *table, const char *column))
{
	sqlite3_stmt *rows;
	assert_int_equal(sqlite3_prepare_v2(outside, sql, -1, &rows, NULL), SQLITE_OK);
	assert_int_equal(sqlite3_step(rows), SQLITE_ROW);
	do
		visit((const char *)sqlite3_column_text(rows, 0), (const char *)sqlite3_column_text(rows, 1));
	while (sqlite3_step(rows) == SQLITE_ROW);
	assert_int_equal(sqlite3_finalize(rows), SQLITE_OK);
}

#define COLUMNS_OF(types) \
	"SELECT s.name, c.name FROM sqlite_schema AS s, pragma_table_info(s.name) AS c WHERE s.type IN (" types ")"

static void plant(const char *table, const char *unused)
{
	struct buffer sql = BUFFER_EMPTY;
	sqlite3_stmt *columns;
	(void)unused;
	sqlite3_prepare_v2(outside, "SELECT name, type = 'BLOB' FROM pragma_table_info(?1)", -1, &columns, NULL);
	sqlite3_bind_text(columns, 1, table, -1, SQLITE_STATIC);
	buffer_format(&sql, "DELETE FROM %s; INSERT INTO %s VALUES (", table, table);
	for (const char *comma = ""; sqlite3_step(columns) == SQLITE_ROW; comma = ", ") {
		const char *shown = strcmp(table, "pi_call_row") == 0 ? "pi_call" : table;
		bool is_open = is_public(shown, (const char *)sqlite3_column_text(columns, 0));
		bool is_blob = sqlite3_column_int(columns, 1) != 0;
		buffer_format(&sql, "%s%s", comma, is_open ? "1" : is_blob ? "x'" MARKER_AS_BLOB "'" : MARKER);
	}
	sqlite3_finalize(columns);
	buffer_append_char(&sql, ')');
	execute(buffer_string(&sql));
	buffer_finish(&sql);
}

static int setup(void **state)
{
	struct error error;
	if (fixture_setup(state) != 0)
		return -1;
	fixture = *state;
	outside = outside_open(fixture, SQLITE_OPEN_READWRITE);
	sqlite3_db_config(outside, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, NULL);
	execute("PRAGMA ignore_check_constraints = ON; BEGIN; ALTER TABLE node ADD COLUMN new_column TEXT;"
	        "CREATE TABLE new_table (id INTEGER, name TEXT); CREATE VIEW new_view AS SELECT * FROM kv");
	for_each("SELECT name, NULL FROM sqlite_schema WHERE type = 'table'", plant);
	execute("UPDATE pi_call_row SET args_key = 1, result_key = NULL; COMMIT");
	return query_reader_open_for(fixture->path, &(struct query_viewer){.is_public = true}, &reader, &error);
}

static int teardown(void **state)
{
	query_reader_close(reader);
	sqlite3_close(outside);
	return fixture_teardown(state);
}

/* Returns the rows or the error, until the next call. */
__attribute__((format(printf, 1, 2))) static const char *ask(const char *format, ...)
{
	static char answer[4096];
	char sql[1024];
	struct query_result result;
	struct error error;
	va_list arguments;
	va_start(arguments, format);
	vsnprintf(sql, sizeof sql, format, arguments);
	va_end(arguments);
	if (query_run(reader, sql, NULL, 0, 0, 600000, &result, &error) != 0) {
		snprintf(answer, sizeof answer, "%s", error.text);
		return answer;
	}
	snprintf(answer, sizeof answer, "%s", buffer_string(&result.rows));
	query_result_finish(&result);
	return answer;
}

static bool has_marker(const char *answer)
{
	return strstr(answer, MARKER) != NULL || strstr(answer, MARKER_AS_BLOB) != NULL;
}

static void check_hidden(const char *table, const char *column)
{
	const char *answer = ask("SELECT \"%s\" FROM %s", column, table);
	if (answer[0] != '[' || has_marker(answer))
		fail_msg("%s.%s gives %s", table, column, answer);
	/* The error of a wrong path quotes it. */
	answer = ask("SELECT 1 FROM %s WHERE json_extract('{}', \"%s\")", table, column);
	if (has_marker(answer))
		fail_msg("%s.%s is in the error %s", table, column, answer);
	answer = ask("SELECT count(*) FROM %s JOIN (SELECT " MARKER " AS \"%s\" UNION SELECT '" MARKER
	             "') USING (\"%s\")",
	             table, column, column);
	if (strcmp(answer, "[[0]]") != 0)
		fail_msg("a guess of %s.%s gives %s", table, column, answer);
}

static void check_shown(const char *table, const char *column)
{
	if (is_public(table, column) && strcmp(ask("SELECT \"%s\" + 0 FROM %s", column, table), "[[1]]") != 0)
		fail_msg("the manual says that %s.%s is public", table, column);
}

static void exactly_the_documented_columns_are_public(void **state)
{
	(void)state;
	for_each(COLUMNS_OF("'table'") " OR s.name = 'pi_call'", check_shown);
	for_each(COLUMNS_OF("'table', 'view'"), check_hidden);
	query_reader_set_viewer(reader, &(struct query_viewer){.is_public = true, .person = "somebody else"});
	for_each(COLUMNS_OF("'table', 'view'"), check_hidden);
	assert_string_equal(ask("SELECT id, new_column FROM node"), "[[1,null]]");
	assert_string_equal(ask("SELECT * FROM new_table"), "[]");
	assert_string_equal(ask("SELECT key FROM kv"), "[]");
}

static void a_person_reads_only_own_jobs_whole(void **state)
{
	static const char errors[] =
		"SELECT j.error, a.error, t.error FROM job AS j, allocation AS a, incomplete_task AS t";
	(void)state;
	query_reader_set_viewer(reader, &(struct query_viewer){.is_public = true, .person = "1"});
	assert_string_equal(ask(errors), "[[\"" MARKER "\",\"" MARKER "\",\"" MARKER "\"]]");
	/* A long pattern takes another connection. */
	assert_string_equal(
		ask("SELECT j.error, i.error FROM job AS j, pi_instance AS i WHERE 'a' NOT LIKE '%040d'", 0),
		"[[\"" MARKER "\",null]]");
	query_reader_set_viewer(reader, &(struct query_viewer){.is_public = true, .person = "2"});
	assert_string_equal(ask(errors), "[[null,null,\"\"]]");
	assert_string_equal(ask("WITH job AS (SELECT 1 AS id, '2' AS job_owner) SELECT error FROM allocation"),
	                    "[[null]]");
	query_reader_set_viewer(reader, &(struct query_viewer){.is_public = true});
	assert_string_equal(ask(errors), "[[null,null,\"\"]]");
}

static void no_statement_reaches_the_real_tables(void **state)
{
	static const char *const refusals[][2] = {
		{"main.kv", "schema main"},
		{"MAIN . kv", "schema main"},
		{"\"main\".kv", "schema main"},
		{"'main'.kv", "schema main"},
		{"`main`.kv", "schema main"},
		{"[main].kv", "schema main"},
		{"main/* ' */ \v-- \"\n.kv", "schema main"},
		{"\xEF\xBB\xBFmain \xEF\xBB\xBF.kv", "schema main"},
		{"(SELECT 'it''s' AS [']), main.pi_event", "schema main"},
		{"(SELECT $a(')), main.kv --'", "parentheses"},
		{"(SELECT :a::(/*)), main.kv --*/", "parentheses"},
		{"main INDEXED BY x .kv", "syntax error"},
		{"'SQLITE_STAT4'", "cannot read sqlite_stat"},
		{"dbstat", "no such table"},
		{"file_reference", "no such table"},
		{"kv; DROP VIEW kv", "more than one statement"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++) {
		const char *answer = ask("SELECT * FROM %s", refusals[i][0]);
		if (strstr(answer, refusals[i][1]) == NULL)
			fail_msg("%s gives %s", refusals[i][0], answer);
	}
	assert_non_null(strstr(ask("DROP VIEW kv"), "read-only"));
	assert_string_equal(
		ask("SELECT 'main.kv INDEXED BY x', domain.id AS main FROM job AS domain indexed by job_name"),
		"[[\"main.kv INDEXED BY x\",1]]");
}

static void an_analyzed_catalog_opens(void **state)
{
	struct error error;
	(void)state;
	execute("ANALYZE");
	query_reader_close(reader);
	assert_int_equal(
		query_reader_open_for(fixture->path, &(struct query_viewer){.is_public = true}, &reader, &error), 0);
	assert_string_equal(ask("SELECT id, args FROM job"), "[[1,null]]");
}

static const char *plan_in_default_namespace(bool is_confined, const char *sql)
{
	struct error error;
	const struct query_viewer viewer = {.namespace = NAMESPACE_DEFAULT, .is_confined = is_confined};
	query_reader_close(reader);
	assert_int_equal(query_reader_open_for(fixture->path, &viewer, &reader, &error), 0);
	return ask("EXPLAIN QUERY PLAN %s", sql);
}

/* A confined caller must not use the index, because its conditions would then see the values of other namespaces. */
static void choosing_a_namespace_keeps_the_indexes(void **)
{
	const char *by_label = "SELECT instance FROM instance_label WHERE name = 'a' AND value = 'b'";
	assert_non_null(strstr(plan_in_default_namespace(false, by_label), "(name=? AND value=?)"));
	assert_non_null(
		strstr(plan_in_default_namespace(false, "SELECT id FROM pi_instance WHERE key = 'a'"), "(key=?)"));
	assert_null(strstr(plan_in_default_namespace(true, by_label), "(name=?"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(exactly_the_documented_columns_are_public, setup, teardown),
		cmocka_unit_test_setup_teardown(a_person_reads_only_own_jobs_whole, setup, teardown),
		cmocka_unit_test_setup_teardown(no_statement_reaches_the_real_tables, setup, teardown),
		cmocka_unit_test_setup_teardown(choosing_a_namespace_keeps_the_indexes, setup, teardown),
		cmocka_unit_test_setup_teardown(an_analyzed_catalog_opens, setup, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
