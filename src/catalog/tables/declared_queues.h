/* The queries on queue_entry, rate_value_window and replaced_instance for the queues that workflows declare. The positions
 * are those of coordinator/state/instances/declared_queues.c. A function that finds no instance gives 0. */
#ifndef CLUSTERD_CATALOG_DECLARED_QUEUES_H
#define CLUSTERD_CATALOG_DECLARED_QUEUES_H

#include "catalog/catalog.h"

int catalog_queue_place(struct catalog *catalog, struct slice queue, uint64_t instance, uint64_t position);
int catalog_queue_position(struct catalog *catalog, uint64_t instance, uint64_t *ret_position);
int catalog_queue_count(struct catalog *catalog, struct slice queue, uint64_t below, uint64_t *ret_count);
int catalog_queue_next(struct catalog *catalog, struct slice queue, uint64_t from, uint64_t below, uint64_t *ret_id);
int catalog_queue_last(struct catalog *catalog, struct slice queue, uint64_t *ret_id);
/* Finds the last instance of the queue before the position `below` that is older than `id`. */
int catalog_queue_older(struct catalog *catalog, struct slice queue, uint64_t id, uint64_t below, uint64_t *ret_id);
/* Finds an unfinished instance of the queue that is newer than `id`. */
int catalog_queue_newer(struct catalog *catalog, struct slice queue, uint64_t id, uint64_t *ret_id);
/* Finds a completed instance of the queue that is newer than `id`. */
int catalog_queue_completed(struct catalog *catalog, struct slice queue, uint64_t id, uint64_t *ret_id);
/* An instance keeps its first successor. */
int catalog_replaced_put(struct catalog *catalog, uint64_t id, uint64_t successor);
int catalog_replaced_read(struct catalog *catalog, uint64_t id, uint64_t *ret_successor);
/* Records `successor` for the older instances of the queue that have none, finished or not. It searches
 * only back to the last instance that has a newer successor, because all before that one have a successor too. */
int catalog_replace_older(struct catalog *catalog, struct slice queue, uint64_t successor);
int catalog_instance_set_queue(struct catalog *catalog, uint64_t id, struct slice queue);
/* Finds an instance of the queue, other than `except`, among `id` and the instances that await it, directly or through
 * others. */
int catalog_queue_ancestor(struct catalog *catalog, struct slice queue, uint64_t id, uint64_t except, uint64_t *ret_id);
/* Gives 1 if `ancestor` has not finished, and is `id` or one of the instances that await it. */
int catalog_is_ancestor(struct catalog *catalog, uint64_t ancestor, uint64_t id, uint64_t *ret_is);
/* Gives the time of the first start after `after` if there are at least `count` such starts, and otherwise 0. */
int catalog_queue_rate(struct catalog *catalog, struct slice group, uint64_t value, msec after, uint32_t count,
                       uint64_t *ret_first);

#endif
