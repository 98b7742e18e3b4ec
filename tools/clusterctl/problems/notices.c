/* The commands `notices` and `heartbeat`. They only send the options of queries/own_jobs.h and change the setting
 * notice_workflow; the leader does the rest (coordinator/problems/notice.h). */
#include "ask.h"
#include "jobs/job_query.h"
#include "workflows/registration.h"

#include "base/json_writer.h"
#include "coordinator/problems/notice.h"
#include "wire/start.h"
#include "queries/own_jobs.h"
#include "queries/problems.h"
#include "queries/cluster.h"

#include <string.h>

#define POLL_MS 50
#define TEST_TIMEOUT_MS 30000

/* The name is not repeated, because somebody may have given the URL itself. */
static int need_secret(struct context *context, const char *name)
{
	struct slice row = {0};
	bool is_url = strchr(name, '/') != NULL;
	if (!is_url && !check_text(name, "--url-secret"))
		return EXIT_USAGE;
	int code = is_url ? EXIT_DONE : ask_row(context, SQL(SECRET_EXISTS, name), &row);
	if (code != EXIT_DONE || row.size != 0)
		return code;
	return FAIL_WITH(
		is_url ? EXIT_USAGE : EXIT_FAILED,
		"--url-secret must name a secret that exists; store the URL first with: clusterctl secret put NAME");
}

/* The value of `option` may be NULL, for its default. */
static int register_sender(struct context *context, const char *name, const char *secret, const char *option,
                           const char *value, enum registration_mode mode)
{
	struct buffer options = BUFFER_EMPTY;
	struct buffer answer = BUFFER_EMPTY;
	struct json_writer json = {.out = &options};
	int code = need_secret(context, secret);
	if (code != EXIT_DONE)
		return code;
	json_begin_object(&json, NULL);
	json_write_string(&json, "url-secret", secret);
	json_write_string(&json, option, value);
	json_end_object(&json);
	if ((code = register_own_jobs(context, name, buffer_slice(&options), mode, &answer)) == 0)
		print_warnings(buffer_slice(&answer));
	buffer_finish(&answer);
	buffer_finish(&options);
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
	struct slice row;
	int code = ask_row(context, SQL(NOTICE_STATE), &row);
	uint64_t undelivered = (uint64_t)cell_number(row, 1);
	if (code == EXIT_DONE)
		code = ask(context,
		           REQUEST(set_setting, SetSetting, .name = unconst("notice_workflow"),
		                   .value = unconst(workflow)),
		           NULL);
	return code == EXIT_DONE && undelivered != 0 ? terminate(context, undelivered) : code;
}

/* Fails unless notices are enabled. Returns an exit code. */
static int need_receiver(struct context *context, const char **ret_workflow)
{
	struct slice row;
	int code = need_client(context);
	if (code != EXIT_DONE || (code = ask_row(context, SQL(NOTICE_STATE), &row)) != EXIT_DONE)
		return code;
	if (*(*ret_workflow = cell_text(context, row, 0)) == '\0')
		return FAIL_WITH(EXIT_FAILED, "notices are not enabled\nSee: clusterctl notices enable --help");
	return EXIT_DONE;
}

int run_notices_resend(struct context *context, const struct arguments *arguments)
{
	const char *workflow = NULL;
	(void)arguments;
	int code = need_receiver(context, &workflow);
	return code == EXIT_DONE ? set_receiver(context, workflow) : code;
}

int run_notices_enable(struct context *context, const struct arguments *arguments)
{
	const char *secret = flag_value(arguments, "--url-secret");
	const char *format = flag_value(arguments, "--format");
	const char *workflow = flag_value(arguments, "--workflow");
	if ((secret == NULL) == (workflow == NULL || workflow[0] == '\0'))
		return FAIL_WITH(EXIT_USAGE, "give either --url-secret SECRET or --workflow NAME");
	if (format != NULL && (secret == NULL || (strcmp(format, "json") != 0 && strcmp(format, "text") != 0)))
		return FAIL_WITH(EXIT_USAGE, "--format must be json or text, and needs --url-secret");
	if (workflow != NULL && !check_text(workflow, "--workflow"))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code == EXIT_DONE && secret != NULL)
		code = register_sender(context, OWN_WEBHOOK, secret, "format", format, REGISTRATION_ONLY);
	return code == EXIT_DONE ? set_receiver(context, secret != NULL ? WEBHOOK_WORKFLOW : workflow) : code;
}

int run_notices_disable(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	int code = need_client(context);
	return code == EXIT_DONE ? set_receiver(context, "") : code;
}

int run_notices_status(struct context *context, const struct arguments *arguments)
{
	struct reply reply;
	(void)arguments;
	int code = need_client(context);
	if (code == EXIT_DONE)
		code = ask_query(context, NOTICE_STATUS, NULL, 0, &reply);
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
	body.process = unconst(workflow);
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
	struct waiting waiting = {.context = context, .interval = POLL_MS, .limit = TEST_TIMEOUT_MS};
	struct slice row;
	int code;
	do
		code = ask_row(context, SQL(NOTICE_TEST_OUTCOME, DECIMAL(instance)), &row);
	while (code == EXIT_DONE && cell_number(row, 1) == 0 && json_kind(json_at(row, 2)) == JSON_NULL &&
	       wait_more(&waiting, NULL) == 0);
	if (cell_number(row, 0) != 0)
		puts("The notice was delivered.");
	if (code != EXIT_DONE || cell_number(row, 0) != 0)
		return code;
	const char *error = cell_text(context, row, 2);
	print_error("the notice was not delivered: %s\nSee: clusterctl workflow show %s",
	            error[0] != '\0' ? error : "timed out", DECIMAL(instance));
	if (cell_number(row, 1) == 0)
		terminate(context, instance);
	return error[0] != '\0' ? EXIT_FAILED : EXIT_TIME;
}

int run_notices_test(struct context *context, const struct arguments *arguments)
{
	const char *workflow = NULL;
	uint64_t instance = 0;
	(void)arguments;
	int code = need_receiver(context, &workflow);
	if (code == EXIT_DONE)
		code = start_test(context, workflow, &instance);
	return code == EXIT_DONE ? await_test(context, instance) : code;
}

/* --- the heartbeat --- */

int run_heartbeat_enable(struct context *context, const struct arguments *arguments)
{
	const char *secret = flag_value(arguments, "--url-secret");
	const char *schedule = flag_value(arguments, "--schedule");
	if (secret == NULL)
		return FAIL_WITH(EXIT_USAGE, "give --url-secret SECRET");
	int code = need_client(context);
	return code != EXIT_DONE
	               ? code
	               : register_sender(context, OWN_HEARTBEAT, secret, "schedule", schedule, REGISTRATION_RUN);
}

int run_heartbeat_disable(struct context *context, const struct arguments *arguments)
{
	struct slice row;
	(void)arguments;
	int code = ask_row(context, SQL(HEARTBEAT_JOB_ID), &row);
	uint64_t job = (uint64_t)cell_number(row, 0);
	if (code == EXIT_DONE && job == 0)
		print_error("the heartbeat is not enabled");
	return code == EXIT_DONE && job != 0 ? ask(context, REQUEST(stop_job, StopJob, .job = job), NULL) : code;
}
