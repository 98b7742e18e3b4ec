/* The limits of queues that run several instances at a time. The conventions of catalog.h apply. */
#ifndef CLUSTERD_CATALOG_QUEUE_LIMITS_H
#define CLUSTERD_CATALOG_QUEUE_LIMITS_H

#include "catalog/catalog.h"

/* A concurrency of 0 deletes the limit. Returns the number of rows that were changed, or an ERR_. */
int catalog_queue_limit_set(struct catalog *catalog, struct slice name, bool is_prefix, uint32_t concurrency);
/* These return the number of limits, or an ERR_. The second counts those of one namespace, and is slower. */
int catalog_queue_limit_count(struct catalog *catalog);
int catalog_queue_limit_count_in(struct catalog *catalog, struct slice prefix);
/* The limit with the queue's name, or else with its longest prefix, or else 1. */
int catalog_queue_concurrency(struct catalog *catalog, struct slice queue, uint32_t *ret_concurrency);

/* Reads the first `count` instances of a queue in order. Returns how many there are, or an ERR_. */
int catalog_queue_front(struct catalog *catalog, struct slice queue, uint32_t count, uint64_t *ret_instances);
/* Appends the first name of a queue that is not idle and does not sort before `from`. Returns 1, 0 or an ERR_. */
int catalog_queue_from(struct catalog *catalog, struct slice from, struct buffer *out);

#endif
