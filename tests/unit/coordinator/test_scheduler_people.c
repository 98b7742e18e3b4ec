/* The turns of people and namespaces in the scheduler, and the limit on a job's running tasks. A node has 4 CPUs. */
#include "scheduler_order.h"

#include "records/node_tags.h"

static void add_root_node(struct fixture *fixture, uint64_t id)
{
	struct scheduler_node node = node_like(id);
	const struct slice tag = SLICE(TAG_PEOPLE ANY_PERSON);
	node.tags = &tag;
	node.tag_count = 1;
	scheduler_node_set(fixture->scheduler, &node);
}

static struct job_settings *personal(struct fixture *fixture, const char *owner, uint32_t cpus, uint32_t count)
{
	struct job_settings *settings = batch(fixture, cpus);
	settings->owner = slice_of(owner);
	settings->count = count;
	return settings;
}

/* The last owner submits first, so the order of the ids would give her everything. */
static void owners_get_equal_shares_however_many_jobs_they_have(void **state)
{
	struct fixture *fixture = *state;
	const struct job_settings *settings[] = {personal(fixture, "ann", 1, 1000), personal(fixture, "bob", 1, 100),
	                                         personal(fixture, "cat", 1, 1)};
	uint32_t running[3] = {0};
	for (uint64_t job = 1; job <= 1011; job++)
		add(fixture, job, settings[job <= 1000 ? 2 : job <= 1010 ? 1 : 0], 0, 0);
	for (uint64_t node = 1; node <= 8; node++)
		add_root_node(fixture, node);
	for (uint64_t job; (job = next(fixture)) != 0;) {
		running[job <= 1000 ? 2 : job <= 1010 ? 1 : 0]++;
		assert_true(job <= 1000 ? job == running[2]
		                        : job == 1001 || job == 1011); /* It is the owner's oldest. */
	}
	assert_int_equal(running[0] + running[1] + running[2], 32);
	for (size_t i = 0; i < 3; i++)
		assert_in_range(running[i], 10, 11);
}

static void the_share_decides_and_not_the_number_of_tasks(void **state)
{
	struct fixture *fixture = *state;
	uint32_t running[3] = {0};
	add(fixture, 1, personal(fixture, "ann", 4, 100), 0, 0);
	add(fixture, 2, personal(fixture, "bob", 1, 100), 0, 0);
	for (uint64_t node = 1; node <= 4; node++)
		add_root_node(fixture, node);
	for (uint64_t job; (job = next(fixture)) != 0;)
		running[job]++;
	assert_int_equal(running[1], 2);
	assert_int_equal(running[2], 8);
}

static void a_personal_job_preempts_nothing(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *low = batch(fixture, 4);
	struct scheduler_placement found;
	low->priority = 1;
	add_root_node(fixture, 1);
	add(fixture, 1, low, 0, 0);
	assert_int_equal(next(fixture), 1);
	add(fixture, 2, personal(fixture, "ann", 4, 1), 0, 0);
	assert_false(scheduler_next(fixture->scheduler, fixture->now, &found));
	add(fixture, 3, batch(fixture, 4), 0, 0);
	assert_true(scheduler_next(fixture->scheduler, fixture->now, &found));
	assert_int_equal(found.job, 3);
}

static void a_large_personal_job_holds_a_node_against_small_ones(void **state)
{
	struct fixture *fixture = *state;
	const struct job_settings *small = personal(fixture, "ann", 1, 1);
	fixture->now = 1000;
	add_root_node(fixture, 1);
	for (uint64_t job = 1; job <= 9; job++)
		add(fixture, job, small, 0, 0);
	for (uint64_t job = 1; job <= 4; job++)
		assert_int_equal(next(fixture), job);
	add(fixture, LARGE, personal(fixture, "bob", 4, 1), 0, 0);
	pass(fixture, 0);
	end(fixture, 1);
	assert_int_equal(next(fixture), 5);
	pass(fixture, SCHEDULER_OVERTAKEN_MS);
	for (uint64_t job = 2; job <= 5; job++) {
		end(fixture, job);
		assert_int_equal(next(fixture), job < 5 ? 0 : LARGE);
	}
}

static void a_node_without_the_right_gets_no_personal_job(void **state)
{
	struct fixture *fixture = *state;
	node_add(fixture, 1);
	add(fixture, 1, personal(fixture, "ann", 1, 1), 0, 0);
	assert_int_equal(next(fixture), 0);
	assert_non_null(strstr(explained(fixture, 1), "cannot run a job as ann"));
}

static void a_job_runs_at_most_its_limit_of_tasks(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *limited = batch(fixture, 1);
	limited->count = 10;
	limited->max_running = 2;
	node_add(fixture, 1);
	add(fixture, 1, limited, 0, 0);
	assert_int_equal(next(fixture), 1);
	assert_int_equal(next(fixture), 1);
	pass(fixture, 10 * SCHEDULER_OVERTAKEN_MS);
	assert_non_null(strstr(explained(fixture, 1), "at most 2 of its tasks"));
	scheduler_released(fixture->scheduler, 1);
	assert_int_equal(next(fixture), 1);
	assert_int_equal(next(fixture), 0);
}

/* The context is the quota of ann. Nobody else has one. */
static struct quota quota_of_ann(void *context, struct slice owner)
{
	return slice_is(owner, "ann") ? *(struct quota *)context : NO_QUOTA;
}

static uint32_t count_placed(struct fixture *fixture, uint64_t job)
{
	uint32_t count = 0;
	for (uint64_t placed; (placed = next(fixture)) != 0;)
		count += placed == job;
	return count;
}

static void a_quota_caps_an_owner_and_follows_its_changes(void **state)
{
	struct fixture *fixture = *state;
	struct quota quota = {.of = {2000, POLICY_NONE, POLICY_NONE}};
	scheduler_set_quotas(fixture->scheduler, quota_of_ann, &quota);
	add_root_node(fixture, 1);
	add_root_node(fixture, 2);
	add(fixture, 1, personal(fixture, "ann", 1, 100), 0, 0);
	assert_int_equal(count_placed(fixture, 1), 2);
	assert_string_equal(explained(fixture, 1),
	                    "quota: ann may reserve 2 CPUs at a time, and has reserved 2 CPUs.\n");
	add(fixture, 2, personal(fixture, "bob", 1, 3), 0, 0);
	assert_int_equal(count_placed(fixture, 2), 3);
	scheduler_released(fixture->scheduler, 1);
	assert_int_equal(count_placed(fixture, 1), 1);
	quota.of[QUOTA_CPU] = 4000;
	scheduler_set_quotas(fixture->scheduler, quota_of_ann, &quota);
	assert_int_equal(count_placed(fixture, 1), 2);
	quota.of[QUOTA_CPU] = 1000;
	scheduler_set_quotas(fixture->scheduler, quota_of_ann, &quota);
	scheduler_released(fixture->scheduler, 2);
	assert_int_equal(next(fixture), 0);
	assert_int_equal(scheduler_used_by(fixture->scheduler, SLICE("ann")).of[QUOTA_CPU], 3000);
}

static void a_used_quota_of_gpus_lets_other_jobs_of_that_owner_run(void **state)
{
	static struct resource_amount gpu = {{"gpu", 3}, 1};
	struct fixture *fixture = *state;
	struct quota quota = {.of = {POLICY_NONE, POLICY_NONE, 1}};
	struct job_settings *training = personal(fixture, "ann", 1, 2);
	struct scheduler_node node = node_like(1);
	const struct slice tag = SLICE(TAG_PEOPLE ANY_PERSON);
	node.tags = &tag;
	node.tag_count = 1;
	node.resources = SLICE("gpu=0,1");
	training->resources = (struct resource_request){&gpu, 1};
	scheduler_node_set(fixture->scheduler, &node);
	scheduler_set_quotas(fixture->scheduler, quota_of_ann, &quota);
	add(fixture, 1, training, 0, 0);
	assert_int_equal(count_placed(fixture, 1), 1);
	assert_true(scheduler_is_over_quota(fixture->scheduler, 1));
	add(fixture, 2, personal(fixture, "ann", 1, 2), 0, 0);
	assert_int_equal(count_placed(fixture, 2), 2);
}

static void a_task_over_its_quota_holds_no_node(void **state)
{
	struct fixture *fixture = *state;
	struct quota quota = {.of = {4000, POLICY_NONE, POLICY_NONE}};
	const struct job_settings *small = personal(fixture, "bob", 1, 1);
	fixture->now = 1000;
	scheduler_set_quotas(fixture->scheduler, quota_of_ann, &quota);
	add_root_node(fixture, 1);
	add(fixture, 100, personal(fixture, "ann", 1, 1), 0, 0);
	assert_int_equal(next(fixture), 100);
	add(fixture, LARGE, personal(fixture, "ann", 4, 1), 0, 0);
	for (uint64_t job = 1; job <= 9; job++) {
		add(fixture, job, small, 0, 0);
		assert_int_equal(next(fixture), job);
		pass(fixture, SCHEDULER_OVERTAKEN_MS);
		assert_int_equal(holder(fixture), 0);
		end(fixture, job);
	}
	end(fixture, 100);
	assert_int_equal(next(fixture), LARGE);
}

/* --- namespaces --- */

static struct job_settings *in(const char *namespace, struct job_settings *settings, uint32_t priority)
{
	settings->isolation.namespace = slice_of(namespace);
	settings->priority = priority;
	return settings;
}

static struct job_settings *service(struct fixture *fixture, uint32_t cpus)
{
	struct job_settings *settings = settings_make(fixture, JOB_SERVICE, JOB_SPREAD, 1);
	settings->cpu = cpus * 1000;
	return settings;
}

/* The context is the quota of staging. */
static struct quota quota_of_staging(void *context, struct slice owner)
{
	return slice_is(owner, "namespace:staging") ? *(struct quota *)context : NO_QUOTA;
}

/* Returns the only allocation that the next decision preempts, or 0 if there is no decision. */
static uint64_t next_victim(struct fixture *fixture)
{
	struct scheduler_placement found;
	if (!scheduler_next(fixture->scheduler, fixture->now, &found))
		return 0;
	assert_int_equal(found.victim_count, 1);
	return found.victims[0];
}

static void namespaces_and_people_get_equal_shares_whatever_their_jobs(void **state)
{
	struct fixture *fixture = *state;
	const struct job_settings *settings[] = {in("staging", batch(fixture, 1), 100), batch(fixture, 1),
	                                         personal(fixture, "ann", 1, 1)};
	uint32_t running[3] = {0};
	for (uint64_t job = 1; job < 300; job++)
		add(fixture, job, settings[job / 100], 0, 0);
	for (uint64_t node = 1; node <= 3; node++)
		add_root_node(fixture, node);
	for (uint64_t job; (job = next(fixture)) != 0;)
		running[job / 100]++;
	for (size_t i = 0; i < 3; i++)
		assert_int_equal(running[i], 4);
}

static void namespaces_take_turns_at_room_for_one_task(void **state)
{
	struct fixture *fixture = *state;
	const struct job_settings *settings[] = {in("staging", batch(fixture, 4), 50), batch(fixture, 4)};
	static const uint64_t expected[] = {1, 4, 2, 5, 3};
	for (uint64_t job = 1; job <= 5; job++)
		add(fixture, job, settings[job > 3], 0, 0);
	node_add(fixture, 1);
	for (size_t i = 0; i < 5; i++) {
		assert_int_equal(next(fixture), expected[i]);
		end(fixture, expected[i]);
	}
}

static void services_do_not_cost_batch_work_its_turn(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *array = in("staging", batch(fixture, 1), 50);
	array->count = 10;
	node_add(fixture, 1);
	add(fixture, 1, service(fixture, 2), 0, 0);
	add(fixture, 2, array, 0, 0);
	add(fixture, 3, batch(fixture, 1), 0, 0);
	assert_int_equal(count_placed(fixture, 3), 1);
}

static void the_priority_of_a_workflow_counts_only_in_its_namespace(void **state)
{
	struct fixture *fixture = *state;
	const struct job_settings *staging = in("staging", step(fixture, 1), 50), *own = step(fixture, 1);
	static const uint64_t expected[] = {2, 5, 3, 6, 0};
	for (uint64_t job = 1; job <= 6; job++)
		add(fixture, job, job <= 4 ? staging : own, job, job >= 2 && job <= 4 ? 1000 : 0);
	node_add(fixture, 1);
	for (size_t i = 0; i < 5; i++)
		assert_int_equal(next(fixture), expected[i]);
}

static void a_namespace_preempts_only_its_own_tasks(void **state)
{
	struct fixture *fixture = *state;
	node_add(fixture, 1);
	add(fixture, 1, in("", service(fixture, 1), 1), 0, 0);
	add(fixture, 2, in("other", batch(fixture, 1), 1), 0, 0);
	add(fixture, 3, in("staging", batch(fixture, 1), 80), 0, 0);
	add(fixture, 4, in("staging", batch(fixture, 1), 95), 0, 0);
	assert_int_equal(count_placed(fixture, 1), 1);
	add(fixture, 5, in("staging", batch(fixture, 1), 100), 0, 0);
	assert_int_equal(next_victim(fixture), allocation_of[3]);
	add(fixture, 6, in("staging", batch(fixture, 1), 100), 0, 0);
	assert_int_equal(next_victim(fixture), 0);
}

static void against_default_a_priority_counts_as_at_most_50(void **state)
{
	struct fixture *fixture = *state;
	node_add(fixture, 1);
	add(fixture, 1, in("staging", batch(fixture, 4), 100), 0, 0);
	assert_int_equal(next(fixture), 1);
	add(fixture, 2, in("", batch(fixture, 4), 59), 0, 0);
	assert_int_equal(next_victim(fixture), 0);
	add(fixture, 3, in("", batch(fixture, 4), 60), 0, 0);
	assert_int_equal(next_victim(fixture), allocation_of[1]);
}

static void the_administrator_can_allow_a_namespace_more(void **state)
{
	struct fixture *fixture = *state;
	struct quota quota = NO_QUOTA;
	node_add(fixture, 1);
	add(fixture, 1, batch(fixture, 4), 0, 0);
	assert_int_equal(next(fixture), 1);
	add(fixture, 2, in("staging", batch(fixture, 4), 100), 0, 0);
	for (quota.max_priority = 59; quota.max_priority <= 60; quota.max_priority++) {
		scheduler_set_quotas(fixture->scheduler, quota_of_staging, &quota);
		assert_int_equal(next_victim(fixture), quota.max_priority == 60 ? allocation_of[1] : 0);
	}
}

static void running_tasks_follow_a_change_of_that_allowance(void **state)
{
	struct fixture *fixture = *state;
	struct quota quota = NO_QUOTA;
	quota.max_priority = 100;
	scheduler_set_quotas(fixture->scheduler, quota_of_staging, &quota);
	node_add(fixture, 1);
	add(fixture, 1, in("staging", batch(fixture, 4), 100), 0, 0);
	assert_int_equal(next(fixture), 1);
	add(fixture, 2, in("", batch(fixture, 4), 60), 0, 0);
	assert_int_equal(next_victim(fixture), 0);
	quota = NO_QUOTA;
	scheduler_set_quotas(fixture->scheduler, quota_of_staging, &quota);
	assert_int_equal(next_victim(fixture), allocation_of[1]);
}

static void a_priority_takes_neither_the_reservation_nor_the_hold_of_another_namespace(void **state)
{
	struct fixture *fixture = *state;
	const struct scheduler_claim claim = {.settings = service(fixture, 4), .node = 1, .awaits_event = true};
	const struct job_settings *urgent = in("staging", batch(fixture, 1), 100);
	fixture->now = 1000;
	node_add(fixture, 1);
	scheduler_set_room(fixture->scheduler, 100, 0, &claim, 1);
	for (uint64_t job = 1; job <= 5; job++)
		add(fixture, job, urgent, 0, 0);
	assert_int_equal(next(fixture), 0);
	scheduler_set_room(fixture->scheduler, 100, 0, NULL, 0);
	assert_int_equal(count_placed(fixture, 4), 1);
	add_service(fixture, LARGE);
	for (uint64_t job = 1; job <= 3; job++) {
		end(fixture, job);
		assert_int_equal(next(fixture), job < 3 ? 0 : LARGE);
	}
}

static void a_quota_caps_a_namespace_and_lets_its_services_update(void **state)
{
	struct fixture *fixture = *state;
	struct quota quota = {.of = {2000, POLICY_NONE, POLICY_NONE}};
	struct job_settings *spread = in("staging", service(fixture, 1), 50);
	struct scheduler_placement found;
	spread->placement = JOB_RANDOM;
	spread->count = 3;
	scheduler_set_quotas(fixture->scheduler, quota_of_staging, &quota);
	for (uint64_t node = 1; node <= 3; node++)
		node_add(fixture, node);
	add(fixture, 1, spread, 0, 0);
	assert_int_equal(count_placed(fixture, 1), 2);
	assert_string_equal(explained(fixture, 1),
	                    "quota: namespace:staging may reserve 2 CPUs at a time, and has reserved 2 CPUs.\n");
	struct scheduler_replacement asked = {.old = allocation_of[1],
	                                      .settings = in("staging", service(fixture, 2), 50)};
	assert_int_equal(scheduler_replace(fixture->scheduler, &asked), REPLACEMENT_NEVER_FITS);
	assert_false(scheduler_can_replace(fixture->scheduler, asked.old, asked.settings, 1));
	assert_false(scheduler_can_stay(fixture->scheduler, asked.old, asked.settings));
	assert_int_equal(next(fixture), 0);
	asked.settings = in("staging", service(fixture, 1), 50);
	assert_int_equal(scheduler_replace(fixture->scheduler, &asked), REPLACEMENT_QUEUED);
	assert_true(scheduler_next(fixture->scheduler, fixture->now, &found));
	assert_int_equal(found.replaces, asked.old);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, scheduler_setup, scheduler_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(owners_get_equal_shares_however_many_jobs_they_have),
		TEST(the_share_decides_and_not_the_number_of_tasks),
		TEST(a_personal_job_preempts_nothing),
		TEST(a_large_personal_job_holds_a_node_against_small_ones),
		TEST(a_node_without_the_right_gets_no_personal_job),
		TEST(a_job_runs_at_most_its_limit_of_tasks),
		TEST(a_quota_caps_an_owner_and_follows_its_changes),
		TEST(a_used_quota_of_gpus_lets_other_jobs_of_that_owner_run),
		TEST(a_task_over_its_quota_holds_no_node),
		TEST(namespaces_and_people_get_equal_shares_whatever_their_jobs),
		TEST(namespaces_take_turns_at_room_for_one_task),
		TEST(services_do_not_cost_batch_work_its_turn),
		TEST(the_priority_of_a_workflow_counts_only_in_its_namespace),
		TEST(a_namespace_preempts_only_its_own_tasks),
		TEST(against_default_a_priority_counts_as_at_most_50),
		TEST(the_administrator_can_allow_a_namespace_more),
		TEST(running_tasks_follow_a_change_of_that_allowance),
		TEST(a_priority_takes_neither_the_reservation_nor_the_hold_of_another_namespace),
		TEST(a_quota_caps_a_namespace_and_lets_its_services_update),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
