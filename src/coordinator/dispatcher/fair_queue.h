/* A queue in which owners take turns. Entries of a higher priority come first. Within a priority the owners are served
 * round-robin, and the entries of one owner in the order of their arrival.
 *
 * The dispatcher keeps one for each process definition, with workflow instances as the owners, so that a large fan-out
 * does not delay a later instance with a single call. Start with fair_queue_init. An empty queue holds no memory. */
#ifndef CLUSTERD_COORDINATOR_DISPATCHER_FAIR_QUEUE_H
#define CLUSTERD_COORDINATOR_DISPATCHER_FAIR_QUEUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

struct fair_owner;

/* Embedded in the queued object. */
struct fair_entry {
	struct fair_owner *owner; /* NULL while it is not queued */
	TAILQ_ENTRY(fair_entry) link;
};

struct fair_queue {
	struct fair_owner *owners;       /* by id */
	TAILQ_HEAD(, fair_level) levels; /* highest priority first */
};

void fair_queue_init(struct fair_queue *queue);
/* All queued entries of one owner must have the same priority. */
void fair_queue_add(struct fair_queue *queue, struct fair_entry *entry, uint64_t owner_id, int32_t priority);
/* With `served`, the entry's owner goes behind the other owners of its priority. */
void fair_queue_remove(struct fair_queue *queue, struct fair_entry *entry, bool served);

/* The entry to serve next, or NULL if the queue is empty. */
struct fair_entry *fair_queue_first(const struct fair_queue *queue);
/* Continues a walk over all entries, owner by owner. NULL at the end. */
struct fair_entry *fair_queue_next(const struct fair_entry *entry);
/* The same, but skips the other entries of this entry's owner. */
struct fair_entry *fair_queue_next_owner(const struct fair_entry *entry);
size_t fair_queue_owner_count(const struct fair_queue *queue);

#endif
