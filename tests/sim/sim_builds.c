/* Deploys, checks and reverts the builds of a worker job while its instances wait for a signal. Some builds cannot replay
 * the instances of others, and some cannot start.
 *
 * For half of the seeds, the job moves its instances automatically. At its end it
 * waits for every instance, so one that is left without a build makes the run time out. It then waits until no build has
 * a task and only those that a revert can reach are left, and stops the job. */
#define SIM_STREAM LOAD_BUILDS
#include "sim/sim_builds.h"

#include "base/json.h"
#include "coordinator/state/jobs/job_builds.h"
#include "coordinator/verdict.h"
#include "sim/sim_audit.h"
#include "sim/sim_bugs.h"
#include "sim/sim_code.h"

#include <inttypes.h>
#include <stdio.h>

#define INSTANCES 24
#define DIALECTS 3
#define LATE_EDITIONS (BUILDS_KEPT + 5)
#define BROKEN DIALECTS /* in place of a dialect */
#define PAUSE_MS 20000  /* the longest one between two actions; it lets builds fall asleep */

enum action {
	ACTION_DEPLOY,
	ACTION_CHECK,
	ACTION_REVERT,
	ACTION_START,
	ACTION_SIGNAL,
	ACTION_MOVE,
	ACTION_AWAIT,
	ACTION_STOP,
	ACTION_COUNT
};

static struct {
	bool asking, done;
	bool automatic;
	bool is_asked_to_move[INSTANCES];
	enum action action;
	uint64_t job;
	uint32_t editions, dialect, late_editions;
	uint32_t started, signalled, ended;
	bool is_signalled[INSTANCES];
	uint64_t instances[INSTANCES];
	msec next_at;
} load;

/* --- the client --- */

static bool ask(struct sim_client *client, enum action action, uint64_t target)
{
	struct client_request *request = request_add(client, REQUEST_NUMBERED, NULL);
	request->number = (uint32_t)target * ACTION_COUNT + action;
	request->wait = action == ACTION_AWAIT;
	load.action = action;
	load.asking = true;
	return true;
}

static bool ask_for_build(struct sim *sim, struct sim_client *client, enum action action)
{
	bool broken = load.editions > 0 && sim_chance(sim, 20);
	if (sim_chance(sim, 60))
		load.dialect = (uint32_t)sim_below(sim, DIALECTS);
	return ask(client, action, ++load.editions * (DIALECTS + 1) + (broken ? BROKEN : load.dialect));
}

static bool ask_to_signal(struct sim *sim, struct sim_client *client)
{
	uint64_t which = sim_below(sim, load.started);
	while (load.is_signalled[which])
		which = (which + 1) % load.started;
	load.is_signalled[which] = true;
	load.signalled++;
	return ask(client, ACTION_SIGNAL, load.instances[which]);
}

/* NULL: the job is at rest. */
static const char *unsettled(const struct machine *machine)
{
	const struct job *job = machine_job_named(machine, SLICE(BUILDS_JOB));
	uint32_t count = 0;
	if (job != NULL && job->verdict.is_stored &&
	    verdict_of(job->verdict.cause) !=
	            (job->rollout.state == ROLLOUT_COMPLETED ? VERDICT_READY : VERDICT_FAILED))
		return "has no final verdict";
	for (const struct build *build = machine_builds(machine); build != NULL; build = build->hh.next) {
		const struct job *child = build_child_job(machine, build);
		if (child != NULL && (child->count > 0 || child->allocations != NULL))
			return "has tasks, though it has no work";
		count += build->state != BUILD_CANDIDATE;
	}
	return count > 2 + BUILDS_KEPT ? "keeps a build that nothing needs" : NULL;
}

static bool want_change(struct sim *sim, struct sim_client *client)
{
	uint64_t dice = sim_below(sim, 100);
	if (dice < 20)
		return ask_for_build(sim, client, dice < 16 ? ACTION_DEPLOY : ACTION_CHECK);
	if (dice < 25)
		return ask(client, ACTION_REVERT, 0);
	if (dice < 32 && load.started > 0) {
		uint64_t which = sim_below(sim, load.started);
		load.is_asked_to_move[which] = true;
		return ask(client, ACTION_MOVE, load.instances[which]);
	}
	if (dice < 55 && load.signalled < load.started)
		return ask_to_signal(sim, client);
	return ask(client, ACTION_START, load.started);
}

/* Leaves an instance waiting on a build that is too old to be kept for a revert. */
static bool want_late_build(struct sim_client *client, const struct machine *machine)
{
	if (machine_job_named(machine, SLICE(BUILDS_JOB))->rollout.state == ROLLOUT_RUNNING)
		return false;
	if (load.signalled == load.started && load.started < INSTANCES)
		return ask(client, ACTION_START, load.started);
	load.late_editions++;
	return ask(client, ACTION_DEPLOY, ++load.editions * (DIALECTS + 1) + load.dialect);
}

static bool choose_request(struct sim *sim, struct sim_client *client)
{
	const struct machine *machine = newest_machine(sim);
	if (load.done || load.asking || (!sim->calm && sim->now < load.next_at))
		return false;
	load.next_at = sim->now + (msec)sim_below(sim, sim_chance(sim, 10) ? PAUSE_MS : 1000);
	if (load.editions == 0)
		return ask_for_build(sim, client, ACTION_DEPLOY);
	if (machine_current_build(machine, SLICE(BUILDS_JOB)) == NULL)
		return false;
	if (load.started < INSTANCES && !sim->calm)
		return want_change(sim, client);
	if (!load.automatic && load.late_editions < LATE_EDITIONS)
		return want_late_build(client, machine);
	if (load.signalled < load.started)
		return ask_to_signal(sim, client);
	if (load.ended < load.started)
		return ask(client, ACTION_AWAIT, load.instances[load.ended++]);
	return unsettled(machine) == NULL && ask(client, ACTION_STOP, 0);
}

static void builds_want(struct sim *sim, struct sim_client *client)
{
	choose_request(sim, client);
}

static void begin(struct sim *sim)
{
	load.automatic = sim_chance(sim, 50);
}

static bool is_done(struct sim *sim)
{
	(void)sim;
	return load.done;
}

static void fill_build(uint32_t target, bool check, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__Register body;
	static Clusterd__Wire__SourceFile file;
	static Clusterd__Wire__SourceFile *files[] = {&file};
	static char path[] = BUILDS_JOB ".flow";
	static char text[256];
	uint32_t dialect = target % (DIALECTS + 1);
	char kind[8] = "fails";
	if (dialect != BROKEN)
		snprintf(kind, sizeof kind, BUILDS_TASK_KIND "%u", dialect);
	int size = snprintf(text, sizeof text,
	                    "job " BUILDS_JOB
	                    " { type = worker exec = [\"%s\", \"%u\"] count = {min: 0, max: 3} idle = 2s\n"
	                    "backoff = 100ms backoff_max = 2s update = {min_healthy: 200ms, deadline: 20s} %s}",
	                    kind, target, load.automatic ? "move = automatic " : "");
	clusterd__wire__source_file__init(&file);
	file.path = path;
	file.text = (ProtobufCBinaryData){(size_t)size, (uint8_t *)text};
	clusterd__wire__register__init(message->register_ = &body);
	message->body_case = CLUSTERD__WIRE__REQUEST__BODY_REGISTER;
	body.files = files;
	body.n_files = 1;
	body.run_jobs = true;
	body.check_build = check;
}

static void builds_fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	struct buffer *payload = &sim->scratch;
	static Clusterd__Wire__RolloutJob rollout;
	static Clusterd__Wire__Start start;
	static Clusterd__Wire__Signal signal;
	static Clusterd__Wire__MoveInstance move;
	static Clusterd__Wire__Wait wait;
	static Clusterd__Wire__StopJob stop;
	static char names[][8] = {BUILDS_WORKFLOW, "go"};
	uint32_t target = request->number / ACTION_COUNT;
	switch (request->number % ACTION_COUNT) {
	case ACTION_REVERT:
		clusterd__wire__rollout_job__init(message->rollout_job = &rollout);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_ROLLOUT_JOB;
		rollout.job = load.job;
		rollout.action = ROLLOUT_REVERT;
		break;
	case ACTION_START:
		clusterd__wire__start__init(message->start = &start);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_START;
		start.process = names[0];
		buffer_format(payload, "{\"order\":%u}", target);
		break;
	case ACTION_SIGNAL:
		clusterd__wire__signal__init(message->signal = &signal);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_SIGNAL;
		signal.instance = target;
		signal.name = names[1];
		buffer_append_string(payload, "1");
		break;
	case ACTION_MOVE:
		clusterd__wire__move_instance__init(message->move_instance = &move);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_MOVE_INSTANCE;
		move.instance = target;
		break;
	case ACTION_AWAIT:
		clusterd__wire__wait__init(message->wait = &wait);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_WAIT;
		wait.instance = target;
		break;
	case ACTION_STOP:
		clusterd__wire__stop_job__init(message->stop_job = &stop);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_STOP_JOB;
		stop.job = load.job;
		break;
	default:
		fill_build(target, request->number % ACTION_COUNT == ACTION_CHECK, message);
		break;
	}
}

static void builds_answer(struct sim *sim, const struct client_request *request,
                          const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)request;
	struct json_iterator jobs;
	struct slice key;
	struct slice job;
	bool may_conflict = load.action == ACTION_REVERT || load.action == ACTION_MOVE || load.action == ACTION_CHECK;
	load.asking = false;
	load.done = load.action == ACTION_STOP;
	if (response->error != NULL && !(may_conflict && response->error->code == ERR_CONFLICT))
		sim_fail(sim, "a request about the worker job is refused: %s", response->error->text);
	if (load.action == ACTION_START)
		load.instances[load.started++] = response->started->instance;
	if (load.job != 0)
		return;
	json_iterate(&jobs, entry_member(payload, "jobs"));
	if (json_next(&jobs, &key, &job))
		load.job = entry_number(job, "id");
}

/* --- checks --- */

void builds_check_verdict(const struct machine *machine)
{
	const struct job *job = machine_job_named(machine, SLICE(BUILDS_JOB));
	if (job == NULL || job->state == JOB_STOPPING || job->verdict.cause != BECAUSE_COMPLETE)
		return;
	const struct build *current = machine_current_build(machine, SLICE(BUILDS_JOB));
	if (current == NULL || current->definition != job->definition || current->declaration == NULL)
		sim_fail(sim_running, "the worker job is ready, but its build %u has not run, or gets no work",
		         job->definition->version);
}

static void builds_check_rest(struct sim *sim)
{
	const struct machine *machine = newest_machine(sim);
	if (machine == NULL || load.done)
		return;
	if (machine_current_build(machine, SLICE(BUILDS_JOB)) == NULL)
		sim_fail(sim, "the worker job has no current build");
	if (unsettled(machine) != NULL)
		sim_fail(sim, "the worker job %s", unsettled(machine));
}

/* An instance may move before its first operation, when it has no journal. */
static void audit_moves(struct sim *sim, sqlite3 *database)
{
	struct buffer sql = BUFFER_EMPTY;
	buffer_append_string(
		&sql, "SELECT 'workflow ' || m.instance || ' has left its build unasked' FROM pi_history AS m"
		      " WHERE m.kind = 'moved' AND EXISTS (SELECT 1 FROM pi_history AS c WHERE c.instance = m.instance"
		      " AND c.kind = 'call' AND c.seq < m.seq) AND m.instance NOT IN (0");
	for (uint32_t i = 0; i < load.started; i++) {
		if (load.is_asked_to_move[i])
			buffer_format(&sql, ", %" PRIu64, load.instances[i]);
	}
	buffer_append_char(&sql, ')');
	audit_expect_nothing(sim, database, (const char *const[]){buffer_string(&sql)}, 1);
	buffer_finish(&sql);
}

static void builds_audit(struct sim *sim, sqlite3 *database)
{
	static const char *const always[] = {
		("SELECT 'workflow ' || i.id || ' has no build that can run it' FROM pi_instance AS i LEFT JOIN build "
	         "AS b"
	         " ON b.job = i.worker_job AND b.build = i.build WHERE i.process = '" BUILDS_WORKFLOW "'"
	         " AND i.finished_ms IS NULL AND coalesce(b.state, '') NOT IN ('current', 'old')"),
		("SELECT 'workflow ' || id || ' has run in several dialects: ' || result FROM pi_instance"
	         " WHERE process = '" BUILDS_WORKFLOW "' AND result ->> 0 <> result ->> 1"),
		"SELECT 'job ' || job || ' has several current builds' FROM build WHERE state = 'current' GROUP BY job "
		"HAVING count(*) > 1",
		"SELECT 'build ' || version || ' wants ' || count || ' tasks' FROM job WHERE type = 'build' AND count "
		"> 6",
	};
	audit_expect_nothing(sim, database, always, sizeof always / sizeof always[0]);
	if (!load.automatic)
		audit_moves(sim, database);
}

const struct sim_load load_of_builds = {
	.name = "builds",
	.summary = "the builds of a worker job",
	.owns = (const char *const[]){BUILDS_JOB, BUILDS_WORKFLOW, BUILDS_STEP, NULL},
	.since = FEATURE_FIRST_BUILD,
	.begin = begin,
	.want = builds_want,
	.fill = builds_fill,
	.answer = builds_answer,
	.audit = builds_audit,
	.response = build_tasks_response,
	.finish = build_tasks_finish,
	.is_done = is_done,
	.explain = builds_check_rest,
};

/* --- a planted bug --- */

int __real_catalog_build_is_used(struct catalog *catalog, struct slice job, uint32_t build);
int __wrap_catalog_build_is_used(struct catalog *catalog, struct slice job, uint32_t build);

int __wrap_catalog_build_is_used(struct catalog *catalog, struct slice job, uint32_t build)
{
	return sim_planted == PLANT_BUILD_RELEASED ? 0 : __real_catalog_build_is_used(catalog, job, build);
}
