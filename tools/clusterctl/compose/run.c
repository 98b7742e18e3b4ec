/* `compose run`: a batch job with the image, variables, mounts and networks of a service, but without its names and ports.
 * A task has no input. So with --interactive the task only sleeps, and the command runs beside it as with `exec`.
 * The task's log is masked and drops what is not read in time, so the same is done for output that is redirected. If
 * the image or the client's role does not allow that, the command has not run yet, and becomes a task after all. */
#include "compose.h"

#include "interrupt.h"
#include "jobs/logs.h"

#include "base/json.h"
#include "base/mask.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define TURN_PIECES 16U
#define STOP_MS 30000             /* for which a stopped task is awaited, to delete its volumes */
#define CLAIM_MS (60 * 60 * 1000) /* after which the claim of a client that was killed ends */

enum column { ENDED, ERROR, ALLOCATION, NODE, STARTED, CODE, SIGNAL, STATE, COLUMNS };

struct run {
	struct compose *compose;
	const char *id;
	struct source streams[2];
	int64_t offsets[2];
	struct buffer obstacle;
	size_t matched;  /* how much of MASK_REPLACEMENT standard output has had in a row */
	bool incomplete; /* a part of standard output was no longer in the log */
	bool unwritable; /* the reader has gone, or its disk is full */
	bool behind;     /* the last turn has left output to copy */
	bool cut_off;    /* the task's node did not answer the last request for output */
	bool optional;   /* the task only sleeps although --interactive was not given */
	bool falls_back; /* the command cannot run beside that task */
};

static bool is_interactive(const struct compose *compose)
{
	return flag_value(compose->arguments, "--interactive") != NULL;
}

/* Output that is mixed with standard error is a log, and not data. */
static bool output_is_data(void)
{
	struct stat out;
	struct stat err;
	return fstat(STDOUT_FILENO, &out) == 0 && !S_ISCHR(out.st_mode) &&
	       (fstat(STDERR_FILENO, &err) != 0 || out.st_dev != err.st_dev || out.st_ino != err.st_ino);
}

static void look_for_mask(struct run *run, struct slice piece)
{
	for (size_t i = 0; i < piece.size && run->matched < strlen(MASK_REPLACEMENT); i++)
		run->matched = piece.data[i] == MASK_REPLACEMENT[run->matched] ? run->matched + 1 : 0;
}

/* Only --timeout limits a run. A node that does not answer either comes back or is declared failed, which is another
 * error. Returns -1 to ask again. */
static int judge_failed_read(struct run *run)
{
	struct context *context = run->compose->context;
	if (context->error.code != ERR_TIMEOUT)
		return report(context);
	if (!run->cut_off)
		fprintf(stderr, "warning: waiting for the task's output: %s\n", context->error.text);
	run->cut_off = true;
	return -1;
}

/* A task that still runs may write faster than this reads, so its streams are copied in turns. */
static int copy_output(struct run *run, size_t stream, bool ended)
{
	FILE *file = stream == 0 ? stdout : stderr;
	struct reply reply;
	size_t size = 1;
	for (size_t count = 0; size > 0 && !run->unwritable && (ended || count < TURN_PIECES); count++) {
		if (read_piece(&run->streams[stream], run->offsets[stream], PIECE_SIZE, &reply) != 0)
			return judge_failed_read(run);
		run->cut_off = false;
		uint64_t begin = reply.response->output->offset;
		size = reply.payload.size;
		tell_gap(run->offsets[stream], begin);
		run->incomplete = run->incomplete || (stream == 0 && begin > (uint64_t)run->offsets[stream]);
		if (stream == 0 && run->compose->project.one_off.is_masked)
			look_for_mask(run, reply.payload);
		run->offsets[stream] = (int64_t)(begin + size);
		run->unwritable = fwrite(reply.payload.data, 1, size, file) != size || fflush(file) != 0;
		reply_finish(&reply);
	}
	run->behind = run->behind || size > 0;
	return EXIT_DONE;
}

/* The output comes from the task's log, which is masked and of limited size. A dump must not pass for a good one. */
static int judge_output(const struct run *run, int code)
{
	if (run->matched == strlen(MASK_REPLACEMENT) && !isatty(STDOUT_FILENO))
		fprintf(stderr, "warning: the output contains " MASK_REPLACEMENT
		                ", which may replace a secret; for exact output, use --interactive\n");
	if (run->incomplete)
		fprintf(stderr, "clusterctl: the output is incomplete, because it was read too slowly; to make the "
		                "command wait for its reader, use --interactive\n");
	return run->incomplete && code == EXIT_DONE ? EXIT_FAILED : code;
}

static int exit_code_of(const char *const *row)
{
	long signal = strtol(row[SIGNAL], NULL, 10);
	if (signal > 0)
		return EXIT_SIGNAL + (int)signal;
	if (row[CODE][0] != '\0' && row[CODE][0] != '-')
		return (int)strtol(row[CODE], NULL, 10);
	fprintf(stderr, "clusterctl: the command has not run: %s\n",
	        row[ERROR][0] != '\0' ? row[ERROR] : "its job was stopped");
	return EXIT_FAILED;
}

static bool can_run_beside(const struct run *run, const char *const *row)
{
	static const char *const probe[] = {"sleep", "0"};
	return exec_succeeds(run->compose->context, strtoull(row[ALLOCATION], NULL, 10), strtoull(row[NODE], NULL, 10),
	                     probe, 2);
}

/* Returns -1 while the task has not ended. */
static int look(struct run *run, const char *const *row)
{
	struct compose *compose = run->compose;
	/* A short task may end before it is reported as running. */
	bool started = row[STARTED][0] != '\0' || (row[CODE][0] != '\0' && row[CODE][0] != '-') ||
	               strtol(row[SIGNAL], NULL, 10) > 0;
	bool ended = row[ENDED][0] != '\0';
	if (run->optional)
		run->falls_back = ended ? strcmp(row[STATE], "failed") == 0 : started && !can_run_beside(run, row);
	if (run->falls_back)
		return EXIT_DONE;
	if (started && !ended && compose->input.one_off->waits)
		return compose_exec(compose, row[ALLOCATION], compose->project.one_off.command);
	run->behind = false;
	for (size_t i = 0; i < 2 && started; i++) {
		run->streams[i] = (struct source){compose->context, strtoull(row[ALLOCATION], NULL, 10),
		                                  strtoull(row[NODE], NULL, 10), i == 1};
		int code = copy_output(run, i, ended);
		if (code != EXIT_DONE)
			return code;
	}
	return ended ? exit_code_of(row) : run->unwritable ? EXIT_FAILED : -1;
}

static int follow(struct run *run)
{
	static const char sql[] = "SELECT j.finished_ms, j.error, a.id, a.node, a.started_ms, a.exit_code, "
				  "a.exit_signal, j.state FROM " PROJECT_JOBS
				  " LEFT JOIN allocation AS a ON a.job = j.id WHERE j.id = CAST(?2 AS INTEGER) ORDER "
				  "BY a.id DESC LIMIT 1";
	struct compose *compose = run->compose;
	struct client *client = compose->context->client;
	struct pollfd signals = {.fd = interrupt_open(), .events = POLLIN};
	msec start = client_clock(client);
	msec explain_at = start + OBSTACLE_MS;
	int code = -1;
	while (code < 0 && poll(&signals, 1, 0) == 0) {
		struct compose round = {.context = compose->context, .name = compose->name};
		struct compose_words row;
		code = compose_query(&round, sql, run->id, &row);
		code = code != EXIT_DONE ? code : row.count == COLUMNS ? look(run, row.all) : EXIT_FAILED;
		if (code < 0 && row.all[STARTED][0] == '\0' && client_clock(client) >= explain_at) {
			tell_any_obstacle(compose->context, strtoull(run->id, NULL, 10),
			                  compose->input.one_off->service, &run->obstacle);
			explain_at = client_clock(client) + OBSTACLE_MS;
		}
		arena_finish(&round.arena);
		bool late = compose->context->timeout_given &&
		            client_clock(client) - start >= compose->context->timeout;
		code = code < 0 && (late || !run->behind) && compose_pause(compose, start) != EXIT_DONE ? EXIT_TIME
		                                                                                        : code;
	}
	compose_stop_job(compose, run->id);
	int interrupted = interrupt_close(signals.fd);
	return interrupted != 0 ? interrupted : judge_output(run, code);
}

/* The volumes are free only when the task has ended. Those that remain are deleted by `down --volumes`. */
static void delete_anonymous(const struct run *run)
{
	static const char running[] = "SELECT ?1 FROM job WHERE id = CAST(?2 AS INTEGER) AND finished_ms IS NULL";
	static const char volumes[] = "SELECT v.job, v.name FROM volume AS v JOIN job AS j ON j.name = v.job"
				      " WHERE j.id = CAST(?2 AS INTEGER) AND ?1 <> ''";
	struct compose *compose = run->compose;
	const struct compose_words *own = &compose->project.one_off.anonymous;
	struct compose_words cells;
	msec start = client_clock(compose->context->client);
	interrupt_say("clusterctl: the task's anonymous volumes remain until `clusterctl compose down --volumes`\n");
	while (compose_query(compose, running, run->id, &cells) == EXIT_DONE && cells.count > 0 &&
	       client_clock(compose->context->client) < start + STOP_MS && compose_pause(compose, start) == EXIT_DONE)
		continue;
	bool deleted = compose_query(compose, volumes, run->id, &cells) == EXIT_DONE;
	for (size_t i = 0; i < cells.count && deleted; i += 2)
		deleted = !compose_words_have(own, cells.all[i + 1]) ||
		          compose_run_command(compose, "volume delete", (struct compose_words){cells.all + i, 2, 0},
		                              "--task", "0", (struct compose_words){0}) == EXIT_DONE;
	if (!deleted)
		fprintf(stderr,
		        "warning: the task's anonymous volumes remain until `clusterctl compose down --volumes`\n");
}

/* The lease keeps other clients from choosing this name until its job is registered. */
static int claim_name(struct compose *compose, uint64_t lease, bool *ret_claimed)
{
	static const char active[] = "SELECT ?1 FROM job WHERE name = ?2 AND finished_ms IS NULL";
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Put body = CLUSTERD__WIRE__PUT__INIT;
	struct context *context = compose->context;
	struct compose_words cells;
	struct reply reply;
	*ret_claimed = false;
	body.key = compose_format(&compose->arena, "clusterd/compose/%s", compose->project.one_off.name);
	body.lease = lease;
	body.conditional = true;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_PUT;
	request.put = &body;
	int code = client_ask(context->client, &request, SLICE(""), &reply, &context->error);
	if (code != 0)
		return code == ERR_CONFLICT ? EXIT_DONE : report(context);
	reply_finish(&reply);
	code = compose_query(compose, active, compose->project.one_off.name, &cells);
	*ret_claimed = cells.count == 0;
	return code;
}

/* A job with volumes waits for others of its name, so the runs in a pipeline need different names. The first free one
 * is taken, because the cluster keeps the newest version of every name, with its files and image. */
static int register_run(struct compose *compose, struct compose_one_off *one_off, struct buffer *ret_json)
{
	struct context *context = compose->context;
	struct clusterd_client *client = client_library(context->client);
	struct clusterd_error failure;
	uint64_t lease;
	int code = EXIT_DONE;
	if (clusterd_lease_grant(client, CLAIM_MS, "compose run", &lease, timeout_of(context), &failure) != 0)
		return report_failure(context, &failure);
	for (bool claimed = false; code == EXIT_DONE && !claimed; one_off->slot += !claimed) {
		if ((code = compose_retranslate(compose)) == EXIT_DONE)
			code = claim_name(compose, lease, &claimed);
	}
	struct slice text = slice_of(code == EXIT_DONE ? compose->project.one_off.text : "");
	if (code == EXIT_DONE)
		code = compose_judge(compose, false);
	if (code == EXIT_DONE)
		code = compose_stage(compose, NULL);
	if (code == EXIT_DONE)
		code = compose_put_secrets(compose, text, &(struct compose_words){0});
	if (code == EXIT_DONE)
		code = compose_register(compose, text, REGISTRATION_RUN, ret_json);
	clusterd_lease_revoke(client, lease, timeout_of(context), &failure); /* otherwise it expires */
	return code;
}

static int start(struct compose *compose, struct compose_one_off *one_off, bool *ret_falls_back)
{
	struct run run = {.compose = compose, .optional = one_off->waits && !is_interactive(compose)};
	struct buffer json = BUFFER_EMPTY;
	struct json_iterator jobs;
	struct slice key;
	struct slice value = SLICE("[]");
	one_off->unique = compose_format(&compose->arena, "%08x%08x", arc4random(), arc4random());
	one_off->slot = 0;
	int code = register_run(compose, one_off, &json);
	if (code == EXIT_DONE) {
		print_warnings(buffer_slice(&json));
		json_member(buffer_slice(&json), SLICE("jobs"), &value);
		json_iterate(&jobs, value);
		bool found = json_next(&jobs, &key, &value) && json_member(value, SLICE("id"), &value);
		run.id = found ? arena_string(&compose->arena, value) : "0";
		if (!run.optional)
			compose_unstage(compose);
		code = follow(&run);
		if (compose->project.one_off.anonymous.count > 0)
			delete_anonymous(&run);
	}
	*ret_falls_back = run.falls_back && code == EXIT_DONE;
	buffer_finish(&run.obstacle);
	buffer_finish(&json);
	return code;
}

static int describe(struct compose *compose, struct compose_one_off *ret)
{
	const struct arguments *arguments = compose->arguments;
	*ret = (struct compose_one_off){
		.unique = "",
		.service = arguments->values[0],
		.command = {(const char **)(uintptr_t)arguments->rest, (size_t)arguments->rest_count, 0},
		.entry_point = flag_value(arguments, "--entrypoint"),
		.user = flag_value(arguments, "--user"),
		.directory = flag_value(arguments, "--workdir"),
		.waits = is_interactive(compose) || output_is_data(),
	};
	for (int i = 0; i < arguments->rest_count; i++) {
		if (!check_text(arguments->rest[i], "the command"))
			return EXIT_USAGE;
	}
	for (const struct given_flag *each = arguments->given; each < arguments->given + arguments->given_count;
	     each++) {
		if (!check_text(each->value, each->flag->name))
			return EXIT_USAGE;
		if (strcmp(each->flag->name, "--env") != 0)
			continue;
		if (strchr(each->value, '=') != NULL)
			compose_words_add(&ret->env, &compose->arena, each->value);
		else if (getenv(each->value) != NULL)
			compose_words_add(&ret->env, &compose->arena,
			                  compose_format(&compose->arena, "%s=%s", each->value, getenv(each->value)));
	}
	return EXIT_DONE;
}

static void warn_of_input(const struct compose *compose)
{
	struct stat status;
	const char *json = flag_value(compose->arguments, "--json");
	bool has_input = isatty(STDIN_FILENO) ||
	                 (fstat(STDIN_FILENO, &status) == 0 && (S_ISFIFO(status.st_mode) || S_ISREG(status.st_mode)));
	if (has_input && !is_interactive(compose) && (json == NULL || strcmp(json, "-") != 0))
		fprintf(stderr, "warning: the command gets no input; for that, use --interactive\n");
}

static int run_once(struct compose *compose)
{
	struct compose_one_off *one_off = arena_alloc(&compose->arena, sizeof *one_off);
	bool alone = flag_value(compose->arguments, "--no-deps") != NULL;
	compose->input.one_off = one_off;
	int code = describe(compose, one_off);
	if (code == EXIT_DONE)
		code = compose_read_pull_option(compose);
	if (code == EXIT_DONE)
		code = compose_select(compose, &one_off->service, 1);
	if (code == EXIT_DONE)
		code = compose_judge(compose, false);
	compose->selected.count = alone && code == EXIT_DONE ? 1 : compose->selected.count;
	if (code == EXIT_DONE)
		code = need_client(compose->context);
	if (code == EXIT_DONE)
		code = compose_stage(compose, NULL);
	if (code == EXIT_DONE)
		code = compose_learn_images(compose, true, true);
	if (code == EXIT_DONE)
		code = compose_judge(compose, true);
	if (code == EXIT_DONE)
		code = compose_stage(compose, NULL);
	if (code != EXIT_DONE)
		return code;
	warn_of_input(compose);
	compose->selected = (struct compose_words){compose->selected.all + 1, compose->selected.count - 1, 0};
	code = compose_apply(compose, true);
	if (code == EXIT_DONE && !is_interactive(compose) && freopen("/dev/null", "r", stdin) == NULL)
		one_off->waits = false;
	bool falls_back = false;
	if (code == EXIT_DONE)
		code = start(compose, one_off, &falls_back);
	if (!falls_back)
		return code;
	one_off->waits = false;
	return start(compose, one_off, &falls_back);
}

int run_compose_run(struct context *context, const struct arguments *arguments)
{
	return compose_with(context, arguments, run_once);
}
