/* Finds out whether this node can run sandboxes and images, and what its operator has to change if it cannot. */
#include "process/isolation/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define APPARMOR_SETTING "/proc/sys/kernel/apparmor_restrict_unprivileged_userns"

static bool write_file(const char *path, const char *text)
{
	int file = open(path, O_WRONLY | O_CLOEXEC);
	bool written = file >= 0 && write(file, text, strlen(text)) >= 0;
	int failure = errno;
	if (file >= 0)
		close(file);
	errno = failure;
	return written;
}

int namespaces_enter(int namespaces)
{
	char users[32];
	char groups[32];
	if (geteuid() == 0)
		return unshare(namespaces);
	snprintf(users, sizeof users, "%u %u 1", (unsigned)geteuid(), (unsigned)geteuid());
	snprintf(groups, sizeof groups, "%u %u 1", (unsigned)getegid(), (unsigned)getegid());
	bool entered = unshare(namespaces | CLONE_NEWUSER) == 0 && write_file("/proc/self/setgroups", "deny") &&
	               write_file("/proc/self/uid_map", users) && write_file("/proc/self/gid_map", groups);
	return entered ? 0 : -1;
}

const char *namespaces_restriction(void)
{
	char value = '0';
	int file = geteuid() != 0 ? open(APPARMOR_SETTING, O_RDONLY | O_CLOEXEC) : -1;
	bool restricted = file >= 0 && read(file, &value, 1) == 1 && value == '1';
	if (file >= 0)
		close(file);
	return restricted ? "AppArmor restricts user namespaces; give clusterd a profile with `userns`, or set "
	                    "kernel.apparmor_restrict_unprivileged_userns=0"
	                  : NULL;
}

/* Runs bwrap without output. Returns whether it succeeded. */
static bool try_bwrap(const char *const *options)
{
	const char *argv[16] = {"bwrap", "--unshare-pid", "--ro-bind", "/", "/", "--proc", "/proc"};
	size_t count = 7;
	posix_spawn_file_actions_t actions;
	int status = -1;
	pid_t pid;
	while (*options != NULL)
		argv[count++] = *options++;
	argv[count] = "true";
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
	if (posix_spawnp(&pid, "bwrap", &actions, NULL, (char *const *)argv, (char *const[]){NULL}) == 0)
		while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
			continue;
	posix_spawn_file_actions_destroy(&actions);
	return status == 0;
}

const char *isolation_sandbox_obstacle(void)
{
	if (!launch_finds("bwrap"))
		return "bwrap is not on the daemon's PATH; install the package bubblewrap";
	if (try_bwrap((const char *const[]){NULL}))
		return NULL;
	const char *restriction = namespaces_restriction();
	return restriction != NULL ? restriction
	                           : "bwrap fails; run `bwrap --unshare-pid --ro-bind / / --proc /proc true` as the "
	                             "daemon's user to see why";
}

const char *isolation_image_obstacle(void)
{
	if (!launch_finds("skopeo") || !launch_finds("umoci") || !launch_finds("tar"))
		return "skopeo, umoci and tar must be on the daemon's PATH; install these packages";
	if (try_bwrap((const char *const[]){"--overlay-src", "/usr/share", "--tmp-overlay", "/usr/share", NULL}))
		return NULL;
	const char *obstacle = isolation_sandbox_obstacle();
	return obstacle != NULL ? obstacle
	                        : "bwrap cannot mount an overlay, which needs bubblewrap 0.11 and Linux 5.11";
}
