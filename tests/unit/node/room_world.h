/* Helpers for the tests in which the service `web` shares nodes with an array. A node has 100 CPUs and 1 GiB. */
#ifndef CLUSTERD_UNIT_ROOM_WORLD_H
#define CLUSTERD_UNIT_ROOM_WORLD_H

#include "placing_world.h"

#define WEB(program, more) "job web { type = service exec = [\"" program "\"] " more " }"
#define QUICK(more) " update = {min_healthy: 1s, drain: 0s, deadline: 20s" more "}"
#define STEP_MS 250

static inline const struct job *web(const struct placing_world *world)
{
	return machine_job_named(world->fixture.node->machine, SLICE("web"));
}

static inline const struct job *array(const struct placing_world *world)
{
	const struct job *job = machine_jobs(world->fixture.node->machine);
	while (job_kind(job) != JOB_BATCH)
		job = job->hh.next;
	return job;
}

static inline uint32_t running(const struct placing_world *world, uint32_t version)
{
	uint32_t count = 0;
	for (const struct allocation *one = web(world)->allocations; one != NULL; one = allocation_next(one))
		count += one->definition->version == version && one->phase == ALLOCATION_RUNS && !one->stopping;
	return count;
}

struct seen {
	uint32_t fewest; /* running tasks of the service */
	uint32_t warnings, preemptions;
};

/* Nodes start and stop tasks as they are told. */
static inline struct seen pass(struct placing_world *world, msec time)
{
	struct seen seen = {.fewest = UINT32_MAX};
	for (; time > 0; time -= STEP_MS) {
		uint32_t count = running(world, 1) + running(world, 2);
		seen.fewest = count < seen.fewest ? count : seen.fewest;
		for (const struct job *job = machine_jobs(world->fixture.node->machine); job != NULL;
		     job = job->hh.next) {
			for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
				seen.warnings += one->exit.error != NULL &&
				                 slice_is(text_slice(one->exit.error), STOPPED_FOR_ROOM);
				seen.preemptions += one->stopping && job != web(world);
				report(world, one, one->stopping ? TASK_ENDED : TASK_RUNNING);
			}
		}
		node_fixture_pass(&world->fixture, STEP_MS);
	}
	return seen;
}

static inline void serve(struct placing_world *world, const char *source)
{
	node_comes(world, ALICE, "alice", "{}");
	run_job(world, source);
	pass(world, 2000);
}

static inline void fill(struct placing_world *world)
{
	run_job(world, "job array { count = 1000 cpu = 10 memory = 100M exec = [\"work\"] }");
	pass(world, 500);
}

static inline void end(struct placing_world *world, const struct job *job, int code)
{
	world->exit_code = code;
	report(world, job->allocations, TASK_ENDED);
	node_fixture_settle(&world->fixture);
}

static inline void elect_again(struct placing_world *world)
{
	placing_lead(world->fixture.node);
	node_fixture_settle(&world->fixture);
}

static inline void drain(struct placing_world *world, uint64_t member)
{
	Log__Entry command = ENTRY_DRAIN(.node = member, .state = DRAIN_UNDER_WAY, .within_ms = 600000);
	node_propose(world->fixture.node, &command, true);
}

static inline void serve_on_two_nodes(struct placing_world *world, const char *source)
{
	node_comes(world, BOB, "bob", "{}");
	serve(world, source);
}

static inline void end_batch_task_on(struct placing_world *world, uint64_t member)
{
	const struct allocation *one = array(world)->allocations;
	while (one->node != member)
		one = one->by_task.next;
	world->exit_code = 0;
	report(world, one, TASK_ENDED);
	node_fixture_settle(&world->fixture);
}

static inline const char *why(struct placing_world *world)
{
	static char text[1000];
	struct buffer out = BUFFER_EMPTY;
	plan_why(world->fixture.node, web(world), &out);
	snprintf(text, sizeof text, "%s", buffer_string(&out));
	buffer_finish(&out);
	return text;
}

static inline void register_tasks(struct placing_world *world)
{
	for (const struct allocation *one = web(world)->allocations; one != NULL; one = one->by_task.next) {
		Log__AllocationChange change = LOG_ALLOCATION_CHANGE(.id = one->id,
		                                                     .event = ALLOCATION_EVENT_REGISTERED);
		Log__Entry command = ENTRY_ALLOCATIONS(.changes = LOG_ONE(&change), .n_changes = 1);
		node_propose(world->fixture.node, &command, true);
	}
}

#define GROUP(program, more) WEB(program, "group = restart register_timeout = 1h " more " update = {deadline: 10m}")

#define TEST(name) cmocka_unit_test_setup_teardown(name, placing_world_setup_upgraded, placing_world_teardown)

#endif
