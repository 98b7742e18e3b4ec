/* Schedules that programs create instead of writing a job in a .flow file. Each is an ordinary periodic job. Its
 * description in JSON is registered and stored as a source file with a special path. */
#ifndef CLUSTERD_WORKFLOW_CODE_SCHEDULE_H
#define CLUSTERD_WORKFLOW_CODE_SCHEDULE_H

#include "base/arena.h"
#include "base/error.h"
#include "workflow/definitions/definition.h"

#define SCHEDULE_PATH "<schedule>"
#define SCHEDULE_NAME_SIZE_MAX 128
#define SCHEDULE_SUFFIX ".schedule" /* follows the name of a workflow in the name of its own schedule */

/* Reads {name, workflow, cron, args?, timezone?, overlap?, catch_up?} into a job that has no version yet. Its source is
 * the same JSON in a normal form. ERR_INVALID. */
int schedule_read(struct arena *arena, struct slice json, struct definition *ret_job, struct error *error);
/* Reads the member `schedule` of a workflow's declaration into workflow->schedule. */
int schedule_read_own(struct arena *arena, struct slice json, struct definition *workflow, struct error *error);
/* Checks that the job can start `workflow`, which is NULL if no definition has the name. */
int schedule_check_workflow(uint64_t version, const struct definition *job, const struct definition *workflow,
                            struct error *error);

#endif
