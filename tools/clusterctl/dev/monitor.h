/* Runs one command of `clusterctl dev` under a monitor: a forked process that outlives `dev` if necessary, and ends the
 * command and everything that it has started. Private to this directory. */
#ifndef CLUSTERCTL_DEV_MONITOR_H
#define CLUSTERCTL_DEV_MONITOR_H

#include "base/time.h"

#include <stdbool.h>
#include <sys/types.h>

struct monitor_result {
	int failure; /* errno's value if the command could not be started, or 0 */
	int status;  /* as from waitpid */
	bool forced; /* it was killed because the grace period had passed */
};

/* Zeroed at first, and reusable once the command has ended. */
struct monitor {
	pid_t pid; /* of the monitor; 0 if nothing is running */
	bool stopping;
	struct monitor_result *result; /* memory shared with the monitor; valid once `pid` is 0 again */
};

/* Starts `argv` in a session of its own, with the caller's environment and standard streams. The caller must have one
 * thread, and block SIGCHLD and SIGTERM. Returns false with errno if there is no process for the monitor. */
bool monitor_start(struct monitor *monitor, char *const *argv, msec grace);
/* Sends SIGTERM to the command's process group, and SIGKILL after the grace period. The caller's death does the same. */
void monitor_stop(struct monitor *monitor);
void monitor_kill(const struct monitor *monitor);
/* Returns true, once, when the command and all its descendants have ended. */
bool monitor_reap(struct monitor *monitor);
/* Returns text such as "exited with code 1", which the caller frees. */
char *monitor_describe(const struct monitor *monitor, const char *program);

#endif
