/* See sim_room.h. During the faults the work competes with the other loads, and it is stopped when the faults end. The
 * scenes follow after the other loads' rounds, and all work is stopped after each of them. */
#define SIM_STREAM LOAD_ROOM
#include "sim/sim_room.h"

#include "coordinator/state/jobs/jobs.h"
#include "records/node_tags.h"
#include "records/personal_job.h"
#include "sim/sim_client.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define OTHER_ROUNDS 2 /* Those of the steps need the nodes for themselves. */
#define ORDERS_MAX 32
#define DRAIN_MS 600000

/* A request that the client has yet to send, or a pause between two requests. */
struct order {
	enum action { REGISTER, RUN, START, SUBMIT, QUOTA, HOLD_JOBS, WAIT, PROMOTE, CANCEL, STOP, DRAIN, MOVE } action;
	uint64_t number;
	char name[24];
	char text[768];
};

static struct {
	enum { BEGINNING, FAULTS, PAUSE, SCENE, AFTER_SCENE, OVER } phase;
	struct order orders[ORDERS_MAX];
	uint32_t added, done; /* These count orders. */
	bool is_busy;
	uint32_t rounds;
	uint64_t stream; /* This instance of RoomStream has to be cancelled. */
	msec next_at, round_until;
} load;

static struct order *add(enum action action, uint64_t number, const char *name)
{
	assert(load.added - load.done < ORDERS_MAX);
	struct order *order = &load.orders[load.added++ % ORDERS_MAX];
	*order = (struct order){.action = action, .number = number};
	snprintf(order->name, sizeof order->name, "%s", name);
	return order;
}

void room_run(const char *format, ...)
{
	struct order *order = add(RUN, 0, "");
	va_list args;
	va_start(args, format);
	vsnprintf(order->text, sizeof order->text, format, args);
	va_end(args);
}

void room_register(const char *source)
{
	struct order *order = add(REGISTER, 0, "");
	snprintf(order->text, sizeof order->text, "%s", source);
}

void room_start(const char *workflow)
{
	add(START, 0, workflow);
}

void room_submit(const char *owner, const char *settings)
{
	struct order *order = add(SUBMIT, 0, owner);
	snprintf(order->text, sizeof order->text, "%s", settings);
}

void room_set_quota(void)
{
	add(QUOTA, 0, "");
}

void room_stop(uint64_t job)
{
	add(STOP, job, "");
}

void room_promote(uint64_t job)
{
	add(PROMOTE, job, "");
}

void room_drain(const char *node, bool cancels)
{
	add(DRAIN, cancels, node);
}

void room_hold_jobs(bool holds)
{
	add(HOLD_JOBS, 0, holds ? "true" : "false");
}

void room_move(uint32_t step, const char *from, const char *to, const char *stamp)
{
	struct order *order = add(MOVE, step, to);
	snprintf(order->text, sizeof order->text,
	         "[{\"job\":\"roomdisk\",\"name\":\"data\",\"task\":0,\"node\":\"%s\",\"stamp\":\"%s\"}]", from, stamp);
}

void room_pause(msec time)
{
	add(WAIT, (uint64_t)time, "");
}

bool room_is_alone(const struct sim *sim)
{
	return (sim->options.loads & ~(LOAD(ROOM) | LOAD(DEPLOYMENTS) | LOAD(SETTINGS))) == 0;
}

/* This agrees with load_owning, which is too slow for every turn. */
bool room_owns(const struct job *job)
{
	struct slice name = job->definition->name;
	return job_is_personal(job) ||
	       (name.size >= 4 && (memcmp(name.data, "room", 4) == 0 || memcmp(name.data, "Room", 4) == 0));
}

static struct order *next_order(void)
{
	return load.done < load.added ? &load.orders[load.done % ORDERS_MAX] : NULL;
}

static const struct job *own_job(const struct machine *machine, bool to_be_stopped)
{
	const struct job *job = machine_jobs(machine);
	while (job != NULL && (!room_owns(job) || (to_be_stopped && (job->state == JOB_STOPPING || job_is_step(job)))))
		job = job->hh.next;
	return job;
}

/* Returns false once all work has ended. */
static bool stop_all(struct sim *sim)
{
	const struct job *job = own_job(newest_machine(sim), true);
	if (work_undo(sim))
		return true;
	if (load.stream != 0)
		add(CANCEL, load.stream, "");
	else if (job != NULL)
		room_stop(job->id);
	return load.stream != 0 || own_job(newest_machine(sim), false) != NULL;
}

static void plan(struct sim *sim)
{
	if (load.phase == BEGINNING) {
		work_start_services(true);
		work_start_stream();
		work_start_array();
		load.phase = FAULTS;
	} else if (load.phase == FAULTS && !sim->calm) {
		work_disturb(sim);
	} else if (load.phase == FAULTS || load.phase == PAUSE) {
		load.phase = PAUSE;
		stop_all(sim);
	} else if (load.phase == SCENE && !scene_continue(sim)) {
		load.phase = AFTER_SCENE;
	} else if (load.phase == AFTER_SCENE && !stop_all(sim)) {
		load.phase = scene_begin_next(sim) ? SCENE : OVER;
	}
}

static void room_want(struct sim *sim, struct sim_client *client)
{
	if (load.is_busy || newest_machine(sim) == NULL || sim->now < load.next_at)
		return;
	if (next_order() == NULL)
		plan(sim);
	const struct order *order = next_order();
	if (order != NULL && order->action == WAIT) {
		load.next_at = sim->now + (msec)order->number;
		load.done++;
	} else if (order != NULL) {
		load.is_busy = true;
		sim_trace(sim, "the load of room sends request %d: %s%s", (int)order->action, order->name, order->text);
		request_add(client, REQUEST_NUMBERED, NULL);
	}
}

static bool room_done(struct sim *sim)
{
	if (load.phase == SCENE || load.phase == AFTER_SCENE)
		return sim->now >= load.round_until;
	return load.phase >= PAUSE && next_order() == NULL && !stop_all(sim);
}

/* The driver limits the time of a round, so the scenes take many. */
static bool room_next_round(struct sim *sim)
{
	if (load.phase == PAUSE && load.rounds++ >= OTHER_ROUNDS)
		load.phase = AFTER_SCENE;
	load.round_until = sim->now + ROOM_MINUTE;
	return load.phase != OVER;
}

static void room_fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__Start start = CLUSTERD__WIRE__START__INIT;
	static Clusterd__Wire__RolloutJob promote = CLUSTERD__WIRE__ROLLOUT_JOB__INIT;
	static Clusterd__Wire__Cancel cancel = CLUSTERD__WIRE__CANCEL__INIT;
	static Clusterd__Wire__StopJob stop = CLUSTERD__WIRE__STOP_JOB__INIT;
	static Clusterd__Wire__DrainNode drain = CLUSTERD__WIRE__DRAIN_NODE__INIT;
	static Clusterd__Wire__MoveVolumes move = CLUSTERD__WIRE__MOVE_VOLUMES__INIT;
	static Clusterd__Wire__SetSetting setting = CLUSTERD__WIRE__SET_SETTING__INIT;
	static char hold_jobs[] = "hold_jobs";
	struct order *order = &load.orders[load.done % ORDERS_MAX];
	(void)request;
	promote.job = cancel.instance = stop.job = order->number;
	start.process = drain.member = move.to = setting.value = order->name;
	if (order->action != SUBMIT)
		buffer_append_string(&sim->scratch, order->action == START ? "{}" : order->text);
	switch (order->action) {
	case START:
		message->body_case = BODY(START);
		message->start = &start;
		break;
	case SUBMIT:
		people_fill(sim, order->name, order->text, message);
		break;
	case QUOTA:
		quotas_fill(message);
		break;
	case HOLD_JOBS:
		setting.name = hold_jobs;
		message->body_case = BODY(SET_SETTING);
		message->set_setting = &setting;
		break;
	case PROMOTE:
		message->body_case = BODY(ROLLOUT_JOB);
		message->rollout_job = &promote;
		break;
	case CANCEL:
		message->body_case = BODY(CANCEL);
		message->cancel = &cancel;
		break;
	case STOP:
		message->body_case = BODY(STOP_JOB);
		message->stop_job = &stop;
		break;
	case DRAIN:
		drain.cancel = order->number != 0;
		drain.within_ms = drain.cancel ? 0 : DRAIN_MS;
		message->body_case = BODY(DRAIN_NODE);
		message->drain_node = &drain;
		break;
	case MOVE:
		move.step = (uint32_t)order->number;
		move.id = 1;
		message->body_case = BODY(MOVE_VOLUMES);
		message->move_volumes = &move;
		break;
	default:
		request_fill_registration(&sim->scratch, order->action == RUN, message);
	}
}

/* The subject of a request may have changed or gone since the client looked at it. */
static bool may_be_refused(const struct order *order, int code)
{
	if (order->action == RUN)
		return code == ERR_CONFLICT && strstr(order->text, "random") != NULL && load.phase != SCENE;
	return order->action >= DRAIN || (order->action >= PROMOTE && code == ERR_CONFLICT);
}

static void room_answer(struct sim *sim, const struct client_request *request, const Clusterd__Wire__Response *response,
                        struct slice payload)
{
	const struct order *order = &load.orders[load.done++ % ORDERS_MAX];
	(void)request;
	(void)payload;
	if (response->error != NULL && !may_be_refused(order, response->error->code))
		sim_fail(sim, "a request of the load of room is refused: %s", response->error->text);
	if (order->action == CANCEL)
		load.stream = 0;
	if (order->action == START && strcmp(order->name, "RoomStream") == 0)
		load.stream = response->started->instance;
	load.is_busy = false;
}

/* room_fill reads the load's state, which changes after the answer. */
static bool room_may_repeat(const struct client_request *request)
{
	(void)request;
	return false;
}

static void room_server_up(struct server *server)
{
	node_set_people(server->node, ANY_PERSON);
}

const struct sim_load load_of_room = {
	.name = "room",
	.summary = "services that crash, move and are updated on nodes that batch work fills",
	.owns = (const char *const[]){"room*", "Room*", PERSONAL_NAME_PREFIX "*", NULL},
	.since = FEATURE_STEP_RESOURCES,
	.nodes_min = 3,
	.has_reliable_programs = true,
	.begin = work_choose,
	.server_up = room_server_up,
	.want = room_want,
	.fill = room_fill,
	.answer = room_answer,
	.may_repeat = room_may_repeat,
	.next_round = room_next_round,
	.is_done = room_done,
};
