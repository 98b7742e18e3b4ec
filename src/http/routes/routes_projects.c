/* The routes of projects. Each change is one native request; the leader does the rest. */
#include "coordinator/command.h"
#include "queries/projects.h"
#include "http/internal.h"

#define PROJECT_SHAPE                                                                                       \
	"Project{name:string,kind:(compose|apply),definitions:[{name:string,kind:string,version:integer}]," \
	"revision:integer,services:[{service:string,name:string,id:integer?,type:string?,"                  \
	"state:string?,health:string?,problem:string?," VERDICT_MEMBERS ","                                 \
	"error:string?,wanted_version:integer?,running_versions:[integer],skipped:boolean,"                 \
	"version:integer?,running:integer,step:(done|waiting|blocked|cancelled)?,reason:string?}],"         \
	"revisions:[{revision:integer,action:(adopt|up|down|revert|apply),time_ms:integer,"                 \
	"message:string?,outcome:(pending|succeeded|failed|interrupted)?,"                                  \
	"services:[{service:string,job:string,version:integer}]}]}"
#define CHANGE_MEMBERS                                                                                              \
	"revision:integer,reverted_to?:integer,"                                                                    \
	"services:[ServiceChange{service:string,job:string,needs?:[string],previous_count?:integer,count?:integer," \
	"change:(started|updated|retried|secret|restarted|unchanged|kept|stopped)}],diagnostics:[" DIAGNOSTIC_SHAPE \
	"]"
#define CHANGE_SHAPE "ProjectChange{" CHANGE_MEMBERS "," PLAN_MEMBERS "}"

static struct query begin_listing(void)
{
	return query_begin_jobs(PROJECT_OWNED PROJECT_LISTING);
}

/* A project that is down is not listed, but can still be shown. */
static void list_projects(struct exchange *exchange)
{
	struct query query = begin_listing();
	buffer_append_string(&query.sql, " UNION SELECT project FROM owned WHERE NOT pruned) AS p");
	query_filter(exchange, &query, "WHERE name > ?", "after");
	query_reply_list(exchange, &query, "ORDER BY name");
}

static void get_project(struct exchange *exchange)
{
	struct query query = begin_listing();
	query_add_text(exchange, &query, "UNION SELECT name FROM project) AS p WHERE name = ?",
	               parameter_text(exchange, "name"));
	query_reply_row(exchange, &query, "project", parameter_text(exchange, "name"));
}

static void *read_service(struct exchange *exchange, struct slice element)
{
	if (json_kind(element) == JSON_STRING)
		return unquote(exchange, element);
	reply_invalid(exchange, "services must be an array of the names of services");
	return NULL;
}

static void fill_change(struct exchange *exchange, Clusterd__Wire__ProjectChange *change, enum project_action action)
{
	change->name = parameter_text(exchange, "name");
	change->action = action;
	change->conditional = parameter_find(exchange, "expected") != NULL;
	change->expected = (uint64_t)parameter_number(exchange, "expected");
}

static bool read_secrets(struct exchange *exchange, Clusterd__Wire__Register *body, struct slice object)
{
	struct json_iterator members;
	struct slice name;
	struct slice value;
	bool valid = json_kind(object) == JSON_OBJECT;
	body->secrets = arena_alloc(&exchange->arena, (valid ? json_count(object) + 1 : 1) * sizeof *body->secrets);
	for (json_iterate(&members, valid ? object : SLICE("{}")); valid && json_next(&members, &name, &value);) {
		Clusterd__Wire__ProjectSecret *secret = arena_alloc(&exchange->arena, sizeof *secret);
		clusterd__wire__project_secret__init(body->secrets[body->n_secrets++] = secret);
		secret->name = arena_string(&exchange->arena, name);
		struct buffer plain = BUFFER_EMPTY;
		if ((valid = json_kind(value) == JSON_STRING))
			json_unquote(&plain, value);
		secret->value = (ProtobufCBinaryData){plain.size,
		                                      (uint8_t *)arena_string(&exchange->arena, buffer_slice(&plain))};
		buffer_finish(&plain);
	}
	if (!valid)
		reply_invalid(exchange, "secrets must be an object of names and their values as strings");
	return valid && (body->n_secrets == 0 || secret_check_transport(exchange));
}

char **split_names(struct exchange *exchange, const char *parameter, size_t *ret_count)
{
	char *list = arena_string(&exchange->arena, slice_of(parameter_text(exchange, parameter)));
	char **names = arena_alloc(&exchange->arena, (strlen(list) + 1) * sizeof list);
	for (*ret_count = 0; list != NULL && *list != '\0'; ++*ret_count)
		names[*ret_count] = strsep(&list, ",");
	return names;
}

static Clusterd__Wire__Register *begin_change(struct exchange *exchange, enum project_action action)
{
	Clusterd__Wire__Register *body = native_bind(exchange);
	clusterd__wire__project_change__init(body->project = arena_alloc(&exchange->arena, sizeof *body->project));
	fill_change(exchange, body->project, action);
	body->plan = body->project->dry_run = parameter_number(exchange, "dry_run") != 0;
	if (action == PROJECT_UP) {
		Clusterd__Wire__VolumeCheck *check = arena_alloc(&exchange->arena, sizeof *check);
		clusterd__wire__volume_check__init(body->project->volume_check = check);
		check->abandoned = split_names(exchange, "abandon_volumes", &check->n_abandoned);
		return body;
	}
	body->commit = parameter_text(exchange, "message");
	body->project->release = parameter_number(exchange, "release") != 0;
	body->project->adopt = parameter_number(exchange, "adopt") != 0;
	body->project->remove = split_names(exchange, "abandon_volumes", &body->project->n_remove);
	return body;
}

static void *read_skipped(struct exchange *exchange, struct slice element)
{
	if (json_kind(element) == JSON_STRING)
		return unquote(exchange, element);
	reply_invalid(exchange, "skip must be an array of the names of jobs");
	return NULL;
}

static void apply(struct exchange *exchange)
{
	Clusterd__Wire__Register *body = begin_change(exchange, PROJECT_APPLY);
	body->project->remove_orphans = parameter_number(exchange, "prune") != 0;
	body->project->services = split_names(exchange, "skip", &body->project->n_services);
	if (sources_read(exchange, body, NULL))
		sources_send(exchange);
}

static void revert_applied(struct exchange *exchange)
{
	Clusterd__Wire__Register *body = begin_change(exchange, PROJECT_REVERT);
	body->project->revert_to = (uint64_t)parameter_number(exchange, "revision");
	body->project->services = parameter_array(exchange, "skip", read_skipped, &body->project->n_services);
	if (exchange->request != NULL)
		sources_send(exchange);
}

static void up(struct exchange *exchange)
{
	Clusterd__Wire__Register *body = begin_change(exchange, PROJECT_UP);
	struct slice secrets = SLICE("{}");
	body->project->remove_orphans = parameter_number(exchange, "remove_orphans") != 0;
	body->project->strict = true;
	body->private_files = true;
	if (parameter_find(exchange, "strict") != NULL && parameter_number(exchange, "strict") == 0)
		reply_invalid(exchange, "every project is strict; leave out the parameter strict");
	else if (sources_read(exchange, body, &secrets) && read_secrets(exchange, body, secrets))
		sources_send_strict(exchange);
}

static void control(struct exchange *exchange)
{
	Clusterd__Wire__ProjectChange *body = native_bind(exchange);
	enum project_action action = exchange->route->action;
	fill_change(exchange, body, action);
	if (action != PROJECT_DOWN)
		body->services = parameter_array(exchange, "services", read_service, &body->n_services);
	if (exchange->request != NULL && body->n_services == 0 && action != PROJECT_DOWN &&
	    parameter_find(exchange, "services") != NULL)
		reply_invalid(exchange, "services is empty; name a service, or leave it out to mean all");
	else
		sources_send(exchange);
}

static void revert(struct exchange *exchange)
{
	Clusterd__Wire__ProjectChange *body = native_bind(exchange);
	fill_change(exchange, body, PROJECT_REVERT);
	body->services = parameter_array(exchange, "skip", read_skipped, &body->n_services);
	if (exchange->request != NULL)
		sources_send(exchange);
}

#define NAME PATH("name", AS_TEXT, "The name of the project")
#define EXPECTED \
	QUERY("expected", AS_NUMBER, "Refuse it unless the project is at this revision; 0 is a project without one")
#define DRY_RUN QUERY("dry_run", AS_BOOL, "Only return the plan")
#define ADOPT QUERY("adopt", AS_BOOL, "Also take names without an owner whose definitions differ")
#define MESSAGE QUERY("message", AS_TEXT, "A note to keep with the new revision, such as a commit")
#define SERVICES MEMBER("services", AS_ARRAY, "The names of the services; default: all", .shape = "[string]")

/* clang-format off */
const struct route project_routes[] = {
	{"GET", "/v1/projects", "listProjects", "List the projects that have services or definitions", list_projects,
	 .request = BODY(QUERY), .permission = PERMISSION_READ,
	 .response = LIST_OF(PROJECT_SHAPE), .parameters = PARAMETERS(PAGE(AS_TEXT))},
	{"GET", "/v1/projects/{name}", "getProject", "Show a project with its services and revisions", get_project,
	 .request = BODY(QUERY), .permission = PERMISSION_READ,
	 .response = PROJECT_SHAPE, .parameters = PARAMETERS(NAME, CONSISTENCY)},
	{"POST", "/v1/projects/{name}/up", "upProject",
	 "Start or update services; the body is a .flow file, or a JSON object with files, attachments and secrets", up,
	 .request = BODY(APPLY_PROJECT), .body = "text/plain", .response = CHANGE_SHAPE,
	 .other_body = "{files:" FILES_SHAPE ",attachments?:" FILES_SHAPE ",secrets?:{*:string}}",
	 .parameters = PARAMETERS(NAME, EXPECTED, QUERY("remove_orphans", AS_BOOL, "Stop the services that the body lacks"),
		QUERY("strict", AS_BOOL, "Only true is accepted, and is the default"),
		DRY_RUN, ABANDON, QUERY("path", AS_TEXT, "The file name to use in diagnostics"))},
	{"POST", "/v1/projects/{name}/apply", "applyProject",
	 "Make definitions a project; the body is a .flow file, or a JSON object with files and attachments", apply,
	 .request = BODY(APPLY_PROJECT), .body = "text/plain", .response = CHANGE_SHAPE,
	 .other_body = "{files:" FILES_SHAPE ",attachments?:" FILES_SHAPE "}",
	 .parameters = PARAMETERS(NAME, EXPECTED, DRY_RUN, ADOPT, ABANDON, MESSAGE,
		QUERY("skip", AS_TEXT, "The batch jobs that count as completed in this revision, separated by commas"),
		QUERY("prune", AS_BOOL, "Remove the definitions that the body lacks"),
		QUERY("release", AS_BOOL, "Instead leave them without an owner"),
		QUERY("path", AS_TEXT, "The file name to use in diagnostics"))},
	{"POST", "/v1/projects/{name}/apply/revert", "revertAppliedProject", "Apply the files of an earlier revision again",
	 revert_applied, .request = BODY(APPLY_PROJECT), .response = CHANGE_SHAPE,
	 .parameters = PARAMETERS(NAME, EXPECTED, DRY_RUN, ADOPT, ABANDON, MESSAGE,
		QUERY("release", AS_BOOL, "Leave the definitions that it lacks without an owner, instead of pruning them"),
		MEMBER("skip", AS_ARRAY, "The batch jobs that count as completed in this revision", .shape = "[string]"),
		MEMBER("revision", AS_NUMBER, "The revision; default: the last good one"))},
	{"POST", "/v1/projects/{name}/down", "downProject", "Stop and remove all services; volumes are kept", control,
	 .request = BODY(CHANGE_PROJECT), .action = PROJECT_DOWN, .response = CHANGE_SHAPE,
	 .parameters = PARAMETERS(NAME, EXPECTED)},
	{"POST", "/v1/projects/{name}/stop", "stopProject", "Stop services", control,
	 .request = BODY(CHANGE_PROJECT), .action = PROJECT_STOP, .response = CHANGE_SHAPE,
	 .parameters = PARAMETERS(NAME, EXPECTED, SERVICES)},
	{"POST", "/v1/projects/{name}/start", "startProject", "Start stopped services", control,
	 .request = BODY(CHANGE_PROJECT), .action = PROJECT_START, .response = CHANGE_SHAPE,
	 .parameters = PARAMETERS(NAME, EXPECTED, SERVICES)},
	{"POST", "/v1/projects/{name}/restart", "restartProject", "Replace the tasks of services", control,
	 .request = BODY(CHANGE_PROJECT), .action = PROJECT_RESTART, .response = CHANGE_SHAPE,
	 .parameters = PARAMETERS(NAME, EXPECTED, SERVICES)},
	{"POST", "/v1/projects/{name}/revert", "revertProject", "Return to an earlier revision", revert,
	 .request = BODY(CHANGE_PROJECT), .response = CHANGE_SHAPE,
	 .parameters = PARAMETERS(NAME, EXPECTED,
		MEMBER("skip", AS_ARRAY, "The batch services that count as completed in this revision", .shape = "[string]"),
		MEMBER("revision", AS_NUMBER, "The revision; default: the last good one", .field = "revert_to"))},
	{.method = NULL},
};
/* clang-format on */
