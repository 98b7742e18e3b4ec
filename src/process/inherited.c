#include "process/inherited.h"

#include <fcntl.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define IO_PRIORITY_OF_PROCESS 1 /* IOPRIO_WHO_PROCESS, which older kernel headers lack */

static void read_text(const char *path, char *ret_text, size_t size)
{
	int file = open(path, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return;
	if (read(file, ret_text, size) < 0)
		ret_text[0] = '\0';
	close(file);
}

void inherited_read(struct inherited *ret_inherited)
{
	memset(ret_inherited, 0, sizeof *ret_inherited);
	for (int i = 0; i < RLIM_NLIMITS; i++)
		getrlimit((__rlimit_resource_t)i, &ret_inherited->limits[i]);
	sched_getaffinity(0, sizeof ret_inherited->cpus, ret_inherited->cpus);
	sched_getparam(0, &ret_inherited->priority);
	ret_inherited->policy = sched_getscheduler(0);
	ret_inherited->nice = getpriority(PRIO_PROCESS, 0);
	ret_inherited->io_priority = (int)syscall(SYS_ioprio_get, IO_PRIORITY_OF_PROCESS, 0);
	ret_inherited->timer_slack = prctl(PR_GET_TIMERSLACK);
	read_text("/proc/self/oom_score_adj", ret_inherited->oom_score, sizeof ret_inherited->oom_score);
	read_text("/proc/self/coredump_filter", ret_inherited->core_filter, sizeof ret_inherited->core_filter);
}

bool inherited_changed(const struct inherited *before)
{
	struct inherited now;
	inherited_read(&now);
	return memcmp(&now, before, sizeof now) != 0;
}
