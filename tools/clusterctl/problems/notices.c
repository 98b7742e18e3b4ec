/* The commands `notices` and `heartbeat`. They only register the definitions of apps/notices.h and change the setting
 * notice_workflow; the leader does the rest (coordinator/problems/notice.h). */
#include "ask.h"
#include "jobs/job_query.h"

#include "apps/notices.h"
#include "coordinator/problems/notice.h"
#include "wire/start.h"

#include <string.h>

#define SQL_RECEIVER "(SELECT nullif(value, '') FROM setting WHERE name = 'notice_workflow')"
#define SQL_HEARTBEAT "(SELECT id FROM job WHERE name = '" HEARTBEAT_JOB "' AND parent IS NULL AND state = 'running')"
#define SQL_UNDELIVERED "(SELECT min(instance) FROM queue_entry WHERE queue = '" NOTICE_QUEUE "')"
#define POLL_MS 50
#define TEST_TIMEOUT_MS 30000

static int usage(const char *message)
{
	fprintf(stderr, "clusterctl: %s\n", message);
	return EXIT_USAGE;
}

/* The first column of a query's first row, or 0. Returns an exit code. */
static int ask_number(struct context *context, const char *sql, const char *parameter, uint64_t *ret_number)
{
	struct buffer row = BUFFER_EMPTY;
	int code = query_row(context, sql, &parameter, parameter != NULL, &row) == 0 ? EXIT_DONE : report(context);
	*ret_number = (uint64_t)row_number(&row, 0);
	buffer_finish(&row);
	return code;
}

/* The name is not repeated, because somebody may have given the URL itself. */
static int need_secret(struct context *context, const char *name)
{
	uint64_t exists = 0;
	bool is_url = strchr(name, '/') != NULL;
	if (!is_url && !check_text(name, "--url-secret"))
		return EXIT_USAGE;
	int code = is_url ? EXIT_DONE : ask_number(context, "SELECT 1 FROM secret WHERE name = ?1", name, &exists);
	if (code != EXIT_DONE || exists)
		return code;
	fputs("clusterctl: --url-secret must name a secret that exists; store the URL first with: clusterctl secret "
	      "put "
	      "NAME\n",
	      stderr);
	return is_url ? EXIT_USAGE : EXIT_FAILED;
}

static int register_sender(struct context *context, struct buffer *take_text, enum registration_mode mode)
{
	struct buffer json = BUFFER_EMPTY;
	int code = register_text(context, "notices.flow", buffer_slice(take_text), mode, &json);
	if (code == 0)
		print_warnings(buffer_slice(&json));
	buffer_finish(&json);
	buffer_finish(take_text);
	return code == 0 ? EXIT_DONE : report(context);
}

static int terminate(struct context *context, uint64_t instance)
{
	int code = try_ask(context,
	                   REQUEST(control, Control, .instance = instance,
	                           .action = CLUSTERD__WIRE__CONTROL_ACTION__CONTROL_ACTION_TERMINATE),
	                   NULL);
	return code == 0 || code == ERR_CONFLICT ? EXIT_DONE : report(context); /* it may just have finished */
}

/* A notice that the previous receiver has not taken would hold up all later ones. */
static int set_receiver(struct context *context, const char *workflow)
{
	uint64_t undelivered = 0;
	int code = ask_number(context, "SELECT " SQL_UNDELIVERED, NULL, &undelivered);
	if (code == EXIT_DONE)
		code = ask(context,
		           REQUEST(set_setting, SetSetting, .name = unconst("notice_workflow"),
		                   .value = unconst(workflow)),
		           NULL);
	return code == EXIT_DONE && undelivered != 0 ? terminate(context, undelivered) : code;
}

/* Fails unless notices are enabled. Returns an exit code. */
static int need_receiver(struct context *context, struct buffer *workflow)
{
	struct buffer row = BUFFER_EMPTY;
	int code = need_problems(context, NULL);
	if (code == EXIT_DONE && query_row(context, "SELECT " SQL_RECEIVER, NULL, 0, &row) != 0)
		code = report(context);
	if (code == EXIT_DONE && *row_text(&row, 0, workflow) == '\0') {
		fputs("clusterctl: notices are not enabled\nSee: clusterctl notices enable --help\n", stderr);
		code = EXIT_FAILED;
	}
	buffer_finish(&row);
	return code;
}

int run_notices_resend(struct context *context, const struct arguments *arguments)
{
	struct buffer workflow = BUFFER_EMPTY;
	(void)arguments;
	int code = need_receiver(context, &workflow);
	if (code == EXIT_DONE)
		code = set_receiver(context, buffer_string(&workflow));
	buffer_finish(&workflow);
	return code;
}

int run_notices_enable(struct context *context, const struct arguments *arguments)
{
	const char *secret = flag_value(arguments, "--url-secret");
	const char *format = flag_value(arguments, "--format");
	const char *workflow = flag_value(arguments, "--workflow");
	if ((secret == NULL) == (workflow == NULL || workflow[0] == '\0'))
		return usage("give either --url-secret SECRET or --workflow NAME");
	if (format != NULL && (secret == NULL || (strcmp(format, "json") != 0 && strcmp(format, "text") != 0)))
		return usage("--format must be json or text, and needs --url-secret");
	if (workflow != NULL && !check_text(workflow, "--workflow"))
		return EXIT_USAGE;
	int code = need_problems(context, NULL);
	if (code == EXIT_DONE && secret != NULL && (code = need_secret(context, secret)) == EXIT_DONE) {
		struct buffer text = BUFFER_EMPTY;
		notices_write_webhook(secret, format != NULL && strcmp(format, "text") == 0, &text);
		code = register_sender(context, &text, REGISTRATION_ONLY);
	}
	return code == EXIT_DONE ? set_receiver(context, secret != NULL ? WEBHOOK_WORKFLOW : workflow) : code;
}

int run_notices_disable(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	int code = need_problems(context, NULL);
	return code == EXIT_DONE ? set_receiver(context, "") : code;
}

int run_notices_status(struct context *context, const struct arguments *arguments)
{
	static const char sql[] = "SELECT coalesce(" SQL_RECEIVER ", 'none') AS workflow,"
				  " (SELECT finished_ms FROM pi_instance WHERE queue = '" NOTICE_QUEUE
				  "' AND state = 'completed'"
				  "  ORDER BY id DESC LIMIT 1) AS delivered_ms, " SQL_UNDELIVERED
				  " AS undelivered_instance,"
				  " (SELECT error FROM pi_call WHERE instance = " SQL_UNDELIVERED
				  " AND error IS NOT NULL) AS error,"
				  " CASE WHEN " SQL_HEARTBEAT " IS NULL THEN 'disabled' WHEN EXISTS"
				  " (SELECT 1 FROM problem WHERE kind = 'notices_failing') THEN 'suspended'"
				  " ELSE 'enabled' END AS heartbeat,"
				  " (SELECT finished_ms FROM job WHERE parent = " SQL_HEARTBEAT
				  " AND state = 'completed'"
				  "  ORDER BY id DESC LIMIT 1) AS heartbeat_ms";
	struct reply reply;
	(void)arguments;
	int code = need_problems(context, NULL);
	if (code == EXIT_DONE)
		code = ask_query(context, sql, NULL, 0, &reply);
	if (code != EXIT_DONE)
		return code;
	output_record(context->form, &reply, stdout);
	reply_finish(&reply);
	return EXIT_DONE;
}

/* --- a test --- */

static int start_test(struct context *context, const char *workflow, uint64_t *ret_instance)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Start body = CLUSTERD__WIRE__START__INIT;
	struct reply reply;
	body.process = (char *)(uintptr_t)workflow;
	body.queue = unconst(NOTICE_TEST_QUEUE);
	start_attach(&request, &body);
	struct slice args = SLICE("{\"notice\":{\"text\":\"This is a test of clusterd's notices.\",\"began\":[],"
	                          "\"ended\":[]}}");
	if (client_ask(context->client, &request, args, &reply, &context->error) != 0)
		return report(context);
	*ret_instance = started_id(reply.response->started);
	reply_finish(&reply);
	return EXIT_DONE;
}

/* Gives up at the first failed attempt, which a real notice would repeat. */
static int await_test(struct context *context, uint64_t instance)
{
	static const char sql[] = "SELECT state = 'completed', finished_ms, coalesce(error, (SELECT error FROM pi_call"
				  " WHERE instance = id AND state = 'backoff')) FROM pi_instance WHERE id = ?1";
	msec deadline = client_clock(context->client) + (context->timeout_given ? context->timeout : TEST_TIMEOUT_MS);
	struct buffer row = BUFFER_EMPTY;
	struct buffer error = BUFFER_EMPTY;
	char id[24];
	int code;
	snprintf(id, sizeof id, "%llu", (unsigned long long)instance);
	do {
		client_idle(context->client, client_clock(context->client) + POLL_MS);
		code = query_row(context, sql, (const char *[]){id}, 1, &row) == 0 ? EXIT_DONE : report(context);
		row_text(&row, 2, &error);
	} while (code == EXIT_DONE && row_number(&row, 1) == 0 && error.size == 0 &&
	         client_clock(context->client) < deadline);
	if (code == EXIT_DONE && row_number(&row, 0) == 0) {
		fprintf(stderr, "clusterctl: the notice was not delivered: %s\nSee: clusterctl workflow show %s\n",
		        error.size != 0 ? buffer_string(&error) : "timed out", id);
		if (row_number(&row, 1) == 0)
			terminate(context, instance);
		code = error.size != 0 ? EXIT_FAILED : EXIT_TIME;
	} else if (code == EXIT_DONE) {
		puts("The notice was delivered.");
	}
	buffer_finish(&row);
	buffer_finish(&error);
	return code;
}

int run_notices_test(struct context *context, const struct arguments *arguments)
{
	struct buffer workflow = BUFFER_EMPTY;
	uint64_t instance = 0;
	(void)arguments;
	int code = need_receiver(context, &workflow);
	if (code == EXIT_DONE)
		code = start_test(context, buffer_string(&workflow), &instance);
	buffer_finish(&workflow);
	return code == EXIT_DONE ? await_test(context, instance) : code;
}

/* --- the heartbeat --- */

int run_heartbeat_enable(struct context *context, const struct arguments *arguments)
{
	const char *secret = flag_value(arguments, "--url-secret");
	const char *schedule = flag_value(arguments, "--schedule");
	struct buffer text = BUFFER_EMPTY;
	if (secret == NULL)
		return usage("give --url-secret SECRET");
	int code = need_problems(context, NULL);
	if (code == EXIT_DONE)
		code = need_secret(context, secret);
	if (code != EXIT_DONE)
		return code;
	notices_write_heartbeat(HEARTBEAT_JOB, secret, schedule != NULL ? schedule : "* * * * *", &text);
	return register_sender(context, &text, REGISTRATION_RUN);
}

int run_heartbeat_disable(struct context *context, const struct arguments *arguments)
{
	uint64_t job = 0;
	(void)arguments;
	int code = need_client(context);
	if (code == EXIT_DONE)
		code = ask_number(context, "SELECT " SQL_HEARTBEAT, NULL, &job);
	if (code == EXIT_DONE && job == 0)
		fputs("clusterctl: the heartbeat is not enabled\n", stderr);
	return code == EXIT_DONE && job != 0 ? ask(context, REQUEST(stop_job, StopJob, .job = job), NULL) : code;
}
