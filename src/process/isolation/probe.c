/* Finds out whether this node can run sandboxes and images, and what its operator has to change if it cannot. */
#include "process/isolation/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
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

/* Runs a program without an environment, and discards its errors. Returns whether it succeeded. */
static bool succeeds(const char *const *argv, int output)
{
	posix_spawn_file_actions_t actions;
	int status = -1;
	pid_t pid;
	posix_spawn_file_actions_init(&actions);
	if (output >= 0)
		posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
	posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
	if (posix_spawnp(&pid, argv[0], &actions, NULL, (char *const *)argv, (char *const[]){NULL}) == 0)
		while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
			continue;
	posix_spawn_file_actions_destroy(&actions);
	return status == 0;
}

/* Distributions add options to old releases, so the version number does not tell. */
bool bwrap_lacks(const char *bwrap, const char *option)
{
	char help[16384] = "";
	int output = memfd_create("help", MFD_CLOEXEC);
	bool answered = output >= 0 && succeeds((const char *const[]){bwrap, "--help", NULL}, output) &&
	                pread(output, help, sizeof help - 1, 0) > 0;
	if (output >= 0)
		close(output);
	return answered && strstr(help, option) == NULL;
}

static bool try_bwrap(const char *const *options)
{
	const char *argv[16] = {"bwrap", "--unshare-pid", "--ro-bind", "/", "/", "--proc", "/proc"};
	size_t count = 7;
	while (*options != NULL)
		argv[count++] = *options++;
	argv[count] = "true";
	return succeeds(argv, -1);
}

const char *isolation_sandbox_obstacle(void)
{
	if (!launch_finds("bwrap"))
		return "bwrap is not on the daemon's PATH; install the package bubblewrap";
	if (bwrap_lacks("bwrap", "--bind-fd"))
		return BWRAP_TOO_OLD;
	if (try_bwrap((const char *const[]){NULL}))
		return NULL;
	const char *restriction = namespaces_restriction();
	return restriction != NULL ? restriction
	                           : "bwrap fails; run `bwrap --unshare-pid --ro-bind / / --proc /proc true` as the "
	                             "daemon's user to see why";
}

const char *isolation_sandbox_limitation(void)
{
	return bwrap_lacks("bwrap", "--size")
	               ? "bubblewrap before 0.7 does not limit the size of /tmp and /dev/shm, so they count towards "
	                 "`memory` only where cgroups enforce it"
	               : NULL;
}

const char *isolation_image_obstacle(void)
{
	if (!launch_finds("skopeo") || !launch_finds("umoci") || !launch_finds("tar"))
		return "skopeo, umoci and tar must be on the daemon's PATH; install these packages";
	const char *obstacle = isolation_sandbox_obstacle();
	if (obstacle != NULL)
		return obstacle;
	if (bwrap_lacks("bwrap", "--overlay-src"))
		return "bubblewrap is too old for images, which need version 0.11";
	if (try_bwrap((const char *const[]){"--overlay-src", "/usr/share", "--tmp-overlay", "/usr/share", NULL}))
		return NULL;
	return "bwrap cannot mount an overlay, which needs Linux 5.11";
}
