/* Measures resident memory from /proc, to enforce memory limits where cgroups cannot. Only anonymous and shared memory counts: the
 * kernel can drop the pages of files at any time, so a cgroup would not kill a task for them either. */
#ifndef CLUSTERD_PROCESS_RESIDENT_H
#define CLUSTERD_PROCESS_RESIDENT_H

#include "process/processes.h"

/* The bytes that one process uses. A page that several processes share is divided among them, so the results can be added up. This is
 * slow for a large process, because the kernel walks its page tables. */
uint64_t resident_of_process(const struct process *process);
/* The bytes that all processes of the machine use. This is fast. */
uint64_t resident_of_machine(void);

#endif
