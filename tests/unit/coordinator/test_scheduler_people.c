/* The turns of personal jobs in the scheduler, and the limit on a job's running tasks. A node has 4 CPUs. */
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
	struct quota quota = {{2000, POLICY_NONE, POLICY_NONE}};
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
	struct quota quota = {{POLICY_NONE, POLICY_NONE, 1}};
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
	struct quota quota = {{4000, POLICY_NONE, POLICY_NONE}};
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
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
