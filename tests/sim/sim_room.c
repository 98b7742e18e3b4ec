/* See sim_room.h. The work runs twice. During the faults it competes with the other loads, and is stopped when the faults
 * end. It runs again after the other loads' rounds, together with a large step and a large service, which must both start.
 * Batch tasks take seconds. If the run has only deployments beside this load, some seeds let them take up to two hours. */
#define SIM_STREAM LOAD_ROOM
#include "sim/sim_room.h"

#include "coordinator/state/jobs/jobs.h"
#include "sim/sim_bugs.h"
#include "sim/sim_client.h"

#include <inttypes.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define MINUTE ((msec)60000)
#define OTHER_ROUNDS 2 /* Those of the steps need the nodes for themselves. */
#define FILL_MS 5000

/* The client does the actions before PROMOTE in this order. */
enum action {
	REGISTER,
	RUN_FRONT,
	RUN_WIDE,
	RUN_STORE,
	START_STREAM,
	RUN_ARRAY,
	START_LARGE,
	RUN_LATE,
	PROMOTE,
	CANCEL,
	STOP
};

static struct {
	enum { FIRST_RUN, PAUSE, SECOND_RUN, OVER } phase;
	enum action next;
	bool is_busy;
	bool has_slow_tasks, lacks_memory, may_preempt;
	uint32_t edition, rounds;
	uint64_t stream;
	uint64_t subject; /* of the request that is under way */
	msec longest;     /* batch task */
	msec next_at, round_until, large_since;
	bool large_has_started, late_has_started;
} load;

void room_task_begins(struct server *server, struct sim_task *task)
{
	struct sim *sim = server->sim;
	msec time = load.longest / 4 + (msec)sim_below(sim, (uint64_t)load.longest * 3 / 4);
	if (strcmp(task->kind, "late") == 0) {
		load.late_has_started = true;
	} else if (strcmp(task->kind, "large") == 0) {
		load.large_has_started = true;
		task_ends_after(server, task, 100, 0);
	} else if (strcmp(task->kind, "batch") == 0) {
		task_ends_after(server, task, sim_chance(sim, 10) ? 2000 : time, 0);
	} else if (sim_chance(sim, 40)) {
		task_dies_after(server, task, (msec)sim_below(sim, (uint64_t)load.longest), 11);
	}
}

static void room_begin(struct sim *sim)
{
	const unsigned int cheap = LOAD(ROOM) | LOAD(DEPLOYMENTS) | LOAD(SETTINGS);
	load.has_slow_tasks = sim->options.seed % 4 == 0 && (sim->options.loads & ~cheap) == 0 &&
	                      sim_planted == PLANT_NONE;
	load.lacks_memory = sim_chance(sim, 60);
	load.may_preempt = sim_chance(sim, 30);
	load.longest = sim_chance(sim, 50) ? 20000 : 200000;
}

static void ask(struct sim_client *client, enum action action, uint64_t subject)
{
	load.is_busy = true;
	load.subject = subject;
	load.edition++;
	request_add(client, REQUEST_NUMBERED, NULL)->number = action;
}

static const struct job *own_job(const struct machine *machine)
{
	const struct job *job = machine_jobs(machine);
	while (job != NULL && load_owning(job->definition->name) != &load_of_room)
		job = job->hh.next;
	return job;
}

static void stop_all(struct sim *sim, struct sim_client *client)
{
	const struct job *job = own_job(newest_machine(sim));
	if (load.stream != 0)
		ask(client, CANCEL, load.stream);
	else if (job != NULL && job->state != JOB_STOPPING && !job_is_step(job))
		ask(client, STOP, job->id);
}

/* A request may wait for one task until it is overtaken, and for one more under its hold. The other request may have the
 * node first. The lapses of a hold add up to less than twice the longest task, and each may cost another task. */
static void check_starts(struct sim *sim)
{
	msec bound = MINUTE + (load.longest < 10 * MINUTE ? 4 : 10) * load.longest;
	if (load.large_has_started && load.late_has_started)
		load.phase = OVER;
	else if (sim->now - load.large_since > bound && !load.late_has_started)
		sim_fail(sim, "a large service starves amid small batch tasks");
	else if (sim->now - load.large_since > bound)
		sim_fail(sim, "a large step starves amid small batch tasks");
}

static void room_want(struct sim *sim, struct sim_client *client)
{
	if (load.is_busy || newest_machine(sim) == NULL)
		return;
	if (load.phase == FIRST_RUN && sim->calm)
		load.phase = PAUSE;
	if (load.phase == SECOND_RUN && load.next > RUN_LATE)
		check_starts(sim);
	if (load.phase == PAUSE || load.phase == OVER) {
		stop_all(sim, client);
		return;
	}
	if (sim->now < load.next_at)
		return;
	if (load.next <= (load.phase == FIRST_RUN ? RUN_ARRAY : RUN_LATE)) {
		load.next_at = load.next == RUN_ARRAY ? sim->now + FILL_MS : 0;
		load.large_since = sim->now;
		ask(client, load.next++, 0);
		return;
	}
	const struct job *wide = machine_job_named(newest_machine(sim), SLICE("roomwide"));
	load.next_at = sim->now + (msec)sim_below(sim, (uint64_t)load.longest / 4 + 10000);
	if (wide != NULL && wide->rollout.state == ROLLOUT_PAUSED)
		ask(client, PROMOTE, wide->id);
	else
		ask(client, RUN_FRONT + (enum action)sim_below(sim, 3), 0);
}

static bool room_done(struct sim *sim)
{
	if (load.phase == SECOND_RUN)
		return sim->now >= load.round_until;
	return load.phase != FIRST_RUN && !load.is_busy && load.stream == 0 && own_job(newest_machine(sim)) == NULL;
}

/* The driver limits the time of a round, so the second run takes many. */
static bool room_next_round(struct sim *sim)
{
	if (load.phase == PAUSE && load.rounds++ >= OTHER_ROUNDS) {
		load.phase = SECOND_RUN;
		load.next = REGISTER;
		load.next_at = 0;
		load.longest = load.has_slow_tasks ? (30 + (msec)sim_below(sim, 91)) * MINUTE : 20000;
	}
	load.round_until = sim->now + MINUTE;
	return load.phase != OVER;
}

static void write_source(enum action action, struct buffer *out)
{
	static const char *const services[] = {
		[RUN_FRONT] = "roomfront { cpu = 1 memory = 250M ports = [\"http\"] update = {",
		[RUN_WIDE] = "roomwide { count = 2 cpu = 0.5 memory = 130M update = {canary: 1, ",
		[RUN_STORE] = "roomstore { cpu = 1 memory = 130M update = {stop_first: true, ",
	};
	if (action == REGISTER)
		buffer_append_string(
			out, "process RoomSmall(x: Number) -> Number { exec = [\"batch\", x] cpu = 0.5 gpus = 1 }\n"
			     "process RoomLarge(x: Number) -> Number { exec = [\"large\", x] gpus = 2 }\n"
			     "workflow RoomStream() -> [Number] { each i in range(200) { RoomSmall(i) } }\n"
			     "workflow RoomOne() -> Number { RoomLarge(1) }\n");
	else if (action == RUN_ARRAY)
		buffer_format(out, "job roomarray { count = 9000 cpu = 0.5 %s exec = [\"batch\", \"%u\"] }",
		              load.lacks_memory ? "memory = 200M" : "", load.edition);
	else if (action == RUN_LATE)
		buffer_append_string(out, "job roomlate { type = service cpu = 2 memory = 400M exec = [\"late\"] }");
	else
		buffer_format(out,
		              "job %smin_healthy: 1s} type = service priority = %d backoff = 8s exec = [\"serves\", "
		              "\"%u\"] }",
		              services[action], load.may_preempt ? 70 : 50, load.edition);
}

static void room_fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__Start start = CLUSTERD__WIRE__START__INIT;
	static Clusterd__Wire__RolloutJob promote = CLUSTERD__WIRE__ROLLOUT_JOB__INIT;
	static Clusterd__Wire__Cancel cancel = CLUSTERD__WIRE__CANCEL__INIT;
	static Clusterd__Wire__StopJob stop = CLUSTERD__WIRE__STOP_JOB__INIT;
	static char stream[] = "RoomStream", one[] = "RoomOne";
	enum action action = request->number;
	promote.job = cancel.instance = stop.job = load.subject;
	if (action == START_STREAM || action == START_LARGE) {
		start.process = action == START_STREAM ? stream : one;
		message->body_case = BODY(START);
		message->start = &start;
		buffer_append_string(&sim->scratch, "{}");
	} else if (action == PROMOTE) {
		message->body_case = BODY(ROLLOUT_JOB);
		message->rollout_job = &promote;
	} else if (action == CANCEL) {
		message->body_case = BODY(CANCEL);
		message->cancel = &cancel;
	} else if (action == STOP) {
		message->body_case = BODY(STOP_JOB);
		message->stop_job = &stop;
	} else {
		write_source(action, &sim->scratch);
		request_fill_registration(&sim->scratch, action != REGISTER, message);
	}
}

static void room_answer(struct sim *sim, const struct client_request *request, const Clusterd__Wire__Response *response,
                        struct slice payload)
{
	(void)payload;
	if (response->error != NULL && !(request->number >= PROMOTE && response->error->code == ERR_CONFLICT))
		sim_fail(sim, "a request of the load of room is refused: %s", response->error->text);
	if (request->number == START_STREAM || request->number == CANCEL)
		load.stream = request->number == CANCEL ? 0 : response->started->instance;
	load.is_busy = false;
}

/* room_fill reads the load's state, which changes after the answer. */
static bool room_may_repeat(const struct client_request *request)
{
	(void)request;
	return false;
}

const struct sim_load load_of_room = {
	.name = "room",
	.summary = "services that crash and are updated on nodes that batch work fills",
	.owns = (const char *const[]){"room*", "Room*", NULL},
	.since = FEATURE_STEP_RESOURCES,
	.nodes_min = 3,
	.has_reliable_programs = true,
	.begin = room_begin,
	.want = room_want,
	.fill = room_fill,
	.answer = room_answer,
	.may_repeat = room_may_repeat,
	.next_round = room_next_round,
	.is_done = room_done,
};
