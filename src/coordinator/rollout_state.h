/* The kinds and states of a rollout, which replaces the tasks of a job. */
#ifndef CLUSTERD_COORDINATOR_ROLLOUT_STATE_H
#define CLUSTERD_COORDINATOR_ROLLOUT_STATE_H

enum rollout_kind { ROLLOUT_KIND_START, ROLLOUT_KIND_UPDATE, ROLLOUT_KIND_RESTART, ROLLOUT_KIND_REVERT };

/*   running → paused → running     its canaries are healthy, and are promoted
 *   paused → running               also when a canary is gone and has to be replaced
 *   running → completed
 *   running, paused → failed       a new task failed, or the deadline passed
 *   running, paused → reverting    the same with auto_revert; then → reverted, or failed
 *   failed → completed             only if there is no earlier version to fall back to, and all tasks recover */
enum rollout_state {
	ROLLOUT_NONE, /* not a service or system job, or not changed since before state machine version 3 */
	ROLLOUT_RUNNING,
	ROLLOUT_PAUSED,
	ROLLOUT_COMPLETED,
	ROLLOUT_FAILED,
	ROLLOUT_REVERTING,
	ROLLOUT_REVERTED,
};
extern const char *const rollout_state_names[];

/* The reason of an allocation that an update has stopped although no other task was healthy, or in favor of a canary.
 * Clients find the allocation by this text, and warn. */
#define STOPPED_FOR_ROOM "it was stopped before its replacement started, because batch work left no room for both"

#endif
