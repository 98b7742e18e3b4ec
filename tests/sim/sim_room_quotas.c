/* See sim_room.h. Two owners submit arrays, each of which could fill the cluster, and one of them has a quota. A third
 * owner then asks for two whole nodes at once. The quota must hold at every moment, and the large job must start. */
#define SIM_STREAM LOAD_ROOM
#include "sim/sim_room.h"

#include "coordinator/state/jobs/jobs.h"
#include "node/node_internal.h"
#include "records/policy.h"

#include <stdio.h>

#define QUOTA_CPUS 2
#define OBSERVED_MS 60000
#define STARVED_MS (10 * ROOM_MINUTE)

static struct {
	msec since; /* The arrays were submitted at this time. */
	bool has_asked, has_started;
	uint32_t most; /* The owner with the quota has run this many tasks at once. */
} scene;

void quotas_fill(Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__SetQuota quota = CLUSTERD__WIRE__SET_QUOTA__INIT;
	static char owner[] = "capped";
	quota.owner = owner;
	quota.cpu = QUOTA_CPUS * 1000;
	quota.memory = quota.gpus = POLICY_NONE;
	message->body_case = CLUSTERD__WIRE__REQUEST__BODY_SET_QUOTA;
	message->set_quota = &quota;
}

void quotas_begin(struct sim *sim)
{
	(void)sim;
	memset(&scene, 0, sizeof scene);
	room_set_quota();
	room_submit("capped", "count = 1000");
	room_submit("capped", "count = 1000 cpu = 2");
	room_submit("free", "count = 10000");
}

void quotas_check_turn(const struct node *leader)
{
	uint32_t cpu = 0, wide = 0;
	for (const struct node_use *use = machine_nodes(leader->machine); use != NULL; use = use->hh.next) {
		const struct allocation *one;
		TAILQ_FOREACH (one, &use->allocations, of_node) {
			const struct job_settings *settings = one->definition->job;
			cpu += slice_is(settings->owner, "capped") ? settings->cpu : 0;
			wide += slice_is(settings->owner, "wide");
		}
	}
	scene.most = cpu / 1000 > scene.most ? cpu / 1000 : scene.most;
	scene.has_started |= wide == 2;
}

static uint32_t fewest_cpus(struct sim *sim)
{
	uint32_t fewest = UINT32_MAX;
	for (const struct node_use *use = machine_nodes(newest_machine(sim)); use != NULL; use = use->hh.next)
		fewest = use->alive && use->cpu >= 1000 && use->cpu / 1000 < fewest ? use->cpu / 1000 : fewest;
	return fewest;
}

bool quotas_are_done(struct sim *sim)
{
	char settings[80];
	scene.since = scene.since != 0 ? scene.since : sim->now;
	if (scene.most > QUOTA_CPUS)
		sim_fail(sim, "an owner with a quota of %d CPUs has reserved %u", QUOTA_CPUS, scene.most);
	if (sim->now < scene.since + OBSERVED_MS)
		return false;
	if (scene.most < QUOTA_CPUS)
		sim_fail(sim, "an owner never gets the CPUs of the quota");
	snprintf(settings, sizeof settings, "count = 2 group = stop placement = random cpu = %u", fewest_cpus(sim));
	if (!scene.has_asked)
		room_submit("wide", settings);
	scene.has_asked = true;
	if (!scene.has_started && sim->now > scene.since + OBSERVED_MS + STARVED_MS)
		sim_fail(sim, "promise 5: a personal job on two nodes starves behind arrays");
	return scene.has_started;
}
