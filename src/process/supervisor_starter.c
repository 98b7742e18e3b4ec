/* The starter: a small process that forks a supervisor for each order of the daemon. */
#include "process/cgroup.h"
#include "process/launch.h"
#include "process/rights.h"
#include "process/supervisor_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

static bool is_passing(int failure)
{
	return failure == EINTR || launch_error(failure) == ERR_BUSY;
}

void supervisor_main(int argc, char **argv)
{
	int order[2]; /* and the connection */
	char byte;
	ssize_t size;
	if (argc != SUPERVISOR_ROOM + 1 || strcmp(argv[0], SUPERVISOR_NAME) != 0 ||
	    strcmp(argv[1], SUPERVISOR_MARK) != 0 || strlen(argv[SUPERVISOR_ROOM]) != SUPERVISOR_ROOM_SIZE)
		return;
	close_range(STARTER_SOCKET + 1, ~0U, 0);
	fcntl(STARTER_SOCKET, F_SETFD, FD_CLOEXEC);
	setsid();
	prctl(PR_SET_NAME, "clusterd-start");
	cgroup_remember_base();
	launch_reset_signals();
	launch_resume_on_input(STARTER_SOCKET);
	signal(SIGCHLD, SIG_IGN); /* Nothing waits for the supervisors. */
	while ((size = rights_receive(STARTER_SOCKET, &byte, 1, order, 2)) > 0 || (size < 0 && is_passing(errno))) {
		if (order[0] >= 0 && order[1] >= 0)
			supervisor_fork(order[0], order[1], argv[SUPERVISOR_ROOM]);
		for (int i = 0; i < 2; i++) {
			if (order[i] >= 0)
				close(order[i]);
		}
	}
	_exit(0);
}
