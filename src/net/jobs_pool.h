/* A pool is a `struct jobs` with several threads, for jobs that do not depend on each other. They begin in the order in
 * which they were given, and end in any order. jobs_abandon does not accept a pool. */
#ifndef CLUSTERD_NET_JOBS_POOL_H
#define CLUSTERD_NET_JOBS_POOL_H

#include "net/jobs.h"

#define JOBS_THREADS_MAX 16U

/* As jobs_create. A further thread is started only when a job would have to wait, up to `threads`. */
int jobs_create_pool(const char *name, unsigned threads, struct jobs **ret_jobs);

#endif
