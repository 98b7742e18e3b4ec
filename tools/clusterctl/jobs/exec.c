#include "exec.h"
#include "help.h"
#include "job_query.h"

#include "ask.h"
#include "exec_terminal.h"
#include "interrupt.h"

#include "base/json.h"
#include "queries/jobs.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A command beside a task, on whichever node that runs: it is asked again and again what it has written, and given what stdin has. */

#define PIECE_SIZE (64u << 10)
#define LOOK_MS 2 /* between two times when nothing has come; longer and longer, up to */
#define LOOK_MAX_MS 200
#define SIGN_MS 2000 /* between two signs of life while cannot write to the output */
#define STEP_PATIENCE_MS 30000
#define STEP_TIMEOUT_MS 5000 /* A request of a step is sent again after this long. */
#define EXIT_BY_SIGNAL 128

struct session {
	struct context *context;
	const struct exec_call *call;
	uint64_t exec;
	char input[PIECE_SIZE];
	size_t input_size;      /* read, and not taken so far */
	uint64_t input_offset;
	bool input_over;
	uint64_t out_taken;
	uint64_t err_taken;
	Clusterd__Wire__ExecTerminal *terminal; /* NULL: the command gets pipes */
	msec asked; /* when anything was, last */
};

static volatile sig_atomic_t caught_signal;

static void note_signal(int number)
{
	caught_signal = number;
}

/* A caller that has something to clean up has blocked the signals. */
static bool is_interrupted(void)
{
	return caught_signal != 0 || interrupt_has_come();
}

/* What stdin has by now; never waits. */
static void look_at_input(struct session *session)
{
	struct pollfd look = {.fd = session->call->input, .events = POLLIN};
	if (session->input_size == 0 && session->input_offset < session->call->preface.size) {
		size_t left = session->call->preface.size - session->input_offset;
		session->input_size = left < PIECE_SIZE ? left : PIECE_SIZE;
		memcpy(session->input, session->call->preface.data + session->input_offset, session->input_size);
	}
	if (session->input_over || session->input_size > 0 || poll(&look, 1, 0) != 1)
		return;
	ssize_t size = read(look.fd, session->input, sizeof session->input);
	if (size < 0 && (errno == EINTR || errno == EAGAIN))
		return;
	session->input_size = size > 0 ? (size_t)size : 0;
	session->input_over = size <= 0;
}

static int exchange(struct session *session, Clusterd__Wire__Request *request, struct slice payload, struct reply *ret_reply)
{
	struct context *context = session->context;
	if (session->call->partner != NULL)
		program_wait(session->call->partner, 0);
	session->asked = client_clock(context->client);
	int code = client_ask(context->client, request, payload, ret_reply, &context->error);
	if (code == 0 && ret_reply->response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_EXEC) {
		reply_finish(ret_reply);
		code = error_set(&context->error, ERR_INVALID, "unexpected response from the node (expected command output)");
	}
	return code;
}

static int begin(struct session *session, struct reply *ret_reply)
{
	const struct exec_call *call = session->call;
	Clusterd__Wire__ExecOptions options = CLUSTERD__WIRE__EXEC_OPTIONS__INIT;
	bool plain = call->user == NULL && call->directory == NULL && call->env_count == 0 && !call->is_step;
	options.is_step = call->is_step;
	options.argv = unconst(call->argv);
	options.n_argv = call->argc;
	options.user = unconst(call->user != NULL ? call->user : "");
	options.directory = unconst(call->directory != NULL ? call->directory : "");
	options.env = unconst(call->env);
	options.n_env = call->env_count;
	return exchange(session,
	                REQUEST(begin_exec, BeginExec, .node = call->node, .allocation = call->allocation,
	                        .exec = session->exec, .argv = options.argv, .n_argv = plain ? call->argc : 0,
	                        .terminal = session->terminal, .options = plain ? NULL : &options),
	                SLICE(""), ret_reply);
}

static int go_on(struct session *session, bool over, struct reply *ret_reply)
{
	bool attaches = session->call->argc == 0;
	Clusterd__Wire__ContinueExec body = CLUSTERD__WIRE__CONTINUE_EXEC__INIT;
	body.node = session->call->node;
	body.allocation = attaches ? session->call->allocation : 0;
	body.exec = session->exec;
	body.input_offset = session->input_offset;
	body.input_ended = session->input_over;
	body.out_taken = session->out_taken;
	body.err_taken = session->err_taken;
	body.over = over;
	body.terminal = session->terminal;
	if (body.terminal != NULL)
		exec_terminal_measure(body.terminal);
	return exchange(session, attaches ? REQUEST_WITH(attach_task, &body) : REQUEST_WITH(continue_exec, &body),
	                (struct slice){session->input, session->input_size}, ret_reply);
}

static bool is_late(const struct session *session)
{
	return session->call->deadline != 0 && client_clock(session->context->client) >= session->call->deadline;
}

/* Who reads it may be slow, and the command ends when nobody asks for it: it is asked for again what is there already. */
static bool print_all(struct session *session, int descriptor, struct slice bytes)
{
	struct pollfd room = {.fd = descriptor, .events = POLLOUT};
	while (bytes.size > 0 && !is_interrupted() && !is_late(session)) {
		struct reply again;
		bool has_room = poll(&room, 1, SIGN_MS) == 1;
		if (client_clock(session->context->client) - session->asked >= SIGN_MS && go_on(session, false, &again) == 0)
			reply_finish(&again);
		if (!has_room)
			continue;
		/* PIPE_BUF bytes do not block. A piece ends with a line, because several sessions may share the descriptor. */
		const char *end = bytes.size > PIPE_BUF ? memrchr(bytes.data, '\n', PIPE_BUF)
		                                        : &bytes.data[bytes.size - 1];
		ssize_t size = write(descriptor, bytes.data, end != NULL ? (size_t)(end + 1 - bytes.data) : PIPE_BUF);
		if (size < 0 && errno != EINTR && errno != EAGAIN)
			return false;
		if (size > 0)
			bytes = (struct slice){bytes.data + size, bytes.size - (size_t)size};
	}
	return true;
}

/* What was answered is printed, and stdin moves on. */
static bool take_answer(struct session *session, const struct reply *reply)
{
	const Clusterd__Wire__Exec *exec = reply->response->exec;
	size_t out_size = exec->out_size < reply->payload.size ? exec->out_size : reply->payload.size;
	struct slice out = {reply->payload.data, out_size};
	struct slice err = {reply->payload.data + out_size, reply->payload.size - out_size};
	uint64_t taken = exec->input_taken - session->input_offset;
	session->out_taken = exec->out_offset + out.size;
	session->err_taken = exec->err_offset + err.size;
	if (exec->input_taken > session->input_offset && taken <= session->input_size) {
		memmove(session->input, session->input + taken, session->input_size - (size_t)taken);
		session->input_size -= (size_t)taken;
		session->input_offset = exec->input_taken;
	}
	return print_all(session, STDERR_FILENO, err) && print_all(session, session->call->output, out);
}

static int exit_code_of(const Clusterd__Wire__Exec *exec)
{
	if (exec->exit_signal > 0)
		return EXIT_BY_SIGNAL + (int)exec->exit_signal;
	if (exec->exit_code >= 0)
		return exec->exit_code;
	fprintf(stderr, "clusterctl: %s\n", exec->text);
	return EXIT_FAILED;
}

/* A key must not wait for the end of the pause. */
static void pause_for(struct session *session, msec wait)
{
	struct client *client = session->context->client;
	if (session->terminal != NULL && !session->input_over && session->input_size == 0)
		poll(&(struct pollfd){.fd = session->call->input, .events = POLLIN}, 1, (int)wait);
	else
		client_idle(client, client_clock(client) + wait);
}

/* An attached task outlives a connection. A node that does not answer either comes back or is declared failed, which is
 * another error. A step also waits for a node that has been declared failed, for as long as that node keeps the session. */
static int go_on_patiently(struct session *session, struct reply *ret_reply)
{
	struct context *context = session->context;
	msec since = client_clock(context->client);
	for (bool warned = false;; warned = true) {
		int code = go_on(session, false, ret_reply);
		bool may_return = session->call->is_step
		                          ? code != 0 && code != ERR_NOT_FOUND && code != ERR_DENIED &&
		                                    client_clock(context->client) - since < STEP_PATIENCE_MS
		                          : code == ERR_TIMEOUT && session->call->argc == 0;
		if (!may_return || is_interrupted() || is_late(session))
			return code;
		if (!warned && !session->call->is_step)
			fprintf(stderr, "warning: waiting for the task's output: %s\n", context->error.text);
		client_idle(context->client, client_clock(context->client) + LOOK_MAX_MS);
	}
}

/* Ends the session, which kills a command that still runs. An attached task outlives its client. Returns the exit code. */
static int conclude(struct session *session, const Clusterd__Wire__Exec *last, bool is_printed)
{
	bool attaches = session->call->argc == 0;
	bool has_ended = false;
	struct reply reply;
	int code = EXIT_FAILED;
	exec_terminal_restore();
	if (!is_printed) {
		fprintf(stderr, "clusterctl: cannot write to the output\n");
	} else if (!is_interrupted() && is_late(session)) {
		fprintf(stderr, "clusterctl: timed out; the command is stopped\n");
		code = EXIT_TIME;
	} else if (!is_interrupted()) {
		has_ended = true;
		code = attaches ? EXIT_DONE : exit_code_of(last);
	}
	if (has_ended && session->call->ret_has_ended != NULL)
		*session->call->ret_has_ended = true;
	if ((has_ended || !attaches) && go_on(session, true, &reply) == 0)
		reply_finish(&reply);
	return code;
}

static int converse(struct session *session)
{
	struct context *context = session->context;
	struct reply reply;
	msec wait = LOOK_MS;
	bool attaches = session->call->argc == 0;
	int code = attaches ? go_on_patiently(session, &reply) : begin(session, &reply);
	if (attaches && code == ERR_NOT_FOUND)
		return EXEC_NOT_WAITING;
	if (session->call->is_step)
		client_set_timeout(context->client, STEP_TIMEOUT_MS);
	if (code == 0 && session->terminal != NULL && reply.response->exec->terminal)
		exec_terminal_make_raw();
	for (;;) {
		if (code != 0) {
			exec_terminal_restore();
			struct error cause = context->error;
			if (attaches && code == ERR_NOT_FOUND)
				error_set(&context->error, code, "the connection to the task is lost: %s", cause.text);
			return report(context);
		}
		bool quiet = reply.payload.size == 0 && reply.response->exec->input_taken == session->input_offset;
		bool is_printed = take_answer(session, &reply);
		bool is_over = !is_printed || is_interrupted() || is_late(session) || reply.response->exec->ended;
		code = is_over ? conclude(session, reply.response->exec, is_printed) : 0;
		reply_finish(&reply);
		if (is_over)
			return code;
		wait = !quiet ? LOOK_MS : backoff_next(wait, 0, LOOK_MAX_MS);
		if (quiet)
			pause_for(session, wait);
		look_at_input(session);
		code = go_on_patiently(session, &reply);
	}
}

int exec_run(struct context *context, const struct exec_call *call)
{
	static struct session session;
	Clusterd__Wire__ExecTerminal terminal = CLUSTERD__WIRE__EXEC_TERMINAL__INIT;
	session = (struct session){.context = context, .call = call, .input_over = call->input < 0};
	assert(call->input >= 0 || call->preface.size == 0);
	session.exec = random_id();
	if (call->terminal) {
		session.terminal = &terminal;
		terminal.name = unconst(getenv("TERM") != NULL ? getenv("TERM") : "xterm");
		exec_terminal_measure(&terminal);
	}
	/* A signal that would end the process waits until the session has ended. A second one does not wait. */
	static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};
	const struct sigaction noting = {.sa_handler = note_signal, .sa_flags = (int)(SA_RESETHAND | SA_RESTART)};
	struct sigaction before[sizeof numbers / sizeof *numbers];
	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
		if (sigaction(numbers[i], NULL, &before[i]) == 0 && before[i].sa_handler == SIG_DFL)
			sigaction(numbers[i], &noting, NULL);
	}
	int code = converse(&session);
	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
		sigaction(numbers[i], &before[i], NULL);
	if (caught_signal != 0)
		raise(caught_signal);
	return code;
}

bool exec_describe(const struct arguments *arguments, struct arena *arena, struct exec_call *ret_call)
{
	const char **env = arena_alloc(arena, ((size_t)arguments->given_count + 1) * sizeof *env);
	*ret_call = (struct exec_call){.argv = arguments->rest,
	                               .argc = (size_t)arguments->rest_count,
	                               .user = flag_value(arguments, "--user"),
	                               .directory = flag_value(arguments, "--workdir"),
	                               .env = env,
	                               .input = STDIN_FILENO,
	                               .output = STDOUT_FILENO};
	FLAG_EACH (each, arguments, "--env") {
		if (each->value[0] == '=' || each->value[0] == '\0') {
			fprintf(stderr, "clusterctl: --env takes NAME=VALUE or NAME\n");
			return false;
		}
		const char *own = strchr(each->value, '=') == NULL ? getenv(each->value) : NULL;
		if (own != NULL) {
			char *pair = arena_alloc(arena, strlen(each->value) + strlen(own) + 2);
			sprintf(pair, "%s=%s", each->value, own);
			env[ret_call->env_count++] = pair;
		} else if (strchr(each->value, '=') != NULL) {
			env[ret_call->env_count++] = each->value;
		}
	}
	return true;
}

#define START_MS 5000 /* A job counts as running once a task is placed, so this long is allowed for its start. */

static int find_running_task(struct context *context, const char *name, const char *task, struct exec_call *call)
{
	struct slice row = {0};
	struct job_ref job;
	int code = find_job(context, name, &job);
	struct waiting waiting = {.context = context, .interval = 50, .limit = START_MS};
	while (code == 0 && (code = ask_row(context, SQL(RUNNING_TASK, job.text, task), &row)) == 0 && cell_number(row, 2) != 0 &&
	       wait_more(&waiting, NULL) == 0)
		continue;
	if (code == 0 && (row.size == 0 || cell_number(row, 2) != 0))
		code = FAIL_WITH(EXIT_FAILED, "job %s has no running task%s%s\nSee: clusterctl job status %s", name,
		                 task[0] != '\0' ? " " : "", task, name);
	call->allocation = (uint64_t)cell_number(row, 0);
	call->node = (uint64_t)cell_number(row, 1);
	return code;
}

/* With `task`, the argument is a job; else it is the id of an allocation. */
static int exec_in_task(struct context *context, const struct arguments *arguments, const char *task)
{
	struct exec_call call;
	if (arguments->rest_count == 0) {
		print_command_usage(arguments->command);
		return EXIT_USAGE;
	}
	if (!exec_describe(arguments, &context->arena, &call))
		return EXIT_USAGE;
	call.terminal = flag_given(arguments, "--tty");
	int code = task != NULL ? find_running_task(context, arguments->values[0], task, &call)
	                        : find_allocation(context, arguments->values[0], &call.allocation, &call.node);
	return code != 0 ? code : exec_run(context, &call);
}

int run_exec(struct context *context, const struct arguments *arguments)
{
	uint64_t number;
	if (!flag_number(arguments, "--task", &number))
		return EXIT_USAGE;
	return exec_in_task(context, arguments, flag_given(arguments, "--task") ? flag_value(arguments, "--task") : "");
}

int run_allocation_exec(struct context *context, const struct arguments *arguments)
{
	const char *word = arguments->values[0];
	bool is_name = word[strspn(word, "+-.0123456789")] != '\0';
	uint64_t id;
	if (!is_name && !parse_number(word, "the allocation id", &id))
		return EXIT_USAGE;
	return exec_in_task(context, arguments, is_name ? "" : NULL);
}
