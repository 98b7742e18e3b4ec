/* Reads the memory counters of /proc; see resident.h. */
#include "process/resident.h"

#include <linux/kcmp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Adds the values of two lines of the form "Name:  123 kB". Returns false unless the file has both. */
static bool add_lines(const char *path, const char *first, const char *second, uint64_t *ret_bytes)
{
	char line[256];
	uint64_t bytes = 0;
	int found = 0;
	FILE *file = fopen(path, "re");
	if (file == NULL)
		return false;
	while (found < 2 && fgets(line, sizeof line, file) != NULL) {
		if (strncmp(line, first, strlen(first)) == 0 || strncmp(line, second, strlen(second)) == 0) {
			bytes += strtoull(strchr(line, ':') + 1, NULL, 10) * 1024;
			found++;
		}
	}
	fclose(file);
	if (found == 2)
		*ret_bytes = bytes;
	return found == 2;
}

uint64_t resident_of_process(const struct process *process)
{
	char path[64];
	uint64_t bytes = 0;
	/* Between vfork and exec, a child reports all of its parent's memory as its own. */
	if (syscall(SYS_kcmp, process->pid, process->parent, KCMP_VM, 0, 0) == 0)
		return 0;
	snprintf(path, sizeof path, "/proc/%d/smaps_rollup", (int)process->pid);
	if (add_lines(path, "Pss_Anon:", "Pss_Shmem:", &bytes))
		return bytes;
	/* The process is not dumpable, or Linux is older than 5.3. Shared pages count in full. */
	snprintf(path, sizeof path, "/proc/%d/status", (int)process->pid);
	add_lines(path, "RssAnon:", "RssShmem:", &bytes);
	return bytes;
}

uint64_t resident_of_machine(void)
{
	uint64_t bytes = 0;
	add_lines("/proc/meminfo", "AnonPages:", "Shmem:", &bytes);
	return bytes;
}
