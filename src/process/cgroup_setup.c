/* Prepares the daemon's cgroup (version 2) so that the cgroups of its tasks can have limits. The kernel passes a controller down only
 * from a cgroup that has no processes of its own. The daemon therefore moves itself and its helper processes into a leaf, and then
 * enables the controllers for the leaf's siblings:
 *
 *   clusterd.service/          delegated to the daemon; cgroup.subtree_control has cpu, memory and pids
 *     clusterd-daemon/         the daemon, the starter and the runners
 *     clusterd-aDEV-INODE/     one task
 *
 * The tree is flat on purpose. When systemd starts the service again while tasks still run, it must put the new daemon into
 * clusterd.service, so it first disables the controllers there. That fails, and the start with it, if a child has passed them further
 * down. The new daemon enables them again and restores the limits of the tasks that it adopts. */
#include "process/cgroup.h"

#include "base/memory.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define MOVE_ROUNDS 10 /* a helper process may fork while the others are moved */

static bool has_memory(const char *base, const char *file)
{
	char text[256];
	return cgroup_read(base, file, text, sizeof text) && strstr(text, "memory") != NULL;
}

/* systemd marks a delegated cgroup with an attribute, and hands it to the service's user. Without systemd, nothing else manages it. */
static bool is_delegated(const char *base)
{
	struct stat status;
	if (access(base, W_OK) != 0 || stat(base, &status) != 0)
		return false;
	return status.st_uid != 0 || access("/run/systemd/system", F_OK) != 0 ||
	       getxattr(base, "trusted.delegate", NULL, 0) > 0 || getxattr(base, "user.delegate", NULL, 0) > 0;
}

/* This process, a helper of this or an earlier daemon, or a process that has exited. */
static bool is_ours(const char *pid)
{
	char name[32];
	char *directory = mem_format("/proc/%s", pid);
	bool exists = cgroup_read(directory, "comm", name, sizeof name);
	mem_free(directory);
	long number = strtol(pid, NULL, 10); /* 0: in another PID namespace */
	return number == getpid() || (number > 0 && (!exists || strncmp(name, "clusterd", strlen("clusterd")) == 0));
}

/* Moves the processes of `base` to `leaf`, or only checks them if that is NULL. Returns false if one belongs to another program. */
static bool move_processes(const char *base, const char *leaf)
{
	char pid[32];
	char *path = mem_format("%s/cgroup.procs", base);
	FILE *file = fopen(path, "re");
	bool ours = file != NULL;
	while (ours && fgets(pid, sizeof pid, file) != NULL) {
		pid[strcspn(pid, "\n")] = '\0';
		ours = is_ours(pid);
		if (ours && leaf != NULL)
			cgroup_write(leaf, "cgroup.procs", pid);
	}
	if (file != NULL)
		fclose(file);
	mem_free(path);
	return ours;
}

static int enable_memory(const char *base, struct error *error)
{
	if (!is_delegated(base))
		return error_set(error, ERR_DENIED, "%s is not delegated to clusterd", base);
	if (!move_processes(base, NULL))
		return error_set(error, ERR_CONFLICT, "other programs run in %s", base);
	char *leaf = mem_format("%s/" CGROUP_LEAF, base);
	bool usable = mkdir(leaf, 0755) == 0 || errno == EEXIST;
	bool enabled = false;
	for (int round = 0; usable && !enabled && round < MOVE_ROUNDS; round++) {
		usable = move_processes(base, leaf);
		enabled = cgroup_write(base, "cgroup.subtree_control", "+memory");
	}
	int failure = errno;
	mem_free(leaf);
	return enabled ? 0 : error_set(error, ERR_IO, "cannot enable controllers in %s: %s", base, strerror(failure));
}

int cgroup_enable_limits(struct error *error)
{
	char base[CGROUP_PATH_SIZE];
	if (cgroup_base(base) != 0 || !has_memory(base, "cgroup.controllers"))
		return error_set(error, ERR_NOT_FOUND, "the cgroup v2 memory controller is not available");
	if (has_memory(base, "cgroup.subtree_control") && access(base, W_OK) == 0)
		return 0;
	int code = enable_memory(base, error);
	if (code != 0)
		return code;
	/* Separately, because a write that names an unavailable controller fails as a whole. */
	cgroup_write(base, "cgroup.subtree_control", "+pids");
	cgroup_write(base, "cgroup.subtree_control", "+cpu");
	return 0;
}
