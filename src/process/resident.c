/* Reads the memory counters of /proc; see resident.h. */
#include "process/resident.h"

#include "sandbox/isolation.h"

#include <linux/kcmp.h>
#include <linux/magic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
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
