/* Decides to which namespace a problem belongs, for SQL, the metrics and acknowledgements. The subject of a problem of
 * work is a stored name, and so tells the namespace. The other problems belong to the whole cluster. */
#ifndef CLUSTERD_RECORDS_PROBLEM_OWNER_H
#define CLUSTERD_RECORDS_PROBLEM_OWNER_H

#include "records/namespace.h"

#define SHARED_VOLUME_SUBJECT "all-jobs/" /* The stored name of a shared volume follows this. */

/* Returns the prefix of the problem's namespace. It is empty for `default` and for the cluster. */
static inline struct slice problem_prefix(struct slice subject)
{
	return name_prefix(name_without_prefix(SLICE(SHARED_VOLUME_SUBJECT), subject));
}

static inline bool problem_is_of_cluster(struct slice kind, struct slice subject)
{
	static const char *const of_work[] = {
		"workflow_blocked",   "workflow_failing",  "keys_expiring",    "signal_unhandled",
		"child_abandoned",    "no_worker",         "step_unplaceable", "step_waiting",
		"step_failing",       "schedule_failing",  "schedule_overdue", "job_failed",
		"job_failing",        "job_unplaceable",   "job_waiting",      "job_starving",
		"hold_stalled",       "service_unhealthy", "service_crashing", "service_failed",
		"replicas_together",  "partition_missing", "rollout_failed",   "rollout_paused",
		"project_blocked",    "task_unreachable",  "not_isolated",     "volume_in_doubt",
		"volume_unprotected", "outbox_undelivered"};
	bool is_host_path = subject.size != 0 && subject.data[0] == '/';
	for (size_t i = 0; i < sizeof of_work / sizeof *of_work; i++) {
		if (slice_is(kind, of_work[i]))
			return is_host_path;
	}
	return problem_prefix(subject).size == 0;
}

#endif
