/* `compose run`: a batch job with the image, variables, mounts and networks of a service, but without its names and ports.
 * The job is `attached`, so its task starts only when this client has connected to its standard streams, and the cluster
 * stops it when the lease of its key ends. */
#include "compose.h"

#include "ask.h"
#include "interrupt.h"
#include "jobs/logs.h"

#include "net/loop.h"
#include "workflow/jobs/job.h"
#include "queries/jobs.h"
#include "queries/volumes.h"

#include <stdlib.h>
#include <unistd.h>

#define STOP_MS 30000             /* for which a stopped task is awaited, to delete its volumes */
#define CLAIM_MS (60 * 60 * 1000) /* the lease while files are uploaded, which may keep this process busy */
#define LEASE_MS 15000            /* and afterwards */
#define RENEW_MS 2000
#define VOLUMES_REMAIN "the task's anonymous volumes remain until `clusterctl compose down --volumes`\n"

enum column { ENDED, ERROR, ALLOCATION, NODE, CODE, SIGNAL, STARTED, COLUMNS };

struct run {
	struct compose *compose;
	struct exec_call call;
	const char *id;
	uint64_t lease;
	struct loop_timer *renewal;
};

static int exit_code_of(const char *const *row)
{
	long signal = strtol(row[SIGNAL], NULL, 10);
	if (signal > 0 && row[ERROR][0] != '\0')
		print_error("%s", row[ERROR]);
	if (signal > 0)
		return EXIT_SIGNAL + (int)signal;
	if (row[CODE][0] != '\0' && row[CODE][0] != '-')
		return (int)strtol(row[CODE], NULL, 10);
	return FAIL_WITH(EXIT_FAILED, "the command has not run to its end: %s",
	                 row[ERROR][0] != '\0' ? row[ERROR] : "its job was stopped");
}

/* Waits for the task, attaches to it, and waits for its exit code. */
static int follow(struct run *run)
{
	struct compose *compose = run->compose;
	struct context *context = compose->context;
	struct buffer explanation = BUFFER_EMPTY;
	struct waiting waiting = COMPOSE_WAITING(compose);
	bool attached = false;
	bool detached = compose->input.one_off->detached;
	int signals = interrupt_open();
	int code = -1;
	run->call.deadline = context->timeout_given ? client_clock(context->client) + context->timeout : 0;
	while (code < 0 && !interrupt_has_come()) {
		struct compose round = {.context = context, .name = compose->name};
		struct compose_words row;
		if (compose_query(&round, PROJECT_RUN_STATE, run->id, &row) != EXIT_DONE || row.count != COLUMNS) {
			code = EXIT_FAILED;
		} else if (detached && row.all[STARTED][0] == '1') {
			code = puts(compose->project.one_off.name) < 0;
		} else if (row.all[ENDED][0] != '\0') {
			code = exit_code_of(row.all);
		} else if (!attached && !detached && row.all[ALLOCATION][0] != '\0') {
			run->call.allocation = strtoull(row.all[ALLOCATION], NULL, 10);
			run->call.node = strtoull(row.all[NODE], NULL, 10);
			int result = exec_run(context, &run->call);
			attached = result != EXEC_NOT_WAITING;
			code = attached && result != EXIT_DONE ? result : code;
		}
		arena_finish(&round.arena);
		if (code < 0 && !attached && waiting_should_explain(&waiting))
			tell_any_obstacle(context, strtoull(run->id, NULL, 10), compose->input.one_off->service,
			                  &explanation);
		if (code < 0 && compose_pause(compose, &waiting) != EXIT_DONE)
			code = EXIT_TIME;
	}
	if (!detached || code != EXIT_DONE)
		compose_stop_job(compose, run->id);
	buffer_finish(&explanation);
	int interrupted = interrupt_close(signals);
	return interrupted != 0 ? interrupted : code;
}

/* The volumes are free only when the task has ended. Those that remain are deleted by `down --volumes`. */
static void delete_anonymous(const struct run *run)
{
	struct compose *compose = run->compose;
	const struct compose_words *own = &compose->project.one_off.anonymous;
	struct compose_words cells;
	struct waiting waiting = COMPOSE_WAITING(compose);
	interrupt_say("clusterctl: " VOLUMES_REMAIN);
	while (compose_cells(compose, SQL(JOB_IS_ACTIVE, run->id), &cells) == EXIT_DONE && cells.count > 0 &&
	       waiting_time(&waiting) < STOP_MS && compose_pause(compose, &waiting) == EXIT_DONE)
		continue;
	bool deleted = compose_cells(compose, SQL(OWN_VOLUMES_OF_JOB, run->id), &cells) == EXIT_DONE;
	for (size_t i = 0; i < cells.count && deleted; i += 2)
		deleted = !compose_words_have(own, cells.all[i + 1]) ||
		          call_command(compose->context, "volume delete", PROGRAM_ARGV(cells.all[i], cells.all[i + 1]),
		                       NULL) == EXIT_DONE;
	if (!deleted)
		fputs("warning: " VOLUMES_REMAIN, stderr);
}

/* The key also keeps other clients from choosing this name. */
static int claim_name(struct compose *compose, uint64_t lease, bool *ret_claimed)
{
	struct context *context = compose->context;
	struct compose_words cells;
	char *key = compose_format(&compose->arena, JOB_ATTACHED_KEY "%s", compose->project.one_off.name);
	*ret_claimed = false;
	int code = try_ask(context, REQUEST(put, Put, .key = key, .lease = lease, .conditional = true), NULL);
	if (code != 0)
		return code == ERR_CONFLICT ? EXIT_DONE : report(context);
	code = compose_cells(compose, SQL(JOB_NAME_IS_ACTIVE, compose->project.one_off.name), &cells);
	*ret_claimed = cells.count == 0;
	return code;
}

/* A job with volumes waits for others of its name, so the runs in a pipeline need different names. The first free one
 * is taken, because the cluster keeps the newest version of every name, with its files and image. */
static int register_run(struct compose *compose, struct compose_one_off *one_off, uint64_t lease,
                        struct buffer *ret_json)
{
	int code = EXIT_DONE;
	for (bool claimed = false; code == EXIT_DONE && !claimed; one_off->slot += !claimed) {
		if ((code = compose_retranslate(compose)) == EXIT_DONE)
			code = claim_name(compose, lease, &claimed);
	}
	struct slice text = slice_of(code == EXIT_DONE ? compose->project.one_off.text : "");
	if (code == EXIT_DONE && (code = compose_judge(compose, false)) == EXIT_DONE)
		code = compose_stage(compose, NULL);
	if (code == EXIT_DONE && (code = compose_put_secrets(compose)) == EXIT_DONE)
		code = compose_register(compose, text, REGISTRATION_RUN, ret_json);
	return code;
}

/* This never gives up, because a new leader restarts the time of every lease. */
static void renew(void *context)
{
	struct run *run = context;
	struct client *client = run->compose->context->client;
	clusterd_lease_keep_begin(client_library(client), run->lease, LEASE_MS, NULL, NULL);
	loop_timer_set(run->renewal, loop_now(client_loop(client)) + RENEW_MS);
}

/* Registers the job, and moves its key to a short lease. */
static int begin(struct run *run, struct compose_one_off *one_off, struct buffer *ret_json)
{
	struct compose *compose = run->compose;
	struct context *context = compose->context;
	struct clusterd_client *client = client_library(context->client);
	struct clusterd_error failure;
	uint64_t claim;
	if (clusterd_lease_grant(client, CLAIM_MS, "compose run", &claim, timeout_of(context), &failure) != 0)
		return report_failure(context, &failure);
	int code = register_run(compose, one_off, claim, ret_json);
	if (code == EXIT_DONE &&
	    (clusterd_lease_grant(client, LEASE_MS, "compose run", &run->lease, timeout_of(context), &failure) != 0 ||
	     clusterd_key_put(client,
	                      compose_format(&compose->arena, JOB_ATTACHED_KEY "%s", compose->project.one_off.name), "",
	                      0, run->lease, CLUSTERD_ALWAYS, NULL, timeout_of(context), &failure) != 0))
		code = report_failure(context, &failure);
	if (code == EXIT_DONE) {
		run->renewal = loop_timer_create(client_loop(context->client), renew, run);
		renew(run);
	}
	clusterd_lease_revoke(client, claim, timeout_of(context), &failure); /* otherwise it expires */
	return code;
}

static int start(struct run *run, struct compose_one_off *one_off)
{
	struct compose *compose = run->compose;
	struct buffer json = BUFFER_EMPTY;
	one_off->unique = compose_format(&compose->arena, "%016llx", (unsigned long long)random_id());
	int code = begin(run, one_off, &json);
	if (code == EXIT_DONE) {
		print_warnings(buffer_slice(&json));
		run->id = compose_format(&compose->arena, "%lld",
		                         json_get_number(json_at(json_get(buffer_slice(&json), "jobs"), 0), "id"));
		compose_unstage(compose);
		code = follow(run);
		if (compose->project.one_off.anonymous.count > 0 && !one_off->detached)
			delete_anonymous(run);
		clusterd_lease_revoke(client_library(compose->context->client), run->lease,
		                      timeout_of(compose->context), &(struct clusterd_error){0});
	}
	loop_timer_destroy(run->renewal);
	buffer_finish(&json);
	return code;
}

static int describe(struct compose *compose, struct exec_call *ret_call, struct compose_one_off *ret)
{
	const struct arguments *arguments = compose->arguments;
	const char *project = flag_value(arguments, "--project-name"); /* Compose's -p after `run` is --publish */
	struct exec_call call;
	if ((project != NULL && strchr(project, ':') != NULL && compose_refuse("run", SLICE("--publish"))) ||
	    !compose_describe_command(compose, &call))
		return EXIT_USAGE;
	*ret = (struct compose_one_off){
		.unique = "",
		.detached = flag_given(arguments, "--detach"),
		.service = arguments->values[0],
		.command = {unconst(call.argv), call.argc, 0},
		.entry_point = flag_value(arguments, "--entrypoint"),
		.user = call.user,
		.directory = call.directory,
	};
	if (call.terminal)
		compose_words_add(&ret->env, &compose->arena, "TERM=xterm");
	for (size_t i = 0; i < call.env_count; i++)
		compose_words_add(&ret->env, &compose->arena, call.env[i]);
	for (int i = 0; i < arguments->rest_count; i++) {
		if (!check_text(arguments->rest[i], "the command"))
			return EXIT_USAGE;
	}
	for (int i = 0; i < arguments->given_count; i++) {
		if (!check_text(arguments->given[i].value, arguments->given[i].flag->name))
			return EXIT_USAGE;
	}
	*ret_call = (struct exec_call){.terminal = call.terminal, .input = STDIN_FILENO, .output = STDOUT_FILENO};
	return EXIT_DONE;
}

static int run_once(struct compose *compose)
{
	struct compose_one_off *one_off = arena_alloc(&compose->arena, sizeof *one_off);
	bool alone = flag_given(compose->arguments, "--no-deps");
	compose->input.one_off = one_off;
	struct run run = {.compose = compose};
	int code = describe(compose, &run.call, one_off);
	if (code == EXIT_DONE && (code = compose_read_pull_option(compose)) == EXIT_DONE)
		code = compose_select(compose, &one_off->service, 1);
	if (code == EXIT_DONE && (code = compose_judge(compose, false)) == EXIT_DONE &&
	    (code = compose_check_mode(compose)) == EXIT_DONE)
		compose_complete_env(compose, &one_off->env);
	compose->selected.count = alone && code == EXIT_DONE ? 1 : compose->selected.count;
	if (code == EXIT_DONE && (code = compose_learn_renewals(compose)) == EXIT_DONE)
		code = compose_stage(compose, NULL);
	if (code == EXIT_DONE && (code = compose_learn_images(compose, true, true)) == EXIT_DONE)
		code = compose_judge(compose, true);
	if (code == EXIT_DONE)
		code = compose_stage(compose, NULL);
	if (code != EXIT_DONE)
		return code;
	if (run.call.terminal && !one_off->detached && !isatty(STDIN_FILENO))
		return FAIL_WITH(EXIT_FAILED, "standard input is not a terminal; leave out --tty");
	compose->only_starts = true;
	if (!GIVEN(compose, "--rm"))
		fprintf(stderr, "note: the task is removed when it ends, as with --rm\n");
	if (one_off->detached)
		fprintf(stderr, "note: the input of a detached command is closed, so a shell exits at once\n");
	compose->selected = (struct compose_words){compose->selected.all + 1, compose->selected.count - 1, 0};
	if ((code = compose_record_mode(compose)) == EXIT_DONE && (code = compose_apply(compose, true)) == EXIT_DONE)
		code = compose_name_readers(compose);
	return code == EXIT_DONE ? start(&run, one_off) : code;
}

int run_compose_run(struct context *context, const struct arguments *arguments)
{
	return compose_with(context, arguments, run_once);
}
