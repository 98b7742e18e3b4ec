/* The client of the load of steps, and the programs of its steps; see sim_steps.h.
 *
 * A program fails only where this file says so, and no process has a retry to spare. So a workflow fails if the cluster
 * counts anything else as a failure. */
#define SIM_STREAM LOAD_STEPS
#include "sim/sim_steps.h"

#include "base/json_reader.h"
#include "coordinator/state/jobs/jobs.h"
#include "sim/sim_audit.h"
#include "sim/sim_backlog.h"
#include "sim/sim_bugs.h"
#include "sim/sim_client.h"
#include "sim/sim_jobs.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define CONTROL(name) CLUSTERD__WIRE__CONTROL_ACTION__CONTROL_ACTION_##name
#define LOOK_MS 1000
#define HOLD_BEGUN_MS 36000
#define CROWDED_MS (HOLD_BEGUN_MS + 40000)
#define GROWN_MEMORY (UINT64_C(600) << 20)
#define STREAM_LEAD_MS 3000  /* until the small steps fill all nodes */
#define WHOLE_START_MS 45000 /* 30 s of being overtaken, and two small steps */

#define PROGRAM "exec = [\"" STEPS_TASK_KIND "\", x] "
const struct fan_process fan_processes[FAN_KINDS] = {
	[FAN_SMALL] = {"Small", PROGRAM "retries = 0 cpu = 1 memory = 100M timeout = 1m", .cpu = 1000,
                       .mebibytes = 100},
	[FAN_WHOLE] = {"Whole", PROGRAM "retries = 0 cpu = 4 memory = 900M", .cpu = 4000, .mebibytes = 900},
	[FAN_GROW] = {"Grow", PROGRAM "retries = 1 backoff = 50ms cpu = 0.5 memory = [300M, 600M]", .cpu = 500,
                      .mebibytes = 300},
	[FAN_GPU] = {"Gpu", PROGRAM "retries = 0 cpu = 0.25 gpus = 1 timeout = 15s", .cpu = 250, .gpus = 1},
	[FAN_FEW] = {"Few", PROGRAM "retries = 0 cpu = 1.5 concurrency = 3", .cpu = 1500, .concurrency = 3},
	[FAN_FLAKY] = {"Flaky", PROGRAM "retries = 1 backoff = 50ms cpu = 2", .cpu = 2000},
	[FAN_JOB] = {"Named", "retries = 0 job = named", .cpu = 1000},
	[FAN_RATED] = {"Rated", PROGRAM "retries = 0 rate = \"6/5s\"", .rate = 6},
	[FAN_CAPPED] = {"Capped", PROGRAM "retries = 0 concurrency = 2", .concurrency = 2},
};

/* Steps preempt one of these, and two preempt steps. */
static const char *const jobs[] = {
	"job equal { count = 4 cpu = 2 exec = [\"long\"] }",
	"job low { count = 4 cpu = 2 priority = 30 exec = [\"long\"] }",
	"job web { type = service count = 2 cpu = 0.5 priority = 70 exec = [\"serves\"] }",
	"job high { count = 3 cpu = 2 memory = 500M priority = 60 exec = [\"long\"] }",
};

struct fan fans[FANS_MAX];
uint32_t fan_count;

enum action {
	REGISTER,
	RUN_JOB,
	STOP_JOB,
	PAUSE_PROCESS,
	RESUME_PROCESS,
	START,
	CANCEL,
	PAUSE,
	RESUME,
	RETRY,
	ACTIONS
};

static struct {
	enum { UNREGISTERED, REGISTERING, REGISTERED } registration;
	enum fan_kind favourites[2]; /* so that instances meet in the same queues */
	uint32_t starts_left, job_count;
	enum { RUNS, CHANGES, IS_PAUSED } processes[FAN_KINDS];
	/* The nodes are kept full, and faults, pauses and drains begin only when a large step holds a node. */
	bool is_crowded;
	bool has_stream, is_closed;
	bool is_quiet; /* the first round is over */
	msec next_look;
	msec stream_since; /* 0: there is no stream */
	struct fan *whole;
	msec whole_since;
} load;

static bool keeps_nodes_full(const struct sim *sim)
{
	return load.is_crowded && !sim->calm && sim->now < CROWDED_MS;
}

/* --- the programs --- */

void steps_task_begins(struct server *server, struct sim_task *task)
{
	struct sim *sim = server->sim;
	uint64_t x = strtoull(task->output, NULL, 10) / 4, index = x % FAN_STRIDE;
	struct fan *fan = &fans[x / FAN_STRIDE];
	bool fails = fan->kind == FAN_GROW ? index % 2 == 1 && task->ran->memory < GROWN_MEMORY
	                                   : fan->kind == FAN_FLAKY && index == 0 && !fan->is_repaired;
	if (__builtin_popcount(task->ran->gpus) != (int)fan_processes[fan->kind].gpus)
		server_fail(server, "allocation %" PRIu64 " has the wrong number of GPUs", task->id);
	fan->failures[index] += fails;
	fan->started_at = sim->now;
	bool is_slow = load.stream_since != 0 || keeps_nodes_full(sim);
	task_ends_after(server, task, (is_slow ? 3000 : 100) + (msec)sim_below(sim, 3000), fails ? 3 : 0);
}

static void steps_compute(struct server *server, struct slice process, struct slice args, struct buffer *out)
{
	(void)server;
	(void)process;
	buffer_format(out, "%" PRIu64, 4 * (uint64_t)json_get_number(args, "x"));
}

/* --- what the client wants --- */

static void ask(struct sim_client *client, enum action action, uint32_t subject)
{
	static const char *const words[ACTIONS] = {"register",       "run job",   "stop job",   "pause process",
	                                           "resume process", "start fan", "cancel fan", "pause fan",
	                                           "resume fan",     "retry fan"};
	sim_trace(sim_running, "the client wants to %s %u", words[action], subject);
	request_add(client, REQUEST_NUMBERED, NULL)->number = subject * ACTIONS + action;
	if (action >= START)
		fans[subject].is_busy = true;
}

static struct fan *start(struct sim_client *client, enum fan_kind kind, int32_t priority, uint32_t width)
{
	assert(fan_count < FANS_MAX);
	fans[fan_count] = (struct fan){.kind = kind, .priority = priority, .width = width};
	ask(client, START, fan_count);
	return &fans[fan_count++];
}

static void start_some(struct sim *sim, struct sim_client *client)
{
	enum fan_kind kind = sim_chance(sim, 60) ? load.favourites[sim_below(sim, 2)]
	                                         : (enum fan_kind)sim_below(sim, FAN_KINDS);
	uint32_t width = 1 + (uint32_t)sim_below(sim, kind == FAN_WHOLE || kind == FAN_FLAKY ? 4 : 14);
	int32_t priority = (int32_t[]){0, 0, 0, 5, -5}[sim_below(sim, 5)];
	if (load.is_crowded && load.whole == NULL)
		load.whole = start(client, FAN_WHOLE, priority > 0 ? priority : 0, 3);
	else
		start(client, kind, priority, width);
	load.starts_left--;
}

static void control_fan(struct sim *sim, struct sim_client *client, uint32_t number)
{
	struct fan *fan = &fans[number];
	if (fan->is_busy || fan->has_ended)
		return;
	if (fan->wants_pause ? sim_chance(sim, 30) : load.starts_left > 0 && sim_chance(sim, 12)) {
		fan->wants_pause = !fan->wants_pause;
		ask(client, fan->wants_pause ? PAUSE : RESUME, number);
	} else if (load.starts_left > 0 && !fan->cancel_sent && sim_chance(sim, 5)) {
		fan->cancel_sent = true;
		ask(client, CANCEL, number);
	}
}

static void control_process(struct sim *sim, struct sim_client *client, enum fan_kind kind)
{
	bool pauses = load.processes[kind] == RUNS && load.starts_left > 0 && sim_chance(sim, 4);
	if (pauses || (load.processes[kind] == IS_PAUSED && sim_chance(sim, 30))) {
		load.processes[kind] = CHANGES;
		ask(client, pauses ? PAUSE_PROCESS : RESUME_PROCESS, kind);
	}
}

static void keep_nodes_full(struct sim_client *client)
{
	uint32_t waiting = 0;
	for (const struct fan *fan = fans; fan < fans + fan_count; fan++) {
		if (fan->kind == FAN_SMALL && fan->priority == 0 && !fan->cancel_sent && !fan->wants_pause)
			waiting += fan->width - (uint32_t)__builtin_popcount(fan->dispatched);
	}
	if (waiting < FAN_WIDTH_MAX / 4)
		start(client, FAN_SMALL, 0, FAN_WIDTH_MAX);
}

static void feed_stream(struct sim *sim, struct sim_client *client)
{
	if (load.whole != NULL && load.whole->started_at != 0) {
		load.stream_since = 0;
	} else if (load.whole != NULL && sim->now - load.whole_since > WHOLE_START_MS) {
		sim_fail(sim, "a step that needs a whole node starves amid small ones");
	} else if (load.whole == NULL && sim->now - load.stream_since > STREAM_LEAD_MS) {
		load.whole = start(client, FAN_WHOLE, 0, 1);
		load.whole_since = sim->now;
	} else {
		keep_nodes_full(client);
	}
}

static void check_result(struct sim *sim, const struct fan *fan, struct slice result)
{
	struct buffer expected = BUFFER_EMPTY;
	for (uint32_t i = 0; i < fan->width; i++)
		buffer_format(&expected, "%c%u", i == 0 ? '[' : ',', 4 * ((uint32_t)(fan - fans) * FAN_STRIDE + i));
	buffer_append_char(&expected, ']');
	if (fan->is_cancelled || !slice_equal(result, buffer_slice(&expected)))
		sim_fail(sim, "workflow %" PRIu64 " has the wrong result %.*s", fan->instance, SLICE_ARGS(result));
	buffer_finish(&expected);
}

static void take_end(struct sim *sim, struct sim_client *client, struct fan *fan, struct slice state, struct slice text)
{
	if (slice_is(state, "failed") && fan->kind == FAN_FLAKY && !fan->is_repaired && fan->failures[0] >= 2) {
		fan->is_repaired = true;
		fan->is_paused = fan->wants_pause = false; /* A pause ends with its instance. */
		ask(client, RETRY, (uint32_t)(fan - fans));
		return;
	}
	if (slice_is(state, "completed"))
		check_result(sim, fan, text);
	else if (!slice_is(state, "cancelled") || !fan->cancel_sent)
		sim_fail(sim, "workflow %" PRIu64 " (%s) is %.*s without a reason: %.*s", fan->instance,
		         fan_processes[fan->kind].name, SLICE_ARGS(state), SLICE_ARGS(text));
	fan->has_ended = true;
	sim->next_x++;
}

static void look(struct sim *sim, struct sim_client *client)
{
	sqlite3 *database = reference_now(sim);
	sqlite3_stmt *row = audit_prepare(sim, database,
	                                  "SELECT state, coalesce(result, error) FROM pi_instance"
	                                  " WHERE id = ?1 AND finished_ms IS NOT NULL");
	for (struct fan *fan = fans; fan < fans + fan_count; fan++) {
		sqlite3_bind_int64(row, 1, (sqlite3_int64)fan->instance);
		if (!fan->is_busy && !fan->has_ended && audit_row(sim, database, row))
			take_end(sim, client, fan, audit_text(row, 0), audit_text(row, 1));
		sqlite3_reset(row);
	}
	sqlite3_finalize(row);
	if (sim_chance(sim, 5)) {
		step_checks_audit(sim, database);
		jobs_audit_always(sim, database);
		backlog_audit(sim, database);
	}
	if (load.is_quiet)
		step_checks_progress(sim);
	load.next_look = sim->now + LOOK_MS;
}

static const struct fan *unfinished_fan(void)
{
	for (const struct fan *fan = fans; fan < fans + fan_count; fan++) {
		if (!fan->has_ended)
			return fan;
	}
	return NULL;
}

static void prepare(struct sim *sim, struct sim_client *client)
{
	load.registration = REGISTERING;
	ask(client, REGISTER, 0);
	if (sim_chance(sim, 50))
		clients_settle(sim, "hold_jobs", "true");
}

static void steps_want(struct sim *sim, struct sim_client *client)
{
	if (load.registration == UNREGISTERED)
		prepare(sim, client);
	bool awaits_hold = load.is_crowded && sim->now < HOLD_BEGUN_MS && !sim->calm;
	if (load.registration != REGISTERED || load.is_closed)
		return;
	if (sim->closing) {
		const struct job *service = machine_job_named(newest_machine(sim), SLICE("web"));
		if (service != NULL)
			ask(client, STOP_JOB, (uint32_t)service->id);
		load.is_closed = true;
		return;
	}
	if (sim->now >= load.next_look && unfinished_fan() != NULL)
		look(sim, client);
	if (load.stream_since != 0) {
		feed_stream(sim, client);
		return;
	}
	if (keeps_nodes_full(sim))
		keep_nodes_full(client);
	if (load.starts_left > 0 && sim_chance(sim, sim->calm ? 20 : awaits_hold && load.whole != NULL ? 1 : 5))
		start_some(sim, client);
	if (load.starts_left > 0 && load.job_count < sizeof jobs / sizeof jobs[0] && sim_chance(sim, 1))
		ask(client, RUN_JOB, load.job_count++);
	if (awaits_hold)
		return;
	if (fan_count > 0)
		control_fan(sim, client, (uint32_t)sim_below(sim, fan_count));
	control_process(sim, client, (enum fan_kind)sim_below(sim, FAN_KINDS));
}

static void steps_begin(struct sim *sim)
{
	load.starts_left = 16;
	load.is_crowded = sim_chance(sim, 25);
	load.has_stream = sim_chance(sim, 25); /* It takes as long as all the rest. */
	for (size_t i = 0; i < 2; i++)
		load.favourites[i] = (enum fan_kind)sim_below(sim, FAN_KINDS);
	if (load.is_crowded) {
		load.favourites[0] = FAN_WHOLE;
		sim->undisturbed_until = HOLD_BEGUN_MS;
		sim->options.duration_ms += HOLD_BEGUN_MS;
	}
	sim_trace(sim, "most steps are %s or %s", fan_processes[load.favourites[0]].name,
	          fan_processes[load.favourites[1]].name);
}

static bool steps_next_round(struct sim *sim)
{
	if (!load.is_quiet) {
		load.is_quiet = true;
		load.starts_left = 8;
		return true;
	}
	if (!load.has_stream)
		return false;
	load.has_stream = false;
	load.stream_since = sim->now;
	load.whole = NULL;
	return true;
}

static const struct job *unsettled_job(const struct sim *sim)
{
	const struct machine *machine = newest_machine(sim);
	for (const struct job *job = machine != NULL ? machine_jobs(machine) : NULL; job != NULL; job = job->hh.next) {
		bool serves = job_kind(job) == JOB_SERVICE && job->live == job->count && !sim->closing;
		if (!serves && load_owning(job->definition->name) == &load_of_steps)
			return job;
	}
	return NULL;
}

static bool steps_done(struct sim *sim)
{
	for (size_t kind = 0; kind < FAN_KINDS; kind++) {
		if (load.processes[kind] != RUNS)
			return false;
	}
	return load.starts_left == 0 && load.stream_since == 0 && unfinished_fan() == NULL &&
	       unsettled_job(sim) == NULL;
}

static void steps_explain(struct sim *sim)
{
	const struct fan *fan = unfinished_fan();
	if (fan != NULL)
		sim_fail(sim, "workflow %" PRIu64 " (%s) does not finish", fan->instance,
		         fan_processes[fan->kind].name);
	if (unsettled_job(sim) != NULL)
		sim_fail(sim, "job %" PRIu64 " does not come to rest", unsettled_job(sim)->id);
}

/* --- requests --- */

static void write_definitions(struct buffer *out)
{
	for (const struct fan_process *process = fan_processes; process < fan_processes + FAN_KINDS; process++)
		buffer_format(out,
		              "process %s(x: Number) -> Number { %s }\n"
		              "workflow Fan%s(x: Number, n: Number) -> [Number] { each i in range(n) { %s(x + i) } }\n",
		              process->name, process->settings, process->name, process->name);
	buffer_append_string(out, "job named { parameters = {x: Number} " PROGRAM "cpu = 1 retries = 0 }\n");
}

static void fill_start(struct sim *sim, uint32_t number, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__Start body = CLUSTERD__WIRE__START__INIT;
	static char workflow[16];
	snprintf(workflow, sizeof workflow, "Fan%s", fan_processes[fans[number].kind].name);
	body.process = workflow;
	body.priority = fans[number].priority;
	message->body_case = BODY(START);
	message->start = &body;
	buffer_format(&sim->scratch, "{\"x\":%u,\"n\":%u}", number * FAN_STRIDE, fans[number].width);
}

static void fill_control(enum action action, uint64_t instance, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__Cancel cancel = CLUSTERD__WIRE__CANCEL__INIT;
	static Clusterd__Wire__Retry retry = CLUSTERD__WIRE__RETRY__INIT;
	static Clusterd__Wire__Control control = CLUSTERD__WIRE__CONTROL__INIT;
	cancel.instance = retry.instance = control.instance = instance;
	control.action = action == PAUSE ? CONTROL(PAUSE) : CONTROL(RESUME);
	message->body_case = action == CANCEL ? BODY(CANCEL) : action == RETRY ? BODY(RETRY) : BODY(CONTROL);
	if (action == CANCEL)
		message->cancel = &cancel;
	else if (action == RETRY)
		message->retry = &retry;
	else
		message->control = &control;
}

static void steps_fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__StopJob stop = CLUSTERD__WIRE__STOP_JOB__INIT;
	static Clusterd__Wire__PauseProcess pause = CLUSTERD__WIRE__PAUSE_PROCESS__INIT;
	uint32_t subject = request->number / ACTIONS;
	enum action action = request->number % ACTIONS;
	if (action == REGISTER) {
		write_definitions(&sim->scratch);
		request_fill_registration(&sim->scratch, false, message);
	} else if (action == RUN_JOB) {
		buffer_append_string(&sim->scratch, jobs[subject]);
		request_fill_registration(&sim->scratch, true, message);
	} else if (action == STOP_JOB) {
		stop.job = subject;
		message->body_case = BODY(STOP_JOB);
		message->stop_job = &stop;
	} else if (action == START) {
		fill_start(sim, subject, message);
	} else if (action > START) {
		fill_control(action, fans[subject].instance, message);
	} else {
		pause.name = (char *)(uintptr_t)fan_processes[subject].name;
		pause.paused = action == PAUSE_PROCESS;
		message->body_case = BODY(PAUSE_PROCESS);
		message->pause_process = &pause;
	}
}

static void steps_answer(struct sim *sim, const struct client_request *request,
                         const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	uint32_t subject = request->number / ACTIONS;
	enum action action = request->number % ACTIONS;
	bool may_have_ended = action == CANCEL || action == PAUSE || action == RESUME ||
	                      (action == RETRY && fans[subject].cancel_sent);
	if (response->error != NULL && !(may_have_ended && response->error->code == ERR_CONFLICT))
		sim_fail(sim, "a request about steps is refused: %s", response->error->text);
	if (action == REGISTER)
		load.registration = REGISTERED;
	else if (action == PAUSE_PROCESS || action == RESUME_PROCESS)
		load.processes[subject] = action == PAUSE_PROCESS ? IS_PAUSED : RUNS;
	else if (action >= START)
		fans[subject].is_busy = false;
	if (action == START && response->started->instance != fans[subject].instance)
		sim_fail(sim, "the start of workflow %" PRIu64 " is not in the log", response->started->instance);
}

const struct sim_load load_of_steps = {
	.name = "steps",
	.summary = "steps with resources, priorities and limits",
	.owns = (const char *const[]){"Fan*", "Small", "Whole", "Grow", "Gpu", "Few", "Flaky", "Named", "Rated",
                                      "Capped", "named", "equal", "low", "web", "high", NULL},
	.since = FEATURE_STEP_RESOURCES,
	.nodes_min = 3,
	.has_reliable_programs = true,
	.begin = steps_begin,
	.want = steps_want,
	.fill = steps_fill,
	.answer = steps_answer,
	.compute = steps_compute,
	.explain = steps_explain,
	.next_round = steps_next_round,
	.is_done = steps_done,
	.audit = step_checks_audit,
};
