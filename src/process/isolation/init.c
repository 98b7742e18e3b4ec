/* The parent of a command inside a sandbox: this program, started again by the monitor (sandbox.c). It drops all
 * privileges, starts the command, delivers the signals that the monitor sends, and reports the command's wait status.
 * In a new sandbox it is process 1, so that its exit ends everything there. */
#include "process/isolation/internal.h"

#include "process/descendants.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define CHANNEL 3

struct init {
	struct account account;
	struct launch launch;
	struct arena arena;
	pid_t command; /* 0: it has ended */
	int status;
};

static _Noreturn void fail(const char *action)
{
	fprintf(stderr, "cannot %s in the sandbox: %s\n", action, strerror(errno));
	_exit(1);
}

int init_drop_privileges(const struct account *account)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {{0}};
	int bounded;
	for (int i = 0; (bounded = prctl(PR_CAPBSET_READ, i)) >= 0; i++) {
		if (bounded != 0 && prctl(PR_CAPBSET_DROP, i) != 0)
			return -1;
	}
	if (account_become(account) != 0 || syscall(SYS_capset, &header, none) != 0 ||
	    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
		return -1;
	return prctl(PR_SET_DUMPABLE, 0); /* the command cannot trace this process or open its descriptors */
}

static char *const *take_strings(struct arena *arena, char **at, uint32_t count)
{
	char **strings = arena_alloc(arena, (count + (size_t)1) * sizeof *strings);
	for (uint32_t i = 0; i < count; i++, *at += strlen(*at) + 1)
		strings[i] = *at;
	return strings;
}

static void read_order(struct init *init, int file)
{
	struct stat status;
	struct init_order *order = MAP_FAILED;
	if (fstat(file, &status) == 0)
		order = mmap(NULL, (size_t)status.st_size, PROT_READ, MAP_PRIVATE, file, 0);
	if (order == MAP_FAILED)
		fail("read the command");
	gid_t *groups = (gid_t *)(order + 1);
	char *at = (char *)(groups + order->group_count);
	init->account = (struct account){NULL,   order->switches != 0, order->uid, order->gid,
	                                 groups, order->group_count};
	init->launch = (struct launch){.cgroup_entrance = -1, .standard = {-1, -1, -1}};
	init->launch.directory = take_strings(&init->arena, &at, 1)[0];
	init->launch.argv = take_strings(&init->arena, &at, order->argc);
	init->launch.env = take_strings(&init->arena, &at, order->envc);
}

static void note_end(void *context, pid_t pid, int status)
{
	struct init *init = context;
	if (pid != init->command)
		return;
	init->command = 0;
	init->status = status;
}

/* Returns when the command has ended or the monitor has gone. */
static void watch(struct init *init, int signals)
{
	struct pollfd ready[] = {{.fd = CHANNEL, .events = POLLIN}, {.fd = signals, .events = POLLIN}};
	struct signalfd_siginfo info;
	int number;
	while (init->command > 0) {
		if (poll(ready, 2, -1) < 0)
			continue;
		if (ready[0].revents != 0) {
			if (recv(CHANNEL, &number, sizeof number, 0) != (ssize_t)sizeof number)
				return;
			kill(-init->command, number);
		}
		if (ready[1].revents != 0 && read(signals, &info, sizeof info) > 0)
			descendants_reap(note_end, init);
	}
}

void isolation_init_main(int argc, char **argv)
{
	struct init init = {0};
	struct start_report report = {0};
	int descriptors[INIT_DESCRIPTORS];
	if (argc != 2 + INIT_DESCRIPTORS || strcmp(argv[0], INIT_PATH) != 0 || strcmp(argv[1], INIT_MARK) != 0)
		return;
	for (int i = 0; i < INIT_DESCRIPTORS; i++)
		descriptors[i] = (int)strtol(argv[2 + i], NULL, 10);
	read_order(&init, descriptors[INIT_ORDER]);
	if (init_drop_privileges(&init.account) != 0)
		fail("drop privileges");
	prctl(PR_SET_NAME, "clusterd-init");
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	for (int i = INIT_STDIN; i <= INIT_STDERR; i++)
		dup2(descriptors[i], i);
	dup3(descriptors[INIT_CHANNEL], CHANNEL, O_CLOEXEC);
	close_range(CHANNEL + 1, ~0U, 0);
	int signals = launch_open_signals();
	if (signals < 0)
		fail("create a descriptor");
	init.command = launch_start(&init.launch, &report.failure);
	close_range(0, STDERR_FILENO, 0);
	if (report.failure != 0)
		launch_describe(report.text, sizeof report.text, init.launch.argv[0], init.launch.directory,
		                report.failure);
	send(CHANNEL, &report, sizeof report, MSG_NOSIGNAL);
	if (report.failure == 0)
		watch(&init, signals);
	if (getpid() != 1)
		descendants_end(note_end, &init);
	send(CHANNEL, &init.status, sizeof init.status, MSG_NOSIGNAL);
	_exit(0);
}
