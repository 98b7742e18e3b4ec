#include "daemon/services/guests.h"

#include "base/arena.h"
#include "base/memory.h"
#include "executor/calls/variables.h"
#include "executor/tasks/task_personal.h"
#include "os/file.h"
#include "process/child.h"
#include "process/supervisor.h"
#include "process/terminal.h"
#include "net/stream.h"
#include "records/namespace.h"
#include "records/personal_job.h"
#include "sandbox/process_table.h"
#include "wire/pool_users.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <uthash.h>

#define SWEEP_MS 1000
#define ENVIRONMENT_MAX (1u << 20) /* bytes */
#define WORDS_MAX 4096u
#define VARIABLES_MAX 256u
#define END_OF_INPUT "\4" /* the key Ctrl-D */

/* stdout or stderr. */
struct flow {
	struct guest *guest;
	struct stream *stream; /* NULL: it has ended */
	struct buffer bytes;   /* that were not taken so far */
	uint64_t first;        /* bytes before them */
};

struct guest {
	uint64_t id; /* drawn by the client */
	struct guests *guests;
	uint64_t connection;
	char person[PERSONAL_OWNER_MAX + 1]; /* A personal token of this user has begun it. It is empty for other callers. */
	char namespace[NAMESPACE_MAX + 1];   /* The caller that has begun it had chosen this, or none. */
	struct child *child;
	struct pool_claim claim; /* An attached task has none, and neither has a step within its task's allowance. */
	uint64_t allocation; /* not 0: the command is this task itself, and there is no child */
	uint64_t beside;     /* Otherwise the command runs beside this task, and ends with it. */
	bool is_step;        /* The command is a step of that personal task. */
	struct stream *input; /* NULL: it is closed */
	uint64_t input_taken;
	bool input_ended;
	struct flow out;
	struct flow err;
	bool has_terminal;
	struct loop_watch *opening; /* for the terminal to come; NULL: it has, or never will */
	int terminal;               /* the socket while it is opening, and then the descriptor of `out.stream` */
	bool in_image;
	bool exited;
	struct runner_exit how;
	msec heard;
	UT_hash_handle hh;
};

struct guests {
	struct loop *loop;
	struct allocations *allocations;
	struct shared_pool pool;
	guests_answer *answer;
	void *context;
	struct runners *runners;
	struct loop_timer *sweep;
	struct guest *all;
};

/* --- one ----------------------------------------------------------------------------------------------------------- */

static void stop_opening(struct guest *guest)
{
	if (guest->opening == NULL)
		return;
	loop_watch_destroy(guest->opening);
	guest->opening = NULL;
	close(guest->terminal);
}

static void guest_destroy(struct guest *guest)
{
	HASH_DELETE(hh, guest->guests->all, guest);
	pool_claim_release(&guest->claim);
	stop_opening(guest);
	stream_destroy(guest->input);
	stream_destroy(guest->out.stream);
	stream_destroy(guest->err.stream);
	child_destroy(guest->child);
	buffer_finish(&guest->out.bytes);
	buffer_finish(&guest->err.bytes);
	mem_free(guest);
}

static void flow_readable(void *context, struct stream *stream, struct buffer *input)
{
	struct flow *flow = context;
	size_t room = flow->bytes.size < GUEST_PIECE_MAX ? GUEST_PIECE_MAX - flow->bytes.size : 0;
	size_t size = input->size < room ? input->size : room;
	buffer_append_slice(&flow->bytes, (struct slice){input->data, size});
	buffer_consume(input, size);
	if (flow->bytes.size >= GUEST_PIECE_MAX)
		stream_set_reading(stream, false);
}

static void flow_closed(void *context, struct stream *stream, const char *reason)
{
	struct flow *flow = context;
	(void)reason;
	flow->stream = NULL;
	stream_destroy(stream);
}

static const struct stream_handler flow_handler = {flow_readable, flow_closed, NULL};

static void input_readable(void *context, struct stream *stream, struct buffer *input)
{
	(void)context, (void)stream;
	buffer_consume(input, input->size);
}

static void input_closed(void *context, struct stream *stream, const char *reason)
{
	struct guest *guest = context;
	(void)reason;
	guest->input = NULL;
	stream_destroy(stream);
}

static const struct stream_handler input_handler = {input_readable, input_closed, NULL};

static void terminal_opened(void *context, bool readable, bool writable)
{
	struct guest *guest = context;
	(void)readable, (void)writable;
	int master = terminal_receive(guest->terminal);
	stop_opening(guest);
	guest->terminal = master;
	if (master >= 0)
		guest->out.stream = stream_create(guest->guests->loop, master, &flow_handler, &guest->out);
}

static void resize(const struct guest *guest, const Clusterd__Wire__ExecTerminal *terminal)
{
	terminal_resize(guest->terminal, (uint16_t)terminal->rows, (uint16_t)terminal->columns);
}

static void child_has_exited(void *context, const struct runner_exit *how)
{
	struct guest *guest = context;
	guest->exited = true;
	guest->how = *how;
	if (guest->in_image && how->not_started && !how->refused) { /* as a shell would report it */
		buffer_format(&guest->err.bytes, "%s\n", how->text);
		guest->how.code = 127;
	}
}

/* Up to `taken` it is with the client. */
static void flow_take(struct flow *flow, uint64_t taken)
{
	if (taken <= flow->first || taken - flow->first > flow->bytes.size)
		return;
	buffer_consume(&flow->bytes, (size_t)(taken - flow->first));
	flow->first = taken;
	if (flow->stream != NULL && flow->bytes.size < GUEST_PIECE_MAX)
		stream_set_reading(flow->stream, true);
}

/* --- answers ------------------------------------------------------------------------------------------------------- */

static void refuse(struct guests *guests, uint64_t connection, uint32_t stream, const struct error *cause)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	error.code = cause->code;
	error.text = (char *)(uintptr_t)cause->text;
	response.error = &error;
	guests->answer(guests->context, connection, stream, &response, SLICE(""));
}

static void answer(const struct guest *guest, uint64_t connection, uint32_t stream)
{
	struct guests *guests = guest->guests;
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Exec body = CLUSTERD__WIRE__EXEC__INIT;
	struct buffer bytes = BUFFER_EMPTY;
	body.input_taken = guest->input_taken;
	body.out_offset = guest->out.first;
	body.err_offset = guest->err.first;
	body.out_size = (uint32_t)guest->out.bytes.size;
	body.ended = guest->exited && guest->opening == NULL && guest->out.stream == NULL && guest->err.stream == NULL;
	body.terminal = guest->has_terminal;
	body.exit_code = guest->how.code;
	body.exit_signal = (uint32_t)guest->how.signal;
	body.text = (char *)(uintptr_t)guest->how.text;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_EXEC;
	response.exec = &body;
	buffer_append_slice(&bytes, buffer_slice(&guest->out.bytes));
	buffer_append_slice(&bytes, buffer_slice(&guest->err.bytes));
	guests->answer(guests->context, connection, stream, &response, buffer_slice(&bytes));
	buffer_finish(&bytes);
}

/* --- beginning ----------------------------------------------------------------------------------------------------- */

/* If the node has not kept the environment of a task, this takes what the task's process has left of it. */
static int read_environment(int pid, struct arena *arena, const char *const **ret_env, struct error *error)
{
	char path[64];
	struct buffer text = BUFFER_EMPTY;
	size_t count = 0;
	snprintf(path, sizeof path, "/proc/%d/environ", pid);
	int code = file_read(path, ENVIRONMENT_MAX, &text) == 0
	                   ? 0
	                   : error_set(error, ERR_CONFLICT, "the task has just exited");
	const char *copy = arena_string(arena, buffer_slice(&text));
	for (size_t i = 0; i < text.size; i++)
		count += copy[i] == '\0';
	/* It is the task's own memory: the last one may have lost its NUL. */
	const char **env = arena_alloc(arena, (count + 2) * sizeof *env);
	count = 0;
	for (size_t at = 0; code == 0 && at < text.size; at += strlen(copy + at) + 1) {
		if (strchr(copy + at, '=') != NULL) /* or the task has written its title there */
			env[count++] = copy + at;
	}
	env[count] = NULL;
	*ret_env = env;
	buffer_finish(&text);
	return code;
}

/* The file by which one joins the control group of a process; false: it is in none of its own. */
static bool find_group(int pid, char *ret_path, size_t size)
{
	char path[64];
	char line[PATH_MAX] = "";
	char own[PATH_MAX] = "";
	for (int i = 0; i < 2; i++) {
		snprintf(path, sizeof path, i == 0 ? "/proc/%d/cgroup" : "/proc/self/cgroup", pid);
		FILE *file = fopen(path, "re");
		char *into = i == 0 ? line : own;
		while (file != NULL && fgets(into, PATH_MAX, file) != NULL && strncmp(into, "0::", 3) != 0)
			into[0] = '\0';
		if (file != NULL)
			fclose(file);
		into[strcspn(into, "\n")] = '\0';
	}
	if (strncmp(line, "0::/", 4) != 0 || strcmp(line, own) == 0)
		return false;
	snprintf(ret_path, size, "/sys/fs/cgroup%.3000s/cgroup.procs", line + 3);
	return access(ret_path, W_OK) == 0;
}

/* A shell joins the group and becomes the command; so what cannot be run ends with 127 or 126. An image may have no shell. */
static const char *const *words_of(const Clusterd__Wire__ExecOptions *body, const char *group, bool image, struct arena *arena)
{
	const char **words = arena_alloc(arena, (body->n_argv + 5) * sizeof *words);
	size_t count = 0;
	words[count++] = "/bin/sh";
	words[count++] = "-c";
	words[count++] = group != NULL ? "echo 0 2>/dev/null >\"$0\"; exec \"$@\"" : "exec \"$@\"";
	words[count++] = group != NULL ? group : "sh";
	if (image)
		count = 0;
	for (size_t i = 0; i < body->n_argv; i++)
		words[count++] = body->argv[i];
	words[count] = NULL;
	return words;
}

/* Without HOME, the command gets that of its own user. */
static const char *const *environment_of(const char *const *env, const Clusterd__Wire__ExecOptions *command,
                                         const Clusterd__Wire__ExecTerminal *terminal, struct arena *arena)
{
	if (terminal != NULL) {
		char *variable = arena_alloc(arena, sizeof "TERM=" + strlen(terminal->name));
		sprintf(variable, "TERM=%s", terminal->name);
		env = variables_with(env, variable, arena);
	}
	if (command->user[0] != '\0')
		env = variables_with(env, "HOME", arena);
	for (size_t i = 0; i < command->n_env; i++)
		env = variables_with(env, command->env[i], arena);
	return env;
}

static void connect_command(struct guest *guest, const Clusterd__Wire__ExecTerminal *terminal, const int descriptors[3])
{
	struct loop *loop = guest->guests->loop;
	guest->err.stream = stream_create(loop, descriptors[2], &flow_handler, &guest->err);
	if (terminal == NULL) {
		guest->input = stream_create(loop, descriptors[0], &input_handler, guest);
		guest->out.stream = stream_create(loop, descriptors[1], &flow_handler, &guest->out);
		return;
	}
	close(descriptors[1]);
	guest->has_terminal = true;
	guest->terminal = descriptors[0];
	resize(guest, terminal);
	guest->opening = loop_watch_create(loop, guest->terminal, terminal_opened, guest);
	loop_watch_set(guest->opening, true, false);
}

static int start(struct guest *guest, const Clusterd__Wire__BeginExec *body, const Clusterd__Wire__ExecOptions *command,
                 struct error *error)
{
	struct guests *guests = guest->guests;
	struct arena arena = {0};
	char directory[PATH_MAX];
	char work[PATH_MAX + 8];
	char group[PATH_MAX];
	const char *const *env = NULL;
	int descriptors[3];
	struct isolation_request isolation;
	int pid;
	int code = allocations_find_process(guests->allocations, body->allocation, directory, sizeof directory, &pid, error);
	if (code == 0)
		code = allocations_find_isolation(guests->allocations, body->allocation, &arena, &isolation, error);
	if (code == 0)
		code = allocations_adjust_isolation(guests->allocations, slice_of(command->user),
		                                    slice_of(command->directory), &isolation, error);
	if (code == 0 && (env = allocations_environment(guests->allocations, body->allocation, &arena)) == NULL)
		code = read_environment(isolation_has_init(&isolation) ? isolation_sandbox_command(pid) : pid, &arena, &env, error);
	if (code == 0) {
		snprintf(work, sizeof work, "%s/work", directory);
		guest->in_image = isolation.image.size != 0;
		bool grouped = find_group(pid, group, sizeof group);
		struct child_options options = {
			.argv = words_of(command, grouped && isolation.beside == 0 ? group : NULL, guest->in_image, &arena),
			.env = environment_of(env, command, body->terminal, &arena),
			.terminal = body->terminal != NULL,
			.directory = work,
			.without_group = true,
			.no_core_dumps = true,
		};
		isolation.attended = true;
		isolation.cgroup = slice_of(grouped ? group : "");
		if (isolation.beside != 0)
			options.isolation = &isolation;
		code = child_start(guests->runners, &options, child_has_exited, guest, descriptors, &guest->child, error);
	}
	if (code == 0)
		connect_command(guest, body->terminal, descriptors);
	arena_finish(&arena);
	return code;
}

static struct guest *find(const struct guests *guests, uint64_t id)
{
	struct guest *guest;
	HASH_FIND(hh, guests->all, &id, sizeof id, guest);
	return guest;
}

static const char *person_of(const Clusterd__Wire__Request *request)
{
	return request->caller != NULL ? request->caller->user : "";
}

/* All clients of another node share one connection, so the connection alone does not tell people or namespaces
 * apart. Personal tasks are in no namespace. */
static bool is_own_session(const struct guest *guest, uint64_t connection, const Clusterd__Wire__Request *request)
{
	return (guest->connection == connection || guest->is_step) &&
	       strcmp(guest->person, person_of(request)) == 0 &&
	       (guest->person[0] != '\0' || strcmp(guest->namespace, request->namespace_name) == 0);
}

/* The scheduler limits the CPUs of a node's tasks, and thus also these sessions. */
static bool allows_step(const struct guests *guests, uint64_t allocation)
{
	uint32_t count = 0;
	for (const struct guest *guest = guests->all; guest != NULL; guest = guest->hh.next)
		count += guest->is_step && guest->beside == allocation && guest->claim.account == NULL;
	return count < GUEST_STEPS_PER_CPU * allocations_personal_cpus(guests->allocations, allocation);
}

static struct guest *guest_create(struct guests *guests, uint64_t id, uint64_t connection, uint64_t allocation,
                                  const Clusterd__Wire__Request *request)
{
	struct guest *guest = mem_zero(sizeof *guest);
	guest->id = id;
	guest->guests = guests;
	guest->connection = connection;
	guest->allocation = allocation;
	snprintf(guest->person, sizeof guest->person, "%s", person_of(request));
	snprintf(guest->namespace, sizeof guest->namespace, "%s", request->namespace_name);
	guest->heard = loop_now(guests->loop);
	guest->out.guest = guest->err.guest = guest;
	if (guests->all == NULL)
		loop_timer_set(guests->sweep, guest->heard + SWEEP_MS);
	HASH_ADD(hh, guests->all, id, sizeof guest->id, guest);
	return guest;
}

static int attach(struct guests *guests, const Clusterd__Wire__Request *request, struct guest **ret_guest,
                  struct error *error)
{
	const Clusterd__Wire__ContinueExec *body = request->attach_task;
	const char *person = person_of(request);
	/* The node may not know the task yet. The client then gets ERR_NOT_FOUND below, and asks again. */
	if (person[0] != '\0' && !allocations_has_ended(guests->allocations, body->allocation) &&
	    allocations_check_person(guests->allocations, body->allocation, slice_of(person), error) != 0)
		return error->code;
	struct supervised_streams streams = {{-1, -1, -1}, body->terminal != NULL};
	int ours[3] = {-1, -1, -1};
	int code = child_open_streams(streams.terminal, ours, streams.descriptors)
	                   ? allocations_attach(guests->allocations, body->allocation, &streams, error)
	                   : error_set(error, ERR_BUSY, "cannot create a pipe: %s", strerror(errno));
	for (int i = 0; i <= STDERR_FILENO && code != 0 && ours[i] >= 0; i++) {
		close(ours[i]);
		close(streams.descriptors[i]);
	}
	if (code == 0) {
		*ret_guest = guest_create(guests, body->exec, 0, body->allocation, request);
		connect_command(*ret_guest, body->terminal, ours);
	}
	return code;
}

static void begin(struct guests *guests, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request)
{
	const Clusterd__Wire__BeginExec *body = request->begin_exec;
	struct pool_claim claim = {0};
	struct error error = {0};
	struct guest *guest = find(guests, body->exec);
	Clusterd__Wire__ExecOptions plain = CLUSTERD__WIRE__EXEC_OPTIONS__INIT;
	const Clusterd__Wire__ExecOptions *command = body->options != NULL ? body->options : &plain;
	plain.argv = body->argv;
	plain.n_argv = body->n_argv;
	bool is_step = command->is_step && allocations_personal_cpus(guests->allocations, body->allocation) != 0;
	if (guest != NULL && is_own_session(guest, connection, request)) {
		answer(guest, connection, stream); /* asked again, since the answer was lost */
		return;
	}
	if (guest != NULL || body->exec == 0)
		error_set(&error, ERR_INVALID, "the exec session id is invalid or already in use");
	else if (command->n_argv == 0 || command->n_argv > WORDS_MAX)
		error_set(&error, ERR_LIMIT, "a command must have 1 to %u arguments, not %zu", WORDS_MAX, command->n_argv);
	else if (command->n_env > VARIABLES_MAX)
		error_set(&error, ERR_LIMIT, "a command can get at most %u variables", VARIABLES_MAX);
	else if (!(is_step && allows_step(guests, body->allocation)) &&
	         pool_claim_take(&claim, &guests->pool, pool_user_of(request->caller), &error) != 0)
		error.code = ERR_LIMIT; /* A session can last for hours, so the client does not wait. */
	if (error.code != 0) {
		refuse(guests, connection, stream, &error);
		return;
	}
	guest = guest_create(guests, body->exec, connection, 0, request);
	guest->claim = claim;
	guest->beside = body->allocation;
	guest->is_step = is_step;
	if (start(guest, body, command, &error) == 0) {
		answer(guest, connection, stream);
		return;
	}
	guest_destroy(guest);
	refuse(guests, connection, stream, &error);
}

/* --- going on ------------------------------------------------------------------------------------------------------ */

static void take_input(struct guest *guest, const Clusterd__Wire__ContinueExec *body, struct slice payload)
{
	struct stream *input = guest->has_terminal ? guest->out.stream : guest->input;
	if (body->input_offset != guest->input_taken || guest->input_ended)
		return; /* it was taken already */
	if (guest->opening != NULL || (input != NULL && stream_queued(input) + payload.size > GUEST_PIECE_MAX))
		return; /* the command does not read it: later */
	if (input != NULL && payload.size > 0)
		stream_write(input, payload.data, payload.size);
	guest->input_taken += payload.size;
	guest->input_ended = body->input_ended != 0;
	if (guest->input_ended && input != NULL && guest->has_terminal)
		stream_write(input, END_OF_INPUT END_OF_INPUT, 2); /* the first may only end a line */
	else if (guest->input_ended && input != NULL)
		stream_finish(input);
}

static void go_on(struct guests *guests, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                  struct slice payload)
{
	bool attaches = request->body_case == CLUSTERD__WIRE__REQUEST__BODY_ATTACH_TASK;
	const Clusterd__Wire__ContinueExec *body = attaches ? request->attach_task : request->continue_exec;
	struct error error = {0};
	struct guest *guest = find(guests, body->exec);
	if (attaches && guest == NULL && attach(guests, request, &guest, &error) != 0) {
		refuse(guests, connection, stream, &error);
		return;
	}
	if (guest == NULL || (guest->allocation != 0) != attaches ||
	    !is_own_session(guest, attaches ? guest->connection : connection, request)) {
		error_set(&error, ERR_NOT_FOUND,
		          "the exec session no longer exists: its node has restarted, the connection was lost, "
		          "or the client did not poll it in time");
		refuse(guests, connection, stream, &error);
		return;
	}
	guest->heard = loop_now(guests->loop);
	if (attaches) {
		allocations_hear_client(guests->allocations, guest->allocation);
		guest->exited = allocations_has_ended(guests->allocations, guest->allocation);
	}
	if (body->terminal != NULL && guest->has_terminal && guest->out.stream != NULL)
		resize(guest, body->terminal);
	take_input(guest, body, payload);
	flow_take(&guest->out, body->out_taken);
	flow_take(&guest->err, body->err_taken);
	answer(guest, connection, stream);
	if (body->over)
		guest_destroy(guest);
}

void guests_request(struct guests *guests, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                    struct slice payload)
{
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_BEGIN_EXEC)
		begin(guests, connection, stream, request);
	else
		go_on(guests, connection, stream, request, payload);
}

/* --- ends ---------------------------------------------------------------------------------------------------------- */

/* Another node that was not reached for a moment begins anew, and goes on: who it asks for is seen by its asking only. */
static bool is_node(uint64_t connection)
{
	return connection >> 63 != 0;
}

void guests_closed(struct guests *guests, uint64_t connection)
{
	struct guest *guest;
	struct guest *next;
	if (is_node(connection))
		return;
	HASH_ITER (hh, guests->all, guest, next) {
		if (guest->connection == connection && guest->allocation == 0 && !guest->is_step)
			guest_destroy(guest);
	}
}

static void on_sweep(void *context)
{
	struct guests *guests = context;
	struct guest *guest;
	struct guest *next;
	msec now = loop_now(guests->loop);
	HASH_ITER (hh, guests->all, guest, next) {
		bool abandoned = guest->allocation != 0 && now - guest->heard >= GUEST_KEPT_MS &&
		                 allocations_has_ended(guests->allocations, guest->allocation);
		bool is_idle = guest->is_step ? now - guest->heard >= GUEST_STEP_IDLE_MS
		                              : is_node(guest->connection) && now - guest->heard >= GUEST_IDLE_MS;
		if (abandoned || is_idle)
			guest_destroy(guest);
		else if (guest->child != NULL && !guest->exited && allocations_has_ended(guests->allocations, guest->beside))
			child_kill(guest->child);
	}
	if (guests->all != NULL)
		loop_timer_set(guests->sweep, now + SWEEP_MS);
}

int guests_create(struct loop *loop, struct allocations *allocations, guests_answer *answer_call, void *context,
                  struct guests **ret_guests, struct error *error)
{
	struct guests *guests = mem_zero(sizeof *guests);
	guests->pool.limits = (struct pool_limits){"exec sessions", .common = GUESTS_MAX, .spare = 4, .own = 4};
	guests->loop = loop;
	guests->allocations = allocations;
	guests->answer = answer_call;
	guests->context = context;
	guests->sweep = loop_timer_create(loop, on_sweep, guests);
	int code = runners_open(loop, &guests->runners, error);
	if (code != 0) {
		guests_destroy(guests);
		return code;
	}
	*ret_guests = guests;
	return 0;
}

void guests_destroy(struct guests *guests)
{
	if (guests == NULL)
		return;
	while (guests->all != NULL)
		guest_destroy(guests->all);
	runners_close(guests->runners);
	loop_timer_destroy(guests->sweep);
	mem_free(guests);
}

void guests_report_pool(struct guests *guests, struct pool_report *report)
{
	shared_pool_report(&guests->pool, report);
}
