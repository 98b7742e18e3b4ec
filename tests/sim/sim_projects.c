/* Applies, reverts, restarts and stops a project while servers crash. It has a database, a migration that needs the
 * database, and a web service that needs the migration. Each file has a number, which is in the text of the last two.
 * The database changes with only some files, and some migrations fail.
 *
 * Once faults have stopped, the client applies a good file, waits until that runs, takes
 * the project down, and waits for its jobs to end. Half of the seeds use `apply` in place of Compose's commands. */
#define SIM_STREAM LOAD_PROJECTS
#include "sim/sim_client.h"

#include "base/json_reader.h"
#include "coordinator/state/internal.h"
#include "coordinator/state/projects/projects.h"
#include "node/projects/projects.h"
#include "sim/sim_audit.h"
#include "sim/sim_bugs.h"
#include "sim/sim_jobs.h"

#include <inttypes.h>
#include <stdio.h>

#define CHANGES 40    /* while there are faults */
#define PAUSE_MS 8000 /* the longest one between two of them */

static struct {
	bool asking, done;
	bool applies;
	bool is_final; /* the last file has been applied */
	enum project_action action;
	uint32_t changes;
	uint32_t file, database;
	bool is_broken;
	bool is_stale;     /* the request expects a revision that has been replaced */
	uint64_t revision; /* the last one that was acknowledged */
	msec next_at;
} load;

/* --- the client --- */

static bool ask(struct sim_client *client, enum project_action action)
{
	request_add(client, REQUEST_NUMBERED, NULL)->number = action;
	load.action = action;
	load.asking = true;
	return true;
}

static bool ask_up(struct sim *sim, struct sim_client *client)
{
	load.file++;
	load.database = load.database == 0 || sim_chance(sim, 60) ? load.file : load.database;
	load.is_broken = !sim->calm && sim_chance(sim, 25);
	load.is_stale = !sim->calm && load.revision > 0 && sim_chance(sim, 15);
	load.is_final = sim->calm;
	return ask(client, PROJECT_UP);
}

static bool is_in_project(const struct job *job)
{
	return load_owning(job->definition->name) == &load_of_projects;
}

static bool has_jobs(const struct machine *machine)
{
	const struct job *job = machine_jobs(machine);
	while (job != NULL && !is_in_project(job))
		job = job->hh.next;
	return job != NULL;
}

static bool runs_last_file(const struct machine *machine)
{
	const struct job *web = machine_job_named(machine, SLICE("app_web"));
	char mark[24];
	int size = snprintf(mark, sizeof mark, "file-%04u", load.file);
	return web != NULL && web->rollout.state == ROLLOUT_COMPLETED &&
	       memmem(web->definition->source.data, web->definition->source.size, mark, (size_t)size) != NULL;
}

/* A task that began during the faults may still die, and fail its update. */
static bool has_failed_update(const struct machine *machine)
{
	for (const struct job *job = machine_jobs_named(machine); job != NULL; job = job->by_name.next) {
		if (is_in_project(job) && job_placed_definition(job) != job->definition)
			return true;
	}
	return false;
}

static bool choose_request(struct sim *sim, struct sim_client *client)
{
	static const enum project_action others[] = {PROJECT_REVERT, PROJECT_REVERT, PROJECT_RESTART,
	                                             PROJECT_STOP,   PROJECT_START,  PROJECT_DOWN};
	const struct machine *machine = newest_machine(sim);
	if (load.done || load.asking || sim->now < load.next_at)
		return false;
	load.next_at = sim->now + (msec)sim_below(sim, sim_chance(sim, 50) ? PAUSE_MS : 500);
	if (!sim->calm && load.changes++ < CHANGES)
		return load.file == 0 || sim_chance(sim, 65)
		               ? ask_up(sim, client)
		               : ask(client, others[sim_below(sim, sizeof others / sizeof *others)]);
	if (!sim->calm)
		return false;
	if (load.is_final && load.action == PROJECT_DOWN) {
		load.done = !has_jobs(machine);
		return false;
	}
	if (!load.is_final || has_failed_update(machine))
		return ask_up(sim, client);
	return runs_last_file(machine) && ask(client, PROJECT_DOWN);
}

static void projects_want(struct sim *sim, struct sim_client *client)
{
	choose_request(sim, client);
}

static void begin(struct sim *sim)
{
	load.applies = sim_chance(sim, 50);
}

static bool is_done(struct sim *sim)
{
	(void)sim;
	return load.done;
}

#define JOB(name, settings)                                             \
	"job app_" name " { project = {name: \"app\", service: \"" name \
	"\"} backoff = 50ms backoff_max = 400ms " settings " }\n"
#define SERVICE "type = service stop_grace = 2s update = {min_healthy: 300ms, drain: 0s, deadline: 1h} "

static void projects_fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	(void)sim;
	static Clusterd__Wire__ProjectChange change;
	static Clusterd__Wire__Register body;
	static Clusterd__Wire__SourceFile file;
	static Clusterd__Wire__SourceFile *files[] = {&file};
	static char name[] = "app";
	static char text[1024];
	clusterd__wire__project_change__init(message->change_project = &change);
	message->body_case = CLUSTERD__WIRE__REQUEST__BODY_CHANGE_PROJECT;
	change.name = name;
	change.action = request->number;
	clusterd__wire__register__init(&body);
	body.project = &change;
	if (change.action == PROJECT_UP ||
	    (load.applies && (change.action == PROJECT_REVERT || change.action == PROJECT_DOWN))) {
		message->apply_project = &body;
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_APPLY_PROJECT;
		change.action = load.applies && change.action != PROJECT_REVERT ? PROJECT_APPLY : change.action;
		change.remove_orphans = load.applies;
	}
	if (request->number != PROJECT_UP)
		return;
	change.conditional = true;
	change.expected = load.revision - load.is_stale;
	/* clang-format off */
	int size = snprintf(text, sizeof text,
		JOB("db", SERVICE "exec = [\"serves\", \"base-%04u\"]")
		JOB("migrate", "exec = [\"%s\", \"file-%04u\", \"base-%04u\"] retries = %u needs = \"app_db\"")
		JOB("web", SERVICE "exec = [\"serves\", \"file-%04u\"] needs = \"app_migrate\""),
		load.database, load.is_broken ? "fails" : "quick", load.file, load.database, load.is_broken ? 0U : 500U, load.file);
	/* clang-format on */
	for (char *setting; load.applies && (setting = strstr(text, "project =")) != NULL;)
		memset(setting, ' ', strcspn(setting, "}") + 1);
	clusterd__wire__source_file__init(&file);
	file.path = name;
	file.text = (ProtobufCBinaryData){(size_t)size, (uint8_t *)text};
	body.files = files;
	body.n_files = 1;
}

static void projects_answer(struct sim *sim, const struct client_request *request,
                            const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)request;
	bool is_up = load.action == PROJECT_UP;
	load.asking = false;
	if (response->error != NULL && (response->error->code != ERR_CONFLICT || (is_up && !load.is_stale)))
		sim_fail(sim, "action %d on the project is refused: %s", (int)load.action, response->error->text);
	if (response->error != NULL)
		return;
	uint64_t revision = (uint64_t)json_get_number(payload, "revision");
	if (is_up && (load.is_stale || revision != load.revision + 1))
		sim_fail(sim, "file %u has made revision %" PRIu64 " after %" PRIu64, load.file, revision,
		         load.revision);
	sim_trace(sim, "the project is at revision %" PRIu64 " after action %d", revision, (int)load.action);
	load.revision = revision;
}

/* --- checks --- */

static void projects_check_rest(struct sim *sim)
{
	if (!load.done && load.is_final)
		sim_fail(sim, "the project has not %s",
		         load.action == PROJECT_DOWN ? "stopped" : "rolled out its last file");
}

/* Each version of the project's jobs, with the numbers in its text, and each of their allocations. */
#define VERSIONS                                                                                           \
	"WITH v AS MATERIALIZED (SELECT name, version, substr(source, instr(source, 'file-'), 9) AS file," \
	" substr(source, instr(source, 'base-'), 9) AS base FROM process WHERE name GLOB 'app_*'),"        \
	" a AS MATERIALIZED (SELECT a.id, a.state, a.started_ms, v.* FROM allocation AS a"                 \
	" JOIN job AS j ON j.id = a.job JOIN v ON v.name = j.name AND v.version = a.version),"             \
	" t AS (SELECT s.service, v.* FROM project_service AS s JOIN v ON v.name = job_name AND v.version = target) "

static void projects_audit(struct sim *sim, sqlite3 *database)
{
	static const char *const always[] = {
		/* Whole or not at all */
		(VERSIONS "SELECT 'the project has ' || count(*) || ' services' FROM t HAVING count(*) NOT IN (0, 3)"),
		(VERSIONS "SELECT 'the project mixes ' || m.file || ' with other files' FROM t AS d, t AS m, t AS w"
	                  " WHERE (d.name, m.name, w.name) = ('app_db', 'app_migrate', 'app_web')"
	                  " AND (m.file <> w.file OR m.base <> d.base)"),
		("SELECT 'revision ' || revision || ' is not what ' || service || ' is to run' FROM project AS p"
	         " JOIN project_revision AS r USING (revision), project_service AS s"
	         " WHERE (p.name, r.project, s.project) = ('app', 'app', 'app') AND target <> coalesce("
	         "(SELECT value ->> 'version' FROM json_each(services) WHERE value ->> 'job' = job_name), 0)"),
		("SELECT 'the project keeps ' || count(*) || ' revisions' FROM project_revision"
	         " WHERE project = 'app' HAVING count(*) <> coalesce((SELECT min(revision, 10) FROM project WHERE name "
	         "= 'app'), 0)"),
		("SELECT 'the project does not own the version of ' || name || ' that it runs' FROM project_definition "
	         "AS d"
	         " JOIN project_service ON job_name = name WHERE target <> iif(pruned, 0, d.version)"),
		/* In order */
		(VERSIONS
	         "SELECT 'the web service of ' || file || ' was placed before its migration had completed'"
	         " FROM a AS w WHERE name = 'app_web' AND NOT EXISTS (SELECT 1 FROM a WHERE name = 'app_migrate'"
	         " AND file = w.file AND state = 'completed' AND id < w.id)"),
		(VERSIONS
	         "SELECT 'the migration of ' || file || ' was placed before its database had started'"
	         " FROM a AS m WHERE name = 'app_migrate' AND NOT EXISTS (SELECT 1 FROM a WHERE name = 'app_db'"
	         " AND base = m.base AND started_ms IS NOT NULL AND id < m.id)"),
	};
	audit_expect_nothing(sim, database, always, sizeof always / sizeof always[0]);
}

const struct sim_load load_of_projects = {
	.name = "projects",
	.summary = "a project with a migration, whose services start in order",
	.owns = (const char *const[]){"app_*", NULL},
	.since = FEATURE_APPLY,
	.begin = begin,
	.want = projects_want,
	.fill = projects_fill,
	.answer = projects_answer,
	.audit = projects_audit,
	.is_done = is_done,
	.explain = projects_check_rest,
};

int __real_job_run(struct machine *machine, const struct definition *definition, struct job **ret_job);
int __wrap_job_run(struct machine *machine, const struct definition *definition, struct job **ret_job);

/* Only the steps of projects call it from another file. */
int __wrap_job_run(struct machine *machine, const struct definition *definition, struct job **ret_job)
{
	const struct job *database = slice_is(definition->name, "app_migrate")
	                                     ? machine_job_named(machine, SLICE("app_db"))
	                                     : NULL;
	for (const struct allocation *one = database != NULL ? database->allocations : NULL; one != NULL;
	     one = allocation_next(one)) {
		if (one->definition != database->definition)
			sim_fail(sim_running,
			         "a migration starts while allocation %" PRIu64 " has the outgoing database", one->id);
	}
	return __real_job_run(machine, definition, ret_job);
}

/* The audit sees only some states, so each file is also checked right after its entry. */
static void check_stored(struct machine *machine, struct slice file)
{
	struct project project;
	int code = catalog_project_read(machine->catalog, SLICE("app"), &project);
	for (size_t i = 0; i < project.count && code == 0; i++) {
		const struct project_service *service = &project.services[i];
		struct slice source =
			registry_find(machine_registry(machine), service->job_name, service->target)->source;
		if (service->target == 0 || memmem(file.data, file.size, source.data, source.size) == NULL)
			sim_fail(sim_running, "a file has been applied without its service %.*s",
			         SLICE_ARGS(service->name));
	}
	project_finish(&project);
}

int __real_apply_project(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
int __wrap_apply_project(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);

int __wrap_apply_project(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	uint64_t units = machine_unit_count(machine);
	int code = __real_apply_project(machine, command, ret_answer);
	if (code == 0 && ret_answer->code != 0 && machine_unit_count(machine) != units)
		sim_fail(sim_running, "a refused file has left its definitions");
	if (code == 0 && ret_answer->code == 0 && command->register_->n_files > 0 &&
	    slice_is(to_slice(command->register_->files[0]->path), "app"))
		check_stored(machine, to_slice(command->register_->files[0]->text));
	return code;
}

/* --- injected bugs --- */

int __real_catalog_project_put(struct catalog *catalog, const struct project *project);
int __wrap_catalog_project_put(struct catalog *catalog, const struct project *project);

/* Of a change to a project that exists, the database's part is not stored. */
int __wrap_catalog_project_put(struct catalog *catalog, const struct project *project)
{
	struct project part = *project;
	if (sim_planted == PLANT_PROJECT_PARTIAL && project->revision > 1) {
		part.services++;
		part.count--;
	}
	return __real_catalog_project_put(catalog, &part);
}

static bool is_ordering;

void __real_projects_turn(struct node *node);
void __wrap_projects_turn(struct node *node);

void __wrap_projects_turn(struct node *node)
{
	is_ordering = true;
	__real_projects_turn(node);
	is_ordering = false;
}

int __real_catalog_project_read(struct catalog *catalog, struct slice name, struct project *ret_project);
int __wrap_catalog_project_read(struct catalog *catalog, struct slice name, struct project *ret_project);

/* The leader takes the database for unchanged, so its old task counts as healthy. */
int __wrap_catalog_project_read(struct catalog *catalog, struct slice name, struct project *ret_project)
{
	int code = __real_catalog_project_read(catalog, name, ret_project);
	struct project_service *database = project_service_of(ret_project, SLICE("app_db"));
	if (sim_planted == PLANT_OLD_VERSION_READY && is_ordering && database != NULL && project_step_updates(database))
		database->step = STEP_KEEP;
	return code;
}
