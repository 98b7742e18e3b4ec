/* Counts the starts and ends of each workflow for the charts. Private to the state machine. The functions return the
 * catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_ACTIVITY_H
#define CLUSTERD_COORDINATOR_STATE_ACTIVITY_H

#include "catalog/tables/activity.h"
#include "coordinator/state/machine.h"

#define ACTIVITY_BUFFERED 16

/* Part of the machine: what has been counted since the last flush. */
struct activity_buffer {
	struct catalog_activity rows[ACTIVITY_BUFFERED];
	size_t count;
};

int activity_count(struct machine *machine, const struct running *running, enum activity_event event);
int activity_flush(struct machine *machine);

#endif
