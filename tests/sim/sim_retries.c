/* Crosses starts that reuse a key, cancellations, retries, queues, delays and the runs of a schedule, and checks in the
 * history that they agree.
 *
 * One client sends these requests, one at a time. Each instance fails after a while, since no node
 * can run its step, and Keyed then cleans up for another while. At the end the client waits for every instance, so one
 * that is never let in makes the run time out. */
#define SIM_STREAM LOAD_RETRIES
#include "sim/sim_client.h"

#include "base/json.h"
#include "coordinator/state/instances/cleanup.h"
#include "coordinator/state/instances/instance_keys.h"
#include "coordinator/state/instances/requests.h"
#include "sim/sim_audit.h"
#include "sim/sim_bugs.h"
#include "sim/sim_jobs.h"
#include "wire/start.h"

#include <inttypes.h>

#define RETRIES_SCHEDULE "nightly"
#define ACTIONS 80
#define INSTANCES_MAX (2 * ACTIONS)
#define RECENT 4 /* instances of each workflow that are cancelled and retried */

static char source[] =
	"process Nowhere() -> () { exec = [\"true\"]  on = \"nowhere\"  retries = 0  start_timeout = 500ms }\n"
	"workflow Keyed(name: Text) -> () { Nowhere() after (signal(\"add\") as ()) finally sleep(400ms) }\n"
	"workflow Nightly() -> () { Nowhere() }\n"
	"job " RETRIES_SCHEDULE " { type = periodic  schedule = \"0 2 29 2 *\"  workflow = Nightly }\n";

enum action {
	ACTION_REGISTER,
	ACTION_START,
	ACTION_RUN,
	ACTION_CANCEL,
	ACTION_RETRY,
	ACTION_RETRY_RUN,
	ACTION_WAIT,
	ACTION_STOP,
	ACTION_COUNT
};

struct instances {
	uint64_t ids[INSTANCES_MAX];
	size_t count, awaited;
};

static struct {
	bool asking, done;
	enum action action;
	uint64_t target; /* an instance; for ACTION_START, random bits */
	uint64_t schedule;
	uint32_t actions;
	struct instances keyed, nightly;
} load;

/* --- requests --- */

static void note_instance(struct instances *instances, uint64_t id)
{
	if (instances->count < INSTANCES_MAX && (instances->count == 0 || instances->ids[instances->count - 1] < id))
		instances->ids[instances->count++] = id;
}

static uint64_t pick_recent(struct sim *sim, const struct instances *instances)
{
	return instances
	        ->ids[instances->count - 1 - sim_below(sim, instances->count < RECENT ? instances->count : RECENT)];
}

static void choose_action(struct sim *sim)
{
	uint64_t dice = sim_below(sim, 100);
	load.actions++;
	if (dice < 30 || load.keyed.count == 0) {
		load.action = ACTION_START;
		load.target = sim_below(sim, 32);
	} else if (dice < 60) {
		load.action = dice < 42 ? ACTION_CANCEL : ACTION_RETRY;
		load.target = pick_recent(sim, &load.keyed);
	} else if (dice < 70 || load.nightly.count < RECENT) {
		load.action = ACTION_RUN;
	} else {
		load.action = ACTION_RETRY_RUN;
		load.target = pick_recent(sim, &load.nightly);
	}
}

static void choose_ending(void)
{
	struct instances *left = load.keyed.awaited < load.keyed.count ? &load.keyed : &load.nightly;
	load.action = left->awaited < left->count ? ACTION_WAIT : ACTION_STOP;
	if (load.action == ACTION_WAIT)
		load.target = left->ids[left->awaited++];
}

static void retries_want(struct sim *sim, struct sim_client *client)
{
	if (load.done || load.asking || sim_chance(sim, 50))
		return;
	if (load.schedule == 0)
		load.action = ACTION_REGISTER;
	else if (load.actions < ACTIONS)
		choose_action(sim);
	else
		choose_ending();
	load.asking = true;
	struct client_request *request = request_add(client, REQUEST_NUMBERED, NULL);
	request->number = (uint32_t)load.target * ACTION_COUNT + load.action; /* it may be sent again much later */
	request->wait = load.action == ACTION_WAIT;
}

static bool is_done(struct sim *sim)
{
	(void)sim;
	return load.done;
}

static void fill_start(struct sim *sim, uint64_t target, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__Start start;
	static char names[][8] = {"Keyed", "cart-0", "cart-1", "add", "carts"};
	clusterd__wire__start__init(&start);
	start.process = names[0];
	start.key = names[1 + (target % 4 == 0)];
	start.reuse_key = true;
	start.signal = names[3];
	if ((target & 4) != 0)
		start.queue = names[4];
	start.delay_ms = target >= 24 ? 200 : 0;
	buffer_format(&sim->scratch, "{\"name\":\"%s\"}", start.key);
	start_attach(message, &start);
}

static void fill_register(Clusterd__Wire__Request *message)
{
	static char path[] = "retries.flow";
	static Clusterd__Wire__SourceFile file;
	static Clusterd__Wire__SourceFile *files[] = {&file};
	static Clusterd__Wire__Register registration;
	clusterd__wire__source_file__init(&file);
	file.path = path;
	file.text = (ProtobufCBinaryData){sizeof source - 1, (uint8_t *)source};
	clusterd__wire__register__init(message->register_ = &registration);
	message->body_case = CLUSTERD__WIRE__REQUEST__BODY_REGISTER;
	registration.files = files;
	registration.n_files = 1;
	registration.run_jobs = true;
}

static void retries_fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__ControlSchedule control;
	static Clusterd__Wire__Cancel cancel;
	static Clusterd__Wire__Retry retry;
	static Clusterd__Wire__Wait wait;
	static Clusterd__Wire__StopJob stop;
	uint64_t target = request->number / ACTION_COUNT;
	switch (request->number % ACTION_COUNT) {
	case ACTION_REGISTER:
		fill_register(message);
		break;
	case ACTION_START:
		fill_start(sim, target, message);
		break;
	case ACTION_RUN:
		clusterd__wire__control_schedule__init(message->control_schedule = &control);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_CONTROL_SCHEDULE;
		control.job = load.schedule;
		control.action = CLUSTERD__WIRE__SCHEDULE_ACTION__SCHEDULE_RUN_NOW;
		break;
	case ACTION_CANCEL:
		clusterd__wire__cancel__init(message->cancel = &cancel);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_CANCEL;
		cancel.instance = target;
		break;
	case ACTION_RETRY:
	case ACTION_RETRY_RUN:
		clusterd__wire__retry__init(message->retry = &retry);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_RETRY;
		retry.instance = target;
		break;
	case ACTION_WAIT:
		clusterd__wire__wait__init(message->wait = &wait);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_WAIT;
		wait.instance = target;
		break;
	default:
		clusterd__wire__stop_job__init(message->stop_job = &stop);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_STOP_JOB;
		stop.job = load.schedule;
		break;
	}
}

static uint64_t first_job_id(struct slice payload)
{
	struct json_iterator jobs;
	struct slice key;
	struct slice value;
	long long id = 0;
	if (!json_member(payload, SLICE("jobs"), &value))
		return 0;
	json_iterate(&jobs, value);
	if (json_next(&jobs, &key, &value) && json_member(value, SLICE("id"), &value))
		json_integer(value, 1, INT64_MAX, &id);
	return (uint64_t)id;
}

static void retries_answer(struct sim *sim, const struct client_request *request,
                           const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)request;
	const Clusterd__Wire__Error *error = response->error;
	bool may_conflict = load.action == ACTION_RUN || load.action == ACTION_CANCEL || load.action == ACTION_RETRY ||
	                    (load.action == ACTION_RETRY_RUN && error != NULL &&
	                     strstr(error->text, "only a failed one") != NULL);
	if (error != NULL && (error->code != ERR_CONFLICT || !may_conflict))
		sim_fail(sim, "action %d on %" PRIu64 " of the retries is refused: %s", load.action, load.target,
		         error->text);
	if (load.action == ACTION_REGISTER)
		load.schedule = first_job_id(payload);
	load.done = load.action == ACTION_STOP;
	load.asking = false;
}

/* --- checks --- */

/* One row for each time that an instance ran, with the key or the schedule that it shares with others. `asked`, `began`
 * and `ended` are positions in the history. */
#define TURNS                                                                                                     \
	"WITH asked AS (SELECT id, coalesce(args ->> 'name', 'the schedule') AS shared, kind, seq AS asked,"      \
	" coalesce((SELECT min(seq) FROM pi_history WHERE instance = id AND seq > h.seq"                          \
	"  AND kind IN ('result', 'failed', 'cancelled')), 1e18) AS ended,"                                       \
	" (SELECT kind IN ('queued', 'delayed') FROM pi_history WHERE instance = id AND seq > h.seq AND kind <> " \
	"'signal'"                                                                                                \
	"  ORDER BY seq LIMIT 1) AS waits"                                                                        \
	" FROM pi_instance JOIN pi_history AS h ON instance = id AND kind IN ('start', 'retried')"                \
	" WHERE owner(process) = 'retries'),"                                                                     \
	" turn AS MATERIALIZED (SELECT *, iif(waits, (SELECT min(seq) FROM pi_history WHERE instance = id"        \
	"  AND seq BETWEEN asked AND ended AND kind = 'begin'), asked) AS began FROM asked) "

static const char *const checks[] = {
	(TURNS "SELECT 'workflows ' || a.id || ' and ' || b.id || ' of ' || shared || ' ran together'"
               " FROM turn AS a JOIN turn AS b USING (shared) WHERE a.began < b.began AND b.began < a.ended"),
	(TURNS "SELECT 'workflow ' || b.id || ' overtook ' || a.id || ' of ' || shared"
               " FROM turn AS a JOIN turn AS b USING (shared) WHERE a.asked < b.asked AND b.began < a.ended"),
	/* Only starts send signals to Keyed. */
	(TURNS "SELECT 'a start was swallowed by the clean-up of workflow ' || id FROM turn"
               " JOIN pi_history AS cause ON cause.instance = id AND cause.seq BETWEEN asked AND ended"
               " AND cause.kind IN ('cancelling', 'call_failed')"
               " JOIN pi_history AS s ON s.instance = id AND s.seq BETWEEN cause.seq AND ended AND s.kind = 'signal'"),
	("SELECT 'workflow ' || id || ' runs without its key, and no other one waits for it' FROM pi_instance AS i"
         " WHERE process = 'Keyed' AND finished_ms IS NULL AND key IS NULL"
         " AND NOT EXISTS (SELECT 1 FROM pi_instance WHERE key = i.args ->> 'name' AND phase IN ('delayed', "
         "'queued'))"),
};

static void retries_audit(struct sim *sim, sqlite3 *database)
{
	audit_expect_nothing(sim, database, checks, sizeof checks / sizeof checks[0]);
}

const struct sim_load load_of_retries = {
	.name = "retries",
	.summary = "retries, reused keys and the runs of a schedule",
	.owns = (const char *const[]){"Keyed", "Nightly", "Nowhere", RETRIES_SCHEDULE, NULL},
	.since = FEATURE_ORDERED_RETRIES,
	.want = retries_want,
	.fill = retries_fill,
	.answer = retries_answer,
	.audit = retries_audit,
	.is_done = is_done,
};

/* --- watching the state machine, and injected bugs --- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
int __real_apply_start(struct machine *machine, const Log__Entry *command, struct signal_source from,
                       struct answer *answer, struct error *error);
int __wrap_apply_start(struct machine *machine, const Log__Entry *command, struct signal_source from,
                       struct answer *answer, struct error *error);
int __real_apply_starts(struct machine *machine, const Log__Entry *command, struct answer *answer, struct error *error);
int __wrap_apply_starts(struct machine *machine, const Log__Entry *command, struct answer *answer, struct error *error);
bool __real_running_is_ending(const struct machine *machine, const struct running *running, struct slice signal);
bool __wrap_running_is_ending(const struct machine *machine, const struct running *running, struct slice signal);
int __real_instance_key_check_retry(struct machine *machine, uint64_t id, struct answer *ret_answer);
int __wrap_instance_key_check_retry(struct machine *machine, uint64_t id, struct answer *ret_answer);
int __real_schedule_adopt_retry(struct machine *machine, uint64_t instance, struct slice args, bool *ret_waits);
int __wrap_schedule_adopt_retry(struct machine *machine, uint64_t instance, struct slice args, bool *ret_waits);

/* No answer names the instance of a scheduled run, so the client learns of all its instances here. */
static int note_start(int code, const Log__Entry *command, const struct answer *answer)
{
	if (code == 0 && answer->code == 0 && slice_is(to_slice(command->start->process), "Keyed"))
		note_instance(&load.keyed, answer->number);
	if (code == 0 && answer->code == 0 && slice_is(to_slice(command->start->process), "Nightly"))
		note_instance(&load.nightly, answer->number);
	return code;
}

int __wrap_apply_start(struct machine *machine, const Log__Entry *command, struct signal_source from,
                       struct answer *answer, struct error *error)
{
	return note_start(__real_apply_start(machine, command, from, answer, error), command, answer);
}

/* A client's start calls apply_start within one file, where the linker cannot come between. */
int __wrap_apply_starts(struct machine *machine, const Log__Entry *command, struct answer *answer, struct error *error)
{
	return note_start(__real_apply_starts(machine, command, answer, error), command, answer);
}

bool __wrap_running_is_ending(const struct machine *machine, const struct running *running, struct slice signal)
{
	return sim_planted != PLANT_START_SWALLOWED && __real_running_is_ending(machine, running, signal);
}

int __wrap_instance_key_check_retry(struct machine *machine, uint64_t id, struct answer *ret_answer)
{
	return sim_planted == PLANT_RETRY_IGNORES_KEY ? 0 : __real_instance_key_check_retry(machine, id, ret_answer);
}

int __wrap_schedule_adopt_retry(struct machine *machine, uint64_t instance, struct slice args, bool *ret_waits)
{
	return sim_planted == PLANT_RETRIES_OVERLAP ? 0
	                                            : __real_schedule_adopt_retry(machine, instance, args, ret_waits);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
