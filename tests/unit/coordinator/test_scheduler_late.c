#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "scheduler_fixture.h"

/* Decisions are written down a while after they were made. Meanwhile the job gets a new version, which takes them back and makes more. */

enum { JOB = 1, NODES = 4, STEPS = 60, SEEDS = 5000, PROPOSED_MAX = 4 * STEPS };

struct world {
	struct fixture *fixture;
	const struct job_settings *settings;
	struct scheduler_placement log[PROPOSED_MAX];
	size_t proposed, applied;
	uint64_t allocations[NODES + 1]; /* by node; 0: none */
	uint32_t tasks[NODES + 1];
};

static bool propose(struct world *world)
{
	assert_true(world->proposed < PROPOSED_MAX);
	bool any = scheduler_next(world->fixture->scheduler, world->fixture->now, &world->log[world->proposed]);
	world->proposed += any;
	return any;
}

/* As the state machine does: one on each node, and each number once. */
static bool apply(struct world *world)
{
	if (world->applied == world->proposed)
		return false;
	const struct scheduler_placement *placement = &world->log[world->applied++];
	for (uint64_t node = 1; node <= NODES; node++) {
		if (world->allocations[node] != 0 && (node == placement->node || world->tasks[node] == placement->task)) {
			scheduler_refused(world->fixture->scheduler, JOB, placement->task);
			return true;
		}
	}
	confirm(world->fixture, world->settings, placement);
	world->allocations[placement->node] = world->fixture->last_allocation;
	world->tasks[placement->node] = placement->task;
	return true;
}

static void end_task(struct world *world, uint64_t node)
{
	if (world->allocations[node] == 0)
		return;
	scheduler_released(world->fixture->scheduler, world->allocations[node]);
	scheduler_task_waits(world->fixture->scheduler, JOB, world->tasks[node], 0);
	world->allocations[node] = 0;
}

static void step(struct world *world, struct random *random)
{
	struct scheduler_node node = node_like(1 + random_below(random, NODES));
	switch (random_below(random, 6)) {
	case 0:
		scheduler_job_remove(world->fixture->scheduler, JOB);
		add_job(world->fixture, JOB, world->settings);
		break;
	case 1:
		node.up = random_below(random, 3) != 0;
		scheduler_node_set(world->fixture->scheduler, &node);
		break;
	case 2:
		end_task(world, node.id);
		break;
	case 3:
		apply(world);
		break;
	default:
		propose(world);
		break;
	}
}

static void a_system_job_comes_to_each_node_however_decisions_cross(void **state)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		struct random random = {.state = seed};
		scheduler_setup(state);
		struct world world = {.fixture = *state, .settings = settings_make(*state, JOB_SYSTEM, JOB_SPREAD, 1)};
		add_job(world.fixture, JOB, world.settings);
		for (uint64_t steps = seed % STEPS; steps > 0; steps--)
			step(&world, &random);
		nodes_add(world.fixture, NODES);
		while (propose(&world) || apply(&world))
			continue;
		for (uint64_t node = 1; node <= NODES; node++)
			assert_int_not_equal(world.allocations[node], 0);
		assert_false(scheduler_system_is_missed(world.fixture->scheduler, JOB));
		scheduler_teardown(state);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_system_job_comes_to_each_node_however_decisions_cross),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
