/* Decides how many tasks a build of a worker job should have. It grows at once with its backlog, and shrinks only to the
 * most that it has needed during the last `idle`, so a load that comes and goes does not make it flap. */
#ifndef CLUSTERD_COORDINATOR_SCALING_H
#define CLUSTERD_COORDINATOR_SCALING_H

#include "base/time.h"

#include <stdbool.h>
#include <stdint.h>

struct scaling_policy {
	uint32_t min, max;
	msec idle;
	msec backoff_max; /* of its tasks */
};

/* Tasks that are stopping do not count in any of these. */
struct scaling_load {
	uint32_t tasks;    /* that it is to have now */
	uint32_t ready;    /* those that poll */
	uint32_t retiring; /* the ready ones that are going to exit; the next two members leave them out */
	uint64_t slots;    /* the total concurrency of the ready tasks */
	uint64_t running;  /* the most calls that they have had since the last decision */
	uint64_t waiting;  /* calls that only lack a free slot */
	bool crashing;     /* a task has failed, and has not been healthy since */
};

/* A part of the slots, and the calls that only those can run. */
struct slot_kind {
	uint64_t slots, running, waiting;
};

/* Replaces these three members of the load if the kind needs more tasks than they do. */
void scaling_add_kind(struct scaling_load *load, struct slot_kind kind);

/* What one decision passes on to the next. Start with zeros. */
struct scaling {
	bool has_surplus;
	msec surplus_since;
	uint32_t most_needed; /* since then */
};

/* Returns the number of tasks, which is between `min` and `max`. `now` is on any monotonic clock. */
uint32_t scaling_decide(struct scaling *scaling, const struct scaling_policy *policy, const struct scaling_load *load,
                        msec now);
/* Whether enough other tasks are ready, so that the retiring ones need not take calls. */
bool scaling_has_successors(const struct scaling_policy *policy, const struct scaling_load *load);

#endif
