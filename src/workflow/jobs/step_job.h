/* A process with `cpu`, `memory`, `gpus` or `resources` runs each attempt as a job of one task, so that only the
 * scheduler counts capacity. Nobody declares that job. Its definition is derived from the process, whose name and version
 * it has. The process's retries and timeout apply, so the job has none. */
#ifndef CLUSTERD_WORKFLOW_JOBS_STEP_JOB_H
#define CLUSTERD_WORKFLOW_JOBS_STEP_JOB_H

#include "base/arena.h"
#include "workflow/jobs/job.h"
#include "workflow/steps/demand.h"

#define STEP_JOB_TYPE "step" /* in the table job */

/* `gpus` and `resources` together. */
struct resource_request step_job_resources(const struct process_settings *process, struct arena *arena);
/* The definition borrows from the process. */
const struct definition *step_job_derive(const struct definition *process, const struct step_demand *demand,
                                         struct arena *arena);

#endif
