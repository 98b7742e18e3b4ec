/* `job retry` starts a job with only the tasks that a batch job did not complete. The retry is an ordinary job with the same
 * count, so its tasks keep their indexes. It begins as if it had already completed the others. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOBS_JOB_RETRY_H
#define CLUSTERD_COORDINATOR_STATE_JOBS_JOB_RETRY_H

#include "coordinator/state/jobs/jobs.h"

/* Fails only if the catalog does. */
int job_retry(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer);

#endif
