/* Connects a thread of jobs.h to the event loop. */
#ifndef CLUSTERD_NET_JOBS_WATCH_H
#define CLUSTERD_NET_JOBS_WATCH_H

#include "net/jobs.h"
#include "net/loop.h"

static inline void jobs_on_ready(void *jobs, bool readable, bool writable)
{
	(void)readable, (void)writable;
	jobs_collect(jobs);
}

/* Collects the jobs that are done, until the caller destroys the watch. */
static inline struct loop_watch *jobs_watch(struct loop *loop, struct jobs *jobs)
{
	struct loop_watch *watch = loop_watch_create(loop, jobs_descriptor(jobs), jobs_on_ready, jobs);
	loop_watch_set(watch, true, false);
	return watch;
}

#endif
