/* The processes of this machine, as /proc lists them. The list is not taken in one moment, so parents may be missing, or form circles:
 * who walks up bounds the steps. */
#ifndef CLUSTERD_PROCESS_PROCESSES_H
#define CLUSTERD_PROCESS_PROCESSES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct process {
	pid_t pid;
	pid_t parent;
	pid_t group;
	pid_t session;
	char name[16];  /* Bytes that are not printable ASCII are replaced. */
	bool has_ended; /* The process has ended, but its parent has not collected it yet. */
	bool handles_sigterm;
	uint32_t threads;
	uint64_t resident; /* bytes, including the pages of files and pages that other processes share */
	uint64_t ticks;    /* of CPU time, including that of the children that it has waited for */
	int mark; /* the caller's, 0 at first */
};

/* Zeroed at first. */
struct processes {
	struct process *all; /* by pid */
	size_t count;
	size_t capacity;
};

/* Lists them anew; none when /proc cannot be read. */
void processes_list(struct processes *processes);
/* Reads the current state of one process, without a list. */
bool processes_is_running(pid_t pid);
/* NULL: it is not in the list. */
struct process *processes_find(const struct processes *processes, pid_t pid);
void processes_finish(struct processes *processes);

#endif
