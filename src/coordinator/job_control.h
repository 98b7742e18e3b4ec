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
	/* These take `job`. */
	JOB_ACTION_PAUSE,
	JOB_ACTION_RESUME,
	JOB_ACTION_BACKFILL, /* `times` */
	JOB_ACTION_CANCEL_BACKFILL,
	JOB_ACTION_RUN_NOW,
	JOB_ACTION_DEQUEUE, /* starts the next queued time, if it is its turn */
	/* These take `job_name`, `volume` and `task`. */
	JOB_ACTION_FORGET_VOLUME,
	JOB_ACTION_DELETE_VOLUME,
	JOB_ACTION_ASSIGN_VOLUME, /* `node_name`; since version 7, `text` may be its stamp */
	/* Since version 5. These take `job_name` and `build`. */
	JOB_ACTION_DECLARE_BUILD, /* `text` */
	JOB_ACTION_SCALE_BUILD,   /* `task_count` */
	JOB_ACTION_RELEASE_BUILD,
	JOB_ACTION_END_CHECK,  /* `position` is the log index at which the check began, and `text` its report */
	JOB_ACTION_FAIL_CHECK, /* the same, with the reason as `text` */
	/* `instance`; `position` and `step` are its last outcome and its step then; `text` is the refusal, or empty */
	JOB_ACTION_END_TRIAL,
	JOB_ACTION_MOVE_INSTANCE, /* `instance`; with `is_forced`, its queued signals do not prevent the move */
	JOB_ACTION_SET_TUNNEL,    /* since version 5: `node`, `tunnel_port` and `tunnel_key` */
	JOB_ACTION_PRUNE,         /* `job_name`, `kept_versions` */
	JOB_ACTION_END_AWAITING,  /* `node_name`: see state/jobs/awaited_nodes.h */
	JOB_ACTION_CORRECT_BUILD, /* since version 6: `job`, `build`, and as `text` the `env` of RolloutJob */
	JOB_ACTION_CREATE_VOLUME, /* since version 6: as JOB_ACTION_ASSIGN_VOLUME */
	JOB_ACTION_STAMP_VOLUMES, /* since version 7: `node_name`, and as `text` a part of its list of directories */
	JOB_ACTION_START,         /* since version 7: `job` or `job_name`; `build` is the version, or 0 */
	/* Since version 8. `text` lists the volumes, `node_name` is their target, and `position` is the id of the move.
	 * They also take `is_forced`. */
	JOB_ACTION_BEGIN_MOVE,
	JOB_ACTION_FINISH_MOVE,
	JOB_ACTION_CANCEL_MOVE,
	/* Since version 9. */
	JOB_ACTION_SET_RESOURCES, /* `node`, and as `text` the ids that it declares (workflow/steps/resources.h) */
	JOB_ACTION_RETRY, /* `job` or `job_name`; since version 11, `text` has new settings, with `is_confined` */
	/* Since version 10. */
	JOB_ACTION_RETRY_LATEST, /* as JOB_ACTION_RETRY */
	JOB_ACTION_SET_PRIORITY, /* `job`, `priority` */
	/* Since version 11. */
	/* This records the state of a replica of the store in `replica_record`. `node` and `node_name` identify its member. */
	JOB_ACTION_SET_REPLICA,
	JOB_ACTION_REQUEUE,      /* This takes `job`. */
	JOB_ACTION_REQUEUE_TASK, /* These two take `job` and `task`. */
	JOB_ACTION_STOP_TASK,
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
	/* The log stores all of these in its field `task`, and the action says which one that is. */
	union {
		uint32_t task;        /* This is the index of a task, or of the task that a volume belongs to. */
		uint32_t is_confined; /* A personal token has asked. */
		uint32_t task_count;
		uint32_t step;
		uint32_t is_forced;
		uint32_t kept_versions;
		uint32_t priority;
		uint32_t replica_record; /* This is an enum replica_record. */
	};
	struct slice node_name;
	uint32_t build;
	uint64_t instance;
	uint64_t position;
	struct slice text;
	uint16_t tunnel_port;
	struct slice tunnel_key;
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
