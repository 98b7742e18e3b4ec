/* Finds out whether this node can run sandboxes and images, and what its operator has to change if it cannot. */
#include "sandbox/internal.h"

#include "records/root_daemon.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define APPARMOR_SETTING "/proc/sys/kernel/apparmor_restrict_unprivileged_userns"

bool file_write_text(const char *path, const char *text)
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
	bool entered = unshare(namespaces | CLONE_NEWUSER) == 0 && file_write_text("/proc/self/setgroups", "deny") &&
	               file_write_text("/proc/self/uid_map", users) && file_write_text("/proc/self/gid_map", groups);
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

void ambient_capabilities_drop(void)
{
	prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
}

/* Runs a program from this process's PATH without an environment, and discards its errors. Returns whether it succeeded. */
__attribute__((noinline)) static bool succeeds(const char *const *argv, volatile int output)
{
	char *const env[] = {NULL};
	int status = -1;
	int nothing = open("/dev/null", O_WRONLY | O_CLOEXEC);
	/* NOLINTBEGIN(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork): only system calls follow */
	pid_t pid = vfork();
	if (pid == 0) {
		dup2(output >= 0 ? output : nothing, STDOUT_FILENO);
		dup2(nothing, STDERR_FILENO);
		ambient_capabilities_drop();
		execvpe(argv[0], (char *const *)argv, env);
		_exit(127);
	}
	/* NOLINTEND(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork) */
	while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
		continue;
	if (nothing >= 0)
		close(nothing);
	return status == 0;
}

bool program_output(const char *program, const char *option, char *ret_text, size_t size)
{
	int output = memfd_create("output", MFD_CLOEXEC);
	bool succeeded = output >= 0 && succeeds((const char *const[]){program, option, NULL}, output);
	ssize_t length = succeeded ? pread(output, ret_text, size - 1, 0) : 0;
	if (output >= 0)
		close(output);
	ret_text[length > 0 ? length : 0] = '\0';
	return length > 0;
}

/* Distributions add options to old releases, so the version number does not tell. */
bool bwrap_lacks(const char *bwrap, const char *option)
{
	char help[16384];
	return program_output(bwrap, "--help", help, sizeof help) && strstr(help, option) == NULL;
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

bool runtime_fits_kernel(void)
{
	return syscall(SYS_mount_setattr, -1, NULL, 0, NULL, 0) != 0 && errno == EINVAL;
}

bool isolation_has_runtime(const struct isolation_runtime *runtime)
{
	return runtime->program.size != 0 && launch_finds(runtime->program.data) && runtime_fits_kernel();
}

/* A runtime needs the same privileges as a sandbox, which is much quicker to try. */
const char *isolation_image_obstacle(const struct isolation_runtime *runtime)
{
	if (!launch_finds("skopeo") || !launch_finds("gzip") || !launch_finds("tar"))
		return "skopeo, gzip and tar must be on the daemon's PATH; install these packages";
	const char *obstacle = isolation_sandbox_obstacle();
	if (obstacle != NULL || isolation_has_runtime(runtime))
		return obstacle;
	if (runtime->required)
		return RUNTIME_MISSING;
	if (bwrap_lacks("bwrap", "--overlay-src"))
		return "bubblewrap is too old for images, which need version 0.11, or runc under a root "
		       "daemon" ROOT_DAEMON_HINT;
	if (try_bwrap((const char *const[]){"--overlay-src", "/usr/share", "--tmp-overlay", "/usr/share", NULL}))
		return NULL;
	return "bwrap cannot mount an overlay, which needs Linux 5.11";
}
