/* See command_processes.h. The list of processes is read only while something outlives the command or is being stopped,
 * so an ordinary command costs no more than its wait. */
#include "process/command_processes.h"

#include "base/memory.h"
#include "os/clock.h"
#include "process/descendants.h"
#include "process/open_outputs.h"
#include "process/processes.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOOK_MS 100
/* The list of processes is not taken in one moment, so one look can miss a writer that has just been forked. */
#define EMPTY_LOOKS 2

void command_processes_init(struct command_processes *command, pid_t pid, pid_t group, pid_t session)
{
	*command = (struct command_processes){
		.pid = pid, .first_pid = pid, .has_children = true, .group = group, .session = session};
}

void command_processes_finish(struct command_processes *command)
{
	mem_free(command->directory);
	mem_free(command->outputs);
	*command = (struct command_processes){0};
}

void command_processes_await_writers(struct command_processes *command, const char *directory, struct slice outputs)
{
	command->awaited = AWAITS_WRITERS;
	command->directory = mem_string(directory);
	command->outputs = outputs.size != 0 ? mem_copy(outputs.data, outputs.size) : NULL;
	command->outputs_size = outputs.size;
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

static bool is_writer(const struct command_processes *command, const struct process *process)
{
	return is_in_session(command, process) &&
	       open_outputs_has_any(process->pid, command->directory,
	                            (struct slice){command->outputs, command->outputs_size});
}

static bool is_in_own_group(const struct command_processes *command, const struct process *process)
{
	return process->group == command->first_pid;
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
	if (pid != command->pid)
		return;
	command->pid = 0;
	command->status = status;
}

static bool writers_remain(struct command_processes *command)
{
	bool found = group_remains(command);
	if (!found && monotonic_ms() < command->next_look)
		return true;
	if (!found) {
		found = has_descendant(command, is_writer);
		command->next_look = monotonic_ms() + LOOK_MS;
	}
	command->is_waiting |= found;
	command->empty_looks = found ? 0 : command->empty_looks + 1;
	return command->empty_looks < EMPTY_LOOKS;
}

static bool others_remain(struct command_processes *command)
{
	switch (command->awaited) {
	case AWAITS_NOTHING:
		return false;
	case AWAITS_WRITERS:
		return command->status == 0 && writers_remain(command);
	case AWAITS_GROUP:
		return group_remains(command);
	case AWAITS_SESSION:
		return has_descendant(command, is_other_in_session);
	case AWAITS_ALL:
		break;
	}
	return true;
}

bool command_processes_update(struct command_processes *command)
{
	bool was_waiting = command->is_waiting;
	command->has_children = !descendants_reap(note_end, command);
	command->others_remain = command->pid == 0 && command->has_children && others_remain(command);
	return command->is_waiting && !was_waiting;
}

int command_processes_timeout(const struct command_processes *command)
{
	return command->pid == 0 && command->others_remain && command->awaited != AWAITS_ALL ? LOOK_MS : -1;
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

/* ---- Signals ---- */

static void give_up_writers(struct command_processes *command)
{
	if (command->awaited != AWAITS_WRITERS)
		return;
	if (command->pid == 0 && command->others_remain)
		command->status = W_EXITCODE(0, SIGKILL);
	command_processes_await(command, AWAITS_NOTHING);
}

/* A signal to a group also reaches a child that is being forked. The command's own group is signalled one process at a
 * time while the command runs, because many programs give up their clean-up at a second signal. */
static bool signal_rest(const struct command_processes *command, int number)
{
	struct processes below = {0};
	bool found = false;
	bool whole_group = command->pid == 0;
	descendants_list(&below);
	if (whole_group)
		kill(-command->group, number);
	for (size_t i = 0; i < below.count; i++) {
		if (!is_other_in_session(command, &below.all[i]))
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
	if (recipients == TO_REST)
		return signal_rest(command, number);
	bool sent = recipients == TO_GROUPS && kill(-command->group, number) == 0;
	pid_t joined = joined_group(command);
	return (joined != 0 && kill(-joined, number) == 0) || sent;
}

void command_processes_stop(struct command_processes *command, int number, bool alone)
{
	if (command_processes_signal(command, number, alone ? TO_COMMAND : TO_GROUPS) && !alone)
		command_processes_await(command, AWAITS_GROUP);
}

bool command_processes_kill(struct command_processes *command)
{
	give_up_writers(command);
	command_processes_await(command, AWAITS_NOTHING);
	command->has_children = !descendants_end(note_end, command);
	return !command->has_children;
}
