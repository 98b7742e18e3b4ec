/* Names the outcomes for which a job can wait. The setting `after` and the option --after use the same names. */
#ifndef CLUSTERD_WORKFLOW_JOBS_JOB_OUTCOMES_H
#define CLUSTERD_WORKFLOW_JOBS_JOB_OUTCOMES_H

#include "workflow/jobs/job.h"

static const char *const job_outcome_names[] = {
	[AFTER_SUCCESS] = "success", [AFTER_FAILURE] = "failure", [AFTER_END] = "end", [AFTER_EACH] = "each"};
#define OUTCOME_COUNT (sizeof job_outcome_names / sizeof *job_outcome_names)

#endif
