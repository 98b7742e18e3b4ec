/* How the scheduler counts GPUs and other resources. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler_fixture.h"

#include <string.h>

static struct resource_amount one_gpu[] = {{{"gpu", 3}, 1}};
static struct resource_amount two_gpus[] = {{{"gpu", 3}, 2}};
static struct resource_amount gpu_and_license[] = {{{"gpu", 3}, 1}, {{"license", 7}, 1}};
#define REQUEST(amounts) ((struct resource_request){amounts, sizeof(amounts) / sizeof *(amounts)})

static void node_has(struct fixture *fixture, uint64_t id, const char *resources)
{
	struct scheduler_node node = node_like(id);
	node.resources = slice_of(resources);
	scheduler_node_set(fixture->scheduler, &node);
}

static struct job_settings *asking(struct fixture *fixture, uint32_t count, struct resource_request request)
{
	struct job_settings *settings = settings_make(fixture, JOB_BATCH, JOB_PACK, count);
	settings->resources = request;
	return settings;
}

static uint64_t occupy(struct fixture *fixture, uint64_t job, uint32_t priority, struct resource_request request)
{
	struct scheduler_placement placement;
	struct job_settings *settings = asking(fixture, 1, request);
	settings->priority = priority;
	add_job(fixture, job, settings);
	return place(fixture, settings, &placement);
}

static void assert_explains(struct fixture *fixture, uint64_t job, const char *expected)
{
	struct buffer why = BUFFER_EMPTY;
	scheduler_explain(fixture->scheduler, job, &why);
	if (strstr(buffer_string(&why), expected) == NULL)
		fail_msg("%s", buffer_string(&why));
	buffer_finish(&why);
}

static void tasks_get_no_more_than_nodes_declare(void **state)
{
	struct fixture *fixture = *state;
	uint32_t counts[4] = {0};
	node_has(fixture, 1, "");
	node_has(fixture, 2, "gpu=0,1,2");
	node_has(fixture, 3, "gpu=0,1,2,3");
	struct job_settings *settings = asking(fixture, 5, REQUEST(two_gpus));
	add_job(fixture, 1, settings);
	assert_int_equal(place_all(fixture, settings, counts, 4), 3);
	assert_int_equal(counts[2], 1);
	assert_int_equal(counts[3], 2);
	assert_explains(fixture, 1, "2 of 3 nodes: gpu: 2 requested, at most 1 free\n");
	assert_explains(fixture, 1, "1 of 3 nodes: gpu: 2 requested, at most 0 declared\n");
	assert_false(scheduler_is_stuck(fixture->scheduler, 1));
	scheduler_released(fixture->scheduler, 1);
	assert_int_equal(place_all(fixture, settings, counts, 4), 1);
	node_has(fixture, 1, "gpu=a,b");
	assert_int_equal(place_all(fixture, settings, counts, 4), 1);
	assert_int_equal(counts[1], 1);
}

static void a_task_needs_all_its_resources_on_one_node(void **state)
{
	struct fixture *fixture = *state;
	node_has(fixture, 1, "gpu=0");
	node_has(fixture, 2, "license=a");
	add_job(fixture, 1, asking(fixture, 1, REQUEST(gpu_and_license)));
	assert_true(nothing_next(fixture));
	assert_true(scheduler_is_stuck(fixture->scheduler, 1));
	occupy(fixture, 2, 50, REQUEST(one_gpu)); /* it does not wait behind the other request */
}

static void a_node_that_returns_with_fewer_is_not_overcommitted(void **state)
{
	struct fixture *fixture = *state;
	node_has(fixture, 1, "gpu=0,1");
	uint64_t first = occupy(fixture, 1, 50, REQUEST(one_gpu));
	uint64_t second = occupy(fixture, 2, 50, REQUEST(one_gpu));
	node_has(fixture, 1, "gpu=0");
	occupy(fixture, 3, 50, (struct resource_request){0});
	add_job(fixture, 4, asking(fixture, 1, REQUEST(one_gpu)));
	scheduler_released(fixture->scheduler, first);
	assert_true(nothing_next(fixture));
	scheduler_released(fixture->scheduler, second);
	assert_false(nothing_next(fixture));
}

static void packing_leaves_whole_nodes_free(void **state)
{
	struct fixture *fixture = *state;
	node_has(fixture, 1, "gpu=0,1");
	node_has(fixture, 2, "gpu=0,1");
	occupy(fixture, 1, 50, REQUEST(one_gpu));
	occupy(fixture, 2, 50, REQUEST(one_gpu));
	occupy(fixture, 3, 50, REQUEST(two_gpus));
}

static void a_group_waits_until_there_are_enough_for_all(void **state)
{
	struct fixture *fixture = *state;
	uint32_t counts[3] = {0};
	struct job_settings *settings = asking(fixture, 3, REQUEST(one_gpu));
	settings->group = true;
	node_has(fixture, 1, "gpu=0,1");
	add_job(fixture, 1, settings);
	assert_true(nothing_next(fixture));
	node_has(fixture, 2, "gpu=0");
	assert_int_equal(place_all(fixture, settings, counts, 3), 3);
}

static void only_holders_of_the_resource_are_preempted(void **state)
{
	struct fixture *fixture = *state;
	struct scheduler_placement placement;
	uint32_t counts[2] = {0};
	node_has(fixture, 1, "gpu=0,1,2,3");
	occupy(fixture, 1, 10, (struct resource_request){0});
	uint64_t victim = occupy(fixture, 2, 20, REQUEST(two_gpus));
	occupy(fixture, 3, 30, REQUEST(two_gpus));
	struct job_settings *settings = asking(fixture, 2, REQUEST(one_gpu));
	add_job(fixture, 4, settings);
	assert_true(scheduler_next(fixture->scheduler, 0, &placement));
	assert_int_equal(placement.victim_count, 1);
	assert_int_equal(placement.victims[0], victim);
	assert_true(nothing_next(fixture)); /* that victim makes room for both tasks */
	scheduler_released(fixture->scheduler, victim);
	assert_int_equal(place_all(fixture, settings, counts, 2), 2);
}

static void a_plan_counts_them_and_takes_none(void **state)
{
	struct fixture *fixture = *state;
	struct scheduler_placement placements[4];
	node_has(fixture, 1, "gpu=0,1");
	occupy(fixture, 1, 10, REQUEST(one_gpu));
	struct job_settings *settings = asking(fixture, 4, REQUEST(one_gpu));
	for (int i = 0; i < 2; i++) {
		assert_int_equal(scheduler_plan(fixture->scheduler, settings, 4, placements, 4, NULL), 2);
		assert_int_equal(placements[0].victim_count, 0);
		assert_int_equal(placements[1].victim_count, 1);
	}
	node_has(fixture, 2, "");
	settings->placement = JOB_RANDOM;
	assert_int_equal(scheduler_check(fixture->scheduler, settings, 2, NULL), ERR_CONFLICT);
}

static void a_service_that_holds_them_makes_a_job_stuck(void **state)
{
	struct fixture *fixture = *state;
	struct scheduler_placement placement;
	struct job_settings *service = asking(fixture, 1, REQUEST(one_gpu));
	service->type = JOB_SERVICE;
	node_has(fixture, 1, "gpu=0,1");
	add_job(fixture, 1, service);
	place(fixture, service, &placement);
	add_job(fixture, 2, asking(fixture, 1, REQUEST(two_gpus)));
	assert_true(nothing_next(fixture));
	assert_true(scheduler_is_stuck(fixture->scheduler, 2));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, scheduler_setup, scheduler_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(tasks_get_no_more_than_nodes_declare),
		TEST(a_task_needs_all_its_resources_on_one_node),
		TEST(a_node_that_returns_with_fewer_is_not_overcommitted),
		TEST(packing_leaves_whole_nodes_free),
		TEST(a_group_waits_until_there_are_enough_for_all),
		TEST(only_holders_of_the_resource_are_preempted),
		TEST(a_plan_counts_them_and_takes_none),
		TEST(a_service_that_holds_them_makes_a_job_stuck),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
