/* The counts of each workflow for each minute, from which the charts are drawn. The conventions of catalog.h apply. */
#ifndef CLUSTERD_CATALOG_ACTIVITY_H
#define CLUSTERD_CATALOG_ACTIVITY_H

#include "catalog/catalog.h"

/* In the order of the columns. */
enum activity_event {
	ACTIVITY_STARTED,
	ACTIVITY_RETRIED,
	ACTIVITY_COMPLETED,
	ACTIVITY_FAILED,
	ACTIVITY_CANCELLED,
	ACTIVITY_EVENT_COUNT,
};

struct catalog_activity {
	msec minute_ms;
	struct slice process;
	uint32_t counts[ACTIVITY_EVENT_COUNT];
	msec total_ms, longest_ms; /* of the instances that completed */
};

/* Adds to the row of that minute and workflow. */
int catalog_activity_add(struct catalog *catalog, const struct catalog_activity *activity);
int catalog_activity_expire(struct catalog *catalog, msec before);

/* Visits the number of delayed instances, and that of queued ones, of each workflow that has any. */
int catalog_backlogs(struct catalog *catalog,
                     void (*each)(void *context, struct slice workflow, bool is_queued, uint64_t count), void *context);

#endif
