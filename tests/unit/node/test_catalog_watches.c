#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/memory.h"
#include "node/node_internal.h"
#include "node/replication/replication.h"
#include "node_fixture.h"

#include <string.h>

/* Who watches the catalog, asked of a node. */

enum { CLIENT = 1, WATCHER = 2 };

static struct node_fixture *fixture;
static uint32_t reads; /* of rows, for whoever watches */

int __real_catalog_rows(struct catalog *catalog, enum catalog_table table, uint64_t low, uint64_t high,
                        int (*each)(void *context, uint64_t id, struct slice row), void *context);
int __wrap_catalog_rows(struct catalog *catalog, enum catalog_table table, uint64_t low, uint64_t high,
                        int (*each)(void *context, uint64_t id, struct slice row), void *context);

int __wrap_catalog_rows(struct catalog *catalog, enum catalog_table table, uint64_t low, uint64_t high,
                        int (*each)(void *context, uint64_t id, struct slice row), void *context)
{
	reads++;
	return __real_catalog_rows(catalog, table, low, high, each, context);
}

static int setup(void **state)
{
	(void)state;
	fixture = mem_zero(sizeof *fixture);
	node_fixture_init(fixture);
	uint64_t session = node_fixture_open_session(fixture, CLIENT);
	/* Nobody has as much memory. */
	node_fixture_register(fixture, CLIENT, session, 1,
	                      "job large { type = batch parameters = {data: Text} exec = [\"true\"] memory = \"9TiB\" }\n");
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	node_fixture_finish(fixture);
	mem_free(fixture);
	return 0;
}

static void dispatch(uint32_t count, size_t size)
{
	Log__Entry command = ENTRY_DISPATCH_JOB();
	struct buffer args = BUFFER_EMPTY;
	buffer_append_string(&args, "{\"data\":\"");
	for (size_t i = 0; i < size; i++)
		buffer_append_char(&args, 'x');
	buffer_append_string(&args, "\"}");
	command.dispatch_job->name = BYTES("large");
	command.dispatch_job->key = BYTES("");
	command.dispatch_job->args = to_bytes(buffer_slice(&args));
	for (uint32_t i = 0; i < count; i++)
		node_propose(fixture->node, &command, true);
	node_fixture_settle(fixture);
	buffer_finish(&args);
}

static void watch(uint64_t from)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__CatalogWatch body = CLUSTERD__WIRE__CATALOG_WATCH__INIT;
	char *tables[] = {(char *)(uintptr_t) "job"};
	body.tables = tables;
	body.n_tables = 1;
	body.from = from;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_CATALOG_WATCH;
	request.catalog_watch = &body;
	node_fixture_ask(fixture, WATCHER, &request, SLICE(""));
	node_fixture_settle(fixture);
}

static void rows_that_are_more_than_an_answer_are_told_in_several(void **state)
{
	(void)state;
	uint64_t from = node_applied_index(fixture->node) + 1;
	size_t rows = 0;
	uint32_t answers = 0;
	for (int i = 0; i < 3; i++) {
		dispatch(90, 16000);
		node_settle(fixture->node); /* rows that are written in one transaction are not divided */
	}
	for (; from <= node_applied_index(fixture->node); answers++) {
		watch(from);
		assert_string_equal(fixture->answered.text, "");
		assert_true(fixture->answered.number > from);
		from = fixture->answered.number;
		rows += fixture->answered.row_count;
	}
	assert_int_equal(rows, 270);
	assert_int_equal(answers, 2);
}

static void rows_are_read_once_for_all_who_wait(void **state)
{
	(void)state;
	uint32_t before = fixture->answered.count;
	for (int i = 0; i < 50; i++)
		watch(0);
	assert_int_equal(fixture->answered.count, before);
	reads = 0;
	dispatch(100, 1);
	node_settle(fixture->node);
	node_fixture_settle(fixture);
	assert_int_equal(fixture->answered.count, before + 50);
	assert_int_equal(fixture->answered.row_count, 100);
	assert_int_equal(reads, 100);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(rows_that_are_more_than_an_answer_are_told_in_several, setup, teardown),
		cmocka_unit_test_setup_teardown(rows_are_read_once_for_all_who_wait, setup, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
