/* See sim_room.h. A scene starts on nodes without work of this load, fills them, and then submits work that must start
 * within a bounded time. The checks see only which programs start and what the catalog has, and know nothing of holds.
 *
 * Every run ends with the scene of large requests. If the run has at most deployments beside this load, two scenes precede
 * it: random changes, and one that the seed chooses. Every fourth such seed has batch tasks of up to two hours in its last
 * scene. All other batch tasks take seconds or minutes. Every tenth such seed adds the scene of sim_room_people.c, and
 * every fifth that of sim_room_quotas.c. */
#define SIM_STREAM LOAD_ROOM
#include "sim/sim_room.h"

#include "coordinator/state/jobs/jobs.h"
#include "sim/sim_bugs.h"

#define SHORT_TASK_MS 20000
#define FILL_MS 5000
#define CHANGES_MS 90000
#define SPARE_CORE_MS 70000
#define IDLE_MS 5000 /* A step may wait for this long beside a core that nothing needs. */

/* The programs for which scenes wait. */
enum awaited { LATE, LARGE, MIGRATE, PAIR, TEAM, CREW, GROWN, PROGRAMS };

struct scene {
	void (*begin)(struct sim *sim);
	bool (*is_over)(struct sim *sim); /* It fails if the scene has taken too long. */
};

static struct {
	uint32_t played;
	const struct scene *scene;
	msec since;      /* The last request of the scene's beginning was answered at this time. */
	msec idle_since; /* A step has waited beside a spare core since this time. */
	msec update_at;
	bool has_started[PROGRAMS];
} stage;

void scene_note_start(const char *kind)
{
	static const char *const kinds[PROGRAMS] = {"late", "large", "migrate", "pair", "team", "crew", "grown"};
	for (enum awaited program = 0; program < PROGRAMS; program++)
		stage.has_started[program] |= strcmp(kind, kinds[program]) == 0;
}

/* A request may wait for one task until it is overtaken, and for one more under its hold. Another request may have the
 * node first. The lapses of a hold add up to less than twice the longest task, and each may cost another task. */
static bool starves(const struct sim *sim, enum awaited program)
{
	msec bound = ROOM_MINUTE + (work_longest() < 10 * ROOM_MINUTE ? 4 : 10) * work_longest();
	return !stage.has_started[program] && sim->now - stage.since > bound;
}

static void fill_nodes(void)
{
	work_start_array();
	room_pause(FILL_MS);
}

static void run_large_service(void)
{
	room_run("job roomlate { type = service cpu = 2 memory = 400M exec = [\"late\"] }");
}

/* --- the work of the faults, without them --- */

static void begin_changes(struct sim *sim)
{
	work_set_longest(sim_chance(sim, 50) ? SHORT_TASK_MS : 10 * SHORT_TASK_MS);
	work_start_services(true);
	work_start_stream();
	fill_nodes();
}

static bool changes_are_over(struct sim *sim)
{
	if (sim->now - stage.since > CHANGES_MS)
		return true;
	work_disturb(sim);
	return false;
}

/* --- a large step and a large service, while other services are updated --- */

static void begin_large(struct sim *sim)
{
	if (sim->options.seed % 4 == 0 && room_is_alone(sim) && sim_planted == PLANT_NONE)
		work_set_longest((30 + (msec)sim_below(sim, 91)) * ROOM_MINUTE);
	work_start_services(false);
	work_start_stream();
	fill_nodes();
	room_start("RoomOne");
	run_large_service();
}

static bool large_is_over(struct sim *sim)
{
	if (starves(sim, LATE))
		sim_fail(sim, "promise 5: a large service starves amid small batch tasks");
	if (starves(sim, LARGE))
		sim_fail(sim, "promise 5: a large step starves amid small batch tasks");
	if (sim->now >= stage.update_at) {
		stage.update_at = sim->now + (msec)sim_below(sim, (uint64_t)work_longest() / 4 + 10000);
		work_update(sim);
	}
	return stage.has_started[LATE] && stage.has_started[LARGE];
}

/* --- a release whose migration is larger than the batch tasks --- */

static void begin_migration(struct sim *sim)
{
	(void)sim;
	fill_nodes();
	room_run("job roomschema { cpu = 2 memory = 500M exec = [\"migrate\"] }\n"
	         "job roomapp { type = service needs = [\"roomschema\"] exec = [\"late\"] }");
}

static bool migration_is_over(struct sim *sim)
{
	if (starves(sim, MIGRATE) || starves(sim, LATE))
		sim_fail(sim, "promise 4: the migration that a service needs starves amid small batch tasks");
	return stage.has_started[LATE];
}

/* --- two batch jobs that each need several nodes at once --- */

static void begin_batch_groups(struct sim *sim)
{
	(void)sim;
	room_hold_jobs(true);
	fill_nodes();
	room_run("job roompair { count = 2 cpu = 2 placement = random exec = [\"pair\"] }");
	room_run("job roomteam { count = 2 cpu = 2.5 group = stop register_timeout = 2s exec = [\"team\"] }");
}

static bool batch_groups_are_over(struct sim *sim)
{
	if (starves(sim, PAIR))
		sim_fail(sim, "promise 5: a batch job for two nodes starves amid small batch tasks");
	if (starves(sim, TEAM))
		sim_fail(sim, "promise 5: a batch group starves amid small batch tasks");
	if (!stage.has_started[PAIR] || !stage.has_started[TEAM])
		return false;
	room_hold_jobs(false);
	return true;
}

/* --- a service that is a group starts, and then grows --- */

static void run_crew(const char *needs, const char *kind)
{
	room_run("job roomcrew { type = service %s group = restart register_timeout = 1h exec = [\"%s\"] }", needs,
	         kind);
}

static void begin_service_group(struct sim *sim)
{
	(void)sim;
	fill_nodes();
	run_crew("count = 2 cpu = 1 memory = 250M", "crew");
}

static bool service_group_is_over(struct sim *sim)
{
	if (starves(sim, CREW))
		sim_fail(sim, "promise 5: a service that is a group starves amid small batch tasks");
	if (starves(sim, GROWN))
		sim_fail(sim, "promise 5: the update of a group starves amid small batch tasks");
	if (stage.has_started[CREW] && stage.update_at == 0) {
		stage.update_at = stage.since = sim->now;
		room_pause(FILL_MS);
		run_crew("count = 3 cpu = 1.5 memory = 400M", "grown");
	}
	return stage.has_started[GROWN];
}

/* --- a large service, while as many services as there are nodes wait for GPUs that do not become free --- */

static void begin_gpus(struct sim *sim)
{
	uint32_t nodes = machines_present(sim);
	room_run("job roomtrain { count = %u gpus = 2 exec = [\"endless\"] }", nodes);
	fill_nodes();
	for (uint32_t i = 0; i < nodes; i++)
		room_run("job roommodel%u { type = service gpus = 1 memory = %uM exec = [\"endless\"] }", i, 1 + i);
	room_pause(FILL_MS);
	run_large_service();
}

static bool gpus_are_over(struct sim *sim)
{
	if (starves(sim, LATE))
		sim_fail(sim, "promise 6: work that waits for GPUs keeps a large service from holding cores");
	return stage.has_started[LATE];
}

/* --- small steps, beside an array that leaves a core on each node and waits for more --- */

/* Four lanes keep steps waiting, however low the setting `each_window` is. */
static void begin_spare_core(struct sim *sim)
{
	(void)sim;
	room_run("job roomarray { count = 100 cpu = 1.5 exec = [\"endless\"] }");
	room_register("process RoomSmall(x: Number) -> Number { exec = [\"batch\", x] cpu = 1 }\n"
	              "workflow RoomLane() -> [Number] { each i in range(200) { RoomSmall(i) } }\n"
	              "workflow RoomStream() -> [Number] * [Number] * [Number] * [Number] {"
	              " (RoomLane(), RoomLane(), RoomLane(), RoomLane()) }\n");
	room_pause(FILL_MS);
	room_start("RoomStream");
}

/* The end of any task of the array gives the array all that it needs. The end of a step would not. */
static bool has_spare_core(const struct node_use *use)
{
	const struct allocation *one;
	bool has_array = false;
	TAILQ_FOREACH (one, &use->allocations, of_node) {
		if (job_kind(one->job) == JOB_BATCH && !slice_is(one->definition->name, "roomarray"))
			return false;
		has_array |= job_kind(one->job) == JOB_BATCH;
	}
	return has_array && use->alive && use->cpu_taken + 1000 <= use->cpu;
}

static bool spare_core_is_over(struct sim *sim)
{
	bool step_waits = false, service_waits = false, is_spare = false;
	for (const struct job *job = machine_jobs(newest_machine(sim)); job != NULL; job = job->hh.next) {
		step_waits |= job_is_step(job) && job->live == 0;
		service_waits |= job_kind(job) != JOB_BATCH && job->waiting != NULL;
	}
	for (const struct node_use *use = machine_nodes(newest_machine(sim)); use != NULL; use = use->hh.next)
		is_spare |= has_spare_core(use);
	if (!step_waits || service_waits || !is_spare || stage.idle_since < stage.since)
		stage.idle_since = sim->now;
	if (sim->now - stage.idle_since > IDLE_MS)
		sim_fail(sim, "promise 6: a step waits beside a free core that the holder cannot use");
	return sim->now - stage.since > SPARE_CORE_MS;
}

/* --- the order of scenes --- */

bool scene_begin_next(struct sim *sim)
{
	static const struct scene changes = {begin_changes, changes_are_over}, large = {begin_large, large_is_over};
	static const struct scene chosen[] = {
		{begin_spare_core, spare_core_is_over},
		{begin_migration, migration_is_over},
		{begin_service_group, service_group_is_over},
		{begin_batch_groups, batch_groups_are_over},
		{begin_gpus, gpus_are_over},
	};
	static const struct scene people = {people_begin, people_are_done}, quotas = {quotas_begin, quotas_are_done};
	const struct scene *last = sim->options.seed % 10 == 2 ? &people : sim->options.seed % 5 == 3 ? &quotas : NULL;
	bool has_people = room_is_alone(sim) && !sim_has_load(sim, LOAD_DEPLOYMENTS) && sim_planted == PLANT_NONE;
	const struct scene *const scenes[] = {&changes, &chosen[sim->options.seed % 5], &large,
	                                      has_people ? last : NULL, NULL};
	uint32_t next = stage.played == 0 && !room_is_alone(sim) ? 2 : stage.played;
	memset(&stage, 0, sizeof stage);
	stage.played = next + 1;
	stage.scene = scenes[next];
	if (stage.scene == NULL)
		return false;
	sim_trace(sim, "--- scene %u of the load of room begins", next);
	work_set_longest(SHORT_TASK_MS);
	stage.scene->begin(sim);
	return true;
}

bool scene_continue(struct sim *sim)
{
	stage.since = stage.since != 0 ? stage.since : sim->now;
	return !stage.scene->is_over(sim);
}
