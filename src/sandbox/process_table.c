/* Keeps a command without a sandbox from seeing and signalling the processes of other work. It gets a PID namespace, with
 * the monitor and the init of a sandbox (sandbox.c), but with the mounts of hiding.c and without bubblewrap. */
#include "sandbox/process_table.h"

#include "sandbox/internal.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static char trial_failure[256];

/* Commands that share /tmp use `$$` in the names of files, so they must not all be process 2. Each gets the id that its
 * monitor has on the node. A signal that is sent to that id from outside thus reaches the command too. */
bool process_table_mount(pid_t monitor)
{
	char last[16];
	snprintf(last, sizeof last, "%d", (int)monitor - 1);
	return mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr) == 0 &&
	       file_write_text("/proc/sys/kernel/ns_last_pid", last);
}

/* Runs `attempt` in a new process. Both return 0 or an errno value. */
static int try_in_child(int (*attempt)())
{
	int status = 0;
	pid_t pid = fork();
	if (pid == 0)
		_exit(attempt());
	if (pid < 0 || TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0)
		return errno;
	return WIFEXITED(status) ? WEXITSTATUS(status) : EPERM;
}

static int try_mount()
{
	return process_table_mount(2) ? 0 : errno;
}

static int try_namespaces()
{
	prctl(PR_SET_DUMPABLE, 1); /* Otherwise it could not map its own ids. */
	if (namespaces_enter(CLONE_NEWNS | CLONE_NEWPID) != 0 ||
	    mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) != 0)
		return errno;
	return try_in_child(try_mount);
}

void process_table_try()
{
	int failure = try_in_child(try_namespaces);
	if (failure != 0)
		snprintf(
			trial_failure, sizeof trial_failure,
			"this node cannot separate the processes of namespaces (a new /proc: %s), so outside `default` "
			"it runs only what `admin` has registered; unmask /proc, and restart the node",
			strerror(failure));
}

const char *process_table_failure()
{
	return trial_failure[0] != '\0' ? trial_failure : nullptr;
}
