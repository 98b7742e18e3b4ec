/* Decides which nodes an array avoids. A broken node fails a task at once and is free for the next, so it would
 * otherwise fail almost all tasks. A node is blamed only while another node does better, because the fault may be the
 * job's own. This is pure, and only the leader's memory has it. avoided_nodes.c connects it to the scheduler. */
#ifndef CLUSTERD_NODE_JOBS_FAILURE_STREAKS_H
#define CLUSTERD_NODE_JOBS_FAILURE_STREAKS_H

#include "base/time.h"

#include <stdbool.h>
#include <stdint.h>

#define STREAK_FAILURES 3
#define STREAK_QUICK_MS 10000   /* A task that fails sooner than this has failed quickly. */
#define STREAK_AVOIDED_MS 30000 /* A node is avoided for this long at first, and each time for twice as long. */
#define STREAK_AVOIDED_MAX_MS 3600000

/* The streaks of one job. All zero is a valid start. */
struct failure_streaks {
	struct failure_streak *by_node;
	uint32_t blamed;          /* The number of nodes that have been avoided, and have had no success since. */
	uint64_t succeeded_on[2]; /* The last nodes with a success and no streak since. 0 is no node. */
};

struct task_failure {
	uint64_t node;
	msec duration;
	bool runs_elsewhere; /* A task of the job runs on a node without a streak, or another job has shown this one to fail. */
};

/* These two return whether the avoided nodes have changed. */
bool streaks_note_success(struct failure_streaks *streaks, uint64_t node);
bool streaks_note_failure(struct failure_streaks *streaks, struct task_failure failure, msec now);
/* Whether the last STREAK_FAILURES tasks on the node have all failed quickly. */
bool streaks_has(const struct failure_streaks *streaks, uint64_t node);
bool streaks_avoids(const struct failure_streaks *streaks, uint64_t node, msec now);
/* Calls `visit` for each blamed node, provided that a task has succeeded on another node. */
void streaks_each_confirmed(const struct failure_streaks *streaks, void (*visit)(void *context, uint64_t node),
                            void *context);
void streaks_finish(struct failure_streaks *streaks);

#endif
