/* The numbers and texts in a TaskReport message, with which an executor tells of a task that a TaskOrder message has given it.
 * They are declared here so that the node, which does no I/O, needs no header of the executor. */
#ifndef CLUSTERD_COORDINATOR_ASSIGNMENT_H
#define CLUSTERD_COORDINATOR_ASSIGNMENT_H

#include "records/end_cause.h"
#include "records/volume_stamp.h"
#include "workflow/jobs/job.h"

/* Whether what a task has printed on stdout is a result, and how it is read (enum stdout_form + 1). */
enum task_output { TASK_OUTPUT_NONE, TASK_OUTPUT_JSON, TASK_OUTPUT_TEXT, TASK_OUTPUT_LINES, TASK_OUTPUT_UNIT };

/* What became of that. */
enum task_outcome {
	TASK_OUTCOME_NONE,
	TASK_OUTCOME_VALUE,   /* a JSON value */
	TASK_OUTCOME_FAULT,   /* why it is none, for a person */
	TASK_OUTCOME_TIMEOUT, /* the same, for a step with resources that has exceeded its timeout */
};

#define STEP_MESSAGE_MAX 4096U /* bytes of the message with which a step with resources fails */

#define ALLOCATION_TEMPLATE_PURPOSE "template" /* of the envelopes in a TaskTemplates message */

/* Only a report has TASK_LOST, for a task that has ended in an unknown way or was given back. */
enum task_state { TASK_STARTING, TASK_RUNNING, TASK_STOPPING, TASK_ENDED, TASK_LOST };

/* The start of the text of a task that is reported as lost without having run, so that it is placed again. The port follows. */
#define ALLOCATION_PORT_IN_USE "not started: another program uses port "

/* The stored log entries of release 0.3 have no field `declined`, so only this text says so. */
static inline bool declined_in_release_0_3(struct slice text)
{
	struct slice prefix = SLICE(ALLOCATION_PORT_IN_USE);
	return text.size >= prefix.size && slice_equal((struct slice){text.data, prefix.size}, prefix);
}

/* Why a task that is reported as starting cannot start yet. Sent in a TaskReport message. */
enum task_wait {
	TASK_WAIT_NONE,
	TASK_WAIT_VOLUME_MISSING,
	TASK_WAIT_VOLUME_OUTDATED,
	TASK_WAIT_VOLUME_EXPORTED,
	TASK_WAIT_VOLUME_STRAY,
	TASK_WAIT_VOLUME_IN_DOUBT,
	TASK_WAIT_HOST_PATH,
	TASK_WAITS,
};

/* The start of the text of such a task. The volume's path follows. */
#define ALLOCATION_VOLUME_MISSING "waiting for the missing volume "
#define ALLOCATION_VOLUME_OUTDATED "waiting because a move has outdated the volume "
#define ALLOCATION_VOLUME_EXPORTED "waiting for the export of the volume "
#define ALLOCATION_VOLUME_STRAY "waiting for a task of another data directory to release the volume "
#define ALLOCATION_VOLUME_IN_DOUBT "waiting because the catalog has another stamp than the directory "
#define ALLOCATION_HOST_PATH "waiting for the disk or directory of the host path "

/* The result of the check `serves`. Sent in a TaskReport message. */
enum task_serving { TASK_SERVING_UNKNOWN, TASK_SERVING_NO, TASK_SERVING_YES };

#endif
