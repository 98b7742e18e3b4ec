/* The monitor of a command; see monitor.h. It is a subreaper, so even processes that detach themselves stay below it.
 * The runner of process/child.h does not fit here: it replaces the terminal with pipes, and has no grace period when its
 * parent dies. */
#include "monitor.h"

#include "base/memory.h"
#include "os/clock.h"
#include "process/command_processes.h"
#include "process/launch.h"

#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define SIGNAL_KILL_NOW SIGUSR1
#define GROUP_CHECK_NS 20000000

static sigset_t monitor_signals(void)
{
	sigset_t set;
	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGNAL_KILL_NOW);
	return set;
}

/* Waits for the whole group, because a wrapper such as `sh -c` ends at once while the worker below it cleans up. */
static void terminate_group(struct command_processes *command, msec grace, struct monitor_result *result)
{
	const struct timespec moment = {.tv_nsec = GROUP_CHECK_NS};
	sigset_t signals = monitor_signals();
	msec deadline = monotonic_ms() + grace;
	command_processes_await(command, AWAITS_GROUP);
	command_processes_signal(command, SIGTERM, TO_GROUPS);
	command_processes_signal(command, SIGCONT, TO_GROUPS);
	for (command_processes_update(command); command_processes_remain(command); command_processes_update(command)) {
		result->forced = monotonic_ms() >= deadline;
		if (result->forced || sigtimedwait(&signals, NULL, &moment) == SIGNAL_KILL_NOW)
			return;
	}
}

static void run_monitor(char *const *argv, msec grace, pid_t parent, struct monitor_result *result)
{
	struct launch launch = {.argv = argv, .env = environ, .cgroup_entrance = -1, .standard = {-1, -1, -1}};
	struct command_processes command;
	sigset_t signals = monitor_signals();
	setsid();
	launch_reset_signals();
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	prctl(PR_SET_PDEATHSIG, SIGTERM);
	if (getppid() != parent)
		return;
	pid_t pid = launch_start(&launch, &result->failure);
	if (pid < 0)
		return;
	command_processes_init(&command, pid, pid, pid);
	int received = 0;
	while (command.pid != 0 && received != SIGTERM && received != SIGNAL_KILL_NOW) {
		received = sigwaitinfo(&signals, NULL);
		command_processes_update(&command);
	}
	if (received != SIGNAL_KILL_NOW)
		terminate_group(&command, grace, result);
	command_processes_kill(&command);
	if (command.pid == 0)
		result->status = command.status;
}

bool monitor_start(struct monitor *monitor, char *const *argv, msec grace)
{
	if (monitor->result == NULL) {
		void *shared = mmap(NULL, sizeof *monitor->result, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS,
		                    -1, 0);
		if (shared == MAP_FAILED)
			return false;
		monitor->result = shared;
	}
	/* If the monitor itself is killed, the kernel kills the command. */
	*monitor->result = (struct monitor_result){.status = W_EXITCODE(0, SIGKILL)};
	sigset_t signals = monitor_signals();
	sigprocmask(SIG_BLOCK, &signals, NULL);
	pid_t parent = getpid();
	pid_t pid = fork();
	if (pid == 0) {
		run_monitor(argv, grace, parent, monitor->result);
		_exit(0);
	}
	monitor->pid = pid > 0 ? pid : 0;
	monitor->stopping = false;
	return pid > 0;
}

void monitor_stop(struct monitor *monitor)
{
	if (monitor->pid == 0 || monitor->stopping)
		return;
	monitor->stopping = true;
	kill(monitor->pid, SIGTERM);
}

void monitor_kill(const struct monitor *monitor)
{
	if (monitor->pid != 0)
		kill(monitor->pid, SIGNAL_KILL_NOW);
}

bool monitor_reap(struct monitor *monitor)
{
	if (monitor->pid == 0 || waitpid(monitor->pid, NULL, WNOHANG) == 0)
		return false;
	monitor->pid = 0;
	return true;
}

char *monitor_describe(const struct monitor *monitor, const char *program)
{
	const struct monitor_result *result = monitor->result;
	if (result->failure != 0) {
		char text[512];
		launch_describe(text, sizeof text, program, NULL, result->failure);
		return mem_string(text);
	}
	if (WIFEXITED(result->status))
		return mem_format("exited with code %d", WEXITSTATUS(result->status));
	return mem_format("was ended by signal %d (%s)", WTERMSIG(result->status), strsignal(WTERMSIG(result->status)));
}
