/* The commands that show and control the rollout of a service or system job, and `job endpoints`. */
#include "ask.h"
#include "interrupt.h"
#include "job_query.h"
#include "waiter.h"

#include "base/json_writer.h"
#include "coordinator/verdict.h"
#include "queries/jobs.h"
#include "queries/builds.h"
#include "wire/actions.h"

#include <inttypes.h>
#include <string.h>

#define POLL_MS 200

enum column {
	ID,
	NAME,
	KIND,
	STATE,
	VERSION,
	PREVIOUS,
	DESIRED,
	UPDATED,
	HEALTHY,
	OUTDATED,
	STARTED,
	FINISHED,
	REASON
};

/* These commands show the rollout itself, so they apply the rule to its row. */
static bool is_recovering(struct slice row)
{
	const struct verdict_facts facts = {
		.rollout = cell_is(row, STATE, "failed") ? ROLLOUT_FAILED : ROLLOUT_NONE,
		.falls_back = cell_is(row, KIND, "update") && cell_number(row, PREVIOUS) != 0,
		.is_complete = cell_number(row, HEALTHY) >= cell_number(row, DESIRED),
		.runs = cell_number(row, HEALTHY) > 0,
	};
	return verdict_is_recovering(&facts, cell_number(row, OUTDATED) > 0);
}

static void describe_state(struct slice row, struct buffer *out)
{
	struct buffer text = BUFFER_EMPTY;
	const char *verb = cell_is(row, KIND, "restart")  ? "restart of"
	                   : cell_is(row, KIND, "revert") ? "return to"
	                                                  : "rollout of";
	buffer_format(out, "%s: %s version %lld ", json_text(json_at(row, NAME), &text), verb,
	              cell_number(row, VERSION));
	if (cell_is(row, STATE, "reverting") || cell_is(row, STATE, "reverted"))
		buffer_format(out, "failed and %s reverted to version %lld",
		              cell_is(row, STATE, "reverted") ? "was" : "is being", cell_number(row, PREVIOUS));
	else if (cell_is(row, STATE, "running"))
		buffer_append_string(out, "is in progress");
	else if (is_recovering(row))
		buffer_append_string(out, "is recovering from a failure");
	else if (cell_is(row, STATE, "paused") && cell_number(row, HEALTHY) > 0 &&
	         cell_number(row, HEALTHY) >= cell_number(row, UPDATED))
		buffer_append_string(out, "is paused, its canaries are healthy");
	else if (cell_is(row, STATE, "paused"))
		buffer_append_string(out, "is paused, and a canary is missing or unhealthy");
	else
		buffer_append_string(out, json_text(json_at(row, STATE), &text));
	buffer_format(out, " (%lld of %lld tasks updated, %lld healthy, %lld outdated)\n", cell_number(row, UPDATED),
	              cell_number(row, DESIRED), cell_number(row, HEALTHY), cell_number(row, OUTDATED));
	buffer_finish(&text);
}

/* The reason for a failure, and what the user can do next. */
static void describe_outcome(struct slice row, struct buffer *out)
{
	struct buffer text = BUFFER_EMPTY;
	if (*json_text(json_at(row, REASON), &text) != '\0') {
		buffer_append_string(out, "Reason: ");
		output_word(out, buffer_slice(&text), ' ');
		buffer_append_char(out, '\n');
	}
	const char *name = json_text(json_at(row, NAME), &text);
	char back[24] = ""; /* With the version, the advice is harmless if it is followed twice. */
	if (cell_number(row, PREVIOUS) != 0)
		snprintf(back, sizeof back, " %lld", cell_number(row, PREVIOUS));
	if (cell_is(row, STATE, "paused"))
		buffer_format(
			out,
			"Continue with `clusterctl job promote %s`, or undo it with `clusterctl job revert %s%s`.\n",
			name, name, back);
	else if (cell_is(row, STATE, "failed") && back[0] != '\0' && cell_is(row, KIND, "restart"))
		buffer_format(out, "Run a corrected version, or `clusterctl job restart %s` to retry.\n", name);
	else if (cell_is(row, STATE, "failed") && back[0] != '\0')
		buffer_format(
			out,
			"Run a corrected version, `clusterctl job revert %s%s`, or `clusterctl job restart %s` to "
			"retry.\n",
			name, back, name);
	buffer_finish(&text);
}

static void print_described(struct slice row)
{
	struct buffer text = BUFFER_EMPTY;
	describe_state(row, &text);
	describe_outcome(row, &text);
	fputs(buffer_string(&text), stdout);
	buffer_finish(&text);
}

/* The columns of JOB_VERDICT, which are null if the job has no verdict. */
static struct slice read_verdict(struct context *context, const struct job_ref *job)
{
	struct slice row = {0};
	try_row(context, SQL(with_listed_jobs(context, JOB_VERDICT), job->text), &row);
	return row;
}

static void print_verdict(struct context *context, struct slice row)
{
	const char *verdict = cell_text(context, row, 0);
	const char *reason = cell_text(context, row, 2);
	if (reason[0] != '\0' && strcmp(reason, verdict) != 0)
		printf("Verdict: %s (%s)\n", verdict, reason);
	else if (verdict[0] != '\0')
		printf("Verdict: %s\n", verdict);
}

/* Without verdicts, wait_more asks the leader for the obstacle. */
static void describe_obstacle(struct waiting *waiting, const struct job_ref *job, struct slice row, struct buffer *out)
{
	const char *obstacle = strstr(cell_text(waiting->context, row, 2), ": ");
	waiting->job = cell_text(waiting->context, row, 0)[0] == '\0' ? job->id : 0;
	if (obstacle != NULL && (cell_is(row, 1, "blocked") || cell_is(row, 1, "port_taken")))
		buffer_format(out, "Waiting%s\n", obstacle);
}

void warn_of_gap(struct context *context, const char *job)
{
	struct slice row;
	if (try_row(context, SQL(ROLLOUT_WARNING, job), &row) == 0 && row.size != 0)
		fprintf(stderr,
		        "warning: %s, %s. To avoid that, give the job a priority at least 10 above the batch work.\n",
		        cell_text(context, row, 0), cell_text(context, row, 1));
}

void print_rollout_summary(struct context *context, const struct job_ref *job)
{
	struct slice row;
	if (try_row(context, SQL(ROLLOUT_SUMMARY, job->text), &row) == 0 && row.size != 0) {
		puts("\nRollout");
		print_described(row);
		print_verdict(context, read_verdict(context, job));
		warn_of_gap(context, job->text);
	}
}

static int read_rollout(struct context *context, const struct job_ref *job, bool was_seen, struct slice *ret_row)
{
	int code = ask_row(context, SQL(ROLLOUT_SUMMARY, job->text), ret_row);
	if (code != 0 || ret_row->size != 0 || (code = ask_row(context, SQL(WORKER_FAILURE, job->text), ret_row)) != 0)
		return code;
	if (ret_row->size != 0)
		return FAIL_WITH(EXIT_FAILED, "%s", cell_text(context, *ret_row, 0));
	if (was_seen)
		return FAIL_WITH(EXIT_FAILED, "job %s has %s during its rollout\nSee: clusterctl job status %s",
		                 job->text, cell_is(read_verdict(context, job), 4, "failed") ? "failed" : "stopped",
		                 job->text);
	return FAIL_WITH(EXIT_FAILED,
	                 "job %s has no rollout: it is not an active service, system or worker job, or it has not "
	                 "changed"
	                 " since the cluster was upgraded",
	                 job->text);
}

static bool has_failed(struct slice row)
{
	return cell_is(row, STATE, "failed") || cell_is(row, STATE, "reverting") || cell_is(row, STATE, "reverted");
}

struct following {
	struct waiter waiter;
	const struct job_ref *job;
	struct slice row;
};

/* A task that is lost after the rollout has completed is not its failure, but a version that keeps crashing is. */
static int look(struct waiter *waiter)
{
	struct following *following = (struct following *)waiter;
	struct context *context = waiter->waiting.context;
	struct awaited *job = waiter->jobs;
	struct buffer line = BUFFER_EMPTY;
	int code = read_rollout(context, following->job, job->version != 0, &following->row);
	if (code != EXIT_DONE)
		return code;
	struct slice row = following->row, verdict = read_verdict(context, following->job);
	waiter_is_replaced(job, cell_number(row, VERSION), cell_number(verdict, 5));
	job->outcome = has_failed(row) ? FAILED : READY;
	if (cell_is(row, STATE, "running") || cell_is(row, STATE, "reverting") || is_recovering(row)) {
		job->outcome = WAITING;
		describe_state(row, &line);
		describe_obstacle(&waiter->waiting, following->job, verdict, &line);
	} else if (job->outcome == READY && (cell_is(verdict, 4, "stopping") || cell_is(verdict, 4, "stopped"))) {
		job->outcome = FAIL_WITH(FAILED, "job %s has been stopped", cell_text(context, row, NAME));
	} else if (job->outcome == READY && cell_is(verdict, 3, "service_crashing") &&
	           *cell_text(context, verdict, 0) != '\0' &&
	           (job->outcome = waiter_outcome(cell_text(context, verdict, 0))) != READY) {
		buffer_format(&line, "%s keeps crashing: %s\n", cell_text(context, row, NAME),
		              cell_text(context, verdict, 2));
	}
	if (waiter_is_news(job, buffer_slice(&line)))
		fputs(buffer_string(&line), stderr);
	buffer_finish(&line);
	return EXIT_DONE;
}

static int pause_following(struct waiter *waiter)
{
	return wait_more(&waiter->waiting, "the rollout continues in the background");
}

static int print_rollout(struct context *context, const struct job_ref *job, struct slice row)
{
	warn_of_gap(context, job->text);
	if (context->form != OUTPUT_TABLE)
		return print_record(context, "job", job->text, ROLLOUT_SUMMARY);
	struct slice verdict = read_verdict(context, job);
	print_described(row);
	if (cell_is(row, STATE, "completed") && cell_is(verdict, 0, "failed"))
		fprintf(stderr, "warning: the job has failed since: %s\n", cell_text(context, verdict, 2));
	return EXIT_DONE;
}

int follow_rollout(struct context *context, const struct job_ref *job, struct awaited *awaited)
{
	struct following following = {
		{{.context = context, .interval = 20, .interval_max = POLL_MS}, awaited, 1, look, pause_following},
		.job = job};
	interrupt_say("clusterctl: the rollout continues in the background\nSee: clusterctl job rollout %s\n",
	              job->text);
	awaited->is_under_way = true;
	int code = waiter_run(&following.waiter);
	int printed = awaited->outcome != WAITING ? print_rollout(context, job, following.row) : EXIT_DONE;
	return printed != EXIT_DONE ? printed : code;
}

int show_rollout(struct context *context, const struct job_ref *job, bool wait)
{
	struct awaited awaited = {0};
	struct slice row;
	int code = need_row(context, "job", "job", job->text);
	if (code == 0 && wait)
		code = follow_rollout(context, job, &awaited);
	else if (code == 0 && (code = read_rollout(context, job, false, &row)) == 0 &&
	         (code = print_rollout(context, job, row)) == 0)
		code = has_failed(row) ? EXIT_FAILED : EXIT_DONE;
	if (code == 0 && try_row(context, SQL(QUEUED_UPDATE, job->text), &row) == 0 && row.size != 0)
		fprintf(stderr,
		        "warning: the update to version %lld is %s in the project %s, and has no rollout yet; "
		        "to wait for it, repeat the `apply` or `up`\n",
		        cell_number(row, 0), cell_text(context, row, 1), cell_text(context, row, 2));
	if (awaited.replacement != 0)
		print_error("another command has replaced version %lld with version %lld", awaited.version,
		            awaited.replacement);
	return code;
}

int run_job_rollout(struct context *context, const struct arguments *arguments)
{
	struct job_ref job;
	int code = find_job(context, arguments->values[0], &job);
	return code != 0 ? code : show_rollout(context, &job, flag_given(arguments, "--wait"));
}

static int ask_rollout(struct context *context, uint64_t job, uint32_t action, uint32_t version, const char *env)
{
	Clusterd__Wire__Request *request = REQUEST(rollout_job, RolloutJob, .job = job, .action = action,
	                                           .version = version, .env = unconst(env));
	struct reply reply;
	int code = try_ask(context, request, &reply);
	if (code != 0)
		return code;
	if (reply.response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_STARTED &&
	    reply.response->started->warning[0] != '\0')
		fprintf(stderr, "warning: %s\n", reply.response->started->warning);
	reply_finish(&reply);
	return 0;
}

static int control(struct context *context, const struct arguments *arguments, uint32_t action, uint32_t version,
                   const char *env)
{
	struct job_ref job;
	int code = need_client(context);
	if (code == 0)
		code = find_job(context, arguments->values[0], &job);
	if (code != 0)
		return code;
	long long left = action == ROLLOUT_ON_WIRE(REVERT) ? current_build(context, &job) : 0;
	code = ask_rollout(context, job.id, action, version, env);
	if (code == ERR_EXISTS && action == ROLLOUT_ON_WIRE(REBALANCE)) {
		fprintf(stderr, "Nothing to do: %s.\n", context->error.text);
		return EXIT_DONE;
	}
	if (code != 0)
		return report(context);
	if (action != ROLLOUT_ON_WIRE(CORRECT) && flag_given(arguments, "--wait"))
		code = show_rollout(context, &job, true);
	else if (action == ROLLOUT_ON_WIRE(REVERT))
		fprintf(stderr, "The revert has started. Wait for it with: clusterctl job rollout %s --wait\n",
		        arguments->values[0]);
	if (code == EXIT_DONE && left != 0)
		tell_left_behind(context, &job, left);
	return code;
}

int run_job_promote(struct context *context, const struct arguments *arguments)
{
	return control(context, arguments, ROLLOUT_ON_WIRE(PROMOTE), 0, "");
}

int run_job_restart(struct context *context, const struct arguments *arguments)
{
	return control(context, arguments, ROLLOUT_ON_WIRE(RESTART), 0, "");
}

int run_job_rebalance(struct context *context, const struct arguments *arguments)
{
	return control(context, arguments, ROLLOUT_ON_WIRE(REBALANCE), 0, "");
}

int run_job_revert(struct context *context, const struct arguments *arguments)
{
	uint64_t version = 0;
	if (arguments->value_count > 1 && !parse_number(arguments->values[1], "the version", &version))
		return EXIT_USAGE;
	if (arguments->value_count > 1 && (version == 0 || version > UINT32_MAX))
		return FAIL_WITH(EXIT_USAGE, "the version must be between 1 and %" PRIu32, UINT32_MAX);
	return control(context, arguments, ROLLOUT_ON_WIRE(REVERT), (uint32_t)version, "");
}

static bool write_corrections(const struct arguments *arguments, struct buffer *out)
{
	struct json_writer json = {.out = out};
	json_begin_object(&json, NULL);
	for (int i = 2; i < arguments->value_count; i++) {
		const char *pair = arguments->values[i];
		const char *equals = strchr(pair, '=');
		if (!check_text(pair, "a variable"))
			return false;
		if (equals == NULL)
			return FAIL_WITH(false, "give each variable as VARIABLE=VALUE");
		json_write_key(&json, (struct slice){pair, (size_t)(equals - pair)});
		json_write_string(&json, NULL, equals + 1);
	}
	FLAG_EACH (each, arguments, "--reset") {
		if (!check_text(each->value, "--reset"))
			return false;
		json_write_key(&json, slice_of(each->value));
		json_write_null(&json, NULL);
	}
	json_end_object(&json);
	return true;
}

int run_job_env(struct context *context, const struct arguments *arguments)
{
	struct buffer env = BUFFER_EMPTY;
	uint64_t build;
	if (!parse_number(arguments->values[1], "the build", &build))
		return EXIT_USAGE;
	if (build == 0 || build > UINT32_MAX)
		return FAIL_WITH(EXIT_USAGE, "the build must be between 1 and %" PRIu32, UINT32_MAX);
	if (arguments->value_count == 2 && !flag_given(arguments, "--reset"))
		return FAIL_WITH(EXIT_USAGE,
		                 "give VARIABLE=VALUE or --reset VARIABLE; `job status` shows the corrections");
	int code = write_corrections(arguments, &env)
	                   ? control(context, arguments, ROLLOUT_ON_WIRE(CORRECT), (uint32_t)build, buffer_string(&env))
	                   : EXIT_USAGE;
	buffer_finish(&env);
	return code;
}

int run_job_endpoints(struct context *context, const struct arguments *arguments)
{
	struct job_ref job;
	const char *parameters[] = {arguments->values[0]};
	int code = find_job(context, arguments->values[0], &job);
	if (code == 0)
		code = need_row(context, "job", "job", job.text);
	if (code != 0)
		return code;
	return print_query(context, ENDPOINT_TABLE, parameters, 1);
}
