/* A control group (version 2) of its own for each runner and task, below the daemon's, where that is allowed: ending a group
 * is one write, and nothing that forks can outrun it. Without it, everything works by the process tree alone. */
#ifndef CLUSTERD_PROCESS_CGROUP_H
#define CLUSTERD_PROCESS_CGROUP_H

#include "base/error.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define CGROUP_PATH_SIZE 600
#define CGROUP_LEAF "clusterd-daemon"

/* 0 means no limit. */
struct cgroup_limits {
	uint32_t cpu;       /* a weight, in thousandths of a CPU; cgroups without one have 1000 */
	uint32_t cpu_limit; /* in thousandths of a CPU */
	uint64_t memory;    /* bytes */
	uint64_t processes; /* including their threads */
	bool spares_others; /* Out of memory, the kernel kills only the largest process. */
};

/* Moves the daemon into CGROUP_LEAF and enables the controllers that limits need (cgroup_setup.c). Call it before any child is started.
 * If it fails, `error` says why, and cgroups may still be available without limits. */
int cgroup_enable_limits(struct error *error);
/* The directory in which cgroups are created: the cgroup of this process, or its parent if that is CGROUP_LEAF. Returns 0 or −1. */
int cgroup_base(char ret_path[CGROUP_PATH_SIZE]);
/* Saves this process and its forks from looking that up again. Only for a process that has one thread and stays in its cgroup. */
void cgroup_remember_base(void);
/* Read and write the file `name` of a cgroup. They return false on failure, and cgroup_read also for an empty file. */
bool cgroup_read(const char *path, const char *name, char *ret_text, size_t size);
bool cgroup_write(const char *path, const char *name, const char *text);

/* Where the group of the runner `pid` is, or would be. 0, or −1: there is no such thing here, `ret_path` is "". */
int cgroup_find(pid_t pid, char ret_path[CGROUP_PATH_SIZE]);
/* Makes it; the same results. */
int cgroup_create(pid_t pid, char ret_path[CGROUP_PATH_SIZE]);
/* The same by a name that does not begin with a digit. One of that name that is empty is made anew. */
int cgroup_find_named(const char *name, char ret_path[CGROUP_PATH_SIZE]);
int cgroup_create_named(const char *name, char ret_path[CGROUP_PATH_SIZE]);
/* Sets the limits whose controllers are enabled. Returns true if the kernel now enforces a memory limit. */
bool cgroup_limit(const char *path, const struct cgroup_limits *limits);
bool cgroup_was_out_of_memory(const char *path);   /* the kernel has killed something in it for that */
/* A descriptor (close on exec) of its directory, for `struct launch`; −1 on failure. */
int cgroup_entrance(const char *path);
void cgroup_kill(const char *path);   /* SIGKILL to all in it; "" is fine */
int cgroup_remove(const char *path);  /* it must be empty; 0 or −1 (errno); "" is fine */
bool cgroup_remove_patiently(const char *path); /* tries again for up to 50 ms; false: it is still there */

#endif
