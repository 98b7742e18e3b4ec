/* Calls share their large values. These tests check that the view pi_call always shows what was written, and that a value is
 * stored once and lasts no longer than its calls. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "catalog_fixture.h"

#include "base/memory.h"
#include "base/random.h"
#include "catalog/tables/control.h"
#include "catalog/tables/file_references.h"
#include "catalog/tables/instance_options.h"
#include "catalog/tables/replay.h"

#include <stdio.h>

#define SIZE 20000
#define HASH "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define STORED_TEXTS                                                                                                  \
	"SELECT total(length(text)) / 20000 FROM (SELECT args AS text FROM pi_instance UNION ALL SELECT result FROM " \
	"pi_instance"                                                                                                 \
	" UNION ALL SELECT args FROM pi_call_row UNION ALL SELECT args_end FROM pi_call_row"                          \
	" UNION ALL SELECT result FROM pi_call_row UNION ALL SELECT text FROM pi_call_value)"

enum { VALUES = 4, INSTANCES = 40, CALLS = 4 };

/* Value 0 is small. Each value is also the middle argument of `args` with the same number. */
static struct slice value(unsigned number)
{
	static char texts[VALUES][SIZE + 100];
	snprintf(texts[number], sizeof texts[number], "\"é%*u%s\"", number == 0 ? 1 : SIZE, number,
	         number == VALUES - 1 ? " sha256:" HASH : "");
	return slice_of(texts[number]);
}

static struct slice args(unsigned number)
{
	static char texts[VALUES][SIZE + 200];
	snprintf(texts[number], sizeof texts[number], "{\"ü\":1, \"x\": %s ,\"z\":[]}", value(number).data);
	return slice_of(texts[number]);
}

static void start(struct fixture *fixture, uint64_t id, unsigned given)
{
	struct catalog_instance row = sample_instance(id);
	row.args = args(given);
	must(fixture, catalog_instance_insert(fixture->catalog, &row));
}

static void call(struct fixture *fixture, uint64_t id, uint32_t ref, unsigned given, unsigned returned)
{
	struct catalog_call row = sample_call(id, ref);
	row.args = args(given);
	row.result = value(returned);
	row.returned_ms = 1002;
	must(fixture, catalog_call_put(fixture->catalog, &row));
}

static void complete(struct fixture *fixture, uint64_t id, unsigned returned)
{
	const struct catalog_instance row = {
		.id = id, .state = SLICE("completed"), .result = value(returned), .finished_ms = 1003};
	must(fixture, catalog_instance_update(fixture->catalog, &row));
}

static void commit_if(struct fixture *fixture, bool commits)
{
	if (!commits)
		return;
	commit(fixture);
	begin(fixture);
}

/* The bits of the id choose the moments of the commits, and whether the last call is written before the instance's end. */
static void a_value_is_stored_once_whenever_commits_happen(void **state)
{
	struct fixture *fixture = *state;
	begin(fixture);
	for (uint64_t id = 1; id <= 32; id++) {
		start(fixture, id, 1);
		commit_if(fixture, id & 1);
		call(fixture, id, 1, 1, 2);
		commit_if(fixture, id & 2);
		call(fixture, id, 2, 2, 0);
		if (id & 4)
			call(fixture, id, 3, 2, 3);
		commit_if(fixture, id & 8);
		complete(fixture, id, 3);
		commit_if(fixture, id & 16);
		if (!(id & 4))
			call(fixture, id, 3, 2, 3);
	}
	commit(fixture);
	assert_int_equal(outside_number(fixture, STORED_TEXTS), 32 * 3);
	assert_int_equal(outside_number(fixture, "SELECT sum(length(args) + length(result)) / 20000 / 32 FROM pi_call"),
	                 5);

	begin(fixture);
	assert_int_equal(must(fixture, catalog_instance_delete(fixture->catalog, 7)), 1);
	assert_int_equal(must(fixture, catalog_instances_expire(fixture->catalog, 2000, 100)), 31);
	commit(fixture);
	assert_int_equal(outside_number(fixture, "SELECT count(*) FROM pi_call_value"), 0);
}

struct written {
	bool exists;
	unsigned given, returned;
};

static void compare_call(void *context, const struct catalog_call *row)
{
	struct written *written = context;
	assert_true(slice_equal(row->args, args(written->given)));
	assert_true(slice_equal(row->result, value(written->returned)));
	written->exists = true;
}

static void calls_keep_their_values_through_any_changes(void **state)
{
	struct fixture *fixture = *state;
	struct random random = {1};
	begin(fixture);
	for (uint64_t id = 1; id <= INSTANCES; id++) {
		struct written calls[CALLS + 1] = {};
		bool has_completed = false;
		start(fixture, id, (unsigned)random_below(&random, VALUES));
		for (int step = 0; step < 16; step++) {
			uint64_t action = random_below(&random, 12);
			unsigned one = (unsigned)random_below(&random, VALUES),
				 other = (unsigned)random_below(&random, VALUES);
			if (action < 2 * CALLS) {
				calls[action / 2 + 1] = (struct written){true, one, other};
				call(fixture, id, (uint32_t)action / 2 + 1, one, other);
			} else if (action == 8 && !has_completed) {
				complete(fixture, id, one);
				has_completed = true;
			} else if (action == 9) {
				const struct catalog_instance row = {.id = id, .version = 2, .args = args(one)};
				must(fixture, catalog_instance_replace(fixture->catalog, &row));
			} else {
				commit_if(fixture, true);
			}
		}
		for (uint32_t ref = 1; ref <= CALLS; ref++) {
			struct written found = {false, calls[ref].given, calls[ref].returned};
			must(fixture, catalog_call_read(fixture->catalog, id, ref, compare_call, &found));
			assert_int_equal(found.exists, calls[ref].exists);
		}
	}
	commit(fixture);
}

static void a_key_of_another_text_is_not_shared(void **state)
{
	struct fixture *fixture = *state;
	begin(fixture);
	start(fixture, 1, 0);
	call(fixture, 1, 1, 0, 2);
	commit(fixture);
	catalog_close(fixture->catalog);
	sqlite3 *database = outside_open(fixture, SQLITE_OPEN_READWRITE);
	sqlite3_db_config(database, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, nullptr);
	assert_int_equal(sqlite3_exec(database, "UPDATE pi_call_value SET text = 'other'", nullptr, nullptr, nullptr),
	                 0);
	sqlite3_close(database);
	assert_int_equal(catalog_open(fixture->path, nullptr, &fixture->catalog, &fixture->error), 0);
	begin(fixture);
	call(fixture, 1, 2, 2, 2);
	complete(fixture, 1, 2);
	must(fixture, catalog_call_read(fixture->catalog, 1, 2, compare_call, &(struct written){false, 2, 2}));
	commit(fixture);
	assert_int_equal(outside_number(fixture, "SELECT result = 'other' FROM pi_call WHERE ref = 1"), 1);
}

static void old_history_takes_only_the_values_that_no_call_needs(void **state)
{
	struct fixture *fixture = *state;
	begin(fixture);
	start(fixture, 1, 0);
	call(fixture, 1, 1, 0, 1);
	call(fixture, 1, 2, 0, 2);
	call(fixture, 1, 3, 2, 0);
	must(fixture, catalog_history_append(fixture->catalog, 1, 1, 1002, SLICE("return"), 2, SLICE("{}")));
	const struct catalog_saved_state saved = {1, 1, 2, SLICE("[]"), 1, SLICE("state")};
	must(fixture, catalog_saved_state_put(fixture->catalog, &saved));
	must(fixture, catalog_expire_old_history(fixture->catalog, 2000, 100));
	must(fixture, catalog_call_read(fixture->catalog, 1, 3, compare_call, &(struct written){false, 2, 0}));
	commit(fixture);
	assert_int_equal(outside_number(fixture, "SELECT sum(ref) FROM pi_call"), 3);
	assert_int_equal(outside_number(fixture, STORED_TEXTS), 1);
}

static void count_reference(void *count, const struct file_reference *reference)
{
	assert_string_equal(reference->table, "pi_call");
	assert_true(reference->intermediate);
	++*(int *)count;
}

static void each_call_refers_to_the_files_in_a_shared_value(void **state)
{
	struct fixture *fixture = *state;
	int count = 0;
	begin(fixture);
	start(fixture, 1, 0);
	call(fixture, 1, 1, 0, VALUES - 1);
	call(fixture, 1, 2, VALUES - 1, 0);
	commit(fixture);
	const struct file_search search = {.reference = count_reference, .context = &count};
	assert_int_equal(catalog_file_references(fixture->path, &search, &fixture->error), 0);
	assert_int_equal(count, 2);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)
	const struct CMUnitTest tests[] = {
		TEST(a_value_is_stored_once_whenever_commits_happen),
		TEST(calls_keep_their_values_through_any_changes),
		TEST(a_key_of_another_text_is_not_shared),
		TEST(old_history_takes_only_the_values_that_no_call_needs),
		TEST(each_call_refers_to_the_files_in_a_shared_value),
	};
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
