/* Says in Slurm's words why a job waits. */
#ifndef CLUSTERCTL_SLURM_WAITING_REASON_H
#define CLUSTERCTL_SLURM_WAITING_REASON_H

#include "jobs.h"

/* The holds and the quotas are read once, when they first matter. The process ends if that fails. */
const char *slurm_waiting_reason(struct context *context, const struct slurm_job *job);

#endif
