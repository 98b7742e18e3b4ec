/* The replaced SQL functions give the same results as SQLite's, and no single call outlasts a query's time limit. */
#include "catalog/functions.h"
#include "catalog/query.h"
#include "catalog_fixture.h"

#include "base/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define ZEROS(count) "hex(zeroblob(" #count " / 2))"

static int never(void *context)
{
	(void)context;
	return 0;
}

/* Mostly short texts of the given pieces; sometimes a blob, a number or NULL. */
static void bind_random(struct random *random, const char *const *pieces, size_t count, sqlite3_stmt **both, int index)
{
	struct buffer text = BUFFER_EMPTY;
	uint64_t kind = random_below(random, 20);
	for (uint64_t i = random_below(random, 6); i > 0; i--)
		buffer_append_string(&text, pieces[random_below(random, count)]);
	for (int i = 0; i < 2; i++) {
		if (kind == 0)
			sqlite3_bind_null(both[i], index);
		else if (kind == 1)
			sqlite3_bind_int(both[i], index, (int)text.size);
		else if (kind <= 4)
			sqlite3_bind_blob(both[i], index, buffer_string(&text), (int)text.size, SQLITE_TRANSIENT);
		else
			sqlite3_bind_text(both[i], index, buffer_string(&text), -1, SQLITE_TRANSIENT);
	}
	buffer_finish(&text);
}

static void describe_result(sqlite3_stmt *statement, struct buffer *out)
{
	buffer_clear(out);
	if (sqlite3_step(statement) == SQLITE_ROW)
		buffer_format(out, "%d %s", sqlite3_column_type(statement, 0), sqlite3_column_text(statement, 1));
	else
		buffer_append_string(out, sqlite3_errmsg(sqlite3_db_handle(statement)));
	sqlite3_reset(statement);
}

static void compare(const char *call, const char *const *pieces, size_t count)
{
	struct functions functions = {.has_to_end = never};
	struct random random = {1};
	struct buffer sql = BUFFER_EMPTY;
	struct buffer results[2] = {BUFFER_EMPTY, BUFFER_EMPTY};
	sqlite3 *databases[2];
	sqlite3_stmt *statements[2];
	buffer_format(&sql, "SELECT %s, hex(%s)", call, call);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(sqlite3_open(":memory:", &databases[i]), SQLITE_OK);
		if (i == 1) {
			assert_int_equal(functions_replace(databases[i], &functions), SQLITE_OK);
			assert_int_equal(functions_replace_patterns(databases[i], &functions), SQLITE_OK);
		}
		assert_int_equal(sqlite3_prepare_v2(databases[i], buffer_string(&sql), -1, &statements[i], NULL), 0);
	}
	for (int round = 0; round < 10000; round++) {
		for (int index = 1; index <= sqlite3_bind_parameter_count(statements[0]); index++)
			bind_random(&random, pieces, count, statements, index);
		describe_result(statements[0], &results[0]);
		describe_result(statements[1], &results[1]);
		if (!slice_equal(buffer_slice(&results[0]), buffer_slice(&results[1])))
			fail_msg("%s: %s, not %s", sqlite3_expanded_sql(statements[0]), buffer_string(&results[1]),
			         buffer_string(&results[0]));
	}
	for (int i = 0; i < 2; i++) {
		sqlite3_finalize(statements[i]);
		sqlite3_close(databases[i]);
		buffer_finish(&results[i]);
	}
	buffer_finish(&sql);
	functions_finish(&functions);
}

static void results_are_those_of_sqlite(void **state)
{
	static const char *const text[] = {"a", "a", "b", "1", "é", "€", "\xA9"};
	static const char *const like[] = {"a", "A", "é", "%", "%", "_", "!"};
	static const char *const glob[] = {"a", "b", "A", "é", "*", "*", "?", "[", "]", "^", "-", "[a-c]", "[^a]"};
	static const char *const formats[] = {"%", "%s", "%d", "%.3c", "%.*c", "%*d", "%%", "2", "é"};
	(void)state;
	compare("instr(?1, ?2)", text, COUNT(text));
	compare("replace(?1, ?2, ?3)", text, COUNT(text));
	compare("trim(?1, ?2)", text, COUNT(text));
	compare("ltrim(?1, ?2)", text, COUNT(text));
	compare("rtrim(?1, ?2)", text, COUNT(text));
	compare("?1 LIKE ?2", like, COUNT(like));
	compare("?1 LIKE ?2 ESCAPE '!'", like, COUNT(like));
	compare("?1 LIKE ?2 ESCAPE ?3", like, COUNT(like));
	compare("?1 GLOB ?2", glob, COUNT(glob));
	compare("substr(?1, 1, 2) GLOB '*[' || ?2 || ']'", glob, COUNT(glob));
	compare("printf(?1, ?2, ?3) || format(?1)", formats, COUNT(formats));
	compare("json_array(json_patch(json_object('a', ?1), json_object('b', ?2)), json_patch('1', ?3))", text, 6);
}

/* With SQLite's own functions, the large calls run for many seconds or hours. */
static void expensive_calls_finish_or_are_stopped(void **state)
{
	static const struct {
		const char *sql;
		msec limit;
		int code;
	} cases[] = {
		{"SELECT instr(" ZEROS(8000000) ", " ZEROS(4000000) " || 'x')", 0, 0},
		{"SELECT length(replace(" ZEROS(8000000) ", " ZEROS(4000000) " || 'x', ''))", 0, 0},
		{"SELECT trim(" ZEROS(4000000) ", replace(" ZEROS(100000) ", '0', 'x') || '0')", 200, ERR_TIMEOUT},
		{"SELECT " ZEROS(16000000) " LIKE '%' || " ZEROS(250) " || 'x'", 200, ERR_TIMEOUT},
		{"SELECT " ZEROS(16000000) " GLOB '*' || " ZEROS(250) " || 'x'", 200, ERR_TIMEOUT},
		{"SELECT " ZEROS(1000) " LIKE '%' || " ZEROS(250), 0, 0},
		{"SELECT * FROM endpoint", 0, 0}, /* a view may use the replacements */
		{"SELECT printf('%d %.*c', 1, 2000000000, 'x')", 0, ERR_LIMIT},
		{"SELECT format('%5.2000000000c', 'x')", 0, ERR_LIMIT},
		{"WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100000)"
	         " SELECT length(json_patch(json_group_object('a' || i, 1), json_group_object('b' || i, 1))) FROM n",
	         120000, ERR_INVALID},
	};
	struct fixture *fixture = *state;
	struct query_reader *reader;
	assert_int_equal(query_reader_open(fixture->path, &reader, &fixture->error), 0);
	for (size_t i = 0; i < COUNT(cases); i++) {
		struct query_result result = {0};
		int code = query_run(reader, cases[i].sql, NULL, 0, 0, cases[i].limit, &result, &fixture->error);
		if (code != cases[i].code)
			fail_msg("%s: %s", cases[i].sql, code != 0 ? fixture->error.text : "succeeded");
		query_result_finish(&result);
	}
	query_reader_close(reader);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(results_are_those_of_sqlite),
		cmocka_unit_test_setup_teardown(expensive_calls_finish_or_are_stopped, fixture_setup, fixture_teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
