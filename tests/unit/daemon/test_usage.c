/* The store of usage samples, with a clock of its own, and the reports that are made of them. */
#include "base/json_reader.h"
#include "base/memory.h"
#include "daemon/usage/usage_report.h"
#include "executor/tasks/volume_files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define MINUTE ((msec)60000)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define START (20000 * DAY)

struct world {
	char directory[64];
	struct usage_store store;
	struct usage_series *table;
	struct buffer text;
};

static void restart(struct world *world)
{
	world->store = (struct usage_store){.directory = world->directory, .file_size_max = USAGE_FILE_SIZE_MAX};
}

static int set_up(void **state)
{
	struct world *world = *state = mem_zero(sizeof *world);
	strcpy(world->directory, "usage-XXXXXX");
	assert_non_null(mkdtemp(world->directory));
	restart(world);
	return 0;
}

static int tear_down(void **state)
{
	struct world *world = *state;
	struct error error;
	volume_remove(world->directory, &error);
	usage_table_finish(&world->table);
	buffer_finish(&world->text);
	mem_free(world);
	return 0;
}

static void add(struct world *world, const char *job, msec time, struct usage_point point)
{
	struct usage_series *table = NULL;
	struct error error;
	usage_point_merge(usage_table_at(&table, job, time), &point);
	assert_int_equal(usage_store_add(&world->store, table, time, &error), 0);
	usage_table_finish(&table);
}

static void idle(struct world *world, msec from, msec until, msec step)
{
	for (msec time = from; time < until; time += step)
		add(world, "web", time, (struct usage_point){.count = 1, .memory = 10, .version = 1});
}

/* Leaves the points in the world's table, and returns all of them merged. */
static struct usage_point read_span(struct world *world, msec span, msec now, msec step)
{
	struct usage_point all = {0};
	usage_table_finish(&world->table);
	assert_int_equal(usage_store_read(&world->store, "web", now - span, now, now, &world->table), step);
	for (size_t i = 0; world->table != NULL && i < world->table->count; i++)
		usage_point_merge(&all, &world->table->points[i]);
	return all;
}

static size_t file_size(const struct world *world, const char *name)
{
	char path[128];
	struct stat status;
	snprintf(path, sizeof path, "%s/%s", world->directory, name);
	return stat(path, &status) == 0 ? (size_t)status.st_size : 0;
}

static void a_peak_and_a_kill_last_for_a_week(void **state)
{
	struct world *world = *state;
	add(world, "web", START, (struct usage_point){.count = 1, .memory = 900, .cpu = 600, .cpu_sum = 600});
	add(world, "web", START + 5, (struct usage_point){.kills = 1, .version = 2});
	idle(world, START + USAGE_STEP_MS, START + 7 * DAY, 10 * MINUTE);
	assert_int_equal(read_span(world, HOUR, START + 7 * DAY, USAGE_STEP_MS).memory, 10);
	assert_int_equal(read_span(world, DAY, START + 7 * DAY, 5 * MINUTE).count, 144);
	assert_int_equal(read_span(world, 7 * DAY, START + 7 * DAY, 30 * MINUTE).count, 1 + 7 * 144);
	const struct usage_point expected = {4, 0, 600, 600, 900, 0, 1, START};
	assert_memory_equal(&world->table->points[0], &expected, sizeof expected);
	assert_int_equal(world->table->points[1].kills, 1);
	assert_int_equal(world->table->count, 7 * 48 + 1);
}

static void kills_keep_their_time_and_version_in_every_tier(void **state)
{
	static const msec spans[][2] = {{HOUR, USAGE_STEP_MS}, {DAY, 5 * MINUTE}, {7 * DAY, 30 * MINUTE}};
	struct world *world = *state;
	add(world, "web", START, (struct usage_point){.kills = 1, .version = 1});
	add(world, "web", START + 100, (struct usage_point){.count = 1, .version = 3});
	add(world, "web", START + 1234, (struct usage_point){.kills = 1, .version = 2});
	add(world, "web", START + 2345, (struct usage_point){.kills = 1, .version = 2});
	add(world, "other", START + 40 * MINUTE, (struct usage_point){.count = 1});
	for (size_t i = 0; i < USAGE_TIERS; i++) {
		restart(world);
		read_span(world, spans[i][0], START + 41 * MINUTE, spans[i][1]);
		buffer_clear(&world->text);
		usage_report_write(&(struct usage_report){.node = "a", .detailed = "web", .step = 1}, world->table,
		                   &world->text);
		assert_non_null(strstr(buffer_string(&world->text),
		                       "\"kills\":3,\"version\":3,"
		                       "\"first_kill\":{\"time_ms\":1728000000000,\"version\":1,\"kills\":1},"
		                       "\"killed\":[{\"time_ms\":1728000000000,\"version\":1,\"kills\":1},"
		                       "{\"time_ms\":1728000001234,\"version\":2,\"kills\":2}]"));
	}
}

static void restarts_lose_nothing_and_count_nothing_twice(void **state)
{
	struct world *world = *state;
	msec now = START;
	for (int i = 0; i < 200; i++) {
		now += i == 100 ? 2 * DAY : 77000;
		add(world, "web", now, (struct usage_point){.kills = 1});
		if (i % 3 != 0)
			restart(world);
		assert_int_equal(read_span(world, 7 * DAY, now, 30 * MINUTE).kills, i + 1);
		assert_int_equal(read_span(world, DAY, now, 5 * MINUTE).kills, i % 100 + 1);
	}
}

static void space_is_bounded_by_time_and_by_size(void **state)
{
	static const char *const files[] = {"hour", "hour.old", "day", "day.old", "week", "week.old"};
	struct world *world = *state;
	idle(world, START, START + 3 * HOUR, USAGE_STEP_MS);
	assert_in_range(file_size(world, "hour.old"), 360 * 30, 365 * 40);
	assert_int_equal(read_span(world, HOUR, START + 3 * HOUR, USAGE_STEP_MS).count, 360);
	tear_down(state);
	set_up(state);
	world = *state;
	world->store.file_size_max = 500;
	idle(world, START, START + DAY, MINUTE);
	for (size_t i = 0; i < sizeof files / sizeof *files; i++)
		assert_in_range(file_size(world, files[i]), 1, 500);
}

static void a_line_that_was_cut_off_is_skipped(void **state)
{
	struct world *world = *state;
	char *path = mem_format("%s/hour", world->directory);
	for (int cut = 2; cut < 30; cut++) {
		add(world, "web", START + cut, (struct usage_point){.count = 1, .memory = 999});
		assert_int_equal(truncate(path, (off_t)file_size(world, "hour") - cut), 0);
		restart(world);
		add(world, "web", START + cut, (struct usage_point){.count = 1, .memory = 10});
	}
	struct usage_point all = read_span(world, HOUR, START + MINUTE, USAGE_STEP_MS);
	assert_int_equal(all.count, 28);
	assert_int_equal(all.memory, 10);
	mem_free(path);
}

static void sampling_continues_after_the_clock_is_set_back(void **state)
{
	struct world *world = *state;
	idle(world, START + 300 * DAY, START + 300 * DAY + HOUR, MINUTE);
	idle(world, START, START + 5 * HOUR, MINUTE);
	assert_int_equal(read_span(world, 7 * DAY, START + 5 * HOUR, 30 * MINUTE).count, 300);
}

static void a_report_has_peaks_points_and_the_first_kill(void **state)
{
	struct world *world = *state;
	*usage_table_at(&world->table, "web", 30) = (struct usage_point){.kills = 2, .version = 3, .time = 30};
	*usage_table_at(&world->table, "web", 10) = (struct usage_point){2, 0, 1000, 750, 5, 1, 1, 10};
	*usage_table_at(&world->table, "web", 20) = (struct usage_point){1, 0, 0, 0, 9, 0, 4, 20};
	usage_table_at(&world->table, "other", 10);
	usage_report_write(&(struct usage_report){.node = "a", .job = "web", .detailed = "web", .step = 10},
	                   world->table, &world->text);
	assert_string_equal(buffer_string(&world->text),
	                    "{\"nodes\":[],\"jobs\":[{\"job\":\"web\",\"node\":\"a\",\"cpu\":0.75,\"memory\":9,"
	                    "\"disk\":1,\"kills\":2,\"version\":4,"
	                    "\"first_kill\":{\"time_ms\":30,\"version\":3,\"kills\":2},"
	                    "\"killed\":[{\"time_ms\":30,\"version\":3,\"kills\":2}],\"step_ms\":10,\"points\":["
	                    "{\"time_ms\":10,\"cpu\":0.5,\"memory\":5,\"disk\":1},"
	                    "{\"time_ms\":20,\"cpu\":0,\"memory\":9,\"disk\":0}]}],\"omitted\":0}");
}

static void merging_keeps_the_largest_jobs_and_counts_the_others(void **state)
{
	struct world *world = *state;
	struct buffer parts[2] = {0};
	struct json_writer json = {.out = &world->text};
	for (uint64_t node = 0; node < 2; node++) {
		usage_table_at(&world->table, USAGE_MACHINE, 0);
		for (uint64_t i = 0; i < USAGE_JOBS_MAX + 5; i++) {
			char name[32];
			snprintf(name, sizeof name, "job%d", (int)i);
			usage_table_at(&world->table, name, 0)->memory = 2 * i + node;
		}
		usage_report_write(&(struct usage_report){.node = node == 0 ? "b" : "a"}, world->table, &parts[node]);
	}
	json_begin_object(&json, NULL);
	usage_report_merge((struct slice[]){buffer_slice(&parts[0]), SLICE("{}"), buffer_slice(&parts[1])}, 3, "",
	                   &json);
	json_end_object(&json);
	struct slice merged = buffer_slice(&world->text);
	long long memory = 2 * (USAGE_JOBS_MAX + 5);
	JSON_EACH (job, json_get(merged, "jobs"))
		assert_int_equal(json_get_number(job, "memory"), --memory);
	assert_int_equal(memory, USAGE_JOBS_MAX + 10);
	assert_int_equal(json_get_number(merged, "omitted"), USAGE_JOBS_MAX + 10);
	assert_true(json_is(json_get(json_at(json_get(merged, "nodes"), 0), "node"), "a"));
	buffer_finish(&parts[0]);
	buffer_finish(&parts[1]);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_peak_and_a_kill_last_for_a_week),
		TEST(kills_keep_their_time_and_version_in_every_tier),
		TEST(restarts_lose_nothing_and_count_nothing_twice),
		TEST(space_is_bounded_by_time_and_by_size),
		TEST(a_line_that_was_cut_off_is_skipped),
		TEST(sampling_continues_after_the_clock_is_set_back),
		TEST(a_report_has_peaks_points_and_the_first_kill),
		TEST(merging_keeps_the_largest_jobs_and_counts_the_others),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
