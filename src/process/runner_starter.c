/* The starter is this program, executed once for each daemon. It forks a runner for each connection that the daemon sends.
 * A fork costs a tenth of executing the program, and all runners share the pages that its libraries have set up. The starter
 * never sees an order, so a new runner knows nothing of other commands. Its environment is empty, so LD_PRELOAD and its like
 * act only on commands. */
#include "process/launch.h"
#include "process/rights.h"
#include "process/runner_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

static void fork_runner(int connection, char *room)
{
	pid_t pid = fork();
	if (pid == 0) {
		close(STARTER_SOCKET);
		signal(SIGCHLD, SIG_DFL);
		runner_serve(connection, room);
	}
	if (pid < 0) {
		struct runner_report report = {.news = RUNNER_EXITS, .exit = runner_exit_without_process(errno)};
		send(connection, &report, sizeof report, MSG_NOSIGNAL);
	}
	close(connection);
}

void runners_main(int argc, char **argv)
{
	int connection;
	char byte;
	ssize_t size;
	if (argc != 3 || strcmp(argv[0], SUPERVISOR_NAME) != 0 || strcmp(argv[1], SUPERVISOR_MARK) != 0 ||
	    strlen(argv[2]) != SUPERVISOR_ROOM_SIZE)
		return;
	launch_limit_files(strtoull(argv[2], nullptr, 10)); /* At first, the room has the value of launch_files. */
	memset(argv[2], 0, SUPERVISOR_ROOM_SIZE);
	close_range(STARTER_SOCKET + 1, ~0U, 0);
	fcntl(STARTER_SOCKET, F_SETFD, FD_CLOEXEC);
	setsid();
	prctl(PR_SET_NAME, "clusterd-start");
	cgroup_remember_base();
	launch_reset_signals();
	launch_resume_on_input(STARTER_SOCKET);
	signal(SIGCHLD, SIG_IGN); /* Nothing waits for the runners. */
	while ((size = rights_receive(STARTER_SOCKET, &byte, 1, &connection, 1)) > 0 ||
	       (size < 0 && (errno == EINTR || launch_error(errno) == ERR_BUSY))) {
		if (connection >= 0)
			fork_runner(connection, argv[2]);
	}
	_exit(0);
}
