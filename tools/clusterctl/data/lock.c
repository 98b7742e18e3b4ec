#include "command.h"
#include "guard.h"

#include "base/json.h"
#include "base/memory.h"
#include "lang/parser.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* Holding a lock or the lead of an election, while a command runs or until a signal comes. */

#define TTL_DEFAULT 10000
#define GRACE_DEFAULT 5000
#define LEAVE_MS 1000
#define ANSWER_MS 1000 /* what a cluster may take to give what nobody else wants, however short the wait for others is */

enum { SIGNAL_INT, SIGNAL_TERM, SIGNAL_HUP, SIGNAL_CHILD, SIGNAL_COUNT };

struct holder {
	struct context *context;
	struct clusterd_contender *contender;
	bool settled; /* it holds, or has lost */
	bool lost;
	bool yields;    /* It was asked to step down, which also sets `lost` */
	bool signalled; /* its command was told to stop from outside */
	uint64_t token;
	struct clusterd_error error; /* why it is lost */
	struct loop_signal *signals[SIGNAL_COUNT];
	const char *kind; /* "lock", "election" */
	const char *name;
	msec grace;
	int stopped_by; /* the signal that told it to stop, before there was a command; 0: none */
	const char *const *command;
	pid_t child;    /* the command's guard; 0: none, or it has been collected */
	int child_status;
	bool has_terminal;
};

/* --- signals ------------------------------------------------------------------------------------------------------- */

/* While a command runs, a signal is the command's, which takes the time that it needs. */
static void stop(struct holder *holder, int number)
{
	if (holder->child != 0) {
		holder->signalled = true;
		guard_signal(holder->child, number);
		return;
	}
	if (holder->stopped_by == 0)
		holder->stopped_by = number;
	client_interrupt(holder->context->client);
}

static void stop_int(void *context)
{
	stop(context, SIGINT);
}

static void stop_term(void *context)
{
	stop(context, SIGTERM);
}

static void stop_hup(void *context)
{
	stop(context, SIGHUP);
}

/* The signal of a command that has been collected must not end the wait for the next term. */
static void child_changed(void *context)
{
	struct holder *holder = context;
	if (holder->child != 0)
		client_interrupt(holder->context->client);
}

static void listen_to_signals(struct holder *holder)
{
	struct loop *loop = client_loop(holder->context->client);
	holder->signals[SIGNAL_INT] = loop_signal_create(loop, SIGINT, stop_int, holder);
	holder->signals[SIGNAL_TERM] = loop_signal_create(loop, SIGTERM, stop_term, holder);
	holder->signals[SIGNAL_HUP] = loop_signal_create(loop, SIGHUP, stop_hup, holder);
	holder->signals[SIGNAL_CHILD] = loop_signal_create(loop, SIGCHLD, child_changed, holder);
}

/* --- the command --------------------------------------------------------------------------------------------------- */

static void become(const void *context)
{
	const struct holder *holder = context;
	char token[24];
	snprintf(token, sizeof token, "%" PRIu64, holder->token);
	setenv(strcmp(holder->kind, "lock") == 0 ? "CLUSTERD_LOCK" : "CLUSTERD_ELECTION", holder->name, 1);
	setenv("CLUSTERD_FENCING_TOKEN", token, 1);
	guard_exec(holder->command, GUARD_NOT_EXECUTABLE);
}

static bool is_pipe(int descriptor)
{
	struct stat status;
	return fstat(descriptor, &status) == 0 && S_ISFIFO(status.st_mode);
}

static int start(struct holder *holder)
{
	holder->has_terminal = isatty(STDIN_FILENO) && tcgetpgrp(STDIN_FILENO) == getpgrp();
	bool is_read = is_pipe(STDOUT_FILENO); /* by a `less`, maybe, which is in this process's group and needs the terminal */
	fflush(stdout);
	fflush(stderr);
	const struct guard_options options = {.in_front = holder->has_terminal && !is_read, .grace = holder->grace,
	                                      .names_rest = true};
	holder->child = guard_start(become, holder, options);
	if (holder->child > 0)
		return 0;
	holder->child = 0;
	error_set(&holder->context->error, ERR_IO, "cannot start a process: %s", strerror(errno));
	return report(holder->context);
}

static bool collect(struct holder *holder)
{
	if (holder->child != 0 && waitpid(holder->child, &holder->child_status, WNOHANG) == holder->child)
		holder->child = 0;
	return holder->child == 0;
}

static void give_terminal_back(const struct holder *holder)
{
	if (holder->has_terminal)
		tcsetpgrp(STDIN_FILENO, getpgrp());
}

/* What it had is lost: it is told, and killed when it takes too long, or longer than the lease lasts. */
static void end_command(struct holder *holder)
{
	struct client *client = holder->context->client;
	msec left = msec_earlier(holder->grace, (msec)clusterd_contender_left_ms(holder->contender));
	msec kill_at = client_clock(client) + left;
	guard_signal(holder->child, SIGTERM);
	while (!collect(holder) && client_clock(client) < kill_at) {
		client_go_on(client);
		client_idle(client, kill_at);
	}
	if (holder->child != 0) {
		guard_kill(holder->child);
		waitpid(holder->child, &holder->child_status, 0);
		holder->child = 0;
	}
}

static int run_command(struct holder *holder)
{
	struct context *context = holder->context;
	int code = start(holder);
	if (code != 0)
		return code;
	while (!collect(holder)) {
		client_go_on(context->client);
		if (client_await(context->client, &holder->lost, MSEC_NEVER)) {
			if (!holder->yields)
				report_failure(context, &holder->error);
			end_command(holder);
			give_terminal_back(holder);
			return EXIT_FAILED;
		}
	}
	give_terminal_back(holder);
	return guard_exit_code(holder->child_status);
}

/* --- contending ---------------------------------------------------------------------------------------------------- */

static void standing_changed(void *context, enum clusterd_standing standing, uint64_t token,
                             const struct clusterd_error *error)
{
	struct holder *holder = context;
	holder->settled = true;
	holder->lost = standing == CLUSTERD_LOST;
	holder->yields = clusterd_contender_yields(holder->contender);
	if (holder->lost)
		holder->error = *error;
	else
		holder->token = token;
}

static bool leads(const struct holder *holder)
{
	return strcmp(holder->kind, "election") == 0;
}

static void say_held(const struct holder *holder)
{
	struct buffer key = BUFFER_EMPTY;
	json_quote(&key, slice_of(clusterd_contender_key(holder->contender)));
	if (holder->context->form == OUTPUT_TABLE)
		printf("%s %" PRIu64 "\n", leads(holder) ? "leader" : holder->name, holder->token);
	else
		printf("{\"key\":%s,\"token\":%" PRIu64 "}\n", buffer_string(&key), holder->token);
	fflush(stdout);
	buffer_finish(&key);
}

static int keep(struct holder *holder, const struct arguments *arguments)
{
	/* Who is stopped does not keep its lease alive: the lock is lost, and what it was held for would go on. */
	signal(SIGTSTP, SIG_IGN);
	signal(SIGTTIN, SIG_IGN);
	signal(SIGTTOU, SIG_IGN);
	if (arguments->rest_count > 0) {
		if (leads(holder))
			say_held(holder);
		holder->command = arguments->rest;
		return run_command(holder);
	}
	say_held(holder);
	if (isatty(STDERR_FILENO))
		print_error("now %s \"%s\" until you press Ctrl-C; \"clusterctl coordination\" lists all %ss",
		            leads(holder) ? "leading the election" : "holding the lock", holder->name, holder->kind);
	while (holder->stopped_by == 0) {
		client_go_on(holder->context->client);
		if (client_await(holder->context->client, &holder->lost, MSEC_NEVER))
			return holder->yields ? EXIT_FAILED : report_failure(holder->context, &holder->error);
	}
	return EXIT_DONE;
}

/* That there is a leader, without which nobody gets anything, is to be known in time; the wait for the lock itself has no limit, unless
 * one is given. `ret_wanted`: somebody has it, or waits for it. */
static int look_for_leader(struct holder *holder, bool *ret_wanted)
{
	struct clusterd_reply *reply;
	char *directory = mem_format("%s/%s/", holder->kind, holder->name);
	int code = clusterd_key_list(client_library(holder->context->client), directory, NULL, 1, true, &reply,
	                             timeout_of(holder->context), &holder->error);
	mem_free(directory);
	*ret_wanted = code == 0 && clusterd_reply_key_count(reply) > 0;
	if (code == 0)
		clusterd_reply_destroy(reply);
	else if (code == CLUSTERD_ERR_NOT_LEADER)
		snprintf(holder->error.text, sizeof holder->error.text, "the cluster has no leader, so the %s is unavailable",
		         holder->kind);
	return code;
}

static int contend(struct holder *holder, struct slice value, msec ttl, msec patience, const struct arguments *arguments)
{
	struct context *context = holder->context;
	struct client *client = context->client;
	struct clusterd_contender_options options = CLUSTERD_CONTENDER_OPTIONS;
	msec enough = patience < ANSWER_MS ? ANSWER_MS : patience; /* to get what is free */
	bool wanted;
	int code;
	context->timeout = msec_earlier(context->timeout, enough);
	msec begun = client_clock(client);
	if (look_for_leader(holder, &wanted) != 0)
		return report_failure(context, &holder->error);
	msec deadline = patience == MSEC_NEVER ? MSEC_NEVER : begun + (wanted ? patience : enough);
	options.name = holder->name;
	options.value = value.data;
	options.value_size = value.size;
	options.ttl_ms = (uint64_t)ttl;
	options.changed = standing_changed;
	options.context = holder;
	holder->contender = leads(holder) ? clusterd_campaign_create(client_library(client), &options)
	                                  : clusterd_lock_create(client_library(client), &options);
	client_await(client, &holder->settled, deadline);
	if (holder->stopped_by != 0) {
		code = EXIT_SIGNAL + holder->stopped_by;
	} else if (!holder->settled) {
		struct clusterd_error why; /* only the library knows whether another client holds it */
		code = clusterd_contender_wait(holder->contender, NULL, 0, &why) != 0 ? report_failure(context, &why)
		                                                                      : keep(holder, arguments);
	} else {
		code = holder->yields ? EXIT_FAILED
		       : holder->lost ? report_failure(context, &holder->error)
		                      : keep(holder, arguments);
	}
	clusterd_contender_leave(holder->contender, LEAVE_MS, NULL);
	clusterd_contender_destroy(holder->contender);
	return code;
}

static bool read_duration(const char *word, const char *flag, msec *duration)
{
	if (word == NULL || parser_duration(slice_of(word), duration) == 0)
		return true;
	fprintf(stderr, "clusterctl: %s must be a duration such as 500ms or 30s, not \"%s\"\n", flag, word);
	return false;
}

static int run_holder(struct context *context, const struct arguments *arguments, const char *kind, struct slice value)
{
	struct holder holder = {.context = context, .kind = kind, .name = arguments->values[0], .grace = GRACE_DEFAULT};
	msec ttl = TTL_DEFAULT;
	msec patience = MSEC_NEVER;
	if (!read_duration(flag_value(arguments, "--ttl"), "--ttl", &ttl) ||
	    !read_duration(flag_value(arguments, "--wait"), "--wait", &patience) ||
	    !read_duration(flag_value(arguments, "--grace"), "--grace", &holder.grace))
		return EXIT_USAGE;
	if (arguments->rest != NULL && arguments->rest_count == 0) {
		fprintf(stderr, "clusterctl: expected a command after \"--\"\n");
		return EXIT_USAGE;
	}
	if (!check_text(holder.name, "the name"))
		return EXIT_USAGE;
	context->consistency = CLUSTERD_LINEARIZABLE; /* a node alone does not know who holds it */
	int code = need_client(context);
	if (code != 0)
		return code;
	listen_to_signals(&holder);
	code = contend(&holder, value, ttl, patience, arguments);
	while (holder.yields && code == EXIT_FAILED && !holder.signalled && holder.stopped_by == 0) {
		holder.yields = holder.lost = holder.settled = false;
		client_go_on(context->client);
		code = contend(&holder, value, ttl, MSEC_NEVER, arguments);
	}
	for (size_t i = 0; i < SIGNAL_COUNT; i++)
		loop_signal_destroy(holder.signals[i]);
	return code;
}

int run_lock(struct context *context, const struct arguments *arguments)
{
	return run_holder(context, arguments, "lock", SLICE(""));
}

int run_campaign(struct context *context, const struct arguments *arguments)
{
	char host[256] = "";
	if (arguments->value_count > 1)
		return run_holder(context, arguments, "election", slice_of(arguments->values[1]));
	gethostname(host, sizeof host - 1);
	return run_holder(context, arguments, "election", slice_of(host));
}
