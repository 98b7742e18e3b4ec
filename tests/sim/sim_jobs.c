#define SIM_STREAM LOAD_JOBS
#include "sim/sim_client.h"
#include "sim/sim_jobs.h"

#include "base/memory.h"
#include "coordinator/state/jobs/jobs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Clients that want jobs: which, and what they are told. */

#define FORGET_VOLUME ROLLOUT_ACTION_END /* as the number of a REQUEST_JOB_ROLLOUT */

static uint32_t start_percent; /* of a client's turns */

/* --- what is wanted ------------------------------------------------------------------------------------------------ */

static const char *some_needs(struct sim *sim)
{
	static const char *const needs[] = {
		"",
		"cpu = 2",
		"cpu = 0.2",
		"cpu = 1 memory = \"100MiB\"",
		"memory = \"300MiB\" placement = spread",
		"ports = [\"http\"]",
		"ports = [\"http\", \"admin\"] cpu = 0.1 priority = 60",
		"ports = {http: 8080}",
		"placement = random priority = 70",
		"priority = 30 cpu = 0.5",
		"on = [\"sim=1\"]",
		"on = [\"!sim\"]",
	};
	return needs[sim_below(sim, sizeof needs / sizeof needs[0])];
}

/* All services together always have room. */
static const char *const small[] = {"", "cpu = 0.1", "memory = \"10MiB\" cpu = 0.05", "ports = [\"http\"]"};

/* As many tasks as there are different nodes for them, or a few: one that has never been heard of is none. */
static uint32_t one_on_each(const struct sim *sim)
{
	const struct machine *machine = newest_machine(sim);
	uint32_t known = machine != NULL ? HASH_COUNT(machine_nodes(machine)) : 0;
	return known > 2 ? 3 : 1;
}

static bool shape_is_group(enum job_shape shape)
{
	return (shape >= SHAPE_GROUP && shape <= SHAPE_MUTE) || shape == SHAPE_JOINT;
}

/* So many services need nothing: all of them are to have room. */
static const char *some_small(struct sim *sim)
{
	if (sim_has_load(sim, LOAD_STEPS) && !sim->restless) /* Some steps need a whole node, which no service would leave. */
		return sim_chance(sim, 75) ? "" : "ports = [\"http\"]";
	return small[sim->restless ? 0 : sim_below(sim, sizeof small / sizeof small[0])];
}

static bool has_version_3(const struct sim *sim)
{
	const struct machine *machine = newest_machine(sim);
	return machine != NULL && machine_version(machine) >= 3;
}

static bool has_policy(const struct job_run *run, const char *word)
{
	return strstr(run->policy, word) != NULL;
}

static bool starts_workflow(const struct job_run *run)
{
	return strcmp(run->kind, "flow") == 0;
}

static void choose_policy(struct sim *sim, struct job_run *run)
{
	static const char *const policies[] = {
		"update = {min_healthy: 2s, deadline: 40s}",
		"update = {min_healthy: 1s, max_parallel: 2} lost_after = 3s",
		"update = {min_healthy: 2s, deadline: 40s, auto_revert: true}",
		"update = {min_healthy: 1s, canary: 1} lost_after = 0s",
		"update = {min_healthy: 1s} fence = true lost_after = 4s",
		"update = {min_healthy: 1s} fence = true lost_after = 15s",
	};
	run->policy = "";
	if (!has_version_3(sim))
		return;
	if (run->shape == SHAPE_SERVICE && sim_chance(sim, 90))
		run->policy = policies[sim_below(sim, sizeof policies / sizeof policies[0])];
	else if (run->shape == SHAPE_SYSTEM || run->shape == SHAPE_JOINT)
		run->policy = policies[sim_below(sim, 3)];
	else if (run->shape == SHAPE_BATCH && sim_chance(sim, 30))
		run->policy = sim_chance(sim, 50) ? "lost_after = 2s" : "fence = true lost_after = 5s";
	if (run->shape == SHAPE_SERVICE && machine_version(newest_machine(sim)) >= FEATURE_VOLUMES && sim_chance(sim, 30))
		run->policy = "update = {min_healthy: 1s, max_parallel: 2} lost_after = 3s volumes = {data: \"data\"}";
	if (has_policy(run, "volumes") && machine_version(newest_machine(sim)) >= FEATURE_CONTAINERS && sim_chance(sim, 50))
		run->policy = "update = {min_healthy: 1s, max_parallel: 2} lost_after = 3s "
			      "mounts = {\"/volumes\": {volume: \"data\", shared: true}}";
	if (run->shape == SHAPE_PERIODIC && sim_chance(sim, 50)) {
		run->kind = "flow";
		run->changes = 0;
	}
}

static void choose(struct sim *sim, struct job_run *run)
{
	static const enum job_shape shapes[] = {
		SHAPE_BATCH, SHAPE_BATCH,   SHAPE_DISPATCHED, SHAPE_DISPATCHED, SHAPE_DISPATCHED, SHAPE_BRITTLE,
		SHAPE_GROUP, SHAPE_FRAGILE, SHAPE_MUTE,       SHAPE_SERVICE,    SHAPE_SERVICE,    SHAPE_JOINT,
		SHAPE_JOINT, SHAPE_SYSTEM,  SHAPE_PERIODIC};
	run->shape = shapes[sim_below(sim, sizeof shapes / sizeof shapes[0])];
	if (sim->restless && sim_chance(sim, 70))
		run->shape = SHAPE_SERVICE;
	if (sim->sessions_short && run->shape < SHAPE_FIRST_THAT_STAYS)
		run->shape = SHAPE_DISPATCHED; /* begun twice it is one job nevertheless */
	run->needs = some_needs(sim);
	run->count = 1 + (uint32_t)sim_below(sim, (uint64_t[]){1, 5, 5, 50}[sim_below(sim, 4)]);
	run->kind = sim_chance(sim, 75) ? "quick" : "long";
	run->stop_wanted = sim_chance(sim, 20);
	if (run->shape == SHAPE_BRITTLE)
		run->kind = "fails";
	if (run->shape >= SHAPE_FIRST_THAT_STAYS) {
		run->kind = sim_chance(sim, 80) ? "serves" : "deaf";
		run->changes = (uint32_t)sim_below(sim, sim->restless ? 25 : 4);
	}
	if (run->shape >= SHAPE_FIRST_THAT_STAYS || shape_is_group(run->shape)) {
		run->count = 1 + (uint32_t)sim_below(sim, 3);
		run->needs = some_small(sim);
	}
	if (shape_is_group(run->shape))
		run->kind = run->shape == SHAPE_MUTE ? "mute" : run->shape == SHAPE_JOINT ? "stays" : "joins";
	if (run->shape == SHAPE_PERIODIC) {
		run->kind = sim_chance(sim, 50) ? "quick" : "slow";
		run->overlap = (const char *[]){"skip", "allow", "replace"}[sim_below(sim, 3)];
	}
	if (strstr(run->needs, "random") != NULL && run->count > 1)
		run->count = one_on_each(sim);
	if (strstr(run->needs, "!sim") != NULL) { /* all nodes have the tag */
		run->kind = "never";
		run->stop_wanted = false; /* it waits until faults stop */
	}
	if (strstr(run->needs, "8080") != NULL && run->count > 5)
		run->count = 5;
	choose_policy(sim, run);
}

static void text_of(const struct job_run *run, struct buffer *out)
{
	static const char *const types[SHAPE_COUNT] = {"batch", "batch",   "batch",   "batch",  "batch",
	                                               "batch", "service", "service", "system", "periodic"};
	bool ends = run->shape < SHAPE_FIRST_THAT_STAYS || run->shape == SHAPE_PERIODIC;
	if (starts_workflow(run)) {
		buffer_format(out, "workflow Tick(job_name: Text, scheduled: Text) -> Text * Text {"
		                   " (job_name, scheduled after sleep(3s)) }\n"
		                   "job %s { type = periodic schedule = \"* * * * *\" overlap = %s workflow = Tick"
		                   " args = {job_name: \"%s\"} }\n", run->name, run->overlap, run->name);
		return;
	}
	buffer_format(out, "job %s { type = %s exec = [\"%s\", \"%u\"] %s %s stop_grace = 2s backoff = 50ms backoff_max = 400ms",
	              run->name, types[run->shape], run->broken ? "breaks" : run->kind, run->edition, run->needs, run->policy);
	if (run->shape != SHAPE_SYSTEM)
		buffer_format(out, " count = %u", run->written);
	if (run->shape == SHAPE_DISPATCHED)
		buffer_format(out, " parameters = {x: Number}");
	if (ends)
		buffer_format(out, " retries = %u", run->shape == SHAPE_BRITTLE ? 1 : 500);
	if (shape_is_group(run->shape))
		buffer_format(out, " group = %s register_timeout = %s", run->shape == SHAPE_FRAGILE ? "stop" : "restart",
		              run->shape == SHAPE_MUTE ? "4s" : "1h");
	if (run->shape == SHAPE_PERIODIC)
		buffer_format(out, " schedule = \"* * * * *\" overlap = %s", run->overlap);
	buffer_format(out, " }\n");
}

/* --- requests ------------------------------------------------------------------------------------------------------ */

static void add_request(struct sim_client *client, enum request_kind kind, struct job_run *run, uint32_t number)
{
	struct client_request *request = request_add(client, kind, NULL);
	request->job = run;
	request->number = number;
	if (run != NULL)
		run->busy = true;
}

static void want_job(struct sim *sim, struct sim_client *client)
{
	struct job_run *run = mem_zero(sizeof *run);
	uint64_t number = sim->next_x++;
	choose(sim, run);
	run->written = run->count;
	run->client = client->number;
	const char *prefix = shape_is_group(run->shape) ? "group" : run->overlap != NULL ? run->overlap : "j";
	snprintf(run->name, sizeof run->name, "%s%" PRIu64, has_policy(run, "fence") ? "fence" : prefix, number);
	if (run->shape == SHAPE_DISPATCHED)
		snprintf(run->key, sizeof run->key, "job-%" PRIu64, number);
	run->next = sim->jobs;
	sim->jobs = run;
	client->jobs_wanted--;
	add_request(client, run->shape == SHAPE_DISPATCHED ? REQUEST_JOB_REGISTER : REQUEST_JOB_RUN, run, run->count);
}

/* What began as a service: its name says so to those who look at groups. */
static void become_another(struct job_run *run)
{
	run->shape = run->shape == SHAPE_SERVICE ? SHAPE_JOINT : SHAPE_SERVICE;
	run->kind = run->shape == SHAPE_SERVICE ? "serves" : "stays";
}

static bool want_change(struct sim *sim, struct sim_client *client, struct job_run *run)
{
	if (run->changes == 0 || run->stop_sent || run->id == 0 || sim->calm || !sim_chance(sim, sim->restless ? 50 : 10))
		return false;
	run->changes--;
	bool was_group = run->shape == SHAPE_JOINT;
	const struct machine *machine = newest_machine(sim);
	bool groups_scale = machine != NULL && machine_version(machine) >= FEATURE_SCALED_GROUPS;
	if ((run->shape == SHAPE_SERVICE || (was_group && groups_scale)) && sim_chance(sim, 50)) {
		add_request(client, REQUEST_JOB_SCALE, run, (uint32_t)sim_below(sim, 5));
		return true;
	}
	bool reverts = has_policy(run, "auto_revert"); /* which would also undo another shape or count */
	bool same_tasks = run->shape == SHAPE_SERVICE && sim_chance(sim, 15);
	run->edition += !same_tasks;
	if ((run->shape == SHAPE_SERVICE || run->shape == SHAPE_JOINT) && run->name[0] == 'j' && !reverts &&
	    !has_policy(run, "canary") && !has_policy(run, "volumes") && sim_chance(sim, sim->restless ? 60 : 30))
		become_another(run);
	run->broken = (run->shape == SHAPE_SERVICE || run->shape == SHAPE_SYSTEM) && sim_chance(sim, 20);
	if (run->shape != SHAPE_PERIODIC && sim_chance(sim, 30))
		run->needs = some_small(sim);
	/* Another number in the text counts unless the job was scaled. */
	bool scaled = run->count != run->written;
	if ((run->shape == SHAPE_SERVICE || run->shape == SHAPE_JOINT) && !reverts && sim_chance(sim, 50))
		run->written = 1 + (uint32_t)sim_below(sim, 3);
	add_request(client, REQUEST_JOB_RUN, run, scaled && (run->shape == SHAPE_SERVICE || was_group) ? run->count : run->written);
	return true;
}

/* As an operator would: promotes canaries, and tries a failed rollout again. */
static bool want_rollout(struct sim *sim, struct sim_client *client, struct job_run *run)
{
	const struct machine *machine = newest_machine(sim);
	const struct job *job = machine != NULL && run->id != 0 && !run->stop_sent ? machine_job(machine, run->id) : NULL;
	enum rollout_state state = job != NULL ? job->rollout.state : ROLLOUT_NONE;
	if ((state != ROLLOUT_PAUSED && state != ROLLOUT_FAILED) || !sim_chance(sim, sim->calm ? 50 : 2))
		return false;
	add_request(client, REQUEST_JOB_ROLLOUT, run, state == ROLLOUT_PAUSED ? ROLLOUT_PROMOTE : ROLLOUT_RESTART);
	return true;
}

/* As an operator would: gives up the volume of a task that waits for a node which is gone or gets no tasks. */
static bool want_forget(struct sim *sim, struct sim_client *client, struct job_run *run)
{
	const struct machine *machine = newest_machine(sim);
	const struct job *job = machine != NULL && run->id != 0 && !run->stop_sent ? machine_job(machine, run->id) : NULL;
	if (job == NULL || !has_policy(run, "volumes") || job->live >= job->count || !sim_chance(sim, sim->calm ? 50 : 2))
		return false;
	run->forgets = (uint32_t)sim_below(sim, job->count);
	add_request(client, REQUEST_JOB_ROLLOUT, run, FORGET_VOLUME);
	return true;
}

static bool want_about(struct sim *sim, struct sim_client *client, struct job_run *run)
{
	if (run->busy)
		return false;
	if (run->registered && run->id == 0) {
		add_request(client, REQUEST_JOB_DISPATCH, run, 0);
		return true;
	}
	if (run->id != 0 && run->stop_wanted && !run->stop_sent && (sim->calm || sim_chance(sim, 10))) {
		run->stop_sent = true;
		add_request(client, REQUEST_JOB_STOP, run, 0);
		return true;
	}
	if (run->shape == SHAPE_DISPATCHED && run->id != 0 && !sim->expired && !sim->calm && sim_chance(sim, 2)) {
		add_request(client, REQUEST_JOB_DISPATCH, run, 0); /* the same key once more */
		return true;
	}
	return want_rollout(sim, client, run) || want_forget(sim, client, run) || want_change(sim, client, run);
}

static void jobs_want(struct sim *sim, struct sim_client *client)
{
	if (!sim_chance(sim, 40))
		return;
	for (struct job_run *run = sim->jobs; run != NULL; run = run->next) {
		if ((sim->closing && run->shape >= SHAPE_FIRST_THAT_STAYS) || (sim->calm && strcmp(run->kind, "never") == 0))
			run->stop_wanted = true;
		if (run->client == client->number && want_about(sim, client, run))
			return;
	}
	if (client->jobs_wanted == 0 || sim->expired || !sim_chance(sim, sim->calm ? 50 : start_percent))
		return;
	want_job(sim, client);
}

static void jobs_begin(struct sim *sim)
{
	sim->restless = sim_chance(sim, 10) || sim->options.restless;
	start_percent = (uint32_t[]){5, 10, 20, 60}[sim_below(sim, 4)];
	FOR_CLIENTS_OF(&load_of_jobs, client, sim)
		client->jobs_wanted = JOBS_PER_CLIENT;
}

static bool jobs_is_done(struct sim *sim)
{
	FOR_CLIENTS_OF(&load_of_jobs, client, sim) {
		if (client->jobs_wanted > 0)
			return false;
	}
	for (const struct job_run *run = sim->jobs; run != NULL; run = run->next) {
		if (run->busy || run->id == 0 || run->stop_wanted != run->stopped)
			return false;
	}
	return jobs_done(sim);
}

/* --- asking -------------------------------------------------------------------------------------------------------- */

static union {
	Clusterd__Wire__Register registering;
	Clusterd__Wire__DispatchJob dispatch;
	Clusterd__Wire__StopJob stop;
	Clusterd__Wire__ScaleJob scale;
	Clusterd__Wire__RolloutJob rollout;
	Clusterd__Wire__ChangeVolume volume;
} body;
static Clusterd__Wire__SourceFile file;
static Clusterd__Wire__SourceFile *files[1];
static char path[24];

static void fill_text(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	clusterd__wire__register__init(message->register_ = &body.registering);
	clusterd__wire__source_file__init(files[0] = &file);
	message->body_case = CLUSTERD__WIRE__REQUEST__BODY_REGISTER;
	message->register_->files = files;
	message->register_->n_files = 1;
	message->register_->run_jobs = request->kind == REQUEST_JOB_RUN;
	text_of(request->job, &sim->scratch);
	snprintf(path, sizeof path, "%s.flow", request->job->name);
	file.path = path;
	file.text.data = (uint8_t *)sim->scratch.data;
	file.text.len = sim->scratch.size;
}

static void jobs_fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	switch (request->kind) {
	case REQUEST_JOB_DISPATCH:
		clusterd__wire__dispatch_job__init(message->dispatch_job = &body.dispatch);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_DISPATCH_JOB;
		body.dispatch.name = request->job->name;
		body.dispatch.key = request->job->key;
		buffer_append_string(&sim->scratch, "{\"x\":1}");
		break;
	case REQUEST_JOB_STOP:
		clusterd__wire__stop_job__init(message->stop_job = &body.stop);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_STOP_JOB;
		body.stop.job = request->job->id;
		break;
	case REQUEST_JOB_SCALE:
		clusterd__wire__scale_job__init(message->scale_job = &body.scale);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_SCALE_JOB;
		body.scale.job = request->job->id;
		body.scale.count = request->number;
		break;
	case REQUEST_JOB_ROLLOUT:
		if (request->number == FORGET_VOLUME) {
			static char name[] = "data";
			clusterd__wire__change_volume__init(message->change_volume = &body.volume);
			message->body_case = CLUSTERD__WIRE__REQUEST__BODY_CHANGE_VOLUME;
			body.volume.job = request->job->name;
			body.volume.name = name;
			body.volume.task = request->job->forgets;
			if (has_policy(request->job, "shared")) {
				body.volume.job = (char *)(uintptr_t)SHARED_VOLUME_JOB;
				body.volume.task = 0;
			}
			break;
		}
		clusterd__wire__rollout_job__init(message->rollout_job = &body.rollout);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_ROLLOUT_JOB;
		body.rollout.job = request->job->id;
		body.rollout.action = request->number;
		break;
	default:
		fill_text(sim, request, message);
		break;
	}
}

/* --- answers ------------------------------------------------------------------------------------------------------- */

static void note_id(struct sim *sim, struct job_run *run, uint64_t id)
{
	if (run->id != 0 && run->id != id)
		sim_fail(sim, "job %s was acknowledged as %" PRIu64 ", and then as %" PRIu64, run->name, run->id, id);
	if (run->id == 0)
		sim_trace(sim, "job %s has the id %" PRIu64, run->name, id);
	run->id = id;
}

static void take_run(struct sim *sim, struct job_run *run, struct slice payload)
{
	struct buffer text = BUFFER_EMPTY;
	buffer_append_slice(&text, payload);
	const char *id = strstr(buffer_string(&text), "\"id\":");
	if (id == NULL)
		sim_fail(sim, "job %s was run, and no id is told: %s", run->name, buffer_string(&text));
	note_id(sim, run, strtoull(id + strlen("\"id\":"), NULL, 10));
	buffer_finish(&text);
}

/* It is to have as many nodes as tasks, and one of those that were there is gone: it is asked for again, until another one has come. */
bool jobs_lacks_nodes(const struct sim *sim, const struct client_request *request, int code)
{
	return request->job != NULL && request->kind != REQUEST_JOB_ROLLOUT && code == ERR_CONFLICT &&
	       sim->counts[COUNT_LEFT] + sim->counts[COUNT_LOST_MACHINES] > 0;
}

static void jobs_answer(struct sim *sim, const struct client_request *request, const Clusterd__Wire__Response *response,
                 struct slice payload)
{
	struct job_run *run = request->job;
	int code = response->error != NULL ? response->error->code : 0;
	run->busy = false;
	if (request->kind == REQUEST_JOB_ROLLOUT && (code == 0 || code == ERR_CONFLICT))
		return; /* the rollout may have changed meanwhile */
	if (request->kind == REQUEST_JOB_ROLLOUT && request->number == FORGET_VOLUME && code == ERR_NOT_FOUND)
		return;
	if (code != 0)
		sim_fail(sim, "request %d about job %s (%" PRIu64 ") is refused: %s", (int)request->kind, run->name, run->id,
		         response->error->text);
	switch (request->kind) {
	case REQUEST_JOB_REGISTER:
		run->registered = true;
		break;
	case REQUEST_JOB_RUN:
		take_run(sim, run, payload);
		run->count = request->number;
		break;
	case REQUEST_JOB_DISPATCH:
		note_id(sim, run, response->started->instance);
		break;
	case REQUEST_JOB_STOP:
		run->stopped = true;
		break;
	default:
		run->count = request->number;
		break;
	}
}

static void jobs_finish(struct sim *sim)
{
	while (sim->jobs != NULL) {
		struct job_run *run = sim->jobs;
		sim->jobs = run->next;
		mem_free(run);
	}
}

const struct sim_load load_of_jobs = {
	.name = "jobs",
	.summary = "jobs of every type, with groups, volumes, rollouts and schedules",
	.owns = (const char *const[]){"j[0-9]*", "group*", "fence*", "skip*", "allow*", "replace*", "Tick", NULL},
	.survives_lost_sessions = true,
	.has_several_clients = true,
	.begin = jobs_begin,
	.finish = jobs_finish,
	.want = jobs_want,
	.fill = jobs_fill,
	.answer = jobs_answer,
	.is_done = jobs_is_done,
	.explain = jobs_explain,
	.check_end = jobs_audit,
	.check_closed = jobs_audit,
};
