/* The dispatcher's data structures, private to dispatch.c and dispatch_targets.c. */
#ifndef CLUSTERD_COORDINATOR_DISPATCH_INTERNAL_H
#define CLUSTERD_COORDINATOR_DISPATCH_INTERNAL_H

#include "base/heap.h"
#include "coordinator/dispatch.h"
#include "coordinator/fair_queue.h"
#include "coordinator/throttle.h"

/* A call that waits in its queue, is paused, or runs at a place. */
struct work {
	struct fair_entry entry; /* first, so that an entry can be cast to its call */
	struct {
		uint64_t instance;
		uint64_t ref;
	} key;
	uint64_t attempt;
	struct waiting *queue;
	struct place *place; /* NULL: it does not run */
	struct ready_options options;
	msec since; /* when it entered its queue or its place */
	msec finish_deadline;
	msec deadline; /* the earliest one, or MSEC_NEVER */
	enum expiry expiry;
	bool reported;
	size_t heap_index;      /* in `deadlines` */
	TAILQ_ENTRY(work) link; /* in its place */
	UT_hash_handle hh;
};

enum queue_state {
	QUEUE_EMPTY,
	QUEUE_RUNNABLE,  /* it may have a call to dispatch */
	QUEUE_BLOCKED,   /* no place had free capacity */
	QUEUE_THROTTLED, /* its concurrency or rate limit is reached */
};

/* The waiting calls of one definition, and the places that serve it. */
struct waiting {
	const struct definition *process; /* the key */
	struct fair_queue works;
	struct throttle *throttle;
	struct place **places;
	size_t place_count;
	size_t place_capacity;
	enum queue_state state;
	int32_t priority;          /* QUEUE_RUNNABLE: of its first call */
	uint64_t turn;             /* among queues of equal priority, the lowest is served first */
	msec throttled_until;      /* QUEUE_THROTTLED: MSEC_NEVER if it waits for an attempt to finish */
	size_t heap_index;         /* in `runnable` */
	TAILQ_ENTRY(waiting) link; /* in `blocked` or `throttled` */
	UT_hash_handle hh;
};

struct place {
	enum place_kind kind;
	void *context;
	const struct definition *only;
	struct place_site *site; /* NULL: none */
	uint32_t credit;
	uint32_t running;
	struct offer *offers;
	size_t offer_count;
	TAILQ_HEAD(, work) works;
	TAILQ_ENTRY(place) link;
};

struct dispatch {
	struct work *works;
	struct waiting *queues;
	struct throttle *throttles;
	struct heap runnable;
	TAILQ_HEAD(, waiting) blocked, throttled;
	TAILQ_HEAD(, place) places;
	struct heap deadlines;
	uint64_t turns;
	bool recovering;
	dispatch_secrets_check *secrets_check;
	void *secrets_context;
	uint32_t waiting_count;
	uint32_t running_count;
};

/* dispatch_targets.c */
bool place_serves(const struct place *place, const struct definition *process);
/* It serves the process and can get its secrets. */
bool place_accepts(const struct dispatch *dispatch, const struct place *place, const struct definition *process);
/* The best place with free capacity, or NULL. `before` is the node where the call's last attempt failed, or NULL. */
struct place *best_place(const struct waiting *queue, const struct place_site *before);

#endif
