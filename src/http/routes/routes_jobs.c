/* The routes for jobs, their allocations and their endpoints. routes_definitions.c has the one that runs a job file. */
#include "base/json_reader.h"
#include "base/utf8.h"
#include "http/internal.h"
#include "queries/health.h"
#include "queries/jobs.h"
#include "queries/builds.h"
#include "queries/people.h"
#include "records/version.h"
#include "wire/actions.h"
#include "wire/request_changes.h"

#define JOB_SHAPE                                                                                                    \
	"Job{id:integer,key:string?,name:string,version:integer,type:" JOB_TYPE_SHAPE ",state:" JOB_STATE_SHAPE      \
	",args:any,error:string?,"                                                                                   \
	"count:integer,running:integer,completed:integer,failed:integer,lost:integer,submitted_ms:integer,"          \
	"started_ms:integer?,finished_ms:integer?,parent:integer?,priority:integer?,next_ms:integer?,"               \
	"next_task:integer,instance:integer?,ref:integer?,attempt:integer?,output:any,rollout?:" ROLLOUT_STATE_SHAPE \
	"?,health?:string,problem?:string?,start_version?:integer?,start_paused?:integer?,retried_by?:integer?"      \
	",started_by?:string?,owner?:string?,label?:string?"                                                         \
	",paused?:integer,runs?:[{id:integer,state:" JOB_STATE_SHAPE ",submitted_ms:integer}]"                       \
	"," VERDICT_MEMBERS "}"
#define ALLOCATION_SHAPE                                                                                              \
	"Allocation{id:integer,job:integer,name:string?,task:integer,version:integer,node:integer,node_name:string?," \
	"state:" ALLOCATION_STATE_SHAPE                                                                               \
	",attempt:integer,ports:any,healthy:integer?,exit_code:integer?,exit_signal:integer?,"                        \
	"error:string?,placed_ms:integer,started_ms:integer?,finished_ms:integer?,registered:integer,stopping:"       \
	"integer,"                                                                                                    \
	"failures:integer,window_ms:integer?,backup_stop:integer,serving?:integer?,"                                  \
	"resources?:{*:[string]}?,cpu?:integer?,memory?:integer?,cpu_ms?:integer?,peak_memory?:integer?,"             \
	"end_cause?:string?}"
#define JOB_MEMBERS                                                                                                \
	"id, key, name, version, type, state, args, error, count, running, completed, failed, lost, submitted_ms," \
	" started_ms, finished_ms, next_task, parent, priority, next_ms, instance, ref, attempt, output, "         \
	"start_version,"                                                                                           \
	" start_paused, retried_by, started_by, health, problem, " VERDICT_OF_LISTED_JOB ", owner, label"
#define SCHEDULE_MEMBERS                                                                                          \
	", EXISTS (SELECT 1 FROM schedule WHERE schedule.job = job.id AND paused) AS paused,"                     \
	" (SELECT json_group_array(json_object('id', id, 'state', state, 'submitted_ms', submitted_ms)) FROM"     \
	"  (SELECT id, state, submitted_ms FROM job AS run WHERE run.parent = job.id ORDER BY id DESC LIMIT 12))" \
	" AS \"$runs\""
#define LOG_BYTES_DEFAULT (256u << 10)

/* --- finding a job ------------------------------------------------------------------------------------------------ */

static bool refuse_rival(struct exchange *exchange, struct slice row)
{
	if (row_number(row, 3) == 0)
		return false;
	reply_problem(exchange, 409, "conflict", RIVAL_FORMAT, (long long)row_number(row, 0),
	              parameter_text(exchange, "job"), (long long)row_number(row, 3),
	              json_keep(&exchange->arena, row_cell(row, 4)));
	return true;
}

static void job_found(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	struct slice row;
	const char *name = parameter_text(exchange, "job");
	if (!row_first(payload, &row) || row_number(row, 0) == 0) {
		reply_problem(exchange, 404, "not_found", "there is no job %s", name);
		return;
	}
	if (refuse_rival(exchange, row))
		return;
	if ((exchange->route->request == BODY(STOP_JOB) || exchange->route->request == BODY(CONTROL_SCHEDULE)) &&
	    row_number(row, 1) > 1) {
		reply_problem(exchange, 409, "conflict",
		              "several active jobs are named %s; specify an id from /v1/jobs?name=%s", name, name);
		return;
	}
	exchange->id = (uint64_t)row_number(row, 0);
	exchange->then(exchange);
}

/* An HTTP client is no Unix user, so it names a personal job by its id. */
static void resolve_name(struct exchange *exchange, native_done *done)
{
	const struct credential *credential = node_credential(exchange->http->node, exchange->identity);
	struct query query = query_begin("");
	query_add_text(exchange, &query, credential != NULL ? JOB_OF_OWN_NAME_AND_RIVAL : JOB_OF_NAME,
	               parameter_text(exchange, "job"));
	if (credential != NULL) {
		query_add_text(exchange, &query, "", credential->name);
		query_add_text(exchange, &query, "", "");
	}
	query_send(exchange, &query, 1, done);
}

/* Sets exchange->id from the parameter `job`: an id or a name. */
static void find_job(struct exchange *exchange, exchange_step *then)
{
	long long id;
	if (json_integer(slice_of(parameter_text(exchange, "job")), 0, INT64_MAX, &id) == 0) {
		exchange->id = (uint64_t)id;
		then(exchange);
		return;
	}
	/* The node gets only the id, so it cannot refuse the name. */
	struct slice name = slice_of(parameter_text(exchange, "job"));
	if (name_prefix(name).size != 0 && strcmp(exchange->route->method, "GET") != 0 &&
	    exchange->namespace[0] == '\0') {
		reply_invalid(exchange, STORED_NAME_IN_CHANGE, SLICE_ARGS(name), SLICE_ARGS(name_namespace(name)),
		              SLICE_ARGS(name_short(name)));
		return;
	}
	exchange->then = then;
	resolve_name(exchange, job_found);
}

static void send_for_job(struct exchange *exchange)
{
	native_set_field(native_bind(exchange), "job", &(struct parameter_value){.number = (int64_t)exchange->id});
	native_send(&exchange->native, SLICE(""), reply_payload);
}

/* The handler of a route whose native request has a field `job`. */
static void handle_for_job(struct exchange *exchange)
{
	find_job(exchange, send_for_job);
}

/* --- jobs --------------------------------------------------------------------------------------------------------- */

static void await_job(struct exchange *exchange, native_done *done, exchange_step *expired)
{
	Clusterd__Wire__AwaitJob *body = native_prepare(exchange, &exchange->native, BODY(AWAIT_JOB));
	body->job = exchange->id;
	native_wait(&exchange->native, SLICE(""), done, exchange->wait_until, expired);
}

static void reply_job_state(struct exchange *exchange)
{
	reply_state(exchange, "job");
}

static void dispatched(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	exchange->id = response->started->instance;
	if (!response->started->existed && response->started->warning[0] != '\0')
		exchange->warning = arena_string(&exchange->arena, slice_of(response->started->warning));
	if (parameter_number(exchange, "wait") > 0)
		await_job(exchange, reply_finished, reply_job_state);
	else if (response->started->existed)
		reply_job_state(exchange);
	else
		reply_without_result(exchange, "pending");
}

/* The leader would take a name to mean the newest job of any token, so the caller's own job is sent by its id. */
static void send_start(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	struct slice row;
	char *own = row_first(payload, &row) && row_number(row, 2) != 0
	                    ? arena_string(&exchange->arena, row_cell(row, 2))
	                    : NULL;
	if (own != NULL && refuse_rival(exchange, row))
		return;
	Clusterd__Wire__StartJob *body = native_bind(exchange);
	body->job = own != NULL ? own : body->job;
	if (strcmp(exchange->route->name, "retryJob") == 0) {
		body->retry = !body->latest;
		body->version = UINT32_MAX; /* see wire.proto */
	}
	native_send(&exchange->native, SLICE(""), reply_payload);
}

static void start_job(struct exchange *exchange)
{
	if (json_integer(slice_of(parameter_text(exchange, "job")), 0, INT64_MAX, &(long long){0}) != 0)
		resolve_name(exchange, send_start);
	else
		send_start(exchange, NULL, SLICE("[]"));
}

static void dispatch(struct exchange *exchange)
{
	Clusterd__Wire__DispatchJob *body = native_bind(exchange);
	body->key = start_key(exchange);
	native_send(&exchange->native, exchange->body, dispatched);
}

struct query query_begin_jobs(const char *sql)
{
	struct query query = query_begin(WITH_LISTED_JOBS);
	buffer_append_string(&query.sql, sql);
	return query;
}

static struct query select_jobs(void)
{
	return query_begin_jobs(SHOWN_JOBS "SELECT " JOB_MEMBERS);
}

static void list_jobs(struct exchange *exchange)
{
	struct query query = select_jobs();
	if (parameter_number(exchange, "rollout"))
		buffer_append_string(&query.sql, ", (SELECT state FROM rollout WHERE job = job.id) AS rollout");
	if (parameter_number(exchange, "schedule"))
		buffer_append_string(&query.sql, SCHEDULE_MEMBERS);
	buffer_append_string(&query.sql, " FROM shown_job AS job WHERE 1");
	if (parameter_find(exchange, "active") != NULL)
		buffer_format(&query.sql, " AND finished_ms IS %sNULL",
		              parameter_number(exchange, "active") ? "" : "NOT ");
	query_filter(exchange, &query, "AND instr(lower(coalesce(label, name)), lower(?))", "search");
	query_filter(exchange, &query, "AND owner = ?", "owner");
	query_filter(exchange, &query, "AND state = ?", "state");
	query_filter(exchange, &query, "AND name = ?", "name");
	query_filter(exchange, &query, "AND type = ?", "type");
	if (parameter_find(exchange, "type") == NULL && parameter_find(exchange, "parent") == NULL)
		buffer_append_string(&query.sql, " AND type NOT IN ('build', 'step')");
	query_filter(exchange, &query, "AND parent = ?", "parent");
	query_filter(exchange, &query, "AND id < ?", "after");
	query_reply_list(exchange, &query, "ORDER BY id DESC");
}

static void show_job(struct exchange *exchange)
{
	struct query query = select_jobs();
	query_add_number(exchange, &query, "FROM shown_job WHERE id = ?", (int64_t)exchange->id);
	query_reply_row(exchange, &query, "job", parameter_text(exchange, "job"));
}

static void show_finished(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	(void)payload;
	show_job(exchange);
}

static void await_and_show(struct exchange *exchange)
{
	await_job(exchange, show_finished, show_job);
}

static void get_job(struct exchange *exchange)
{
	find_job(exchange, parameter_number(exchange, "wait") > 0 ? await_and_show : show_job);
}

static void reply_warning(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	json_begin_object(&exchange->json, NULL);
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_STARTED && response->started->warning[0] != '\0')
		json_write_string(&exchange->json, "warning", response->started->warning);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void send_rollout(struct exchange *exchange)
{
	Clusterd__Wire__RolloutJob *body = native_bind(exchange);
	body->job = exchange->id;
	native_send(&exchange->native, SLICE(""), reply_warning);
}

static void change_rollout(struct exchange *exchange)
{
	find_job(exchange, send_rollout);
}

static void show_rollout(struct exchange *exchange)
{
	struct query query = query_begin("");
	query_add_number(exchange, &query, ROLLOUT_IN(ROLLOUTS_AND_REFUSALS), (int64_t)exchange->id);
	query_reply_row(exchange, &query, "rollout of the job", parameter_text(exchange, "job"));
}

static void get_tasks(struct exchange *exchange)
{
	find_job(exchange, list_tasks);
}

static void get_rollout(struct exchange *exchange)
{
	find_job(exchange, show_rollout);
}

static void show_builds(struct exchange *exchange)
{
	struct query query = query_begin("");
	query_add_number(exchange, &query, BUILDS_OF_JOB, (int64_t)exchange->id);
	query_filter(exchange, &query, "AND build < ?", "after");
	query_reply_list(exchange, &query, "ORDER BY build DESC");
}

static void list_builds(struct exchange *exchange)
{
	find_job(exchange, show_builds);
}

static void send_correction(struct exchange *exchange)
{
	Clusterd__Wire__RolloutJob *body = native_bind(exchange);
	body->job = exchange->id;
	body->env = arena_string(&exchange->arena, parameter_find(exchange, "env")->text);
	native_send(&exchange->native, SLICE(""), reply_payload);
}

static void correct_build(struct exchange *exchange)
{
	find_job(exchange, send_correction);
}

/* --- schedules ---------------------------------------------------------------------------------------------------- */

static void send_schedule(struct exchange *exchange)
{
	Clusterd__Wire__ControlSchedule *body = native_bind(exchange);
	body->job = exchange->id;
	native_send(&exchange->native, SLICE(""), reply_payload);
}

static void change_schedule(struct exchange *exchange)
{
	find_job(exchange, send_schedule);
}

static void show_schedule(struct exchange *exchange)
{
	struct query query = query_begin("");
	query_add_number(exchange, &query, SCHEDULE_OF_JOB, (int64_t)exchange->id);
	query_reply_row(exchange, &query, "active periodic job", parameter_text(exchange, "job"));
}

static void get_schedule(struct exchange *exchange)
{
	find_job(exchange, show_schedule);
}

static void show_skipped(struct exchange *exchange)
{
	struct query query = query_begin("");
	query_add_number(exchange, &query, SKIP_LISTING, (int64_t)exchange->id);
	query_filter(exchange, &query, "AND seq < ?", "after");
	query_reply_list(exchange, &query, "ORDER BY seq DESC");
}

static void list_skipped(struct exchange *exchange)
{
	find_job(exchange, show_skipped);
}

/* --- endpoints ---------------------------------------------------------------------------------------------------- */

/* An allocation has a row for each port, so the cursor is the row's position. */
static void list_endpoints(struct exchange *exchange)
{
	struct query query = query_begin("SELECT * FROM (SELECT row_number() OVER (ORDER BY allocation, port_name) "
	                                 "AS position, * FROM");
	query_add_text(exchange, &query, "(" ENDPOINT_LISTING "))", parameter_text(exchange, "job"));
	query_filter(exchange, &query, "WHERE position > CAST(? AS INTEGER)", "after");
	query_reply_list(exchange, &query, "ORDER BY position");
}

/* --- allocations -------------------------------------------------------------------------------------------------- */

static void show_allocations(struct exchange *exchange)
{
	struct query query = query_begin(ALLOCATION_LISTING " WHERE 1");
	if (parameter_text(exchange, "job")[0] != '\0')
		query_add_number(exchange, &query, "AND a.job IN " JOB_AND_BUILDS, (int64_t)exchange->id);
	query_filter(exchange, &query, "AND ? IN (n.name, CAST(a.node AS TEXT))", "node");
	query_filter(exchange, &query, "AND a.state = ?", "state");
	if (parameter_number(exchange, "current")) {
		buffer_append_string(&query.sql, " AND " ALLOCATION_IS_CURRENT);
		query_filter(exchange, &query, "AND (a.task, -a.id) > (SELECT task, -id FROM allocation WHERE id = ?)",
		             "after");
		query_reply_list(exchange, &query, "ORDER BY a.task, a.id DESC");
		return;
	}
	query_filter(exchange, &query, "AND a.id < ?", "after");
	query_reply_list(exchange, &query, "ORDER BY a.id DESC");
}

static void list_allocations(struct exchange *exchange)
{
	if (parameter_text(exchange, "job")[0] != '\0')
		find_job(exchange, show_allocations);
	else if (parameter_number(exchange, "current"))
		reply_invalid(exchange, "current needs the parameter job");
	else
		show_allocations(exchange);
}

static void get_allocation(struct exchange *exchange)
{
	struct query query = query_begin(ALLOCATION_LISTING);
	query_filter(exchange, &query, "WHERE a.id = ?", "id");
	query_reply_row(exchange, &query, "allocation with the id", parameter_text(exchange, "id"));
}

/* Leaves out a character that the chunk cuts in two, so that the next chunk starts with all of it. */
static struct slice whole_characters(struct slice text)
{
	for (size_t back = 1; back <= 3 && back < text.size; back++) {
		const char *at = text.data + text.size - back;
		if ((*at & 0xC0) == 0xC0 && utf8_length(at, text.data + text.size) == 0)
			return (struct slice){text.data, text.size - back};
	}
	return text;
}

static void reply_output(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	const Clusterd__Wire__Output *output = response->output;
	struct slice text = output->ended ? payload : whole_characters(payload);
	json_begin_object(&exchange->json, NULL);
	json_write_slice(&exchange->json, "text", text);
	json_write_uint(&exchange->json, "offset", output->offset);
	json_write_uint(&exchange->json, "next", output->offset + text.size);
	json_write_bool(&exchange->json, "ended", output->ended);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void read_output(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	struct slice row;
	if (!row_first(payload, &row)) {
		reply_problem(exchange, 404, "not_found", "there is no allocation with the id %s",
		              parameter_text(exchange, "id"));
		return;
	}
	Clusterd__Wire__ReadOutput *body = native_bind(exchange);
	body->node = (uint64_t)row_number(row, 1);
	body->standard_error = strcmp(parameter_text(exchange, "stream"), "stderr") == 0;
	if (body->size == 0)
		body->size = LOG_BYTES_DEFAULT;
	native_send(&exchange->native, SLICE(""), reply_output);
}

static void get_logs(struct exchange *exchange)
{
	const char *stream = parameter_text(exchange, "stream");
	if (stream[0] != '\0' && strcmp(stream, "stdout") != 0 && strcmp(stream, "stderr") != 0) {
		reply_invalid(exchange, "stream must be stdout or stderr");
		return;
	}
	struct query query = query_begin("");
	query_add_number(exchange, &query, ALLOCATION_NODE, parameter_number(exchange, "id"));
	query_send(exchange, &query, 1, read_output);
}

#define JOB PATH("job", AS_TEXT, "An id, or a name: the newest active job of that name, or else the newest one")
#define ALLOCATION PATH("id", AS_NUMBER, "The id of the allocation", .field = "allocation")

/* clang-format off */
const struct route job_routes[] = {
	{"GET", "/v1/jobs", "listJobs", "List jobs, newest first", list_jobs,
	 .request = BODY(QUERY), .response = LIST_OF(JOB_SHAPE),
	 .parameters = PARAMETERS(
		QUERY("state", AS_TEXT, "Only jobs in this state", .shape = JOB_STATE_SHAPE),
		QUERY("name", AS_TEXT, "Only jobs with this name"),
		QUERY("type", AS_TEXT, "Only jobs of this type", .shape = JOB_TYPE_SHAPE),
		QUERY("active", AS_BOOL, "Only jobs that have not finished, or if false only those that have"),
		QUERY("search", AS_TEXT, "Only names or labels that contain this text, in any case"),
		QUERY("owner", AS_TEXT, "Only the personal jobs of this Unix user, and what the token of this name started"),
		QUERY("rollout", AS_BOOL, "Add the state of each job's latest rollout"),
		QUERY("schedule", AS_BOOL, "Add whether each job is paused, and its 12 newest runs"),
		QUERY("parent", AS_NUMBER, "Only runs of this periodic job"), PAGE(AS_NUMBER))},
	{"GET", "/v1/jobs/{job}", "getJob", "Show a job, optionally after waiting for it to finish", get_job,
	 .request = BODY(QUERY), .response = JOB_SHAPE, .parameters = PARAMETERS(JOB, WAIT, CONSISTENCY)},
	{"POST", "/v1/jobs/{name}/dispatch", "dispatchJob", "Run a registered batch job with arguments", dispatch,
	 .request = BODY(DISPATCH_JOB), .body = "object",
	 .response = "{id:integer,state:" JOB_STATE_SHAPE ",error?:string,warning?:string}",
	 .parameters = PARAMETERS(
		PATH("name", AS_TEXT, "The name of the job", .field = "name"), WAIT,
		QUERY("version", AS_NUMBER, "The version; default: the newest", .field = "version"),
		QUERY("key", AS_TEXT, "The job's unique key; default: the Idempotency-Key; empty: none"))},
	{"GET", "/v1/jobs/{job}/explain", "explainJob", "Explain why tasks are waiting to be placed", handle_for_job,
	 .request = BODY(EXPLAIN_JOB),
	 .response = "{waiting:integer,in_backoff:integer,why:string,reason?:string,left_for_absent_nodes?:string}",
	 .parameters = PARAMETERS(JOB)},
	{"POST", "/v1/jobs/{job}/scale", "scaleJob", "Change the number of tasks", handle_for_job, .request = BODY(SCALE_JOB),
	 .response = "{warning?:string}",
	 .parameters = PARAMETERS(JOB, MEMBER("count", AS_NUMBER, "The number of tasks", .field = "count", .required = true))},
	{"POST", "/v1/jobs/{job}/stop", "stopJob", "Stop a job", handle_for_job,
	 .request = BODY(STOP_JOB), .parameters = PARAMETERS(JOB)},
	{"POST", "/v1/jobs/{job}/start", "startJob", "Start a job that has ended again, from its stored definition",
	 start_job, .request = BODY(START_JOB),
	 .response = "{id:integer,name:string,version:integer,change:(started|unchanged),diagnostics:string}",
	 .parameters = PARAMETERS(PATH("job", AS_TEXT, "An id, or a name", .field = "job"),
		MEMBER("version", AS_NUMBER, "Default: the one that it had", .field = "version"))},
	{"POST", "/v1/jobs/{job}/retry", "retryJob", "Start a job with the tasks that a batch job did not complete",
	 start_job, .request = BODY(START_JOB),
	 .response = "{id:integer,name:string,version:integer,change:string,diagnostics:string}",
	 .parameters = PARAMETERS(PATH("job", AS_TEXT, "An id, or a name", .field = "job"),
		MEMBER("latest", AS_BOOL, "Run the newest version of the job", .field = "latest"))},
	{"POST", "/v1/jobs/{name}/prune", "pruneJob", "Release the files of up to 20 old versions of a job", handle_native,
	 .request = BODY(PRUNE_JOB), .response = "{released:[integer],in_use:[integer],more:boolean}",
	 .parameters = PARAMETERS(PATH("name", AS_TEXT, "The name of the job", .field = "name"),
		MEMBER("keep", AS_NUMBER, "The number of newest versions to keep", .field = "keep", .required = true))},
	{"GET", "/v1/jobs/{job}/rollout", "getRollout", "Show the latest rollout of an active job", get_rollout,
	 .request = BODY(QUERY), .parameters = PARAMETERS(JOB, CONSISTENCY),
	 .response = "Rollout{job:integer,kind:(start|update|restart|revert),state:" ROLLOUT_STATE_SHAPE ","
	             "version:integer,previous_version:integer?,reason:string?,"
	             "started_ms:integer,finished_ms:integer?,promoted:integer,name:string,desired:integer,"
	             "updated:integer,healthy:integer,outdated:integer,restart:integer,"
	             "first_allocation:integer?,revision:integer,warning:string?}"},
	{"GET", "/v1/jobs/{job}/builds", "listBuilds", "List the builds of a worker job, newest first", list_builds,
	 .request = BODY(QUERY), .parameters = PARAMETERS(JOB, PAGE(AS_NUMBER)),
	 .response = LIST_OF("Build{build:integer,job:string,state:(candidate|current|old|released),tasks:integer,healthy:integer,"
	                     "instances:integer,failed:integer,created_ms:integer,promoted_ms:integer?,"
	                     "check_state:(running|done|failed)?,check_report:string?,"
	                     "activity:(running|waking|sleeping|crashing|stopped)?,commit_id:string?,author:string?,"
	                     "move:(automatic|never)?,env:string?,reverted:integer?}")},
	{"POST", "/v1/jobs/{job}/builds/{build}/env", "correctBuild", "Correct the environment of a build, and replace its tasks",
	 correct_build, .request = BODY(ROLLOUT_JOB), .action = ROLLOUT_ON_WIRE(CORRECT),
	 .parameters = PARAMETERS(JOB, PATH("build", AS_NUMBER, "The number of the build", .field = "version"),
		MEMBER("env", AS_JSON, "A value for each variable, or null for the one that was deployed", .shape = "object",
		       .required = true))},
	{"GET", "/v1/jobs/{job}/tasks", "listTasks", "List the running tasks with their CPU, memory, image and volumes",
	 get_tasks, .request = BODY(QUERY), .parameters = PARAMETERS(JOB, PAGE(AS_NUMBER)),
	 .response = LIST_OF("{allocation:integer,task:integer,node:string?,cpu:number?,cpu_ms:integer?,memory:integer?,"
	                     "image:string?,volumes:{*:string}?}")},
	{"POST", "/v1/jobs/{job}/promote", "promoteJob", "Promote the canaries of a rollout", change_rollout,
	 .request = BODY(ROLLOUT_JOB), .action = ROLLOUT_ON_WIRE(PROMOTE), .parameters = PARAMETERS(JOB)},
	{"POST", "/v1/jobs/{job}/revert", "revertJob", "Return to an earlier version", change_rollout,
	 .request = BODY(ROLLOUT_JOB), .action = ROLLOUT_ON_WIRE(REVERT), .response = "{warning?:string}",
	 .parameters = PARAMETERS(JOB, MEMBER("version", AS_NUMBER, "Default: the last good one", .field = "version"))},
	{"POST", "/v1/jobs/{job}/restart", "restartJob", "Replace all tasks in a rollout", change_rollout,
	 .request = BODY(ROLLOUT_JOB), .action = ROLLOUT_ON_WIRE(RESTART), .parameters = PARAMETERS(JOB)},
	{"GET", "/v1/jobs/{job}/schedule", "getSchedule", "Show the schedule of an active periodic job", get_schedule,
	 .request = BODY(QUERY), .parameters = PARAMETERS(JOB, CONSISTENCY),
	 .response = "Schedule{job:integer,name:string,paused:integer,next_ms:integer?,queued:integer}"},
	{"GET", "/v1/jobs/{job}/skipped", "listSkippedTimes", "List the scheduled times that got no run, newest first",
	 list_skipped, .request = BODY(QUERY), .parameters = PARAMETERS(JOB, PAGE(AS_NUMBER)),
	 .response = LIST_OF("{seq:integer,first_ms:integer,last_ms:integer,count:integer?,reason:string}")},
	{"POST", "/v1/jobs/{job}/pause", "pauseJob", "Pause a schedule or a batch job", change_schedule,
	 .request = BODY(CONTROL_SCHEDULE), .action = SCHEDULE_ON_WIRE(PAUSE), .parameters = PARAMETERS(JOB)},
	{"POST", "/v1/jobs/{job}/resume", "resumeJob", "Resume a schedule or a batch job", change_schedule,
	 .request = BODY(CONTROL_SCHEDULE), .action = SCHEDULE_ON_WIRE(RESUME), .parameters = PARAMETERS(JOB)},
	{"POST", "/v1/jobs/{job}/priority", "setJobPriority", "Change the priority of an active batch job",
	 change_schedule, .request = BODY(CONTROL_SCHEDULE), .action = SCHEDULE_ON_WIRE(SET_PRIORITY),
	 .parameters = PARAMETERS(JOB,
		MEMBER("priority", AS_NUMBER, "From 1 to 100", .field = "priority", .required = true))},
	{"POST", "/v1/jobs/{job}/run", "runJobNow", "Start a run of a periodic job now, unless it would overlap",
	 change_schedule, .request = BODY(CONTROL_SCHEDULE), .action = SCHEDULE_ON_WIRE(RUN_NOW), .response = "{id:integer}",
	 .parameters = PARAMETERS(JOB)},
	{"POST", "/v1/jobs/{job}/backfill", "backfillJob", "Run the scheduled times of a past period", change_schedule,
	 .request = BODY(CONTROL_SCHEDULE), .action = SCHEDULE_ON_WIRE(BACKFILL), .response = "{queued:integer}",
	 .parameters = PARAMETERS(JOB,
		MEMBER("from_ms", AS_NUMBER, "The start of the period", .field = "from_ms", .required = true),
		MEMBER("to_ms", AS_NUMBER, "Its end, which is included", .field = "to_ms", .required = true))},
	{"POST", "/v1/jobs/{job}/backfill/cancel", "cancelBackfill", "Skip the times that a backfill has not started",
	 change_schedule, .request = BODY(CONTROL_SCHEDULE), .action = SCHEDULE_ON_WIRE(CANCEL_BACKFILL),
	 .parameters = PARAMETERS(JOB)},
	{"GET", "/v1/endpoints/{job}", "listEndpoints", "List the addresses of a job's healthy tasks", list_endpoints,
	 .request = BODY(QUERY), .parameters = PARAMETERS(PATH("job", AS_TEXT, "The name or id of the job"), PAGE(AS_NUMBER)),
	 .response = LIST_OF("Endpoint{position:integer,job:string,node:string,address:string,"
	                     "port_name:string?,port:integer?,job_id:integer,"
	                     "task:integer,allocation:integer,version:integer}")},
	{"GET", "/v1/allocations", "listAllocations", "List allocations, newest first", list_allocations,
	 .request = BODY(QUERY), .response = LIST_OF(ALLOCATION_SHAPE),
	 .parameters = PARAMETERS(
		QUERY("job", AS_TEXT, "Only those of the job with this id or name"),
		QUERY("current", AS_BOOL, "Only unfinished ones and the last attempt of each task, in the order of the tasks"),
		QUERY("node", AS_TEXT, "Only those on the node with this name or id"),
		QUERY("state", AS_TEXT, "Only those in this state", .shape = ALLOCATION_STATE_SHAPE), PAGE(AS_NUMBER))},
	{"GET", "/v1/allocations/{id}", "getAllocation", "Show an allocation", get_allocation,
	 .request = BODY(QUERY), .response = ALLOCATION_SHAPE, .parameters = PARAMETERS(ALLOCATION, CONSISTENCY)},
	{"GET", "/v1/allocations/{id}/logs", "readTaskLogs", "Read a task's output", get_logs,
	 .request = BODY(READ_OUTPUT), .response = "{text:string,offset:integer,next:integer,ended:boolean}",
	 .parameters = PARAMETERS(ALLOCATION,
		QUERY("stream", AS_TEXT, "stdout (the default) or stderr", .shape = "(stdout|stderr)"),
		QUERY("offset", AS_SIGNED, "The first byte, such as the previous `next`; -1: the end", .field = "offset"),
		QUERY("limit", AS_NUMBER, "The largest number of bytes; default 256 KiB, at most 1 MiB", .field = "size"),
		CONSISTENCY)},
	{.method = NULL},
};
/* clang-format on */
