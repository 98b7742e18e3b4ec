/* The load of each kind of slot in a group of workers. A task can have several workers that serve different processes,
 * and the idle slots of one are of no use to the calls that wait for another. dispatch_groups.c has the function. */
#ifndef CLUSTERD_COORDINATOR_DISPATCHER_DISPATCH_SLOTS_H
#define CLUSTERD_COORDINATOR_DISPATCHER_DISPATCH_SLOTS_H

#include "coordinator/dispatcher/dispatch.h"
#include "coordinator/scaling.h"

struct place_list {
	const struct place **items;
	size_t count, capacity;
};

/* Calls scaling_add_kind for each set of these workers that offer the same names. The workers are of one group, and their
 * peaks have just been taken. A waiting call that several kinds could run counts for none of them. */
void dispatch_add_slot_kinds(const struct dispatch *dispatch, const struct place_list *workers,
                             struct scaling_load *load);

#endif
