/* Measures resident memory from /proc, to enforce memory limits where cgroups cannot. Only anonymous and shared memory counts: the
 * kernel can drop the pages of files at any time, so a cgroup would not kill a task for them either. */
#ifndef CLUSTERD_PROCESS_RESIDENT_H
#define CLUSTERD_PROCESS_RESIDENT_H

#include "process/processes.h"

/* The memory of a task. It starts as zeros. */
struct resident {
	uint64_t anonymous;
	uint64_t shared;
	uint64_t files; /* in file systems that are in memory */
};

/* Adds the bytes that one process uses. A page that several processes share is divided among them, so the results can be added up. This is
 * slow for a large process, because the kernel walks its page tables. */
void resident_add(struct resident *resident, const struct process *process);
/* The bytes that a task has written to the root of its image, which is in memory; 0 if it has no image. */
uint64_t resident_of_root(pid_t started);
/* The bytes in the tmpfs mounts that only the sandbox of a task has, such as its /tmp and /dev/shm. */
uint64_t resident_of_mounts(pid_t started);
/* The shared pages may be those of its files, so only the larger of the two counts. */
uint64_t resident_total(const struct resident *resident);
/* The bytes that all processes of the machine use. This is fast. */
uint64_t resident_of_machine(void);

#endif
