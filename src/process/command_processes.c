/* See command_processes.h. The list of processes is read only while something outlives the command or is being stopped,
 * so an ordinary command costs no more than its wait. */
#include "process/command_processes.h"

#include "base/memory.h"
#include "os/clock.h"
#include "process/descendants.h"
#include "process/processes.h"
#include "process/writers.h"

#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOOK_MS 100
#define NAMES_MAX 6 /* This many names of processes fit in COMMAND_NAMES_SIZE. */

void command_processes_init(struct command_processes *command, pid_t pid, pid_t group, pid_t session)
{
	*command = (struct command_processes){
		.pid = pid, .first_pid = pid, .has_children = true, .group = group, .session = session};
}

void command_processes_finish(struct command_processes *command)
{
	writers_destroy(command->writers);
	mem_free(command->servers);
	*command = (struct command_processes){0};
}

void command_processes_await_writers(struct command_processes *command, const char *directory, struct slice outputs,
                                     int take_stdout)
{
	command->awaited = AWAITS_WRITERS;
	command->writers = writers_create(directory, outputs, take_stdout, command->group, command->session);
}

void command_processes_await(struct command_processes *command, enum command_awaited awaited)
{
	command->awaited = awaited;
	command->others_remain = awaited != AWAITS_NOTHING && command->has_children;
}

/* ---- Which processes are the command's ---- */

/* Under `setsid`, the command's own process begins a session, which is then the command's too. */
static bool is_in_session(const struct command_processes *command, const struct process *process)
{
	return process->session == command->session || process->session == command->first_pid;
}

static bool is_other_in_session(const struct command_processes *command, const struct process *process)
{
	return is_in_session(command, process) && process->pid != command->pid;
}

static bool is_in_own_group(const struct command_processes *command, const struct process *process)
{
	return process->group == command->first_pid;
}

static bool is_in_groups(const struct command_processes *command, const struct process *process)
{
	return process->group == command->group || is_in_own_group(command, process) || process->pid == command->pid;
}

static bool is_outsider(const struct command_processes *command, const struct process *process)
{
	return !is_in_groups(command, process);
}

static bool is_awaited_by_step(const struct command_processes *command, const struct process *process)
{
	return writers_include(command->writers, process);
}

static bool is_any(const struct command_processes *command, const struct process *process)
{
	(void)command, (void)process;
	return true;
}

typedef bool process_test(const struct command_processes *command, const struct process *process);

static bool has_descendant(const struct command_processes *command, process_test *test)
{
	struct processes below = {0};
	bool found = false;
	descendants_list(&below);
	for (size_t i = 0; i < below.count && !found; i++)
		found = test(command, &below.all[i]);
	processes_finish(&below);
	return found;
}

/* Writes a list such as "sort (12), split (13)". Returns false if it is empty. */
static bool name_descendants(const struct command_processes *command, process_test *test,
                             char ret_names[COMMAND_NAMES_SIZE])
{
	struct processes below = {0};
	size_t count = 0;
	size_t size = 0;
	ret_names[0] = '\0';
	descendants_list(&below);
	for (size_t i = 0; i < below.count; i++) {
		if (test(command, &below.all[i]) && count++ < NAMES_MAX)
			size += (size_t)snprintf(ret_names + size, COMMAND_NAMES_SIZE - size, "%s%s (%d)",
			                         size != 0 ? ", " : "", below.all[i].name, (int)below.all[i].pid);
	}
	if (count > NAMES_MAX)
		snprintf(ret_names + size, COMMAND_NAMES_SIZE - size, " and %zu more", count - NAMES_MAX);
	processes_finish(&below);
	return count != 0;
}

bool command_processes_groups_remain(const struct command_processes *command)
{
	return command->pid > 0 || has_descendant(command, is_in_groups);
}

bool command_processes_name_outsiders(const struct command_processes *command, char ret_names[COMMAND_NAMES_SIZE])
{
	return name_descendants(command, is_outsider, ret_names);
}

static bool group_remains(const struct command_processes *command)
{
	return kill(-command->group, 0) == 0;
}

/* Returns 0 if the command has joined no other group. The id of a group that has ended may belong to a stranger. */
static pid_t joined_group(const struct command_processes *command)
{
	pid_t group = 0;
	if (command->pid > 0)
		group = getpgid(command->pid);
	else if (command->first_pid != command->group && has_descendant(command, is_in_own_group))
		group = command->first_pid;
	return group > 1 && group != command->group ? group : 0;
}

/* ---- Waiting ---- */

static void note_end(void *context, pid_t pid, int status)
{
	struct command_processes *command = context;
	bool awaits_writers = command->awaited == AWAITS_WRITERS && command->status == 0;
	int code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status); /* A shell reports it so. */
	const struct process *writer = awaits_writers ? writers_find_failed(command->writers, pid, code) : NULL;
	if (writer != NULL) {
		bool is_killed = code == 128 + SIGKILL;
		snprintf(command->notice, sizeof command->notice,
		         "clusterd: the background process %s (%d) %s while it wrote an output%s\n", writer->name,
		         (int)writer->pid, is_killed ? "was killed" : "failed",
		         is_killed ? ", perhaps for lack of memory" : "");
		command->status = is_killed ? W_EXITCODE(0, SIGKILL) : status;
	}
	if (pid != command->pid)
		return;
	command->pid = 0;
	command->status = status;
}

/* Returns the inode of the pipe that a process has open as `file`, or 0. */
static ino_t pipe_of(pid_t pid, int file)
{
	char path[64];
	struct stat status;
	snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)pid, file);
	return stat(path, &status) == 0 && S_ISFIFO(status.st_mode) ? status.st_ino : 0;
}

static bool is_or_serves_reader(const struct processes *below, const struct process *process)
{
	for (size_t steps = 0; process != NULL && steps < below->count; steps++) {
		if (pipe_of(process->pid, STDIN_FILENO) != 0)
			return true;
		process = processes_find(below, process->parent);
	}
	return false;
}

static bool readers_remain(struct command_processes *command)
{
	struct processes below = {0};
	if (command->readers_until != 0)
		return monotonic_ms() < command->readers_until;
	descendants_list(&below);
	for (size_t i = 0; i < below.count; i++) {
		if (is_or_serves_reader(&below, &below.all[i]))
			command->readers_until = monotonic_ms() + COMMAND_READERS_MS;
		else
			kill(below.all[i].pid, SIGKILL);
	}
	processes_finish(&below);
	return command->readers_until != 0;
}

static bool others_remain(struct command_processes *command)
{
	switch (command->awaited) {
	case AWAITS_NOTHING:
		return false;
	case AWAITS_WRITERS:
		return command->status == 0 && writers_remain(command->writers);
	case AWAITS_READERS:
		return readers_remain(command);
	case AWAITS_GROUP:
		return group_remains(command);
	case AWAITS_SESSION:
		return has_descendant(command, is_other_in_session);
	case AWAITS_ALL:
		break;
	}
	return true;
}

static void describe(struct command_processes *command, const char *text, process_test *test)
{
	char names[COMMAND_NAMES_SIZE];
	if (name_descendants(command, test, names))
		snprintf(command->notice, sizeof command->notice, "%s: %s\n", text, names);
}

const char *command_processes_update(struct command_processes *command)
{
	command->notice[0] = '\0';
	command->has_children = !descendants_reap(note_end, command);
	command->others_remain = command->pid == 0 && command->has_children && others_remain(command);
	bool has_succeeded = command->awaited == AWAITS_WRITERS && command->pid == 0 && command->status == 0;
	if (has_succeeded && command->others_remain && !command->is_waiting && writers_are_awaited(command->writers)) {
		describe(command, WRITERS_NOTICE, is_awaited_by_step);
		command->is_waiting = command->notice[0] != '\0';
	} else if (has_succeeded && !command->others_remain && command->has_children) {
		describe(command, "clusterd: killing background processes that write no output", is_any);
	} else if (command->awaited == AWAITS_READERS && command->readers_until != 0 && !command->others_remain) {
		describe(command, "clusterd: killing readers of pipes that have outlived the command by 30 s", is_any);
	}
	return command->notice[0] != '\0' ? command->notice : NULL;
}

int command_processes_timeout(const struct command_processes *command)
{
	if (command->pid != 0 || !command->others_remain || command->awaited == AWAITS_ALL)
		return -1;
	return command->awaited == AWAITS_WRITERS ? writers_timeout(command->writers) : LOOK_MS;
}

bool command_processes_remain(const struct command_processes *command)
{
	return command->pid > 0 || command->others_remain;
}

bool command_processes_wait(struct command_processes *command, int patience_ms)
{
	command->has_children = !descendants_await(patience_ms, note_end, command);
	command->others_remain &= command->has_children;
	return !command->has_children;
}

/* ---- The servers below the command of a service ---- */

/* Notes the processes that read the pipe `input`, and follows their standard output through a pipeline. A later member
 * of a pipeline ends with its input, so it counts as a server only if it handles SIGTERM. */
static void add_servers(struct command_processes *command, struct processes *below, ino_t input, bool is_first)
{
	for (struct process *process = below->all; input != 0 && process < below->all + below->count; process++) {
		if (process->mark != 0 || !is_in_session(command, process) ||
		    pipe_of(process->pid, STDIN_FILENO) != input)
			continue;
		process->mark = 1;
		if (process->pid != command->pid && (is_first || process->handles_sigterm)) {
			mem_grow(command->servers, command->server_capacity, command->server_count + 1);
			command->servers[command->server_count++] = (struct command_server){
				.pid = process->pid, .is_urgent = process->handles_sigterm};
		}
		add_servers(command, below, pipe_of(process->pid, STDOUT_FILENO), false);
	}
}

void command_processes_find_servers(struct command_processes *command, int requests)
{
	struct processes below = {0};
	descendants_list(&below);
	for (size_t i = 0; i < below.count; i++)
		below.all[i].mark = 0;
	add_servers(command, &below, pipe_of(getpid(), requests), true);
	processes_finish(&below);
}

static struct command_server *find_server(const struct command_processes *command, pid_t pid)
{
	for (size_t i = 0; i < command->server_count; i++) {
		if (command->servers[i].pid == pid)
			return &command->servers[i];
	}
	return NULL;
}

/* A server with a handler needs its time to clean up, and its parent may never pass the signal on. A server without one
 * may still finish at the end of its input, so it is not signalled while the command or a server above it runs. */
bool command_processes_stop_servers(struct command_processes *command)
{
	struct processes below = {0};
	bool found = command->pid > 0;
	if (command->server_count != 0)
		descendants_list(&below);
	for (size_t i = 0; i < below.count; i++) {
		struct command_server *server = find_server(command, below.all[i].pid);
		found |= server != NULL;
		bool is_left_to_parent = command->pid > 0 || find_server(command, below.all[i].parent) != NULL;
		if (server == NULL || server->is_signalled || (is_left_to_parent && !server->is_urgent))
			continue;
		server->is_signalled = true;
		kill(server->pid, SIGTERM);
		kill(server->pid, SIGCONT);
	}
	processes_finish(&below);
	return found;
}

/* ---- Signals ---- */

static void give_up_writers(struct command_processes *command)
{
	if (command->awaited != AWAITS_WRITERS)
		return;
	if (command->pid == 0 && command->others_remain)
		command->status = W_EXITCODE(0, SIGKILL);
	command_processes_await(command, AWAITS_NOTHING);
}

static bool is_signalled_server(const struct command_processes *command, const struct process *process)
{
	const struct command_server *server = find_server(command, process->pid);
	return server != NULL && server->is_signalled;
}

static bool is_of_rest(const struct command_processes *command, const struct process *process)
{
	return is_other_in_session(command, process) && !is_signalled_server(command, process);
}

/* Signals the processes of the session that pass `test`. With `whole_group`, the group in which the command was started
 * gets one signal instead, which also reaches a child that is being forked. */
static bool signal_each(const struct command_processes *command, int number, process_test *test, bool whole_group)
{
	struct processes below = {0};
	bool found = false;
	descendants_list(&below);
	if (whole_group)
		kill(-command->group, number);
	for (size_t i = 0; i < below.count; i++) {
		if (!is_in_session(command, &below.all[i]) || !test(command, &below.all[i]))
			continue;
		found = true;
		if (!whole_group || below.all[i].group != command->group)
			kill(below.all[i].pid, number);
	}
	processes_finish(&below);
	return found;
}

bool command_processes_signal(struct command_processes *command, int number, enum command_recipients recipients)
{
	give_up_writers(command);
	if (!command_processes_remain(command))
		return false;
	if (recipients == TO_COMMAND)
		return command->pid > 0 && kill(command->pid, number) == 0;
	if (recipients == TO_OUTSIDERS)
		return signal_each(command, number, is_outsider, false);
	if (recipients == TO_REST) /* Many programs give up their clean-up at a second signal. */
		return signal_each(command, number, is_of_rest,
		                   command->pid == 0 && !has_descendant(command, is_signalled_server));
	bool sent = recipients == TO_GROUPS && kill(-command->group, number) == 0;
	pid_t joined = joined_group(command);
	return (joined != 0 && kill(-joined, number) == 0) || sent;
}

/* The first group gets one signal, which also reaches a child that is being forked. */
static void signal_all(const struct command_processes *command, int number)
{
	struct processes below = {0};
	descendants_list(&below);
	if (command->pid > 0)
		kill(-command->group, number);
	for (size_t i = 0; i < below.count; i++) {
		if (command->pid == 0 || below.all[i].group != command->group)
			kill(below.all[i].pid, number);
	}
	processes_finish(&below);
}

void command_processes_stop(struct command_processes *command, int number, bool alone)
{
	if (command->awaited == AWAITS_READERS && !alone) {
		signal_all(command, number);
		command_processes_await(command, AWAITS_ALL);
	} else if (command_processes_signal(command, number, alone ? TO_COMMAND : TO_GROUPS) && !alone)
		command_processes_await(command, AWAITS_GROUP);
}

bool command_processes_kill(struct command_processes *command)
{
	give_up_writers(command);
	command_processes_await(command, AWAITS_NOTHING);
	command->has_children = !descendants_end(note_end, command);
	return !command->has_children;
}
