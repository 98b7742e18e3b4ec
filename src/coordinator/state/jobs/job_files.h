/* What job_files.c and declared_schedules.c offer besides internal.h. Private to the state machine. Functions return the
 * catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOB_FILES_H
#define CLUSTERD_COORDINATOR_STATE_JOB_FILES_H

#include "coordinator/command.h"
#include "coordinator/state/jobs/jobs.h"

/* Stores the attachments of a registration. */
int attachments_store(struct machine *machine, const Log__Entry *command);
/* Stops the schedules that the workflows of a worker job declare. Call it while the job still owns their names. */
int declared_schedules_stop(struct machine *machine, const struct job *job);
/* Stops a periodic job. Unlike `job stop`, this lets its runs finish. */
int schedule_retire(struct machine *machine, struct job *job);

#endif
