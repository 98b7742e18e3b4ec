/* Which calls of a process share its `concurrency` and `rate`: those with the same value of the `limit_by` parameter. */
#ifndef CLUSTERD_COORDINATOR_LIMIT_VALUE_H
#define CLUSTERD_COORDINATOR_LIMIT_VALUE_H

#include "workflow/definitions/definition.h"

/* A hash of the parameter's value in the arguments of a call, which is the same for equal values and is stored in the
 * catalog. 0 without `limit_by`, and for the call of an older version that lacks the parameter. */
uint64_t limit_value(const struct process_settings *settings, struct slice args);
uint64_t limit_hash(uint64_t seed, struct slice text); /* of any text; the same on all nodes */

static inline bool settings_have_limits(const struct process_settings *settings)
{
	return settings->concurrency != 0 || settings->rate_count != 0 || settings->limit_by.size != 0;
}

/* The limits of a run, which come with the call and not with a definition. The runs of a workflow share them if they have
 * the same name and the same value of `limit_by`. */
struct run_limits {
	struct process_settings settings;
	uint64_t value; /* a hash of the run's name and its `limit_by`; never 0 */
	/* "WORKFLOW/PERIOD", in place of the name of a process. All starts under one name expire after the same time. */
	char group[160];
};

/* `settings` are the arguments of the run's call. Returns false if it has no limits. */
bool run_limits_read(const struct definition *duty, struct slice name, struct slice settings,
                     struct run_limits *ret_limits);

#endif
