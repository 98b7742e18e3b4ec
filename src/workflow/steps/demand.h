/* What one attempt of a step asks for. Each of `cpu`, `memory` and `timeout` is a constant, or an expression of the
 * parameters and `attempt`. The evaluation is pure, so the leader, the other servers and the step's node each repeat it. */
#ifndef CLUSTERD_WORKFLOW_STEPS_DEMAND_H
#define CLUSTERD_WORKFLOW_STEPS_DEMAND_H

#include "workflow/definitions/definition.h"

struct step_demand {
	uint32_t cpu;    /* This counts thousandths of a CPU. */
	uint64_t memory; /* This counts bytes, and 0 means no limit. */
	msec timeout;
};

/* A computed `cpu` or `memory` counts as 0 here, and a computed `timeout` as the default. */
struct step_demand step_demand_constant(const struct process_settings *settings, uint32_t attempt);
/* `args` has all parameters in their order, and `attempt` starts at 1. A computed value is rounded up to a thousandth of
 * a CPU, a MiB or a millisecond, and is at least that much. After ERR_INVALID, the attempt must fail with the error, and
 * `demand` still has values with which it can be placed. `error` may be NULL. */
int step_demand_of(const struct definition *process, struct slice args, uint32_t attempt, struct step_demand *demand,
                   struct error *error);

#endif
