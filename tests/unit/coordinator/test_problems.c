/* The rules for problems, their beginning and end over time, and the text of notices. */
#include "base/json_reader.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "coordinator/problems/notice.h"
#include "coordinator/problems/rules.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define AFTER_MS 30000
#define EPOCH_MS 1000000

/* Compares the list with "KIND SUBJECT;…", and empties it. */
static void assert_found(struct problem_list *list, const char *expected)
{
	struct buffer text = BUFFER_EMPTY;
	for (enum problem_kind kind = 0; kind < PROBLEM_KIND_COUNT; kind++) {
		for (const struct problem *each = list->of_kind[kind]; each != NULL; each = each->hh.next)
			buffer_format(&text, "%s %.*s;", problem_kind_name(kind), SLICE_ARGS(each->subject));
	}
	assert_string_equal(buffer_string(&text), expected);
	buffer_finish(&text);
	problem_list_finish(list);
	*list = (struct problem_list){0};
}

/* --- rules --- */

static void a_workflow_fails_above_a_tenth(void **state)
{
	(void)state;
	assert_true(rule_workflow_fails(&(struct catalog_failures){.failed = 1, .completed = 8}));
	assert_false(rule_workflow_fails(&(struct catalog_failures){.failed = 1, .completed = 9}));
	assert_false(rule_workflow_fails(&(struct catalog_failures){.failed = 2, .retried = 2}));
	assert_false(rule_workflow_fails(&(struct catalog_failures){.failed = 1, .retried = 5}));
}

static void a_failing_step_of_a_build_needs_a_move(void **state)
{
	(void)state;
	struct problem_list list = {0};
	struct held_calls calls = {.how = HELD_FAILING, .name = SLICE("Poll"), .count = 1, .instance = 7};
	rule_calls(&list, &calls);
	calls.name = SLICE("Charge");
	calls.job = SLICE("shop");
	calls.build = 3;
	rule_calls(&list, &calls);
	const struct problem *plain = list.of_kind[PROBLEM_STEP_FAILING];
	assert_null(strstr(problem_describe(&list, plain).remedy.data, "move"));
	assert_non_null(strstr(problem_describe(&list, plain->hh.next).remedy.data,
	                       "run: clusterctl workflow move --all --build shop@3"));
	assert_found(&list, "step_failing Poll;step_failing Charge;");
}

/* The call has already been retried for problem_after, and must not wait that long a second time. */
static void a_failing_step_begins_at_once(void **state)
{
	(void)state;
	struct problem_list list = {0};
	rule_calls(&list, &(struct held_calls){.how = HELD_FAILING, .name = SLICE("Charge"), .count = 1});
	rule_calls(&list, &(struct held_calls){.how = HELD_NO_WORKER, .name = SLICE("Ship"), .count = 1});
	assert_true(list.of_kind[PROBLEM_STEP_FAILING]->certain);
	assert_false(list.of_kind[PROBLEM_NO_WORKER]->certain);
	assert_found(&list, "no_worker Ship;step_failing Charge;");
}

static void jobs(void **state)
{
	(void)state;
	static const struct {
		struct job_facts facts;
		const char *expected;
	} cases[] = {
		{{.desired = 3, .healthy = 3}, ""},
		{{.desired = 3, .healthy = 2}, "service_unhealthy web;"},
		{{.desired = 3, .healthy = 2, .rolling = ROLLING_ON}, ""},
		{{.desired = 3, .healthy = 0, .rolling = ROLLING_ON}, "service_unhealthy web;"},
		{{.desired = 3, .healthy = 2, .none_serves = true, .rolling = ROLLING_ON}, "service_unhealthy web;"},
		{{.desired = 0, .healthy = 0, .rolling = ROLLING_ON}, ""},
		{{.desired = 3, .unplaced = 3, .rolling = ROLLING_ON}, "job_unplaceable web;"},
		{{.desired = 3, .healthy = 2, .unplaced = 1, .rolling = ROLLING_ON}, "job_unplaceable web;"},
		{{.desired = 3, .healthy = 2, .unplaced = 1}, "job_unplaceable web;"},
		{{.desired = 3, .healthy = 1, .unplaced = 1}, "job_unplaceable web;service_unhealthy web;"},
		{{.rolling = ROLLING_PAUSED}, "rollout_paused web;"},
		{{.rolling = ROLLING_FAILED}, "rollout_failed web;"},
		{{.rolling = ROLLING_REVERTED}, "rollout_failed web;"},
	};
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		struct problem_list list = {0};
		struct job_facts facts = cases[i].facts;
		facts.name = facts.why_unplaced = facts.why_rollout_failed = SLICE("web");
		rule_job(&list, &facts);
		assert_found(&list, cases[i].expected);
	}
}

static const char *remedy_of(struct problem_list *list, enum problem_kind kind)
{
	return problem_describe(list, list->of_kind[kind]).remedy.data;
}

static void a_failed_rollout_quotes_every_line(void **state)
{
	(void)state;
	struct problem_list list = {0};
	rule_job(&list, &(struct job_facts){.name = SLICE("web"),
	                                    .rolling = ROLLING_FAILED,
	                                    .why_rollout_failed = SLICE("exit code 1: Traceback:\nKeyError\n")});
	assert_string_equal(list.of_kind[PROBLEM_ROLLOUT_FAILED]->cause.data,
	                    "the rollout failed: exit code 1: Traceback: KeyError");
	assert_found(&list, "rollout_failed web;");
}

static void a_remedy_reverts_only_to_a_named_version(void **state)
{
	(void)state;
	static const char *const all = "rollout_failed web;rollout_paused web;project_blocked shop;";
	struct problem_list list = {0};
	for (uint32_t way_back = 0; way_back <= 3; way_back += 3) {
		struct job_facts facts = {.name = SLICE("web"), .id = 12, .why_rollout_failed = SLICE("")};
		facts.way_back = way_back;
		for (facts.rolling = ROLLING_PAUSED; facts.rolling <= ROLLING_FAILED; facts.rolling++)
			rule_job(&list, &facts);
		rule_blocked_project(&list, &(struct catalog_failures){.name = SLICE("shop"), .error = SLICE("")},
		                     false, way_back);
		for (enum problem_kind kind = PROBLEM_ROLLOUT_FAILED; kind <= PROBLEM_PROJECT_BLOCKED; kind++) {
			const char *command = kind == PROBLEM_PROJECT_BLOCKED ? "-p shop revert 3" : "job revert 12 3";
			if (way_back == 0)
				assert_null(strstr(remedy_of(&list, kind), "revert"));
			else
				assert_non_null(strstr(remedy_of(&list, kind), command));
		}
		assert_found(&list, all);
	}
}

static void crashes_count_until_a_quiet_period(void **state)
{
	(void)state;
	static const struct {
		msec times[CRASHES_COUNTED], now;
		const char *expected;
	} cases[] = {
		{{20, 10, 0}, 20, ""},    {{30, 20, 10}, 129, "service_crashing web;"},
		{{30, 20, 10}, 130, ""},  {{129, 30, 20}, 200, "service_crashing web;"},
		{{130, 30, 20}, 130, ""}, {{140, 130, 30}, 140, ""},
	};
	struct problem_list list = {0};
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		rule_crashes(&list, &(struct job_facts){.name = SLICE("web")}, cases[i].times, SLICE("signal 9"), 100,
		             cases[i].now);
		assert_found(&list, cases[i].expected);
	}
}

static void nodes(void **state)
{
	(void)state;
	static const struct {
		struct node_facts facts;
		const char *expected;
	} cases[] = {
		{{.responds = true, .reached = true, .clock_ahead = CLOCK_TOLERANCE_MS}, ""},
		{{.responds = true, .reached = true, .clock_ahead = -CLOCK_TOLERANCE_MS - 1}, "clock_wrong a;"},
		{{.responds = true}, "node_unreachable a;"},
		{{.reached = true, .refuses = true, .sync_ms = 200}, "node_unreachable a;"},
		{{.faults = FAULT_ADDRESS_LOST | FAULT_DISK_LOW}, "node_unreachable a;address_changed a;"},
		{{.responds = true, .reached = true, .faults = FAULT_DISK_LOW}, "disk_low a;"},
		{{.responds = true, .reached = true, .faults = FAULT_DISK_LOW, .refuses = true}, "disk_full a;"},
		{{.responds = true, .reached = true, .faults = FAULT_CERTIFICATE_EXPIRES}, "certificate a;"},
		{{.excused = true}, ""},
		{{.disk_hangs = true}, "node_unreachable a;disk_hung a;"},
		{{.disk_hangs = true, .responds = true}, "node_unreachable a;disk_hung a;"},
		{{.disk_hangs = true, .excused = true}, "disk_hung a;"},
		{{.disk_hangs = true, .responds = true, .reached = true}, "disk_hung a;"},
		{{.disk_hangs = true, .responds = true, .reached = true, .faults = FAULT_OTHER_DISK_FULL},
	         "disk_full a;disk_hung a;"},
		{{.faults = FAULT_DAMAGED, .excused = true}, "node_damaged a;"},
		{{.responds = true, .reached = true, .faults = FAULT_REPAIRED}, "node_repaired a;"},
		{{.responds = true, .reached = true, .faults = FAULT_OTHER_DISK_LOW}, "disk_low a;"},
		{{.responds = true, .reached = true, .faults = FAULT_OTHER_DISK_FULL | FAULT_DISK_LOW},
	         "disk_low a;disk_full a;"},
		{{.responds = true, .reached = true, .network_fault = {"mtu", 3}}, "network_failing a;"},
	};
	struct problem_list list = {0};
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		struct node_facts facts = cases[i].facts;
		facts.name = facts.address = SLICE("a");
		rule_node(&list, &facts);
		assert_found(&list, cases[i].expected);
	}
	rule_cluster(&list, false, CLOCK_TOLERANCE_MS + 1);
	assert_found(&list, "clock_wrong cluster;");
}

static void a_failed_backup_is_not_overdue_as_well(void **state)
{
	(void)state;
	struct problem_list list = {0};
	rule_backup(&list, 1, false, 100, 100);
	rule_backup(&list, 1, false, 0, 100);
	assert_found(&list, "");
	rule_backup(&list, 1, false, 100, 101);
	assert_found(&list, "backup_overdue repository;");
	rule_backup(&list, 1, true, 100, 0);
	assert_found(&list, "backup_overdue repository;");
	rule_failed_run(&list, &(struct catalog_failures){.name = SLICE(BACKUP_JOB_NAME), .error = SLICE("")});
	rule_backup(&list, 1, false, 100, 101);
	assert_found(&list, "backup_failed repository;");
}

static void faults_of_snapshots_and_logs_are_problems_of_their_node(void **state)
{
	(void)state;
	struct problem_list list = {0};
	for (unsigned fault = FAULT_SNAPSHOT_FAILED; fault <= FAULT_LOGS_DROPPED; fault *= 2) {
		rule_node(&list,
		          &(struct node_facts){.name = SLICE("a"), .responds = true, .reached = true, .faults = fault});
		assert_found(&list, fault < FAULT_LOGS_STUCK ? "snapshot_failing a;" : "log_forwarding a;");
	}
}

static void the_list_is_bounded_and_its_texts_are_plain(void **state)
{
	(void)state;
	struct problem_list list = {0};
	char name[16];
	for (int i = 0; i < 3 * PROBLEMS_OF_KIND_MAX; i++) {
		snprintf(name, sizeof name, "n%d", i);
		problem_add(&list, PROBLEM_NO_WORKER, slice_of(name), "\x1b[2J\xff!\nsecond line");
	}
	assert_int_equal(HASH_COUNT(list.of_kind[PROBLEM_NO_WORKER]), PROBLEMS_OF_KIND_MAX + 1);
	assert_non_null(problem_find(&list, PROBLEM_NO_WORKER, SLICE(PROBLEM_OTHERS)));
	assert_true(slice_is(problem_find(&list, PROBLEM_NO_WORKER, SLICE("n0"))->cause, " [2J !"));
	for (enum problem_kind kind = 0; kind < PROBLEM_KIND_COUNT; kind++) {
		struct problem_row row = problem_describe(&list, problem_add(&list, kind, SLICE("n0"), "%2000s", "é"));
		assert_true(row.cause.size <= PROBLEM_CAUSE_MAX + 3 && utf8_is_text(row.cause));
		assert_true(row.remedy.size > 0 && memchr(row.remedy.data, '$', row.remedy.size) == NULL);
	}
	const struct problem *odd = problem_add(&list, PROBLEM_NODE_UNREACHABLE, SLICE("it's; x"), "gone");
	assert_non_null(strstr(problem_describe(&list, odd).remedy.data, "member remove 'it'\\''s; x'"));
	problem_list_finish(&list);
}

/* --- over time --- */

struct world {
	struct problem_tracker tracker;
	bool crashes; /* the kind of its problem */
	struct problem_rows table;
	msec now;
	bool notices;
	struct notice_reminders reminders;
	size_t writes;
};

static void apply(struct world *world, struct problem_rows *take_changes)
{
	for (size_t i = 0; i < take_changes->count; i++) {
		const struct problem_row *change = &take_changes->all[i];
		for (size_t at = 0; at < world->table.count; at++) {
			if (slice_equal(world->table.all[at].subject, change->subject))
				world->table.all[at] = world->table.all[--world->table.count];
		}
		if (!change->deleted)
			problem_rows_add(&world->table, change);
		world->writes++;
	}
	problem_rows_finish(take_changes);
}

/* Looks once a second. `cause` is that of the one problem that it sees, or NULL. */
static void pass(struct world *world, msec duration, const char *cause)
{
	for (msec end = world->now + duration; world->now < end; world->now += 1000) {
		struct problem_list found = {0};
		struct problem_rows changes = {0};
		if (cause != NULL)
			problem_add(&found, world->crashes ? PROBLEM_SERVICE_CRASHING : PROBLEM_NO_WORKER,
			            SLICE("Step"), "%s", cause);
		tracker_step(&world->tracker,
		             (struct tracker_moment){world->now, EPOCH_MS + world->now, AFTER_MS, world->notices},
		             &found, &world->table, &changes);
		apply(world, &changes);
		problem_list_finish(&found);
	}
}

static void assert_notice(struct world *world, size_t began, size_t ended)
{
	struct buffer args = BUFFER_EMPTY;
	struct buffer text = BUFFER_EMPTY;
	struct problem_rows changes = {0};
	struct slice notice = {0};
	struct slice part;
	assert_true(notice_is_wanted(&world->table, world->reminders));
	notice_write(&world->table, world->reminders, &args, &changes);
	for (size_t i = 0; i < changes.count; i++)
		changes.all[i].announced_ms = world->reminders.now;
	assert_true(json_check(buffer_slice(&args), NULL) == 0 &&
	            json_member(buffer_slice(&args), SLICE("notice"), &notice));
	assert_true(json_member(notice, SLICE("began"), &part) && json_count(part) == began);
	assert_true(json_member(notice, SLICE("ended"), &part) && json_count(part) == ended);
	assert_true(json_member(notice, SLICE("text"), &part));
	json_unquote(&text, part);
	assert_in_range(text.size, 1, NOTICE_TEXT_MAX);
	buffer_finish(&text);
	apply(world, &changes);
	buffer_finish(&args);
}

static void finish(struct world *world)
{
	tracker_finish(&world->tracker);
	problem_rows_finish(&world->table);
}

static void a_problem_begins_late_and_outlasts_short_gaps(void **state)
{
	(void)state;
	struct world world = {0};
	pass(&world, AFTER_MS, "short");
	pass(&world, AFTER_MS, NULL);
	assert_int_equal(world.writes, 0);
	msec began = world.now;
	for (int i = 0; i < 20; i++) {
		pass(&world, 2000, "crashing");
		pass(&world, 5000, NULL);
	}
	assert_true(world.writes == 1 && world.table.all[0].since_ms == EPOCH_MS + began);
	for (int i = 0; i < 10; i++)
		pass(&world, 1000, i % 2 ? "one" : "two");
	assert_true(world.writes == 2 && world.table.all[0].since_ms == EPOCH_MS + began);
	pass(&world, AFTER_MS / 3, NULL);
	assert_int_equal(world.table.count, 0);
	finish(&world);
}

static void a_new_leader_repeats_nothing(void **state)
{
	(void)state;
	struct world world = {.notices = true};
	pass(&world, 2 * AFTER_MS, "cause");
	assert_notice(&world, 1, 0);
	tracker_finish(&world.tracker);
	world.writes = 0;
	pass(&world, PROBLEM_SETTLE_MS, NULL);
	pass(&world, 2 * AFTER_MS, "cause");
	assert_true(world.writes == 0 && !notice_is_wanted(&world.table, world.reminders));
	pass(&world, AFTER_MS, NULL);
	tracker_finish(&world.tracker);
	pass(&world, AFTER_MS, NULL);
	assert_notice(&world, 0, 1);
	assert_int_equal(world.table.count, 0);
	finish(&world);
}

static void news_waits_for_the_next_notice(void **state)
{
	(void)state;
	struct world world = {.notices = true};
	pass(&world, 2 * AFTER_MS, "cause");
	pass(&world, AFTER_MS, NULL);
	assert_notice(&world, 1, 1);
	pass(&world, 2 * AFTER_MS, "cause");
	assert_notice(&world, 1, 0);
	pass(&world, AFTER_MS, NULL);
	pass(&world, 2 * AFTER_MS, "it is back before its end was told");
	assert_false(notice_is_wanted(&world.table, world.reminders));
	finish(&world);
}

static bool is_wanted_at(struct world *world, msec now)
{
	world->reminders.now = now;
	return notice_is_wanted(&world->table, world->reminders);
}

static void critical_problems_are_repeated_unless_acknowledged(void **state)
{
	(void)state;
	struct world world = {.notices = true, .reminders = {.now = 1000, .every = 100, .probing = 10}};
	pass(&world, 2 * AFTER_MS, "cause");
	assert_notice(&world, 1, 0);
	assert_false(is_wanted_at(&world, 1099));
	assert_true(is_wanted_at(&world, 1100));
	assert_notice(&world, 1, 0);
	assert_false(is_wanted_at(&world, 1199));
	world.table.all[0].severity = SLICE("warning");
	assert_false(is_wanted_at(&world, 1400));
	world.table.all[0].severity = SLICE("critical");
	world.table.all[0].acknowledged_until_ms = 1500;
	assert_false(is_wanted_at(&world, 1499));
	world.table.all[0].severity = SLICE("warning");
	assert_true(is_wanted_at(&world, 1500));
	assert_notice(&world, 1, 0);
	assert_false(is_wanted_at(&world, 9000));
	world.table.all[0].kind = SLICE("notices_failing");
	assert_true(!is_wanted_at(&world, 1509) && is_wanted_at(&world, 1510));
	finish(&world);
}

static void long_news_is_split_and_nothing_is_left_out(void **state)
{
	(void)state;
	struct world world = {0};
	struct buffer cause = BUFFER_EMPTY;
	size_t told = 0;
	for (int i = 0; i < 300; i++) {
		char name[16];
		snprintf(name, sizeof name, "n%d", i);
		struct slice text = slice_of(name);
		buffer_append_string(&cause, "&é");
		problem_rows_add(&world.table,
		                 &(struct problem_row){text, text, text, buffer_slice(&cause), text, .job = 1});
	}
	for (bool more = true; more;) {
		struct buffer args = BUFFER_EMPTY;
		struct buffer text = BUFFER_EMPTY;
		struct problem_rows changes = {0};
		more = notice_write(&world.table, world.reminders, &args, &changes);
		struct slice notice = json_get(buffer_slice(&args), "notice");
		size_t escaped = strlen(json_get_text(notice, "text", &text));
		for (size_t i = 0; i < text.size; i++)
			escaped += text.data[i] == '&' ? strlen("amp;") : 0;
		assert_true(escaped <= 2000 && utf8_is_text(buffer_slice(&text)));
		JSON_EACH (problem, json_get(notice, "began")) {
			char *subject = mem_format(" %s: ", json_get_text(problem, "subject", &cause));
			assert_non_null(strstr(buffer_string(&text), subject));
			mem_free(subject);
			told++;
		}
		apply(&world, &changes);
		buffer_finish(&args);
		buffer_finish(&text);
	}
	assert_true(told == 300 && !notice_is_wanted(&world.table, world.reminders));
	buffer_finish(&cause);
	finish(&world);
}

static void crashes_end_without_a_delay(void **state)
{
	(void)state;
	for (int crashes = 0; crashes <= 1; crashes++) {
		struct world world = {.crashes = crashes};
		pass(&world, PROBLEM_SETTLE_MS + 2 * AFTER_MS, "signal 9");
		assert_int_equal(world.table.count, 1);
		pass(&world, 1000, NULL);
		assert_int_equal(world.table.count, !crashes);
		finish(&world);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_workflow_fails_above_a_tenth),
		cmocka_unit_test(a_failing_step_of_a_build_needs_a_move),
		cmocka_unit_test(a_failing_step_begins_at_once),
		cmocka_unit_test(jobs),
		cmocka_unit_test(a_failed_rollout_quotes_every_line),
		cmocka_unit_test(a_remedy_reverts_only_to_a_named_version),
		cmocka_unit_test(crashes_end_without_a_delay),
		cmocka_unit_test(crashes_count_until_a_quiet_period),
		cmocka_unit_test(nodes),
		cmocka_unit_test(a_failed_backup_is_not_overdue_as_well),
		cmocka_unit_test(faults_of_snapshots_and_logs_are_problems_of_their_node),
		cmocka_unit_test(the_list_is_bounded_and_its_texts_are_plain),
		cmocka_unit_test(a_problem_begins_late_and_outlasts_short_gaps),
		cmocka_unit_test(a_new_leader_repeats_nothing),
		cmocka_unit_test(news_waits_for_the_next_notice),
		cmocka_unit_test(critical_problems_are_repeated_unless_acknowledged),
		cmocka_unit_test(long_news_is_split_and_nothing_is_left_out),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
