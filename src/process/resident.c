/* Reads the memory counters of /proc; see resident.h. */
#include "process/resident.h"

#include "base/table.h"
#include "sandbox/isolation.h"

#include <limits.h>
#include <linux/kcmp.h>
#include <linux/magic.h>
#include <mntent.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

/* Adds the values of two lines of the form "Name:  123 kB" to `sum`. Returns false unless the file has both. */
static bool add_lines(const char *path, const char *anonymous, const char *shared, struct resident *sum)
{
	char line[256];
	uint64_t bytes[2] = {0};
	int found = 0;
	FILE *file = fopen(path, "re");
	if (file == NULL)
		return false;
	while (found < 2 && fgets(line, sizeof line, file) != NULL) {
		bool is_shared = strncmp(line, shared, strlen(shared)) == 0;
		if (is_shared || strncmp(line, anonymous, strlen(anonymous)) == 0) {
			bytes[is_shared] = strtoull(strchr(line, ':') + 1, NULL, 10) * 1024;
			found++;
		}
	}
	fclose(file);
	if (found == 2) {
		sum->anonymous += bytes[false];
		sum->shared += bytes[true];
	}
	return found == 2;
}

void resident_add(struct resident *resident, const struct process *process)
{
	char path[64];
	/* Between vfork and exec, a child reports all of its parent's memory as its own. */
	if (syscall(SYS_kcmp, process->pid, process->parent, KCMP_VM, 0, 0) == 0)
		return;
	snprintf(path, sizeof path, "/proc/%d/smaps_rollup", (int)process->pid);
	if (add_lines(path, "Pss_Anon:", "Pss_Shmem:", resident))
		return;
	/* The process is not dumpable, or Linux is older than 5.3. Shared pages count in full. */
	snprintf(path, sizeof path, "/proc/%d/status", (int)process->pid);
	add_lines(path, "RssAnon:", "RssShmem:", resident);
}

/* An overlay reports the usage of its upper layer. */
uint64_t resident_of_root(pid_t started)
{
	char path[64];
	struct statfs system;
	snprintf(path, sizeof path, "/proc/%d/root" SANDBOX_MARK, (int)isolation_sandbox_command(started));
	if (statfs(path, &system) != 0 || system.f_type != OVERLAYFS_SUPER_MAGIC)
		return 0;
	return (uint64_t)(system.f_blocks - system.f_bfree) * (uint64_t)system.f_bsize;
}

/* Returns the bytes in the tmpfs directories that a process has mounted. It skips the devices in `seen`, and adds the
 * others to it. */
static uint64_t sum_new_mounts(pid_t pid, struct table *seen)
{
	char path[PATH_MAX];
	char line[PATH_MAX];
	struct mntent mount;
	uint64_t bytes = 0;
	snprintf(path, sizeof path, "/proc/%d/mounts", (int)pid);
	FILE *mounts = setmntent(path, "re");
	if (mounts == NULL)
		return 0;
	while (getmntent_r(mounts, &mount, line, sizeof line) != NULL) {
		struct stat status;
		struct statfs system;
		snprintf(path, sizeof path, "/proc/%d/root%s", (int)pid, mount.mnt_dir);
		if (strcmp(mount.mnt_type, "tmpfs") != 0 || stat(path, &status) != 0 || !S_ISDIR(status.st_mode) ||
		    table_get(seen, status.st_dev, 0) != 0)
			continue;
		table_add(seen, status.st_dev, 1);
		if (statfs(path, &system) == 0 && system.f_type == TMPFS_MAGIC)
			bytes += (uint64_t)(system.f_blocks - system.f_bfree) * (uint64_t)system.f_bsize;
	}
	endmntent(mounts);
	return bytes;
}

uint64_t resident_of_mounts(pid_t started)
{
	char path[64];
	struct table seen = {0};
	pid_t command = isolation_sandbox_command(started);
	snprintf(path, sizeof path, "/proc/%d/root" SANDBOX_MARK, (int)command);
	if (access(path, F_OK) != 0)
		return 0;
	sum_new_mounts(getpid(), &seen); /* What the node has mounted too does not belong to the task. */
	uint64_t bytes = sum_new_mounts(command, &seen);
	table_finish(&seen);
	return bytes;
}

uint64_t resident_total(const struct resident *resident)
{
	return resident->anonymous + (resident->shared > resident->files ? resident->shared : resident->files);
}

uint64_t resident_of_machine(void)
{
	struct resident resident = {0};
	add_lines("/proc/meminfo", "AnonPages:", "Shmem:", &resident);
	return resident_total(&resident);
}
