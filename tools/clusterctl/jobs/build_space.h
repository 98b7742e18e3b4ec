/* The part of `job status` that shows the disk space of a worker job's old builds. */
#ifndef CLUSTERCTL_JOBS_BUILD_SPACE_H
#define CLUSTERCTL_JOBS_BUILD_SPACE_H

#include "job_query.h"

/* Prints nothing if the job has no old build. Returns an exit code. */
int print_build_space(struct context *context, const struct job_ref *job);

#endif
