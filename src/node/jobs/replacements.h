/* See replacements.c. Private to node/jobs. */
#ifndef CLUSTERD_NODE_JOBS_REPLACEMENTS_H
#define CLUSTERD_NODE_JOBS_REPLACEMENTS_H

#include "node/jobs/jobs.h"

struct replacement_facts {
	const struct allocation *old;
	const struct definition *version; /* of the replacement */
	bool is_draining;
	bool is_canary;
	bool adds_old_task;   /* `old` is a canary, and stays when a task of the previous version starts beside it. */
	bool is_last_healthy; /* Without `old`, the job would not serve. */
	bool is_last_old;     /* No other outdated task is healthy. */
};

/* What a job keeps between two decisions. It starts as all zero. */
struct replacement_wait {
	uint64_t old;
	uint64_t revision; /* of the rollout */
	const struct definition *version;
	msec since; /* Batch work has kept the replacement out since this time. */
};

enum replacement_step {
	REPLACE_NOTHING,      /* No decision was asked for. */
	REPLACE_SOON,         /* The request is about to have its turn. */
	REPLACE_AFTER_STOP,   /* Stop the old task now. */
	REPLACE_WITH_WARNING, /* The same, but only because of batch work. */
	REPLACE_IS_PATIENT, /* It waits for batch work for a limited time, which does not count towards the deadline. */
	REPLACE_AWAITS_BATCH,
	REPLACE_LACKS_ROOM, /* It would not fit even without batch work. */
};

enum replacement_step replacement_decide(struct node *node, const struct replacement_facts *facts,
                                         struct replacement_wait *wait);

#endif
