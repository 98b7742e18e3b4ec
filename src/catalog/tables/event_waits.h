/* Finds the open waits for an event among the rows of pi_call. */
#ifndef CLUSTERD_CATALOG_EVENT_WAITS_H
#define CLUSTERD_CATALOG_EVENT_WAITS_H

#include "catalog/catalog.h"

/* Stores the instance of each wait in the namespace with this prefix, in ascending order. Returns their number, which is
 * at most `max`, or an ERR_. */
int catalog_event_waits(struct catalog *catalog, struct slice prefix, struct slice signal, struct slice key,
                        uint32_t max, uint64_t *ret_instances);

#endif
