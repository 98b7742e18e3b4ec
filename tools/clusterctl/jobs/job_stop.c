/* `job stop`: the jobs that are named, or with --all every active job that matches the filters of `job list`. Those
 * are listed first, so that the user confirms exactly those that are then stopped. */
#include "ask.h"
#include "job_query.h"

#include "apps/ingress/caddy.h"
#include "base/memory.h"
#include "coordinator/problems/notice.h"
#include "queries/jobs.h"
#include "wire/actions.h"
#include "workflow/jobs/backup_jobs.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define PAGE_SIZE 1000 /* rows of one query */
#define SENT_AT_ONCE 250

/* The runs of a periodic job are jobs of their own. */
static int await_tasks(struct context *context, const struct job_ref *job)
{
	struct waiting waiting = {.context = context, .interval = 50};
	struct slice row;
	int code;
	do
		code = ask_row(context, SQL(JOB_HAS_ACTIVE_RUN, job->text), &row);
	while (row.size != 0 && (code = wait_more(&waiting, "the job is still stopping")) == 0);
	return code;
}

static void warn_of_successor(struct context *context, const struct job_ref *job)
{
	struct slice row;
	if (try_row(context, SQL(SUCCESSOR_OF_JOB, job->text), &row) != 0 || row.size == 0)
		return;
	const char *name = cell_text(context, row, 1);
	print_error(
		"warning: job %s has ended, but %s still runs as job %lld; to stop that, run: clusterctl job stop %s",
		job->text, name, cell_number(row, 0), name);
}

static int find_one(struct context *context, const char *word, struct job_ref *ret_job)
{
	int code = find_job(context, word, ret_job);
	if (code == 0 && ret_job->ambiguous)
		return FAIL_WITH(EXIT_FAILED,
		                 "several active jobs are named %s; specify an id\nSee: clusterctl job list", word);
	return code;
}

/* Nothing is stopped unless each name means one job. A job that is refused does not keep the others from stopping. */
static int stop_named(struct context *context, const struct arguments *arguments)
{
	size_t count = (size_t)arguments->value_count, stopped = 0;
	struct job_ref *jobs = arena_alloc(&context->arena, count * sizeof *jobs);
	int code = 0, refusal = 0;
	for (size_t i = 0; i < count && code == 0; i++)
		code = find_one(context, arguments->values[i], &jobs[i]);
	for (size_t i = 0; i < count && code == 0; i++) {
		int result = ask(context, REQUEST(stop_job, StopJob, .job = jobs[i].id), NULL);
		if (result == 0) {
			warn_of_successor(context, &jobs[i]);
			jobs[stopped++] = jobs[i];
		} else if (result == EXIT_FAILED) {
			refusal = result;
		} else {
			code = result;
		}
	}
	for (size_t i = 0; i < stopped && code == 0 && flag_given(arguments, "--wait"); i++)
		code = await_tasks(context, &jobs[i]);
	return code != 0 ? code : refusal;
}

struct matches {
	struct match {
		uint64_t id;
		bool pending;
	} *all;
	size_t count, capacity;
};

/* A stopped job frees room, so those that wait for room must go first. Otherwise they would start meanwhile. */
static int pending_first(const void *left, const void *right)
{
	const struct match *one = left, *other = right;
	if (one->pending != other->pending)
		return one->pending ? -1 : 1;
	return (one->id < other->id) - (one->id > other->id);
}

/* A filter easily matches more than the user's own jobs. */
static void warn_of_own_job(struct slice row)
{
	static const struct {
		const char *job, *purpose, *command;
	} own[] = {
		{BACKUP_JOB, "backups", "backup configure"},
		{HEARTBEAT_JOB, "the heartbeat", "notices enable"},
		{INGRESS_JOB, "the ingress", "ingress enable"},
		{ISSUER_JOB, "the renewal of certificates", "ingress enable"},
	};
	for (size_t i = 0; i < sizeof own / sizeof *own; i++) {
		if (cell_is(row, 1, own[i].job))
			print_error("warning: stopping the job %s stops %s; `clusterctl %s` starts it again",
			            own[i].job, own[i].purpose, own[i].command);
	}
}

/* For a personal token, all jobs are those of its user. */
static int choose_owner(struct context *context, const struct arguments *arguments, const char **ret_owner,
                        const char **ret_only_personal)
{
	struct caller caller;
	*ret_owner = flag_or(arguments, "--owner", "");
	int code = need_client(context);
	if (code != 0 || (code = find_caller(context, &caller)) != 0 || caller.person == NULL)
		return code;
	if (flag_given(arguments, "--owner") && strcmp(*ret_owner, caller.person) != 0)
		return FAIL_WITH(EXIT_FAILED, "permission denied: this personal token can stop only the jobs of %s",
		                 caller.person);
	*ret_owner = caller.person;
	*ret_only_personal = "1";
	return 0;
}

static int find_matches(struct context *context, const struct arguments *arguments, struct matches *matches)
{
	struct output_table table = {0};
	char after[24] = "0";
	const char *parameters[] = {flag_or(arguments, "--name", ""),
	                            flag_or(arguments, "--type", ""),
	                            flag_or(arguments, "--state", ""),
	                            "1",
	                            "",
	                            after,
	                            "",
	                            DECIMAL(PAGE_SIZE)};
	int code = choose_owner(context, arguments, &parameters[4], &parameters[6]);
	const char *sql = with_listed_jobs(context, JOBS_TO_STOP);
	for (bool more = code == 0; more;) {
		struct reply reply;
		if ((code = ask_query(context, sql, parameters, 8, &reply)) != 0)
			break;
		more = json_count(reply.payload) == PAGE_SIZE || reply.response->rows->truncated;
		JSON_EACH (row, reply.payload) {
			mem_grow(matches->all, matches->capacity, matches->count + 1);
			matches->all[matches->count++] = (struct match){(uint64_t)cell_number(row, 0),
			                                                cell_is(row, 4, "pending")};
			warn_of_own_job(row);
			write_decimal(after, (uint64_t)cell_number(row, 0));
		}
		if (flag_given(arguments, "--dry-run"))
			output_more_rows(context->form, &table, &reply, more, stdout);
		reply_finish(&reply);
	}
	return code;
}

/* Only a person at a terminal is asked. */
static bool confirm(void)
{
	char answer[8];
	if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))
		return true;
	fputs("Continue? [y/N] ", stderr);
	if (fgets(answer, sizeof answer, stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y'))
		return true;
	fputs("nothing was stopped\n", stderr);
	return false;
}

/* A job that has expired since it was listed counts as stopped. */
static int stop_some(struct context *context, const struct match *matches, size_t count, size_t *stopped)
{
	struct sent_request *sent[SENT_AT_ONCE];
	int code = 0;
	for (size_t i = 0; i < count; i++)
		sent[i] = client_send(context->client, REQUEST(stop_job, StopJob, .job = matches[i].id), SLICE(""));
	for (size_t i = 0; i < count; i++) {
		struct reply reply;
		if (code != 0) {
			client_abandon(sent[i]);
			continue;
		}
		int result = client_collect(context->client, sent[i], &reply, &context->error);
		if (result == 0)
			reply_finish(&reply);
		if (result != 0 && result != ERR_NOT_FOUND) {
			code = report(context);
			continue;
		}
		printf("%" PRIu64 "\n", matches[i].id);
		++*stopped;
	}
	fflush(stdout);
	return code;
}

static int stop_matches(struct context *context, const struct arguments *arguments, struct matches *matches)
{
	size_t stopped = 0;
	int code = 0;
	fprintf(stderr, "%zu job%s to stop\n", matches->count, matches->count == 1 ? "" : "s");
	if (matches->count == 0)
		return EXIT_DONE;
	if (!flag_given(arguments, "--yes") && !confirm())
		return EXIT_FAILED;
	qsort(matches->all, matches->count, sizeof *matches->all, pending_first);
	while (stopped < matches->count && code == 0) {
		size_t left = matches->count - stopped;
		code = stop_some(context, matches->all + stopped, left < SENT_AT_ONCE ? left : SENT_AT_ONCE, &stopped);
	}
	fprintf(stderr, "stopped %zu of %zu jobs\n", stopped, matches->count);
	for (size_t i = 0; i < matches->count && code == 0 && flag_given(arguments, "--wait"); i++) {
		struct job_ref job = {.id = matches->all[i].id};
		write_decimal(job.text, job.id);
		code = await_tasks(context, &job);
	}
	return code;
}

int run_job_stop(struct context *context, const struct arguments *arguments)
{
	static const char *const options[] = {"--name", "--type", "--state", "--owner", "--dry-run"};
	struct matches matches = {0};
	bool all = flag_given(arguments, "--all");
	for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
		if (!all && flag_given(arguments, options[i]))
			return FAIL_WITH(EXIT_USAGE, "%s needs --all", options[i]);
	}
	if (all == (arguments->value_count > 0)) {
		fprintf(stderr, "usage: clusterctl job stop %s\nSee: clusterctl job stop --help\n",
		        arguments->command->usage);
		return EXIT_USAGE;
	}
	if (flag_given(arguments, "--task") && (arguments->value_count != 1 || flag_given(arguments, "--wait")))
		return FAIL_WITH(EXIT_USAGE, "--task needs one job, and cannot be combined with --wait");
	if (flag_given(arguments, "--task"))
		return steer_task(context, arguments->values[0], flag_value(arguments, "--task"),
		                  SCHEDULE_ON_WIRE(STOP_TASK));
	if (!all)
		return stop_named(context, arguments);
	/* An empty name is most likely an unset variable, and would match every job. */
	if (flag_or(arguments, "--name", "-")[0] == '\0')
		return FAIL_WITH(EXIT_USAGE, "with --all, --name must not be empty");
	int code = check_job_filters(arguments) ? find_matches(context, arguments, &matches) : EXIT_USAGE;
	if (code == 0 && !flag_given(arguments, "--dry-run"))
		code = stop_matches(context, arguments, &matches);
	mem_free(matches.all);
	return code;
}
