/* The commands of the load of deployments. See sim_deployments.h. */
#define SIM_STREAM LOAD_DEPLOYMENTS
#include "sim/sim_deployments.h"

#include "base/json_reader.h"
#include "coordinator/command.h"
#include "coordinator/state/jobs/jobs.h"
#include "sim/sim_client.h"
#include "sim/sim_jobs.h"
#include "records/bytes.h"
#include "wire/content.h"

#include <assert.h>
#include <stdio.h>

#define SERVICES 3
#define COMMANDS_MAX 64
#define COMMANDS_DURING_FAULTS 24
#define ROUNDS 3
#define SOLO DEPLOYED_PROJECTS
#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define PICK(sim, list) (list)[sim_below(sim, sizeof(list) / sizeof *(list))]

/* These continue enum project_action. */
enum { PUT_SECRET = PROJECT_ACTION_END, SCALE, PROMOTE };

enum secret_use_kind { NO_SECRET, IN_VARIABLE, IN_TEMPLATE };

struct service {
	uint32_t edition; /* It is 0 if the file lacks this service. */
	const char *program, *health;
	uint32_t count, max_parallel;
	enum secret_use_kind secret;
	bool has_port, stops_first, auto_revert, needs_first, has_canary;
};

/* A command keeps all of its content, because the client may send it again after later ones. */
struct deployment {
	uint32_t owner, action, secret, count;
	uint64_t job;
	bool waits, undoes;
	struct service services[SERVICES];
};

struct deployed deployed[] = {{.name = "shop"}, {.name = "blog"}, {.name = "solo"}};

static struct {
	struct deployment commands[COMMANDS_MAX];
	struct service files[SOLO + 1][SERVICES];
	uint32_t count, allowed, rounds, taken_down;
	uint32_t stopped_version; /* `job start` must bring this version back, unless it is 0. */
	bool asking;
	msec next_at;
} load = {.allowed = COMMANDS_DURING_FAULTS};

static void change_service(struct sim *sim, struct service *service)
{
	static const char *const programs[] = {"serves", "serves", "serves",  "serves", "late",
	                                       "flaps",  "sick",   "crashes", "tires"};
	static const char *const checks[] = {NULL, NULL, "restart: false", "restart: false", "failures: 8"};
	if (service->edition == 0 || sim_chance(sim, 20)) {
		service->health = PICK(sim, checks);
		service->has_port = sim_chance(sim, 20);
		service->count = service->has_port ? sim->founder_count : 1 + (uint32_t)sim_below(sim, 4);
		service->max_parallel = sim_chance(sim, 30) ? 2 : 1;
		service->secret = sim_chance(sim, 50) ? IN_TEMPLATE : sim_chance(sim, 60) ? IN_VARIABLE : NO_SECRET;
		service->stops_first = sim_chance(sim, 50);
		service->auto_revert = sim_chance(sim, 20);
		service->has_canary = sim_chance(sim, 30);
		service->needs_first = sim_chance(sim, 40);
	}
	service->program = service->edition == 0 && sim_chance(sim, 60) ? "serves" : PICK(sim, programs);
	service->edition = load.count;
}

static uint32_t new_secret(struct sim *sim, const struct deployed *owner)
{
	return 2 * load.count + (owner->secret != 0 && owner->secret % 2 == 0 && sim_chance(sim, 60));
}

static void choose_file(struct sim *sim, struct deployment *command)
{
	struct service *file = load.files[command->owner];
	bool changes_secret = command->owner != SOLO && sim_chance(sim, 35);
	for (uint32_t i = 0; i < (command->owner == SOLO ? 1 : SERVICES); i++) {
		if (file[0].edition == 0 || sim_chance(sim, changes_secret ? 10 : 55))
			change_service(sim, &file[i]);
		else if (i > 0 && sim_chance(sim, 15))
			file[i].edition = 0;
		if (changes_secret && file[i].edition != 0 && file[i].secret != NO_SECRET)
			command->secret = new_secret(sim, &deployed[command->owner]);
		command->services[i] = file[i];
	}
	command->waits = sim_chance(sim, 70);
	command->undoes = sim_chance(sim, 80);
}

/* `job start` does not repeat an update that awaits its promotion, also if no canary has started yet. */
static uint32_t version_to_start(struct sim *sim, const struct job *job)
{
	bool is_unpromoted = machine_version(newest_machine(sim)) >= FEATURE_TASK_VERSIONS && job_mixes_versions(job) &&
	                     job->definition->job->update.canary > 0 && !job->rollout.promoted;
	return (is_unpromoted ? job->rollout.previous : job_placed_definition(job))->version;
}

static void choose(struct sim *sim, const struct machine *machine, struct deployment *command)
{
	static const uint32_t others[] = {PUT_SECRET,      PUT_SECRET,    PUT_SECRET,   PROJECT_REVERT, PROJECT_REVERT,
	                                  PROJECT_RESTART, PROJECT_START, PROJECT_STOP, PROJECT_DOWN,   SCALE};
	char name[16];
	bool continues = command > load.commands && sim_chance(sim, 50);
	command->owner = continues ? command[-1].owner : (uint32_t)sim_below(sim, SOLO + 1);
	const struct deployed *owner = &deployed[command->owner];
	snprintf(name, sizeof name, "%s_s0", owner->name);
	const struct job *job = machine_job_named(machine, slice_of(name));
	if (owner->secret == 0)
		command->action = PUT_SECRET;
	else if (job != NULL && job->rollout.state == ROLLOUT_PAUSED && sim_chance(sim, 60))
		command->action = PROMOTE;
	else if (job != NULL && job->rollout.state == ROLLOUT_FAILED && sim_chance(sim, 20))
		command->action = SCALE;
	else if (load.files[command->owner][0].edition == 0 || sim_chance(sim, command->owner == SOLO ? 30 : 55))
		command->action = PROJECT_UP;
	else
		command->action = job != NULL ? PICK(sim, others) : PROJECT_START;
	command->job = job != NULL ? job->id : 0;
	command->count = 1 + (uint32_t)sim_below(sim, 4);
	if (command->action == PUT_SECRET)
		command->secret = new_secret(sim, owner);
	if (command->action == PROJECT_UP)
		choose_file(sim, command);
	if (command->owner == SOLO && command->action != PROJECT_START) {
		bool stops = command->action == PROJECT_STOP || command->action == PROJECT_DOWN;
		bool is_known = stops && job != NULL && verdicts_at_rest() &&
		                (job->rollout.state != ROLLOUT_PAUSED ||
		                 machine_version(newest_machine(sim)) >= FEATURE_TASK_VERSIONS);
		load.stopped_version = is_known ? version_to_start(sim, job) : 0;
	}
}

static struct deployment *ask(struct sim_client *client)
{
	assert(load.count < COMMANDS_MAX);
	request_add(client, REQUEST_NUMBERED, NULL)->number = load.count;
	load.asking = true;
	return &load.commands[load.count++];
}

static void take_down_next(const struct machine *machine, struct sim_client *client)
{
	const struct job *solo = machine_job_named(machine, SLICE("solo_s0"));
	uint32_t owner = load.taken_down++;
	if (owner == SOLO ? solo != NULL : load.files[owner][0].edition != 0)
		*ask(client) = (struct deployment){
			.owner = owner, .action = PROJECT_DOWN, .job = solo != NULL ? solo->id : 0};
}

static void deployments_want(struct sim *sim, struct sim_client *client)
{
	if (sim->closing && !load.asking && load.taken_down <= SOLO)
		take_down_next(newest_machine(sim), client);
	if (load.asking || load.allowed == 0 || sim->now < load.next_at)
		return;
	choose(sim, newest_machine(sim), ask(client));
	load.allowed--;
	load.next_at = sim->now + (msec)sim_below(sim, sim_chance(sim, 50) ? 8000 : 500);
}

/* As in Compose, a project's service without a health check has a min_healthy of 0. The last job of the first
 * project has a volume, and that of the second is a system job. */
static void write_service(const struct deployment *command, uint32_t index, struct buffer *out)
{
	const struct service *service = &command->services[index];
	const char *owner = deployed[command->owner].name;
	bool has_volume = command->owner == 0 && index == 2;
	bool is_system = command->owner == 1 && index == 2;
	buffer_format(out,
	              "job %s_s%u { type = %s exec = [\"%s\", \"%u\"] stop_grace = 2s backoff_max = 20s"
	              " lost_after = 10s update = {min_healthy: %ds, drain: 0s, deadline: 20s, max_parallel: %u,"
	              " stop_first: %s, auto_revert: %s, canary: %d}",
	              owner, index, is_system ? "system" : "service", service->program, service->edition,
	              command->owner == SOLO ? 4 : 0, service->max_parallel,
	              service->stops_first || has_volume || is_system ? "true" : "false",
	              service->auto_revert ? "true" : "false", service->has_canary && index == 0);
	if (!is_system)
		buffer_format(out, " count = %u", service->count);
	if (has_volume)
		buffer_append_string(out, " volumes = {data: \"data\"}");
	if (command->owner != SOLO)
		buffer_format(out, " project = {name: \"%s\", service: \"s%u\"}", owner, index);
	if (service->health != NULL)
		buffer_format(out, " health = {exec: [\"check\"], interval: 1s, grace: 0s, %s}", service->health);
	if (service->has_port)
		buffer_format(out, " ports = {http: %d}", DEPLOYED_PORT);
	if (service->needs_first && index > 0)
		buffer_format(out, " needs = \"%s_s0\"", owner);
	if (service->secret == IN_VARIABLE)
		buffer_format(out, " secrets = {PASSWORD: \"%s\"}", owner);
	if (service->secret == IN_TEMPLATE)
		buffer_append_string(out, " templates = {\"password\": \"password.in\"}");
	buffer_append_string(out, " }\n");
}

static char *name_of(const struct deployment *command)
{
	return (char *)(uintptr_t)deployed[command->owner].name;
}

static Clusterd__Wire__Register *pack_file(const struct deployment *command)
{
	static Clusterd__Wire__Register body;
	static Clusterd__Wire__SourceFile file = CLUSTERD__WIRE__SOURCE_FILE__INIT, *files = &file;
	static Clusterd__Wire__Attachment template = CLUSTERD__WIRE__ATTACHMENT__INIT, *attachments = &template;
	static Clusterd__Wire__ProjectSecret secret = CLUSTERD__WIRE__PROJECT_SECRET__INIT, *secrets = &secret;
	static char path[] = "password.in", content[32], hash[CONTENT_HASH_SIZE], value[16];
	static struct buffer text;
	clusterd__wire__register__init(&body);
	buffer_clear(&text);
	for (uint32_t i = 0; i < SERVICES; i++) {
		if (command->services[i].edition == 0)
			continue;
		write_service(command, i, &text);
		body.n_attachments |= command->services[i].secret == IN_TEMPLATE;
	}
	file.path = secret.name = name_of(command);
	file.text = to_bytes(buffer_slice(&text));
	snprintf(content, sizeof content, "{{ secret(\"%s\") }}", secret.name);
	content_hash(slice_of(content), hash);
	template.path = path;
	template.hash = hash;
	template.content = bytes_of(content);
	snprintf(value, sizeof value, "%04u", command->secret);
	secret.value = bytes_of(value);
	body.files = &files;
	body.n_files = 1;
	body.attachments = &attachments;
	body.secrets = &secrets;
	body.n_secrets = command->secret != 0;
	body.run_jobs = command->owner == SOLO;
	return &body;
}

static void fill_project(const struct deployment *command, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__ProjectChange change;
	static struct buffer awaited;
	clusterd__wire__project_change__init(message->change_project = &change);
	message->body_case = BODY(CHANGE_PROJECT);
	change.name = name_of(command);
	change.action = command->action;
	if (command->action != PROJECT_UP)
		return;
	buffer_clear(&awaited);
	for (uint32_t i = 0; i < SERVICES; i++)
		buffer_format(
			&awaited, "%c\"%s_s%u\":{\"interval_ms\":1000,\"timeout_ms\":500,\"retries\":%d,\"undo\":%s}",
			i == 0 ? '{' : ',', change.name, i, command->waits ? 3 : 0, command->undoes ? "true" : "false");
	buffer_append_char(&awaited, '}');
	change.awaited = (char *)(uintptr_t)buffer_string(&awaited);
	change.remove_orphans = true;
	message->body_case = BODY(APPLY_PROJECT);
	message->apply_project = pack_file(command);
	message->apply_project->project = &change;
}

static void fill_job(const struct deployment *command, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__StartJob start;
	static Clusterd__Wire__StopJob stop;
	static Clusterd__Wire__RolloutJob rollout;
	static char name[] = "solo_s0";
	if (command->action == PROJECT_UP) {
		message->body_case = BODY(REGISTER);
		message->register_ = pack_file(command);
	} else if (command->action == PROJECT_START) {
		message->body_case = BODY(START_JOB);
		clusterd__wire__start_job__init(message->start_job = &start);
		start.job = name;
	} else if (command->action == PROJECT_STOP || command->action == PROJECT_DOWN) {
		message->body_case = BODY(STOP_JOB);
		clusterd__wire__stop_job__init(message->stop_job = &stop);
		stop.job = command->job;
	} else {
		message->body_case = BODY(ROLLOUT_JOB);
		clusterd__wire__rollout_job__init(message->rollout_job = &rollout);
		rollout.job = command->job;
		rollout.action = command->action == PROJECT_REVERT ? ROLLOUT_REVERT
		                 : command->action == PROMOTE      ? ROLLOUT_PROMOTE
		                                                   : ROLLOUT_RESTART;
	}
}

static void deployments_fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__PutSecret put;
	static Clusterd__Wire__ScaleJob scale;
	const struct deployment *command = &load.commands[request->number];
	if (command->action == PUT_SECRET) {
		message->body_case = BODY(PUT_SECRET);
		clusterd__wire__put_secret__init(message->put_secret = &put);
		put.name = name_of(command);
		buffer_format(&sim->scratch, "%04u", command->secret);
	} else if (command->action == SCALE) {
		message->body_case = BODY(SCALE_JOB);
		clusterd__wire__scale_job__init(message->scale_job = &scale);
		scale.job = command->job;
		scale.count = command->count;
	} else if (command->owner == SOLO || command->action == PROMOTE) {
		fill_job(command, message);
	} else {
		fill_project(command, message);
	}
}

static void deployments_answer(struct sim *sim, const struct client_request *request,
                               const Clusterd__Wire__Response *response, struct slice payload)
{
	const struct deployment *command = &load.commands[request->number];
	struct deployed *owner = &deployed[command->owner];
	bool is_up = command->action == PROJECT_UP;
	struct slice result = response->error != NULL ? slice_of(response->error->text) : payload;
	load.asking = false;
	verdicts_note_command();
	sim_trace(sim, "deployment %u, action %u on %s with secret %u: %.*s %.*s", request->number + 1, command->action,
	          owner->name, command->secret, SLICE_ARGS(result),
	          SLICE_ARGS(to_slice(pack_file(command)->files[0]->text)));
	if (response->error != NULL && (response->error->code != ERR_CONFLICT || is_up))
		sim_fail(sim, "action %u on %s is refused: %s", command->action, owner->name, response->error->text);
	if (response->error != NULL)
		return;
	owner->secret = command->secret != 0 ? command->secret : owner->secret;
	owner->renews_secret = is_up && command->secret != 0;
	owner->undone = command->undoes && command->owner != SOLO && verdicts_have_rested() ? request->number + 1 : 0;
	if (command->action <= PROJECT_START)
		owner->is_active = is_up || command->action == PROJECT_START;
	if (command->owner == SOLO && command->action == PROJECT_START && load.stopped_version != 0 &&
	    json_get_number(payload, "version") != load.stopped_version)
		sim_fail(sim, "a job was stopped with version %u, and starts as %.*s", load.stopped_version,
		         SLICE_ARGS(payload));
}

static void faults_ended(struct sim *sim)
{
	load.allowed = 0;
	verdict_checks_begin(sim);
}

/* Services that keep crashing never rest, so the final audit waits until no start or end of a task is on its way. */
static bool tasks_are_recorded(const struct sim *sim)
{
	const struct sim_ran *ran = sim->ran;
	while (ran != NULL && ran->running == (machine_allocation(newest_machine(sim), ran->id) != NULL))
		ran = ran->hh.next;
	return ran == NULL;
}

static bool is_done(struct sim *sim)
{
	if (!sim->closing)
		return load.allowed == 0 && !load.asking && verdicts_at_rest() &&
		       (load.rounds < ROUNDS || tasks_are_recorded(sim));
	for (const struct job *job = machine_jobs(newest_machine(sim)); job != NULL; job = job->hh.next) {
		if (load_owning(job->definition->name) == &load_of_deployments)
			return false;
	}
	return load.taken_down > SOLO;
}

static void explain(struct sim *sim)
{
	if (load.allowed == 0 && !load.asking && !sim->closing)
		verdicts_explain(sim);
}

static bool next_round(struct sim *sim)
{
	verdicts_note_rest(sim);
	load.allowed = load.rounds++ < ROUNDS ? 1 + (uint32_t)sim_below(sim, 6) : 0;
	return load.allowed > 0;
}

/* Servers restart from now on, and their clocks jump. */
static void check_end(struct server *server)
{
	(void)server;
	verdict_checks_end();
}

const struct sim_load load_of_deployments = {
	.name = "deployments",
	.summary = "random projects with health checks and secrets, and their verdicts",
	.owns = (const char *const[]){"shop_s?", "blog_s?", "solo_s?", NULL},
	.since = FEATURE_VERDICTS,
	.want = deployments_want,
	.fill = deployments_fill,
	.answer = deployments_answer,
	.faults_ended = faults_ended,
	.is_done = is_done,
	.explain = explain,
	.next_round = next_round,
	.check_end = check_end,
};
