/* The reason for which a node has ended a task, as far as programs need to tell such reasons apart. The numbers are
 * sent and logged, and the names are those of the column allocation.end_cause. */
#ifndef CLUSTERD_RECORDS_END_CAUSE_H
#define CLUSTERD_RECORDS_END_CAUSE_H

enum end_cause {
	END_CAUSE_NONE,
	END_CAUSE_TIMEOUT,
	END_CAUSE_OUT_OF_MEMORY,
	END_CAUSE_CLIENT_GONE,
	END_CAUSE_NODE_FAULT, /* The node could not have started any personal task of that owner. */
	END_CAUSE_OTHER_UID,  /* The owner has another uid on the node than the one that the cluster has recorded. */
	END_CAUSES
};

static inline const char *end_cause_name(enum end_cause cause)
{
	static const char *const names[END_CAUSES] = {"",           "timeout",  "out_of_memory", "client_gone",
	                                              "node_fault", "other_uid"};
	return names[cause];
}

#endif
