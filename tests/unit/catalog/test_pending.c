/* Rows of workflows wait in memory before they are inserted. These tests check that this cannot be observed, by
 * comparing the catalog with a reference database that gets one plain SQL statement for each change. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "catalog_fixture.h"

#include "base/memory.h"
#include "base/random.h"
#include "catalog/tables/control.h"

struct run {
	struct fixture *fixture;
	sqlite3 *reference;
	struct random random;
	struct buffer texts; /* overwritten after each change, so that a row that was not copied shows */
	uint64_t last_id;
	uint64_t last_seq;
};

/* The format is SQLite's: %Q quotes a text, or gives NULL. */
static void reference(struct run *run, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	char *sql = sqlite3_vmprintf(format, args);
	va_end(args);
	if (sqlite3_exec(run->reference, sql, NULL, NULL, NULL) != SQLITE_OK)
		fail_msg("%s: %s", sql, sqlite3_errmsg(run->reference));
	sqlite3_free(sql);
	memset(run->texts.data, '?', run->texts.size);
	buffer_clear(&run->texts);
}

static unsigned pick(struct run *run, unsigned bound)
{
	return (unsigned)random_below(&run->random, bound);
}

/* Absent, empty, short or several pages long. */
static struct slice any_text(struct run *run)
{
	unsigned kind = pick(run, 100);
	size_t start = run->texts.size;
	if (kind < 20)
		return (struct slice){NULL, 0};
	if (kind >= 30)
		buffer_format(&run->texts, "\"é'%*u\"", kind == 99 ? 9000 : 1, pick(run, 100000));
	buffer_append_char(&run->texts, '\0');
	return (struct slice){run->texts.data + start, run->texts.size - start - 1};
}

static uint64_t recent_id(struct run *run)
{
	return run->last_id - pick(run, run->last_id < 60 ? (unsigned)run->last_id : 60);
}

static void insert_instance(struct run *run)
{
	struct catalog_instance row = sample_instance(++run->last_id);
	char *key = pick(run, 10) == 0 ? mem_format("key-%d", (int)row.id) : NULL;
	row.key = key != NULL ? slice_of(key) : (struct slice){NULL, 0};
	row.args = any_text(run);
	row.limits = any_text(run);
	row.started_ms = pick(run, 3);
	row.step = pick(run, 5);
	row.priority = (int32_t)pick(run, 5) - 2;
	must(run->fixture, catalog_instance_insert(run->fixture->catalog, &row));
	reference(run,
	          "INSERT INTO pi_instance VALUES (%d, %Q, 'Order', 2, 'running', %Q, NULL, NULL, %d, NULL, %u, 0, %Q, "
	          "%d, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)",
	          (int)row.id, key, row.args.data, (int)row.started_ms, row.step, row.limits.data, row.priority);
	uint64_t found = 0;
	if (key != NULL)
		must(run->fixture, catalog_instance_by_key(run->fixture->catalog, row.key, row.process, &found));
	assert_int_equal(found, key != NULL ? row.id : 0);
	mem_free(key);
}

static void update_instance(struct run *run)
{
	struct catalog_instance row = {.id = recent_id(run), .step = pick(run, 9), .failing = pick(run, 3)};
	row.finished_ms = pick(run, 4) != 0 ? 1 + pick(run, 1000) : 0;
	row.state = row.finished_ms != 0 ? SLICE("completed") : SLICE("running");
	row.result = any_text(run);
	row.error = any_text(run);
	row.limits = any_text(run);
	must(run->fixture, catalog_instance_update(run->fixture->catalog, &row));
	int open = row.finished_ms == 0;
	reference(run,
	          "UPDATE pi_instance SET state = iif(%d AND finished_ms IS NULL AND state = 'paused', state, %Q),"
	          " limits = iif(%d AND finished_ms IS NULL, limits, coalesce(%Q, limits)), result = %Q, error = %Q,"
	          " step = %u, failing = %u, finished_ms = nullif(%d, 0) WHERE id = %d",
	          open, row.state.data, open, row.limits.data, row.result.data, row.error.data, row.step, row.failing,
	          (int)row.finished_ms, (int)row.id);
}

static void put_call(struct run *run)
{
	struct catalog_call row = {.instance = recent_id(run), .ref = 1 + pick(run, 4), .state = SLICE("failed")};
	struct slice *texts[] = {&row.process, &row.args, &row.result, &row.error, &row.node, &row.kind};
	uint32_t *numbers[] = {&row.attempts, &row.version, &row.step, &row.lost};
	msec *times[] = {&row.called_ms, &row.returned_ms, &row.started_ms, &row.due_ms};
	for (size_t i = 0; i < 6; i++)
		*texts[i] = any_text(run);
	for (size_t i = 0; i < 4; i++) {
		*numbers[i] = pick(run, 3) * 2000000000U;
		*times[i] = pick(run, 3) * 1700000000000LL;
	}
	row.attempt = (uint64_t)pick(run, 3) << 40;
	must(run->fixture, catalog_call_put(run->fixture->catalog, &row));
	reference(run,
	          "INSERT OR REPLACE INTO pi_call_row VALUES (%d, %u, coalesce(%Q, ''), 'failed', %Q, %Q, %Q, %u, %Q, "
	          "%lld,"
	          " nullif(%lld, 0), coalesce(%Q, ''), %u, %lld, %u, nullif(%lld, 0), nullif(%lld, 0), %u, 0, 0, NULL,"
	          " NULL, NULL, NULL)",
	          (int)row.instance, row.ref, row.process.data, row.args.data, row.result.data, row.error.data,
	          row.attempts, row.node.data, (long long)row.called_ms, (long long)row.returned_ms, row.kind.data,
	          row.version, (long long)row.attempt, row.step, (long long)row.started_ms, (long long)row.due_ms,
	          row.lost);
}

static void append_event(struct run *run, uint64_t id, const char *kind)
{
	uint32_t ref = pick(run, 3);
	msec time = pick(run, 3);
	struct slice detail = any_text(run);
	must(run->fixture,
	     catalog_history_append(run->fixture->catalog, ++run->last_seq, id, time, slice_of(kind), ref, detail));
	reference(run, "INSERT INTO pi_history VALUES (%d, %d, %d, %Q, nullif(%u, 0), %Q)", (int)run->last_seq, (int)id,
	          (int)time, kind, ref, detail.data);
}

static void compare_instance(struct run *run)
{
	struct catalog_instance row;
	sqlite3_stmt *statement;
	must(run->fixture, catalog_instance_read(run->fixture->catalog, recent_id(run), &row));
	char *sql = sqlite3_mprintf("SELECT 1 FROM pi_instance WHERE (id, key, state, args, result, error, limits, "
	                            "finished_ms, step, failing,"
	                            " priority) IS (%d, %Q, %Q, %Q, %Q, %Q, %Q, nullif(%d, 0), %u, %u, %d)",
	                            (int)row.id, row.key.data, row.state.data, row.args.data, row.result.data,
	                            row.error.data, row.limits.data, (int)row.finished_ms, row.step, row.failing,
	                            row.priority);
	assert_int_equal(sqlite3_prepare_v2(run->reference, sql, -1, &statement, NULL), SQLITE_OK);
	assert_int_equal(sqlite3_step(statement), SQLITE_ROW);
	sqlite3_finalize(statement);
	sqlite3_free(sql);
}

/* Each of these works on the tables themselves, and must find the rows that were added before. */
static void use_tables(struct run *run)
{
	struct catalog *catalog = run->fixture->catalog;
	uint64_t id = recent_id(run);
	switch (pick(run, 4)) {
	case 0:
		must(run->fixture, catalog_instance_pause(catalog, id, true));
		reference(run, "UPDATE pi_instance SET state = 'paused' WHERE id = %d", (int)id);
		break;
	case 1:
		must(run->fixture, catalog_call_used(catalog, id, 1, 7));
		reference(run, "UPDATE pi_call_row SET attempt = 7 WHERE instance = %d AND ref = 1 AND attempt < 7",
		          (int)id);
		break;
	case 2:
		append_event(run, id, "runaway");
		assert_int_equal(catalog_ended_by_limits(catalog, id), 1);
		break;
	default:
		commit(run->fixture);
		begin(run->fixture);
	}
}

static void compare_table(struct run *run, const char *table)
{
	sqlite3_stmt *statement;
	char *sql = mem_format("SELECT (SELECT count(*) FROM (SELECT * FROM %s EXCEPT SELECT * FROM catalog.%s)),"
	                       " (SELECT count(*) FROM %s), (SELECT count(*) FROM catalog.%s)",
	                       table, table, table, table);
	assert_int_equal(sqlite3_prepare_v2(run->reference, sql, -1, &statement, NULL), SQLITE_OK);
	assert_int_equal(sqlite3_step(statement), SQLITE_ROW);
	assert_int_equal(sqlite3_column_int(statement, 0), 0);
	assert_int_equal(sqlite3_column_int(statement, 1), sqlite3_column_int(statement, 2));
	assert_true(sqlite3_column_int(statement, 1) > 100);
	sqlite3_finalize(statement);
	mem_free(sql);
}

static void open_reference(struct run *run)
{
	assert_int_equal(sqlite3_open(":memory:", &run->reference), SQLITE_OK);
	buffer_reserve(&run->texts, 1U << 20); /* so that it never moves */
	char *schema = outside_text(run->fixture, "SELECT group_concat(sql, ';') FROM sqlite_schema"
	                                          " WHERE type IN ('table', 'view') AND name GLOB 'pi_*'");
	reference(run, "%s", schema);
	mem_free(schema);
}

static void random_changes_give_the_rows_of_single_statements(void **state)
{
	struct run run = {.fixture = *state, .random = {1}};
	open_reference(&run);
	begin(run.fixture);
	insert_instance(&run);
	/* Each phase has another reason to write rows. In the last one, it is the limit on memory. */
	for (unsigned i = 0; i < 18000; i++) {
		unsigned action = pick(&run, 100);
		if (action < 12)
			insert_instance(&run);
		else if (action < 30)
			update_instance(&run);
		else if (action < 55)
			put_call(&run);
		else if (action < 90)
			append_event(&run, recent_id(&run), "call");
		else if (action < 97)
			compare_instance(&run);
		else if (i < 4000)
			use_tables(&run);
		else if (i < 10000)
			must(run.fixture, catalog_limit_rows(run.fixture->catalog));
	}
	uint64_t before_commit, after_commit;
	must(run.fixture, catalog_hash(run.fixture->catalog, &before_commit));
	commit(run.fixture);
	must(run.fixture, catalog_hash(run.fixture->catalog, &after_commit));
	assert_true(before_commit == after_commit);
	reference(&run, "ATTACH %Q AS catalog", run.fixture->path);
	compare_table(&run, "pi_instance");
	compare_table(&run, "pi_call");
	compare_table(&run, "pi_history");
	sqlite3_close(run.reference);
	buffer_finish(&run.texts);
}

static void a_row_that_cannot_be_inserted_fails_the_commit(void **state)
{
	struct fixture *fixture = *state;
	begin(fixture);
	for (int i = 0; i < 2; i++)
		must(fixture, catalog_history_append(fixture->catalog, 1, 1, 1000, SLICE("start"), 0, SLICE("{}")));
	assert_int_equal(catalog_commit(fixture->catalog), ERR_EXISTS);
	assert_int_equal(catalog_commit(fixture->catalog), ERR_EXISTS);
	assert_int_equal(outside_number(fixture, "SELECT count(*) FROM pi_history"), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(random_changes_give_the_rows_of_single_statements, fixture_setup,
	                                        fixture_teardown),
		cmocka_unit_test_setup_teardown(a_row_that_cannot_be_inserted_fails_the_commit, fixture_setup,
	                                        fixture_teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
