/* A runner needs these parts only for a task, which must do without the daemon: the control socket, the logs and the exit
 * record. All are in the task's directory (supervisor.h), which is the runner's current directory meanwhile. */
#include "process/runner_internal.h"

#include "process/launch.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define TOKEN_VARIABLE "CLUSTERD_TOKEN="

constexpr size_t TOKEN_SIZE_MIN = 16; /* A shorter value is a placeholder, which could occur in any output. */
constexpr int CONTROL_BACKLOG = 8;
constexpr int LAST_CHUNKS = 64;  /* Any more output after the end comes from a process that could not be killed. */
constexpr int RECORD_TRIES = 60; /* The runner tries once a second while the disk refuses. */

/* The socket listens before it gets its name, so a refused connection always means that the supervisor is gone. Returns 0 or
 * an errno value, which is EEXIST if the directory has had a supervisor. */
static int listen_for_daemons(struct runner_command *command)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	snprintf(address.sun_path, sizeof address.sun_path, SUPERVISOR_CONTROL ".%d", (int)getpid());
	command->listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (command->listener < 0 || fchmod(command->listener, 0600) != 0 ||
	    bind(command->listener, (struct sockaddr *)&address, sizeof address) != 0 ||
	    listen(command->listener, CONTROL_BACKLOG) != 0)
		return errno;
	launch_resume_on_input(command->listener);
	if (renameat2(AT_FDCWD, address.sun_path, AT_FDCWD, SUPERVISOR_CONTROL, RENAME_NOREPLACE) == 0)
		return 0;
	/* EINVAL means that the file system lacks the flag. */
	int failure = errno == EINVAL && link(address.sun_path, SUPERVISOR_CONTROL) == 0 ? 0 : errno;
	unlink(address.sun_path);
	return failure;
}

bool runner_task_claim(struct runner_command *command)
{
	const char *directory = command->order.directory;
	if (chdir(directory) != 0)
		return runner_not_started(command, errno, "cannot use %.200s", directory);
	int failure = listen_for_daemons(command);
	if (failure == EEXIST)
		return false;
	if (failure != 0)
		return runner_not_started(command, failure, "cannot create %.200s/" SUPERVISOR_CONTROL, directory);
	command->record = exit_record_prepare(AT_FDCWD);
	if (command->record >= 0)
		return true;
	runner_not_started(command, errno, "cannot write in %.200s", directory);
	unlink(SUPERVISOR_CONTROL);
	return false;
}

int runner_task_accept(const struct runner_command *command)
{
	struct ucred peer;
	socklen_t size = sizeof peer;
	int connection = accept4(command->listener, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (connection < 0 || (getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
	                       (peer.uid == geteuid() || peer.uid == 0)))
		return connection;
	close(connection);
	return -1;
}

void runner_task_open_logs(struct runner_command *command)
{
	const struct order_file *order = &command->order;
	const uint32_t secret_count = command->settings.secret_count;
	for (int i = 0; i < RUNNER_OUTPUTS; i++) {
		command->streams[STDOUT_FILENO + i] = output_open(&command->outputs[i], &command->times[i],
		                                                  i == RUNNER_STDERR, &command->settings);
		if (command->streams[STDOUT_FILENO + i] < 0)
			return;
	}
	/* The role `read` can read the output, and must not find the command's token there. */
	for (char *const *variable = order->env; *variable != nullptr; variable++) {
		if (strncmp(*variable, TOKEN_VARIABLE, strlen(TOKEN_VARIABLE)) == 0 &&
		    strlen(*variable) >= strlen(TOKEN_VARIABLE) + TOKEN_SIZE_MIN)
			snprintf(command->token, sizeof command->token, "%s", *variable + strlen(TOKEN_VARIABLE));
	}
	if (secret_count > 0 || command->token[0] != '\0')
		outputs_mask(command->outputs, RUNNER_OUTPUTS, order->env + order->envc - secret_count, secret_count,
		             command->token);
}

void runner_task_end_logs(struct runner_command *command)
{
	for (int i = 0; i < RUNNER_OUTPUTS; i++) {
		struct output *output = &command->outputs[i];
		for (int chunks = 0; chunks < LAST_CHUNKS && output_take(output); chunks++)
			continue;
		output_end(output);
		command->exit.dropped += output->dropped;
		if (output->pipe >= 0)
			close(output->pipe);
		if (output->file >= 0)
			close(output->file);
		if (output->times != nullptr && output->times->file >= 0)
			close(output->times->file);
	}
}

/* A later daemon goes by the record, so it must not be missing because the disk refuses for a while. If the directory was
 * removed, no daemon will look for it. */
bool runner_task_write_record(struct runner_command *command)
{
	for (int i = 0; i < RECORD_TRIES; i++) {
		if (exit_record_write(AT_FDCWD, command->record, &command->exit) == 0)
			return true;
		if (errno == ENOENT)
			break;
		sleep(1);
	}
	return false;
}
