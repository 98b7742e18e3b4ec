/* The fields of COMMAND_JOB_CONTROL, which changes schedules and volumes and records planned restarts. It exists since
 * state machine version 4. The numbers of its actions are stored in the log. */
#ifndef CLUSTERD_COORDINATOR_JOB_CONTROL_H
#define CLUSTERD_COORDINATOR_JOB_CONTROL_H

#include "base/slice.h"
#include "base/time.h"

#include <stdint.h>

#define BACKFILL_TIMES_MAX 1000

enum job_action {
	JOB_ACTION_NODE_RESTARTS, /* `node`, `generation` */
	/* These take `job`. The first five have the numbers of ScheduleAction in wire.proto. */
	JOB_ACTION_PAUSE,
	JOB_ACTION_RESUME,
	JOB_ACTION_BACKFILL, /* `times` */
	JOB_ACTION_CANCEL_BACKFILL,
	JOB_ACTION_RUN_NOW,
	JOB_ACTION_DEQUEUE, /* starts the next queued time, if it is its turn */
	/* These take `job_name`, `volume` and `task`. */
	JOB_ACTION_FORGET_VOLUME,
	JOB_ACTION_DELETE_VOLUME,
	JOB_ACTION_ASSIGN_VOLUME, /* `node_name` */
	JOB_ACTION_END,
};

struct job_control {
	enum job_action action;
	uint64_t node;
	uint64_t generation;
	uint64_t job;
	const uint64_t *times;
	size_t time_count;
	struct slice job_name;
	struct slice volume;
	uint32_t task;
	struct slice node_name;
};

enum skip_reason { SKIP_PAUSED, SKIP_MISSED, SKIP_OVERLAP, SKIP_CHANGED, SKIP_NO_ZONE, SKIP_CANCELLED, SKIP_END };

/* Consecutive scheduled times that get no run. Part of COMMAND_JOB_DUE. */
struct job_skip {
	enum skip_reason reason;
	msec first; /* 0: there are none */
	msec last;
	uint64_t count; /* 0: too many to count */
};

#endif
