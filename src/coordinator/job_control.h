/* The fields of COMMAND_JOB_CONTROL, which changes schedules and volumes and records planned restarts. It exists since
 * state machine version 4. The numbers of its actions are stored in the log. */
#ifndef CLUSTERD_COORDINATOR_JOB_CONTROL_H
#define CLUSTERD_COORDINATOR_JOB_CONTROL_H

#include "base/slice.h"
#include "base/time.h"

#include <stdint.h>

enum job_action {
	JOB_ACTION_NODE_RESTARTS, /* `node`, `generation` */
	JOB_ACTION_END,
};

struct job_control {
	enum job_action action;
	uint64_t node;
	uint64_t generation;
};

#endif
