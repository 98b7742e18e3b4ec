/* The part of the state machine for topics. Private to the state machine.
 *   topics.c       topics: published, subscribed to
 *   owned.c        what sessions own, and what goes with them
 *   topic_rows.c   both between catalog and memory */
#ifndef CLUSTERD_COORDINATOR_STATE_TOPICS_INTERNAL_H
#define CLUSTERD_COORDINATOR_STATE_TOPICS_INTERNAL_H

#include "coordinator/state/internal.h"
#include "coordinator/state/topics/topics.h"

/* topics.c */
int apply_topics(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
/* It goes, and with the last one its topic does. */
int publication_remove(struct machine *machine, struct publication *publication);
int subscription_remove(struct machine *machine, struct subscription *subscription);

/* owned.c */
/* Makes one where there is none. */
struct owner *owner_get(struct machine *machine, uint64_t session);
struct owner *owner_find(const struct machine *machine, uint64_t session);
/* One that owns nothing goes. */
void owner_let_go(struct machine *machine, struct owner *owner);
/* Nothing of it counts any more: what it owns goes with the next sweeps. */
void owner_end(struct machine *machine, uint64_t session);
void topic_end(struct machine *machine, struct topic *topic);
/* Removes what has lost its session or its topic, a bounded number, in an order that the rows alone tell. */
int owned_sweep(struct machine *machine);

/* topic_rows.c */
int topics_load(struct machine *machine, struct error *error);
void topics_release(struct machine *machine);
void topic_add_publication(struct topic *topic, struct publication *publication);
void topic_add_subscription(struct topic *topic, struct subscription *subscription);
struct topic *topic_create(uint64_t id, struct slice name, enum topic_kind kind, struct slice schema,
                           uint32_t partitions);
void topic_destroy(struct topic *topic);

#endif
