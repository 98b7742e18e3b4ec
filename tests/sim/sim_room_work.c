/* See sim_room.h. Three services run in every seed, and each seed chooses some of the optional ones. The first word of a
 * task's command says what the task does. */
#define SIM_STREAM LOAD_ROOM
#include "sim/sim_room.h"

#include "coordinator/state/jobs/jobs.h"

#include <stdio.h>

#define STEP(name) CLUSTERD__WIRE__MOVE_VOLUMES__STEP__##name
#define TWINS_CRASH_MS 17000 /* The tasks of roomtwins all crash at the multiples of this time. */

enum service { FRONT, WIDE, STORE, FIRST_OPTIONAL, TWINS = FIRST_OPTIONAL, GRID, DISK, SHOP, SERVICES };

static struct {
	bool has[SERVICES];
	bool lacks_memory, may_preempt, has_many_canaries;
	uint32_t edition;
	uint32_t wide_count, grid_count, grid_size;
	msec longest;
	char drained[24]; /* This load has drained the node with this name. */
	char target[24];  /* The last move of the volume was to this node. */
} work;

static bool is_kind(const struct sim_task *task, const char *kind)
{
	return strcmp(task->kind, kind) == 0;
}

void room_task_begins(struct server *server, struct sim_task *task)
{
	struct sim *sim = server->sim;
	msec time = work.longest / 4 + (msec)sim_below(sim, (uint64_t)work.longest * 3 / 4);
	scene_note_start(task->kind);
	task->ignores_stop = is_kind(task, "stays");
	if (is_kind(task, "stays"))
		group_begins(server, task);
	if (is_kind(task, "large") || is_kind(task, "migrate") || is_kind(task, "pair"))
		task_ends_after(server, task, 100, 0);
	else if (is_kind(task, "batch"))
		task_ends_after(server, task, sim_chance(sim, 10) ? 2000 : time, 0);
	else if (is_kind(task, "twin"))
		task_dies_after(server, task, TWINS_CRASH_MS - sim->now % TWINS_CRASH_MS, 11);
	else if ((is_kind(task, "serves") && sim_chance(sim, 40)) || (is_kind(task, "stays") && sim_chance(sim, 15)))
		task_dies_after(server, task, (msec)sim_below(sim, (uint64_t)work.longest), 11);
}

void work_choose(struct sim *sim)
{
	for (enum service service = 0; service < SERVICES; service++)
		work.has[service] = service < FIRST_OPTIONAL || sim_chance(sim, 45);
	work.lacks_memory = sim_chance(sim, 60);
	work.may_preempt = sim_chance(sim, 30);
	work.has_many_canaries = sim_chance(sim, 50);
	work.longest = sim_chance(sim, 50) ? 20000 : 200000;
	work.wide_count = sim_chance(sim, 70) ? 2 : 1;
	work.grid_count = 2;
	work.grid_size = 1;
}

void work_set_longest(msec longest)
{
	work.longest = longest;
}

msec work_longest(void)
{
	return work.longest;
}

/* --- jobs --- */

static void run_service(const char *name_and_needs, const char *update, const char *kind)
{
	room_run("job %s type = service priority = %d backoff = 8s backoff_max = 8s stop_grace = 2s"
	         " update = {%smin_healthy: 1s} exec = [\"%s\", \"%u\"] }",
	         name_and_needs, work.may_preempt ? 70 : 50, update, kind, ++work.edition);
}

static void release(enum service service)
{
	char text[128];
	switch (service) {
	case FRONT:
		run_service("roomfront { cpu = 1 memory = 250M ports = [\"http\"]", "", "serves");
		break;
	case WIDE:
		snprintf(text, sizeof text, "roomwide { count = %u cpu = 0.5 memory = 130M lost_after = 2s",
		         work.wide_count);
		run_service(text, "canary: 1, ", "serves");
		break;
	case STORE:
		run_service("roomstore { cpu = 1 memory = 130M", "stop_first: true, ", "serves");
		break;
	case TWINS:
		run_service("roomtwins { count = 3 cpu = 0.5 memory = 200M", "", "twin");
		break;
	case GRID:
		snprintf(text, sizeof text,
		         "roomgrid { count = %u cpu = %g memory = %uM group = restart register_timeout = 1h",
		         work.grid_count, 0.5 * work.grid_size, 100 * work.grid_size);
		run_service(text, "", "stays");
		break;
	case DISK:
		run_service("roomdisk { cpu = 0.5 memory = 200M volumes = {data: \"data\"}", "", "serves");
		break;
	default:
		room_run("job roommigrate { cpu = 1 memory = 250M retries = 50 exec = [\"migrate\", \"%u\"] }",
		         ++work.edition);
		run_service("roomshop { cpu = 0.5 needs = [\"roommigrate\"]", "", "serves");
	}
}

void work_start_services(bool includes_optional)
{
	for (enum service service = 0; service < (includes_optional ? SERVICES : FIRST_OPTIONAL); service++) {
		if (work.has[service])
			release(service);
	}
}

void work_start_array(void)
{
	room_run("job roomarray { count = 9000 cpu = 0.5 %s retries = 50 exec = [\"batch\", \"%u\"] }",
	         work.lacks_memory ? "memory = 200M" : "", ++work.edition);
}

void work_start_stream(void)
{
	room_register("process RoomSmall(x: Number) -> Number { exec = [\"batch\", x] cpu = 0.5 gpus = 1 }\n"
	              "process RoomLarge(x: Number) -> Number { exec = [\"large\", x] gpus = 2 }\n"
	              "workflow RoomStream() -> [Number] { each i in range(200) { RoomSmall(i) } }\n"
	              "workflow RoomOne() -> Number { RoomLarge(1) }\n");
	room_start("RoomStream");
}

static const struct job *job_named(const struct sim *sim, const char *name)
{
	const struct job *job = machine_jobs(newest_machine(sim));
	while (job != NULL && (job->state == JOB_STOPPING || !slice_is(job->definition->name, name)))
		job = job->hh.next;
	return job;
}

/* Returns the id of roomwide if it waits for its promotion, or 0. */
static uint64_t paused_job(const struct sim *sim)
{
	const struct job *wide = job_named(sim, "roomwide");
	return wide != NULL && wide->rollout.state == ROLLOUT_PAUSED ? wide->id : 0;
}

void work_update(struct sim *sim)
{
	if (paused_job(sim) != 0)
		room_promote(paused_job(sim));
	else
		release((enum service)sim_below(sim, FIRST_OPTIONAL));
}

/* --- nodes and volumes --- */

static struct server *server_named(const struct sim *sim, const char *name)
{
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (server_stays(sim->servers[i]) && strcmp(sim->servers[i]->name, name) == 0)
			return sim->servers[i];
	}
	return NULL;
}

/* Returns an allocation that runs beside its replacement, or else any allocation of the job, or NULL. */
static const struct allocation *choose_task(const struct job *job)
{
	const struct allocation *chosen = job != NULL ? job->allocations : NULL;
	for (const struct allocation *one = chosen; one != NULL; one = allocation_next(one))
		chosen = allocation_partner(one) != NULL && allocation_is_outdated(one) ? one : chosen;
	return chosen;
}

/* The load of drains makes its own drains. No other load expects a drain or a crash once the faults have ended. */
static void disturb_node(struct sim *sim, const char *job)
{
	const struct allocation *task = choose_task(job_named(sim, job));
	struct server *server = task != NULL ? server_named(sim, task->use->name) : NULL;
	bool may_crash = (sim->options.faults & SIM_POWER) != 0 && sim->now >= sim->undisturbed_until;
	bool has_other_loads = sim->options.loads != (LOAD(ROOM) | LOAD(SETTINGS));
	if (server == NULL || work.drained[0] != '\0' || (sim->calm && has_other_loads))
		return;
	if (may_crash && server_answers(server) && sim_chance(sim, 30)) {
		server_go_down(server, DOWN_POWER);
	} else if (!sim_has_load(sim, LOAD_DRAINS)) {
		snprintf(work.drained, sizeof work.drained, "%s", server->name);
		room_drain(work.drained, false);
	}
}

static bool end_drain(void)
{
	if (work.drained[0] == '\0')
		return false;
	room_drain(work.drained, true);
	work.drained[0] = '\0';
	return true;
}

static const struct job *read_disk(const struct sim *sim, struct volume_home *ret_home)
{
	const struct job *job = job_named(sim, "roomdisk");
	bool is_read = job != NULL && machine_volume_home(newest_machine(sim), job->definition, 0, ret_home) == 0;
	return is_read && ret_home->created != 0 ? job : NULL;
}

/* As `volume move` does, this chooses only a node that has free room. */
static void begin_move(const struct sim *sim, const struct job *job, const struct volume_home *home)
{
	const struct job_settings *settings = job->definition->job;
	for (const struct node_use *use = machine_nodes(newest_machine(sim)); use != NULL; use = use->hh.next) {
		if (use->alive && strcmp(use->name, home->node) != 0 && use->cpu_taken + settings->cpu <= use->cpu &&
		    use->memory_taken + settings->memory <= use->memory) {
			snprintf(work.target, sizeof work.target, "%s", use->name);
			room_move(STEP(BEGIN), home->node, work.target, "");
			return;
		}
	}
}

static void continue_move(struct sim *sim)
{
	struct volume_home home;
	char stamp[VOLUME_STAMP_SIZE];
	const struct job *job = read_disk(sim, &home);
	if (job != NULL && home.moving == 0)
		begin_move(sim, job, &home);
	if (job == NULL || home.moving == 0 || job->live > 0)
		return;
	if (sim_chance(sim, 70) && sim_volumes_copy(server_named(sim, home.node), server_named(sim, work.target),
	                                            job->definition->name, stamp))
		room_move(STEP(FINISH), home.node, work.target, stamp);
	else
		room_move(STEP(CANCEL), home.node, work.target, "");
}

bool work_undo(struct sim *sim)
{
	struct volume_home home;
	if (read_disk(sim, &home) == NULL || home.moving == 0)
		return end_drain();
	room_move(STEP(CANCEL), home.node, work.target, "");
	return true;
}

/* --- choices --- */

static void change_service(struct sim *sim)
{
	enum service service;
	do
		service = (enum service)sim_below(sim, SERVICES);
	while (!work.has[service]);
	if (service == GRID) {
		work.grid_count = 2 + (uint32_t)sim_below(sim, 2);
		work.grid_size = 1 + (uint32_t)sim_below(sim, 3);
	}
	if (service == GRID && sim_chance(sim, 25))
		disturb_node(sim, "roomgrid");
	else if (service == DISK && sim_chance(sim, 70))
		continue_move(sim);
	else if (service == WIDE && paused_job(sim) != 0 && sim_chance(sim, 50))
		room_promote(paused_job(sim));
	else
		release(service);
}

/* An update gets a canary, and then the old task beside the canary crashes, or its node is drained or lost. */
static void disturb_canary(struct sim *sim)
{
	const struct job *wide = job_named(sim, "roomwide");
	const struct allocation *old = choose_task(wide);
	struct server *server = old != NULL ? server_named(sim, old->use->name) : NULL;
	struct sim_task *task = NULL;
	if (server != NULL)
		HASH_FIND(hh, server->tasks, &old->id, sizeof old->id, task);
	if (paused_job(sim) == 0 && !job_is_rolling_out(wide))
		release(WIDE);
	else if (task != NULL && allocation_partner(old) != NULL && sim_chance(sim, 50))
		task_dies_after(server, task, 0, 11);
	else if (old != NULL && allocation_partner(old) != NULL)
		disturb_node(sim, "roomwide");
}

/* A change that finds free room competes with the next array, which starts while the old tasks stop. */
static void change_between_arrays(struct sim *sim, const struct job *array)
{
	if (array != NULL) {
		room_stop(array->id);
		return;
	}
	continue_move(sim);
	change_service(sim);
	room_pause((msec)sim_below(sim, 1000));
	work_start_array();
}

void work_disturb(struct sim *sim)
{
	const struct job *array = job_named(sim, "roomarray");
	uint64_t choice = sim_below(sim, 100);
	if (work.has_many_canaries && choice % 4 == 0 && job_named(sim, "roomwide") != NULL)
		disturb_canary(sim);
	else if (array == NULL || choice < 12)
		change_between_arrays(sim, array);
	else if (choice < 30 && work.drained[0] != '\0')
		end_drain();
	else if (choice < 30 && paused_job(sim) != 0)
		disturb_node(sim, "roomwide");
	else if (choice < 35 && job_named(sim, "roompair") == NULL)
		room_run("job roompair { count = 2 cpu = 1 placement = random retries = 50 exec = [\"pair\"] }");
	else if (choice < 45)
		continue_move(sim);
	else
		change_service(sim);
	room_pause((msec)sim_below(sim, 5000));
}
