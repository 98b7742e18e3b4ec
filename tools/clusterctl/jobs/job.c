#include "ask.h"
#include "takeovers.h"
#include "files.h"
#include "memory_limits.h"
#include "interrupt.h"
#include "job_query.h"
#include "setting_options.h"
#include "wire/start.h"
#include "workflows/registration.h"

#include "base/memory.h"
#include "records/version.h"
#include "queries/jobs.h"
#include "queries/cluster.h"
#include "queries/registrations.h"
#include "queries/workload.h"
#include "queries/personal_tasks.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* Jobs: run, looked at, stopped. */

#define EXPLAIN_MS 3000 /* the leader says why tasks wait within */

/* --- waiting ------------------------------------------------------------------------------------------------------- */

/* As client_ask, but tells now and then what the job waits for. The intervals grow, because each leaves a request on the node. */
static int ask_patiently(struct context *context, Clusterd__Wire__Request *request, uint64_t id,
                         struct reply *ret_reply)
{
	struct buffer told = BUFFER_EMPTY;
	msec deadline = context->timeout_given ? client_clock(context->client) + context->timeout : MSEC_NEVER;
	int code;
	for (msec interval = OBSTACLE_MS;; interval *= 2) {
		msec now = client_clock(context->client);
		bool last = deadline <= now + interval + EXPLAIN_MS;
		client_set_timeout(context->client, last ? deadline - now : interval);
		code = try_ask(context, request, ret_reply);
		/* A node that forwards the request reports the timeout a little early. */
		msec expected = code == ERR_TIMEOUT ? interval / 2 : interval;
		if (code == 0 || last || client_clock(context->client) < now + expected)
			break;
		tell_obstacle(context, id, &told);
		deadline = deadline > client_clock(context->client) ? deadline : client_clock(context->client) + 1;
	}
	buffer_finish(&told);
	return code;
}

/* Until it has ended, or with `running` runs. 0: it has completed, or runs. */
static int await_job(struct context *context, uint64_t id, bool running)
{
	struct reply reply;
	interrupt_say("clusterctl: job %" PRIu64 " continues in the background\nSee: clusterctl job status %" PRIu64
	              "\n",
	              id, id);
	if (ask_patiently(context, REQUEST(await_job, AwaitJob, .job = id, .running = running), id, &reply) != 0) {
		if (context->error.code == ERR_TIMEOUT)
			error_set(&context->error, ERR_TIMEOUT, "timed out waiting for job %" PRIu64, id);
		return report(context);
	}
	const Clusterd__Wire__Finished *finished = reply.response->finished;
	bool good = reply.response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_FINISHED &&
	            (strcmp(finished->state, "completed") == 0 || (running && strcmp(finished->state, "running") == 0));
	if (!good && reply.response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_FINISHED)
		fprintf(stderr, "clusterctl: job %" PRIu64 " has %s%s%s\nSee: clusterctl job status %" PRIu64 "\n", id,
		        strcmp(finished->state, "stopped") == 0 ? "been stopped" : finished->state,
		        finished->error[0] != '\0' ? ": " : "", finished->error, id);
	reply_finish(&reply);
	return good ? EXIT_DONE : EXIT_FAILED;
}

int run_job_wait(struct context *context, const struct arguments *arguments)
{
	struct job_ref job;
	int code = find_job(context, arguments->values[0], &job);
	if (code == 0)
		code = need_client(context);
	return code != 0 ? code : await_job(context, job.id, flag_given(arguments, "--running"));
}

/* --- running ------------------------------------------------------------------------------------------------------- */

static void print_run(struct slice row)
{
	struct buffer name = BUFFER_EMPTY;
	struct buffer change = BUFFER_EMPTY;
	json_get_text(row, "name", &name);
	json_get_text(row, "change", &change);
	printf("%" PRIu64 "  %s@%" PRIu64 "  %s\n", (uint64_t)json_get_number(row, "id"), buffer_string(&name),
	       (uint64_t)json_get_number(row, "version"), buffer_string(&change));
	buffer_finish(&name);
	buffer_finish(&change);
}

/* Whoever corrects a failed job and runs its file again would otherwise run the jobs that need it twice, unawares. */
static void warn_of_earlier_run(struct context *context, struct slice started)
{
	const char *name = json_keep(&context->arena, json_get(started, "name"));
	struct slice row;
	if (try_row(context, SQL(EARLIER_PENDING_RUN, name, DECIMAL(json_get_number(started, "id"))), &row) == 0 && row.size != 0)
		fprintf(stderr, "warning: job %lld, an earlier run of %s, is still waiting and will run too; see `clusterctl job stop`\n",
		        cell_number(row, 0), name);
}

int run_job_run(struct context *context, const struct arguments *arguments)
{
	struct buffer json = BUFFER_EMPTY;
	struct slice rows;
	int code = need_client(context);
	if (code != 0)
		return code;
	const char *free_names = takeovers_read_free_names(context);
	if (register_files(context, arguments->values, arguments->value_count, REGISTRATION_RUN, &json) != 0) {
		buffer_finish(&json);
		code = report(context);
		if (context->error.reason == REASON_NO_JOB)
			fprintf(stderr, "To run a workflow, use `clusterctl run FILE`.\n");
		return code;
	}
	print_warnings(buffer_slice(&json));
	if (json_member(buffer_slice(&json), SLICE("jobs"), &rows)) {
		takeovers_warn(context, free_names, rows);
		if (context->form != OUTPUT_TABLE)
			output_array(context->form, rows, stdout);
		JSON_EACH (row, rows) {
			if (context->form == OUTPUT_TABLE)
				print_run(row);
			fflush(stdout);
			warn_of_earlier_run(context, row);
			if (flag_given(arguments, "--wait") &&
			    (code = await_job(context, (uint64_t)json_get_number(row, "id"), false)) != 0)
				break;
		}
	}
	buffer_finish(&json);
	return code;
}

int run_job_dispatch(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__DispatchJob body = CLUSTERD__WIRE__DISPATCH_JOB__INIT;
	struct reply reply;
	uint64_t id = 0;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (parse_version(arguments->values[0], &body.name, &body.version, &context->error) != 0)
		return report(context);
	body.key = unconst(flag_or(arguments, "--key", ""));
	body.words = unconst(arguments->values + 1);
	body.n_words = (size_t)arguments->value_count - 1;
	struct arena uploaded = {0};
	code = upload_job_arguments(context, body.name, body.version, &uploaded, &body.words, body.n_words);
	if (code == 0)
		code = try_ask(context, REQUEST_WITH(dispatch_job, &body), &reply);
	arena_finish(&uploaded);
	mem_free(body.name);
	if (code != 0) {
		bool is_unknown = code == ERR_NOT_FOUND;
		code = report(context);
		if (is_unknown)
			tell_if_personal(context, arguments->values[0]);
		return code;
	}
	if (check_same_start(reply.response, &context->error) != 0) {
		reply_finish(&reply);
		return report(context);
	}
	if (reply.response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_STARTED) {
		id = started_id(reply.response->started);
		tell_of_known_key(reply.response->started, body.key, "job");
	}
	reply_finish(&reply);
	printf("%" PRIu64 "\n", id);
	fflush(stdout);
	return flag_given(arguments, "--wait") ? await_job(context, id, false) : EXIT_DONE;
}

int run_job_start(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__StartJob body = CLUSTERD__WIRE__START_JOB__INIT;
	struct reply reply;
	int code = check_text(arguments->values[0], "the job name") ? need_client(context) : EXIT_USAGE;
	if (code != 0)
		return code;
	if (parse_version(arguments->values[0], &body.job, &body.version, &context->error) != 0)
		return report(context);
	char *name = body.job;
	const char *job = name;
	code = prefer_own_job(context, &job);
	body.job = unconst(job);
	if (code == 0)
		code = ask(context, REQUEST_WITH(start_job, &body), &reply);
	mem_free(name);
	if (code != 0)
		return code;
	print_warnings(reply.payload);
	if (context->form == OUTPUT_TABLE)
		print_run(reply.payload);
	else
		output_json(reply.payload, stdout);
	reply_finish(&reply);
	return EXIT_DONE;
}

/* All users share the names of jobs, so the newest version may be somebody else's program. */
static void tell_latest_version(struct context *context, struct slice started)
{
	const char *name = json_keep(&context->arena, json_get(started, "name"));
	long long id = json_get_number(started, "id"), version = json_get_number(started, "version");
	struct slice row;
	if (try_row(context, SQL(ORIGIN_OF_RETRY, DECIMAL(id)), &row) != 0 || cell_number(row, 0) == 0)
		print_error("the tasks use %s@%lld", name, version);
	else if (cell_number(row, 0) == version)
		print_error("the tasks use %s@%lld again, because there is no newer version", name, version);
	else if (cell_text(context, row, 1)[0] == '\0')
		print_error("the tasks use %s@%lld instead of @%lld", name, version, cell_number(row, 0));
	else
		print_error("warning: the tasks use %s@%lld instead of @%lld (registered by another token, %s); "
		            "if you did not mean that version, run: clusterctl job stop %lld",
		            name, version, cell_number(row, 0), cell_text(context, row, 1), id);
}

static void warn_of_lost_copy(struct context *context, struct slice started)
{
	struct slice row;
	long long id = json_get_number(started, "id");
	if (try_row(context, SQL(NODE_OF_LOST_COPY, DECIMAL(id)), &row) == 0 && row.size != 0)
		print_error("warning: a lost task may still run on the absent node %s, and write to the same files; "
		            "unless that machine is off, run: clusterctl job stop %lld", cell_text(context, row, 0), id);
}

int run_job_retry(struct context *context, const struct arguments *arguments)
{
	bool latest = flag_given(arguments, "--latest");
	struct submitted_settings settings = {0};
	struct buffer changes = BUFFER_EMPTY;
	if (!options_read_settings(arguments, &context->arena, &settings))
		return EXIT_USAGE;
	submit_write_changes(&settings, &changes);
	Clusterd__Wire__Request *request = REQUEST(start_job, StartJob, .job = unconst(arguments->values[0]), .retry = !latest,
	                                           .latest = latest, .version = UINT32_MAX,
	                                           .settings = arena_string(&context->arena, slice_of(buffer_string(&changes))));
	buffer_finish(&changes);
	struct slice started;
	int code = check_text(arguments->values[0], "the job name") ? need_client(context) : EXIT_USAGE;
	if (code != 0)
		return code;
	const char *job = arguments->values[0];
	code = prefer_own_job(context, &job);
	request->start_job->job = unconst(job);
	code = code != 0 ? code : ask_json(context, request, &started);
	if (code != 0)
		return code;
	print_warnings(started);
	if (context->form == OUTPUT_TABLE)
		print_run(started);
	else
		output_json(started, stdout);
	fflush(stdout);
	if (latest)
		tell_latest_version(context, started);
	else
		warn_of_lost_copy(context, started);
	return flag_given(arguments, "--wait") ? await_job(context, (uint64_t)json_get_number(started, "id"), false) : EXIT_DONE;
}

int run_job_scale(struct context *context, const struct arguments *arguments)
{
	uint64_t count;
	struct job_ref job;
	if (!parse_number(arguments->values[1], "the task count", &count))
		return EXIT_USAGE;
	int code = find_job(context, arguments->values[0], &job);
	if (code != 0)
		return code;
	Clusterd__Wire__Request *request = REQUEST(scale_job, ScaleJob, .job = job.id,
	                                           .count = count > UINT32_MAX ? UINT32_MAX : (uint32_t)count);
	return ask_simple(context, request, SLICE(""));
}

/* --- looking ------------------------------------------------------------------------------------------------------- */

int print_part(struct context *context, const char *title, const char *sql, const char *const *parameters)
{
	struct reply reply;
	int code = ask_query(context, sql, parameters, 1, &reply);
	if (code != 0)
		return code;
	if (json_count(reply.payload) > 0) {
		printf("\n%s\n", title);
		output_report(context->form, &reply, stdout);
	}
	reply_finish(&reply);
	return EXIT_DONE;
}

/* Why tasks wait, when the leader says so soon; the rest can be read without. */
static bool ask_why(struct context *context, uint64_t id, struct reply *ret_reply)
{
	struct error unheard;
	client_set_timeout(context->client, msec_earlier(context->timeout, EXPLAIN_MS));
	int code = client_ask(context->client, REQUEST(explain_job, ExplainJob, .job = id), SLICE(""), ret_reply, &unheard);
	client_set_timeout(context->client, context->timeout);
	return code == 0;
}

void tell_obstacle(struct context *context, uint64_t job, struct buffer *told)
{
	struct buffer why = BUFFER_EMPTY;
	struct slice reason;
	struct reply reply;
	if (!ask_why(context, job, &reply))
		return;
	if (json_member(reply.payload, SLICE("reason"), &reason) &&
	    !slice_is(buffer_slice(told), json_get_text(reply.payload, "why", &why)))
		fprintf(stderr, "Waiting: %s\n", buffer_string(&why));
	reply_finish(&reply);
	buffer_finish(told);
	*told = why;
}

bool tell_any_obstacle(struct context *context, uint64_t job, const char *label, struct buffer *told)
{
	struct buffer why = BUFFER_EMPTY;
	struct slice reason;
	struct reply reply;
	if (!ask_why(context, job, &reply))
		return false;
	bool is_left = json_get_text(reply.payload, "left_for_absent_nodes", &why)[0] != '\0';
	if (is_left)
		fprintf(stderr, "warning: %s serves, but is left unfinished until its nodes are back: %s\n", label,
		        buffer_string(&why));
	else if (json_member(reply.payload, SLICE("reason"), &reason) ||
	    (uint64_t)json_get_number(reply.payload, "waiting") > (uint64_t)json_get_number(reply.payload, "in_backoff"))
		json_get_text(reply.payload, "why", &why);
	if (!is_left && why.size > 0 && !slice_equal(buffer_slice(&why), buffer_slice(told)))
		fprintf(stderr, "%s: waiting: %s%s", label, buffer_string(&why),
		        why.data[why.size - 1] == '\n' ? "" : "\n");
	reply_finish(&reply);
	buffer_finish(told);
	*told = why;
	return is_left;
}

void print_waiting(struct context *context, uint64_t id)
{
	struct buffer why = BUFFER_EMPTY;
	struct slice reason;
	struct reply reply;
	if (ask_why(context, id, &reply)) {
		uint64_t delayed = (uint64_t)json_get_number(reply.payload, "in_backoff");
		uint64_t waiting = (uint64_t)json_get_number(reply.payload, "waiting") - delayed;
		json_get_text(reply.payload, "why", &why);
		if (delayed > 0)
			printf("\n%" PRIu64 " task%s in backoff after a failure\n", delayed,
			       delayed == 1 ? " is" : "s are");
		if (json_member(reply.payload, SLICE("reason"), &reason))
			printf("\nWaiting: %s\n", buffer_string(&why));
		else if (waiting > 0)
			printf("\n%" PRIu64 " task%s waiting for a node\n%s", waiting, waiting == 1 ? " is" : "s are",
			       buffer_string(&why));
		reply_finish(&reply);
	}
	buffer_finish(&why);
}

int run_job_history(struct context *context, const struct arguments *arguments)
{
	struct job_ref job;
	const char *parameters[] = {job.text};
	int code = find_job(context, arguments->values[0], &job);
	if (code != 0)
		return code;
	code = need_row(context, "job", "job", job.text);
	if (code != 0)
		return code;
	return print_query(context, JOB_HISTORY, parameters, 1);
}

/* --- from inside of a task ----------------------------------------------------------------------------------------- */

int run_allocation_ready(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__TaskReady body = CLUSTERD__WIRE__TASK_READY__INIT;
	struct reply reply;
	uint64_t job = 0;
	const char *id = arguments->value_count > 0 ? arguments->values[0] : getenv("CLUSTERD_ALLOCATION");
	if (id == NULL) {
		fprintf(stderr,
		        "clusterctl: an allocation id is required outside a task (CLUSTERD_ALLOCATION is not set)\n");
		return EXIT_USAGE;
	}
	if (!parse_number(id, "the allocation id", &body.allocation))
		return EXIT_USAGE;
	int code = ask(context, REQUEST_WITH(task_ready, &body), &reply);
	if (code != 0)
		return code;
	if (reply.response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_STARTED)
		job = reply.response->started->instance;
	reply_finish(&reply);
	return await_job(context, job, true);
}

/* --- allocations --------------------------------------------------------------------------------------------------- */

int run_allocation_list(struct context *context, const struct arguments *arguments)
{
	struct job_ref job = {0};
	const char *node = flag_or(arguments, "--node", "");
	const char *parameters[] = {job.text, node, flag_given(arguments, "--all") ? "1" : "0"};
	int code = flag_or(arguments, "--job", "")[0] != '\0' ? find_job(context, flag_value(arguments, "--job"), &job) : 0;
	if (code != 0)
		return code;
	return print_query(context, ALLOCATION_TABLE, parameters, 3);
}

int run_allocation_status(struct context *context, const struct arguments *arguments)
{
	uint64_t id;
	if (!parse_number(arguments->values[0], "the allocation id", &id))
		return FAIL_WITH(EXIT_USAGE, "for a job, use `clusterctl job status JOB`");
	return print_record(context, "allocation", arguments->values[0], ALLOCATION_RECORD);
}

/* --- nodes --------------------------------------------------------------------------------------------------------- */

int run_node_eligibility(struct context *context, const struct arguments *arguments)
{
	bool enable = flag_given(arguments, "--enable");
	if (enable == flag_given(arguments, "--disable")) {
		fprintf(stderr, "clusterctl: specify either --enable or --disable\n");
		return EXIT_USAGE;
	}
	Clusterd__Wire__Request *request = REQUEST(set_eligible, SetEligible, .member = unconst(arguments->values[0]),
	                                           .eligible = enable);
	struct slice drained;
	int code = ask_simple(context, request, SLICE(""));
	if (code == 0 && enable && try_row(context, SQL(NODE_IS_DRAINED, arguments->values[0]), &drained) == 0 && drained.size != 0)
		print_error("warning: the node gets no work until you end its drain: clusterctl node drain %s --cancel",
		            arguments->values[0]);
	return code;
}

int run_node_status(struct context *context, const struct arguments *arguments)
{
	struct buffer methods = BUFFER_EMPTY;
	struct reply reply;
	struct slice room;
	int code = ask_row(context, SQL(NODE_ROOM), &room);
	if (code == 0)
		code = memory_limits_of_nodes(context, &methods);
	if (code != 0)
		return code;
	const char *parameters[] = {arguments->value_count > 0 ? arguments->values[0] : "", buffer_string(&methods),
	                            room.size != 0 ? cell_text(context, room, 0) : "{}"};
	code = ask_query(context, NODE_TABLE, parameters, 3, &reply);
	buffer_finish(&methods);
	if (code != 0)
		return code;
	if (json_count(reply.payload) > 0 || arguments->value_count == 0) {
		output_report(context->form, &reply, stdout);
	} else {
		fprintf(stderr, "clusterctl: there is no node %s\nSee: clusterctl node status\n", parameters[0]);
		code = EXIT_FAILED;
	}
	reply_finish(&reply);
	return code;
}
