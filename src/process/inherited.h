/* The attributes that a process passes on to its children and that other processes can change, as `renice -p $PPID` does.
 * A runner compares them after each command, and is not reused if they differ. Restoring them is no option,
 * because a lowered hard limit or priority cannot be raised without privileges. */
#ifndef CLUSTERD_PROCESS_INHERITED_H
#define CLUSTERD_PROCESS_INHERITED_H

#include <sched.h>
#include <stdbool.h>
#include <sys/resource.h>

/* Compared as bytes, so it has no padding. An attribute that cannot be read has the same value every time. */
struct inherited {
	struct rlimit limits[RLIM_NLIMITS];
	cpu_set_t cpus[8]; /* for the most CPUs that Linux supports */
	struct sched_param priority;
	int policy;
	int nice;
	int io_priority;
	long timer_slack;
	char oom_score[16];
	char core_filter[16];
};

/* Those of the calling process. */
void inherited_read(struct inherited *ret_inherited);
bool inherited_changed(const struct inherited *before);

#endif
