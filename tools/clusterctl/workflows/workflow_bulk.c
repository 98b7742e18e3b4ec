/* Applies an action to one instance, or with --all to every instance that matches the filters. queries/instance_actions.h has
 * the actions, and queries/bulk_run.h takes the instances. A run counts them first, and asks for a confirmation. */
#include "ask.h"
#include "files.h"
#include "safe_streams.h"
#include "workflow_filter.h"

#include "base/json_writer.h"
#include "queries/bulk_run.h"
#include "queries/registrations.h"
#include <inttypes.h>
#include <unistd.h>

#define PAGE_SIZE 250
#define INDEPENDENT_PAGE_SIZE 2000 /* A pause has to outrun the dispatcher, which goes on between the pages. */
#define PROGRESS_MS 2000           /* between lines of progress, unless they go to a terminal */

struct run {
	struct context *context;
	const struct instance_action *action;
	struct action_options options;
	struct instance_filter filter;
	char state[16]; /* as a word before "workflows", with its space */
	char key[17];   /* an idempotency key, if the user has given none */
	uint64_t total, done, skipped, refused;
	enum action_pass first_pass;
	msec reported;
	bool shows_progress; /* the cursor is behind a line of progress */
};

static void clear_progress(struct run *run)
{
	if (run->shows_progress)
		safe_streams_control("\r\033[K");
	run->shows_progress = false;
}

static void warn_of_other_tokens(struct context *context, uint64_t id)
{
	struct slice rows;
	if (try_json(context, SQL(VERSIONS_OF_OTHER_TOKENS, DECIMAL(id)), &rows) != 0)
		return;
	JSON_EACH (row, rows)
		print_error("warning: workflow %" PRIu64
		            ": %s@%lld was registered by another token, %s; if you did not "
		            "mean that version, run `clusterctl workflow cancel %" PRIu64 "` and then your own file "
		            "with `run --resume`; a first retry with --same-versions keeps the old version",
		            id, cell_text(context, row, 0), cell_number(row, 1), cell_text(context, row, 2), id);
}

static void print_warning_of(const struct run *run, const struct action_outcome *outcome)
{
	bool retries = run->action->request == CLUSTERD__WIRE__REQUEST__BODY_RETRY;
	if (outcome->warning == nullptr)
		return;
	if (run->options.is_bulk || retries)
		print_error("warning: workflow %" PRIu64 ": %s", outcome->id, outcome->warning);
	else
		print_error("warning: %s", outcome->warning);
	if (retries)
		warn_of_other_tokens(run->context, outcome->id);
}

/* The leader responds to a move before the replay, which may still refuse it. */
static void tell_where_outcome_is(const struct run *run, const char *id)
{
	if (run->action->request == CLUSTERD__WIRE__REQUEST__BODY_MOVE_INSTANCE)
		print_error("the move is requested, but a replay on the current build may still refuse it\n"
		            "See: clusterctl workflow show %s (`build`, and `not_moved` after a refusal)",
		            id);
}

static int act_on_one(struct run *run, const char *word)
{
	struct context *context = run->context;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	struct action_outcome outcome = {0};
	int code = find_instance(context, word, &outcome.id);
	if (code != 0 || (code = need_client(context)) != 0)
		return code;
	allow_time_for_files(context, run->options.value);
	action_prepare(run->action, &run->options, outcome.id, &context->arena, &request);
	if (try_send(context, &request, run->options.value) != 0)
		return report(context);
	action_outcome_read(&outcome, context->last_reply.response, context->last_reply.payload, &context->arena);
	print_warning_of(run, &outcome);
	tell_where_outcome_is(run, DECIMAL(outcome.id));
	if (outcome.fork != 0)
		printf("%" PRIu64 "\n", outcome.fork);
	return EXIT_DONE;
}

/* --- a dry run --- */

/* Asks the leader, and prints the reason if the answer is no. */
static int can_retry(struct context *context, uint64_t id, bool *ret_can)
{
	struct slice payload, reason;
	*ret_can = true;
	if (try_json(context, REQUEST(explain_instance, ExplainInstance, .instance = id), &payload) != 0)
		return report(context);
	*ret_can = !json_member(payload, SLICE("no_retry"), &reason);
	if (!*ret_can)
		print_error("%s", json_keep(&context->arena, reason));
	return 0;
}

static int print_selected(const struct run *run)
{
	struct buffer kept = BUFFER_EMPTY;
	struct reply reply;
	int code = ask_instance_list(run->context, &run->filter, &reply);
	if (code != 0)
		return code;
	struct json_writer json = {.out = &kept};
	json_begin_array(&json, NULL);
	JSON_EACH (row, reply.payload) {
		bool can = true;
		if (code == 0 && run->action->request == CLUSTERD__WIRE__REQUEST__BODY_RETRY)
			code = can_retry(run->context, (uint64_t)cell_number(row, 0), &can);
		if (can)
			json_write_raw(&json, NULL, row);
	}
	json_end_array(&json);
	if (code == 0)
		output_report(run->context->form,
		              &(struct reply){.response = reply.response, .payload = buffer_slice(&kept)}, stdout);
	buffer_finish(&kept);
	reply_finish(&reply);
	return code;
}

/* --- all that match --- */

/* Also fixes the end of the run. */
static int count(struct run *run)
{
	struct instance_filter filter = run->filter;
	struct reply reply;
	filter.form = COUNT_ALL;
	int code = ask_instances(run->context, &filter, "", &reply);
	if (code != 0)
		return code;
	run->total = (uint64_t)json_number(json_at(json_at(reply.payload, 0), 0));
	run->filter.before_id = (uint64_t)json_number(json_at(json_at(reply.payload, 0), 1)) + 1;
	reply_finish(&reply);
	fprintf(stderr, "%" PRIu64 " %sworkflow%s to %s\n", run->total, run->state, run->total == 1 ? "" : "s",
	        run->action->name);
	return 0;
}

/* A queued child is taken after its parents. If one of those has its queue's turn, the child may get that turn. */
static int warn_of_children(const struct run *run)
{
	struct instance_filter filter = action_filter_of_pass(&run->filter, PASS_QUEUED);
	long long children = 0;
	if (run->first_pass != PASS_QUEUED || run->filter.queue != NULL)
		return 0;
	filter.form = COUNT_ALL;
	for (int sign = -1; sign <= 1; sign += 2, filter.only = run->filter.only) {
		struct reply reply;
		int code = ask_instances(run->context, &filter, "", &reply);
		if (code != 0)
			return code;
		children += sign * json_number(json_at(json_at(reply.payload, 0), 0));
		reply_finish(&reply);
	}
	if (children > 0)
		print_error("warning: queued children (%lld) are taken after their parents, which would otherwise go "
		            "on without them; "
		            "such a child may begin meanwhile",
		            children);
	return 0;
}

/* Only a person at a terminal is asked. A retry has never asked, and scripts with a terminal rely on that. */
static bool confirm(const struct run *run)
{
	char answer[8];
	if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO) ||
	    run->action->request == CLUSTERD__WIRE__REQUEST__BODY_RETRY)
		return true;
	fputs("Continue? [y/N] ", stderr);
	if (fgets(answer, sizeof answer, stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y'))
		return true;
	fprintf(stderr, "nothing was %s\n", run->action->past);
	return false;
}

static void show_progress(struct run *run)
{
	msec now = client_clock(run->context->client);
	bool terminal = isatty(STDERR_FILENO);
	fflush(stdout);
	if (!terminal && now < run->reported + PROGRESS_MS)
		return;
	fprintf(stderr, "%" PRIu64 " of %" PRIu64 "%s", run->done + run->skipped + run->refused, run->total,
	        terminal ? "" : "\n");
	fflush(stderr);
	run->shows_progress = terminal;
	run->reported = now;
}

static void print_outcome(struct bulk_run *bulk, const struct action_outcome *outcome)
{
	struct run *run = bulk->context;
	clear_progress(run);
	print_warning_of(run, outcome);
	if (outcome->fork != 0)
		printf("%" PRIu64 " %" PRIu64 "\n", outcome->id, outcome->fork);
	else if (outcome->kind == ACTION_DONE)
		printf("%" PRIu64 "\n", outcome->id);
	else if (outcome->kind == ACTION_REFUSED)
		print_error("%" PRIu64 ": %s", outcome->id, outcome->error);
	++*(outcome->kind == ACTION_DONE      ? &run->done
	    : outcome->kind == ACTION_REFUSED ? &run->refused
	                                      : &run->skipped);
	show_progress(run);
}

static int act_on_pages(struct run *run)
{
	struct bulk_run bulk = {.action = run->action,
	                        .options = run->options,
	                        .filter = run->filter,
	                        .pass = run->first_pass,
	                        .page_size = run->action->is_independent ? INDEPENDENT_PAGE_SIZE : PAGE_SIZE,
	                        .left = UINT64_MAX,
	                        .report = print_outcome,
	                        .context = run};
	run->reported = client_clock(run->context->client);
	bulk_run_begin(&bulk, bulk.page_size);
	int code = run->total > 0 && try_operation(run->context, &bulk.operation) != 0 ? EXIT_FAILED : EXIT_DONE;
	clear_progress(run);
	if (code != EXIT_DONE)
		code = report(run->context);
	bulk_run_finish(&bulk);
	clear_progress(run);
	fprintf(stderr, "%s %" PRIu64 " of %" PRIu64 " %sworkflows", run->action->past, run->done, run->total,
	        run->state);
	if (code == 0 && run->done + run->refused < run->total)
		fprintf(stderr, "; %" PRIu64 " no longer needed it", run->total - run->done - run->refused);
	fputc('\n', stderr);
	if (run->done > 0)
		tell_where_outcome_is(run, "ID");
	return code == 0 && run->refused > 0 ? EXIT_FAILED : code;
}

/* A signal leaves its receiver in the selection, so only a key makes a repeat harmless. */
static void add_key(struct run *run)
{
	if (run->options.signal == NULL || run->options.idempotency_key != NULL)
		return;
	snprintf(run->key, sizeof run->key, "%016" PRIx64, random_id());
	run->options.idempotency_key = run->key;
	fprintf(stderr, "if this is interrupted, repeat it with --idempotency-key %s\n", run->key);
}

/* An empty value is most likely an unset variable, and could select more instances than were meant. */
static bool check_no_empty_option(const struct arguments *arguments)
{
	for (int i = 0; i < arguments->given_count; i++) {
		const struct given_flag *given = &arguments->given[i];
		if (given->flag->argument != NULL && given->value[0] == '\0')
			return FAIL_WITH(false, "with --all, %s must not be empty", given->flag->name);
	}
	return true;
}

static int act_on_all(struct run *run, const struct arguments *arguments)
{
	if (action_narrow(run->action, &run->filter, &run->context->error) != 0) {
		report(run->context);
		return EXIT_USAGE;
	}
	if (run->filter.state != NULL)
		snprintf(run->state, sizeof run->state, "%s ", run->filter.state);
	if (flag_given(arguments, "--dry-run"))
		return print_selected(run);
	int code = count(run);
	if (code != 0)
		return code;
	run->first_pass = action_first_pass(run->action, &run->filter);
	if ((code = warn_of_children(run)) != 0)
		return code;
	if (run->total > 0 && !flag_given(arguments, "--yes") && !confirm(run))
		return EXIT_FAILED;
	add_key(run);
	return act_on_pages(run);
}

int run_action(struct context *context, const struct arguments *arguments, const char *name,
               const struct action_options *options)
{
	struct run run = {.context = context, .options = *options};
	struct selection selection = {0};
	bool all = run.options.is_bulk = flag_given(arguments, "--all");
	const char *option = flag_given(arguments, "--dry-run") ? "--dry-run" : given_filter(arguments);
	if (run.options.value.data == NULL)
		run.options.value = SLICE("");
	if (action_find(name, &run.action, &context->error) != 0)
		return report(context);
	if (!all && option != NULL)
		return FAIL_WITH(EXIT_USAGE, "%s needs --all", option);
	if (all == (arguments->value_count > 0)) {
		fprintf(stderr, "usage: clusterctl %s %s\nSee: clusterctl %s --help\n", arguments->command->words,
		        arguments->command->usage, arguments->command->words);
		return EXIT_USAGE;
	}
	if (!all)
		return act_on_one(&run, arguments->values[0]);
	int code = check_no_empty_option(arguments) ? selection_read(context, arguments, &selection) : EXIT_USAGE;
	run.filter = selection.filter;
	if (code == 0)
		code = act_on_all(&run, arguments);
	selection_finish(&selection);
	return code;
}
