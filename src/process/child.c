/* See child.h. A child is a link to a runner, and three pipes. */
#include "process/child.h"

#include "base/memory.h"
#include "process/launch.h"
#include "process/runner_internal.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct child {
	struct runner_link *link; /* NULL: it has exited */
	child_exited *exited;
	void *context;
	pid_t pid; /* of the runner that it had */
};

static void close_streams(const int descriptors[3])
{
	for (int i = 0; i < 3; i++) {
		if (descriptors[i] >= 0)
			close(descriptors[i]);
	}
}

static void on_ended(void *context, const struct runner_exit *how)
{
	static const struct runner_exit killed = {.code = -1, .signal = SIGKILL, .text = "its runner was killed"};
	struct child *child = context;
	child->pid = runner_link_pid(child->link);
	child->link = NULL;
	child->exited(child->context, how != NULL ? how : &killed);
}

bool child_open_streams(bool terminal, int ret_ours[3], int ret_theirs[3])
{
	int pair[2];
	for (int i = STDIN_FILENO; i <= STDERR_FILENO; i++) {
		if ((i == STDIN_FILENO && terminal ? socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair)
		                                 : pipe2(pair, O_CLOEXEC)) != 0)
			return false;
		ret_ours[i] = pair[i == STDIN_FILENO];
		ret_theirs[i] = pair[i != STDIN_FILENO];
	}
	return true;
}

int child_start(struct runners *runners, const struct child_options *options, child_exited *exited, void *context,
                int ret_descriptors[3], struct child **ret_child, struct error *error)
{
	static const struct runner_handler handler = {.ended = on_ended};
	const struct order_contents order = {
		.settings = &(struct runner_settings){.attached = true,
		                                      .terminal = options->terminal,
		                                      .expendable = options->expendable,
		                                      .has_secrets = options->no_core_dumps,
		                                      .without_group = options->without_group},
		.directory = options->directory != NULL ? options->directory : "",
		.argv = options->argv,
		.env = options->env,
		.isolation = options->isolation,
		.stdin_path = options->stdin_path,
		.stdout_path = options->stdout_path,
		.outputs = options->outputs,
	};
	int ours[3] = {-1, -1, -1};
	int theirs[3] = {-1, -1, -1};
	assert(options->argv[0] != NULL && options->env != NULL);
	struct child *child = mem_copy(&(struct child){.exited = exited, .context = context}, sizeof *child);
	if (child_open_streams(options->terminal, ours, theirs))
		child->link = runner_link_start(runners, &order, theirs, &handler, child);
	int failure = errno;
	close_streams(theirs);
	if (child->link == NULL) {
		close_streams(ours);
		mem_free(child);
		return error_set(error, launch_error(failure), "could not be executed: %s: %s", options->argv[0], strerror(failure));
	}
	memcpy(ret_descriptors, ours, sizeof ours);
	*ret_child = child;
	return 0;
}

void child_terminate(struct child *child)
{
	runner_link_send(child->link, SUPERVISOR_STOP, -1);
}

void child_kill(struct child *child)
{
	runner_link_send(child->link, SUPERVISOR_KILL, -1);
}

void child_destroy(struct child *child)
{
	if (child != NULL)
		runner_link_release(child->link);
	mem_free(child);
}

int child_pid(const struct child *child)
{
	return child->link != NULL ? runner_link_pid(child->link) : child->pid;
}
