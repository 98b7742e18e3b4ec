/* Runs a command line of `srun` on a node of a job, below the runner that is there.
 *
 * The sender uses `exec` to start a relay beside the job's task, and writes its directory, variables and command line to
 * the relay's input, before the input of the step. The relay hands its standard streams to the runner, through a socket
 * that only the job's owner can use. The runner starts the step as its own child, so that the limits, the accounting and the
 * signals of the task apply to it. The relay exits with the step's code, and the step is killed if the relay is. */
#include "remote.h"

#include "interrupt.h"
#include "jobs/exec.h"
#include "jobs.h"
#include "runner.h"

#include "os/file.h"
#include "process/rights.h"
#include "records/bytes.h"
#include "records/personal_task.h"
#include "wire/crypto/digest.h"
#include "wire/message.h"
#include "wire/personal_input.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define SIZE_DIGITS 10 /* The size of the request comes before it, in decimal. */
#define CONNECT_MS 20
#define CONNECT_TRIES 3000 /* The task has started, but its runner may not listen yet. */
#define CHANNEL 3
/* Besides those of personal_describes_task, these variables describe the node's part of the job. */
#define NODE_VARIABLES                                                                                   \
	VARIABLE_STEPS "," VARIABLE_KEY                                                                  \
		       ",HOSTNAME,SLURMD_NODENAME,SLURM_JOB_GPUS,SLURM_GPUS_ON_NODE,SLURM_CPUS_ON_NODE," \
		       "SLURM_JOB_USER,SLURM_JOB_UID,SLURM_JOB_GID," GPU_VARIABLES

/* --- The sender --- */

void remote_choose_token(struct context *context, uint64_t job)
{
	if (getenv(PERSONAL_GROUP_TOKEN) == NULL || strtoull(runner_variable("CLUSTERD_JOB", ""), NULL, 10) != job)
		return;
	context->token = getenv(PERSONAL_GROUP_TOKEN);
	context->address = runner_variable(PERSONAL_GROUP_ADDRESS, "");
	context->address_is_default = false;
	context->context_name = NULL;
}

static struct remote_task *tasks_of(const struct slurm_row *row)
{
	struct remote_task *tasks = arena_alloc(&slurm_arena, row->node_count * sizeof *tasks);
	for (size_t i = 0; i < row->node_count; i++) {
		const struct slurm_row *member = slurm_row_member(row, i);
		tasks[i] = (struct remote_task){row->job->id, member->allocation, member->node_id, random_id()};
	}
	return tasks;
}

/* The script can begin before the other tasks of its job have started. */
struct remote_task *remote_find_tasks(const char *job, const char *nodes)
{
	struct context context;
	struct remote_task *tasks = NULL;
	struct slurm_rows rows;
	struct waiting waiting = {.context = &context, .interval = 20, .interval_max = 500};
	uint64_t id = strtoull(job, NULL, 10);
	bool is_asking = slurm_connect(&context) == 0;
	remote_choose_token(&context, id);
	while (is_asking && slurm_rows_of_job(&context, id, &rows) == 0) {
		if (rows.count != 1 || rows.all->state != STATE_RUNNING ||
		    (nodes != NULL && strcmp(rows.all->node, nodes) != 0))
			slurm_error("Unable to create step for job %s: Job/step already completing or completed", job);
		else if (rows.all->job->has_begun)
			tasks = tasks_of(rows.all);
		else if (wait_more(&waiting, NULL) == 0)
			continue;
		break;
	}
	slurm_disconnect(&context);
	return tasks;
}

static int call_relay(const struct remote_task *task, int number, struct exec_call call)
{
	struct context context;
	const char *words[] = {slurm_program(), RUNNER_ARGUMENT, RELAY_ARGUMENT,
	                       slurm_text("%" PRIu64 " %d", task->step, number)};
	call.allocation = task->allocation;
	call.node = task->node;
	call.argv = words;
	call.argc = sizeof words / sizeof *words;
	call.is_step = true;
	call.output = STDOUT_FILENO;
	int code = slurm_connect(&context);
	remote_choose_token(&context, task->job);
	code = code != 0 ? code : need_client(&context);
	code = code != 0 ? code : exec_run(&context, &call);
	slurm_disconnect(&context);
	return code;
}

int remote_run_step(const struct remote_task *task, const struct slurm_arguments *arguments)
{
	Clusterd__Wire__PersonalInput input = CLUSTERD__WIRE__PERSONAL_INPUT__INIT;
	struct buffer request = BUFFER_EMPTY;
	char here[PATH_MAX];
	bool has_ended = false;
	if (getcwd(here, sizeof here) == NULL)
		return slurm_error("cannot find the current directory");
	input.directory = bytes_of(here);
	input.words = to_bytes(slurm_pack_list(arguments->argv));
	input.variables = to_bytes(slurm_pack_list(environ));
	umask(input.umask = umask(0));
	buffer_format(&request, "%0*zu", SIZE_DIGITS, clusterd__wire__personal_input__get_packed_size(&input));
	message_append(&request, &input.base);
	int code = call_relay(task, 0,
	                      (struct exec_call){.input = STDIN_FILENO,
	                                         .preface = buffer_slice(&request),
	                                         .ret_has_ended = &has_ended});
	buffer_finish(&request);
	return has_ended || interrupt_has_come() ? code : REMOTE_LOST;
}

void remote_signal(const struct remote_task *task, int number)
{
	call_relay(task, number, (struct exec_call){.input = -1});
}

/* --- The socket --- */

/* Other users see the name once it exists. They cannot take it earlier, because they do not know the job's key. */
static int open_socket(struct sockaddr_un *ret_address)
{
	struct digest *digest = digest_create();
	*ret_address = (struct sockaddr_un){.sun_family = AF_UNIX};
	digest_add(digest, slice_of(slurm_text("%s %s", getenv(VARIABLE_KEY), getenv("CLUSTERD_ALLOCATION"))));
	digest_end(digest, ret_address->sun_path + 1);
	digest_destroy(digest);
	return socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
}

static bool is_own_user(int connection)
{
	struct ucred peer;
	socklen_t size = sizeof peer;
	return getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.uid == getuid();
}

static bool send_sigio(int socket)
{
	return fcntl(socket, F_SETOWN, getpid()) == 0 && fcntl(socket, F_SETFL, O_ASYNC | O_NONBLOCK) == 0;
}

int remote_relay(const char *request)
{
	struct sockaddr_un address;
	unsigned char code = EXIT_SIGNAL + SIGKILL;
	int connection = open_socket(&address), tries = 0;
	if (getenv(VARIABLE_KEY) == NULL)
		return slurm_error("this job has one node and was not started by salloc; use srun --jobid");
	while (connect(connection, (struct sockaddr *)&address, sizeof address) != 0) {
		if (errno != ECONNREFUSED || ++tries == CONNECT_TRIES)
			return slurm_error("cannot reach the job on %s: %s", getenv("CLUSTERD_NODE"), strerror(errno));
		poll(NULL, 0, CONNECT_MS);
	}
	if (!is_own_user(connection) || rights_send(connection, request, (const int[]){0, 1, 2}, 3) != 0)
		return slurm_error("cannot reach the job on %s", getenv("CLUSTERD_NODE"));
	while (recv(connection, &code, 1, 0) < 0 && errno == EINTR)
		continue;
	return code;
}

/* The runner closes a connection without a request at its next SIGIO, and takes signals with lower numbers first. */
void remote_await_runner(void)
{
	struct sockaddr_un address;
	if (getenv(VARIABLE_KEY) == NULL)
		return;
	int connection = open_socket(&address);
	if (connect(connection, (struct sockaddr *)&address, sizeof address) == 0 && shutdown(connection, SHUT_WR) == 0)
		poll(&(struct pollfd){.fd = connection, .events = POLLIN}, 1, CONNECT_MS * CONNECT_TRIES);
	close(connection);
}

/* --- The runner --- */

bool remote_listen(struct remote_server *ret_server)
{
	struct sockaddr_un address;
	*ret_server = (struct remote_server){.listener = -1};
	if (getenv(VARIABLE_KEY) == NULL)
		return true;
	int listener = ret_server->listener = open_socket(&address);
	return send_sigio(listener) && bind(listener, (struct sockaddr *)&address, sizeof address) == 0 &&
	       listen(listener, SOMAXCONN) == 0;
}

static struct slurm_list unpack_list(ProtobufCBinaryData packed)
{
	struct slurm_list list = {0};
	for (size_t at = 0; at < packed.len; at += strlen((char *)packed.data + at) + 1)
		list_add(&list, (char *)packed.data + at);
	return list;
}

static bool is_of_node(const char *entry)
{
	const char *name = slurm_text("%.*s", (int)strcspn(entry, "="), entry);
	return personal_describes_task(slice_of(name)) || is_among(name, NODE_VARIABLES);
}

static void take_variables(ProtobufCBinaryData packed)
{
	struct slurm_list variables = {0};
	for (char **entry = environ; *entry != NULL; entry++) {
		if (is_of_node(*entry))
			list_add(&variables, *entry);
	}
	LIST_EACH (entry, unpack_list(packed)) {
		if (!is_of_node(entry))
			list_add(&variables, entry);
	}
	environ = unconst(variables.all);
}

static int run_requested_step(void)
{
	Clusterd__Wire__PersonalInput *input;
	struct error error = {.text = "it is incomplete"};
	char digits[SIZE_DIGITS + 1] = "";
	uint64_t size = 0;
	bool is_valid = file_read_all(STDIN_FILENO, digits, SIZE_DIGITS) == SIZE_DIGITS &&
	                slurm_read_number(digits, 2 * PERSONAL_INPUT_MAX, &size);
	char *packed = arena_alloc(&slurm_arena, is_valid ? size + 1 : 1);
	if (!is_valid || file_read_all(STDIN_FILENO, packed, size) != (ssize_t)size ||
	    personal_input_unpack((struct slice){packed, size}, &slurm_arena, &input, &error) != 0)
		return slurm_error("%s cannot read the step: %s", getenv("CLUSTERD_NODE"), error.text);
	const char *directory = arena_string(&slurm_arena, to_slice(input->directory));
	if (chdir(directory) != 0)
		return slurm_error("%s: cannot enter the directory %s: %s", getenv("CLUSTERD_NODE"), directory,
		                   strerror(errno));
	umask(input->umask);
	take_variables(input->variables);
	return runner_run_step(unconst(unpack_list(input->words).all));
}

static _Noreturn void serve(int connection, const int streams[3])
{
	for (int i = 0; i < 3; i++)
		dup2(streams[i], i);
	if (connection != CHANNEL)
		dup3(connection, CHANNEL, O_CLOEXEC);
	closefrom(CHANNEL + 1);
	slurm_name = "srun";
	runner_prepare_child();
	bool has_relay = send_sigio(CHANNEL) && poll(&(struct pollfd){.fd = CHANNEL, .events = POLLIN}, 1, 0) == 0;
	unsigned char code = (unsigned char)(has_relay ? run_requested_step() : EXIT_FAILED);
	_exit(send(CHANNEL, &code, 1, MSG_NOSIGNAL) != 1);
}

/* A signal can overtake the request of its step. */
static void take_request(struct remote_server *server, int connection)
{
	char text[64] = "", *rest;
	int streams[3] = {-1, -1, -1};
	if (rights_receive(connection, text, sizeof text - 1, streams, 3) > 0 && streams[2] >= 0) {
		uint64_t id = strtoull(text, &rest, 10);
		int number = (int)strtol(rest, NULL, 10);
		struct remote_step *step = server->steps;
		while (step != NULL && step->id != id)
			step = step->next;
		if (step == NULL) {
			step = arena_alloc(&slurm_arena, sizeof *step);
			*step = (struct remote_step){.id = id, .next = server->steps};
			server->steps = step;
		}
		step->pending = number != 0 ? number : step->pending;
		if (number == 0 && (step->pid = fork()) == 0)
			serve(connection, streams);
		if (step->pid > 0 && step->pending != 0)
			kill(step->pid, step->pending);
	}
	for (int i = 0; i < 3; i++)
		close(streams[i]);
}

void remote_serve(struct remote_server *server)
{
	for (int connection; (connection = accept4(server->listener, NULL, NULL, SOCK_CLOEXEC)) >= 0;
	     close(connection)) {
		if (is_own_user(connection))
			take_request(server, connection);
	}
}

void remote_note_end(struct remote_server *server, pid_t pid)
{
	struct remote_step **link = &server->steps;
	while (*link != NULL && (*link)->pid != pid)
		link = &(*link)->next;
	if (*link != NULL)
		*link = (*link)->next;
}
