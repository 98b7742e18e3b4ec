/* See sim_room.h. Three owners have 1,000, 10 and 1 personal jobs, and submit them in that order. Each task needs one CPU.
 * Once the tasks from before the last submission have ended, each owner must run as many tasks as any other, within one. */
#define SIM_STREAM LOAD_ROOM
#include "sim/sim_room.h"

#include "coordinator/state/jobs/jobs.h"
#include "records/bytes.h"
#include "wire/message.h"

#define OWNERS 3
#define SUBMISSIONS 1011
#define OBSERVED_MS 60000

static const char *const owners[OWNERS] = {"thousand", "ten", "one"};

static struct {
	uint32_t submitted;
	uint32_t comparisons;
	msec equal_from;
} people;

void people_fill(struct sim *sim, char *owner, char *settings, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__SubmitJob submit = CLUSTERD__WIRE__SUBMIT_JOB__INIT;
	static char label[] = "share";
	Clusterd__Wire__PersonalInput input = CLUSTERD__WIRE__PERSONAL_INPUT__INIT;
	input.directory = BYTES("/");
	input.script = BYTES("#!/bin/sh\n");
	message_append(&sim->scratch, &input.base);
	submit.owner = owner;
	submit.label = label;
	submit.settings = settings;
	message->body_case = CLUSTERD__WIRE__REQUEST__BODY_SUBMIT_JOB;
	message->submit_job = &submit;
}

void people_begin(struct sim *sim)
{
	(void)sim;
	memset(&people, 0, sizeof people);
}

/* The shares are compared only while every CPU is taken, because a task that has just ended has no successor yet. */
static void compare_shares(struct sim *sim)
{
	uint32_t running[OWNERS] = {0}, all = 0, cpus = 0;
	for (const struct node_use *use = machine_nodes(newest_machine(sim)); use != NULL; use = use->hh.next) {
		const struct allocation *one;
		cpus += use->alive ? use->cpu / 1000 : 0;
		TAILQ_FOREACH (one, &use->allocations, of_node) {
			for (size_t i = 0; i < OWNERS; i++)
				running[i] += slice_is(one->definition->job->owner, owners[i]);
			all++;
		}
	}
	if (all != cpus)
		return;
	people.comparisons++;
	for (size_t i = 0; i < OWNERS; i++) {
		if (running[i] > running[(i + 1) % OWNERS] + 1 || running[i] > running[(i + 2) % OWNERS] + 1)
			sim_fail(sim, "the owners of 1,000, 10 and 1 jobs run %u, %u and %u tasks", running[0],
			         running[1], running[2]);
	}
}

bool people_are_done(struct sim *sim)
{
	if (people.submitted < SUBMISSIONS) {
		static const char *const settings[OWNERS] = {"count = 1", "count = 100", "count = 1000"};
		size_t whose = people.submitted < 1000 ? 0 : people.submitted < 1010 ? 1 : 2;
		people.submitted++;
		room_submit(owners[whose], settings[whose]);
		return false;
	}
	if (people.equal_from == 0)
		people.equal_from = sim->now + 2 * work_longest();
	if (sim->now > people.equal_from)
		compare_shares(sim);
	if (sim->now < people.equal_from + OBSERVED_MS)
		return false;
	if (people.comparisons == 0)
		sim_fail(sim, "personal jobs wait although the cluster is never full");
	return true;
}
