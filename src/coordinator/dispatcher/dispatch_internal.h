/* The dispatcher's data structures, private to dispatch.c, dispatch_limits.c and dispatch_targets.c. */
#ifndef CLUSTERD_COORDINATOR_DISPATCHER_DISPATCH_INTERNAL_H
#define CLUSTERD_COORDINATOR_DISPATCHER_DISPATCH_INTERNAL_H

#include "base/heap.h"
#include "coordinator/dispatcher/dispatch.h"
#include "coordinator/dispatcher/fair_queue.h"
#include "coordinator/dispatcher/throttle.h"
#include "records/namespace.h"

#include <uthash.h>

/* An attempt that counts against `concurrency`. */
struct dispatch_share {
	uint64_t instance;
	uint32_t ref;
	struct bucket *bucket;
	bool begins;                     /* It is the first activation of an instance. */
	LIST_ENTRY(dispatch_share) link; /* in its process's limits */
};

/* The waiting calls of one definition that have the same value of `limit_by`. It exists only while there are some. */
struct lane {
	struct waiting *queue;
	struct bucket *bucket;
	struct fair_queue works;
	bool throttled;       /* it is in the dispatcher's `throttled`, not in its queue's `lanes` */
	msec throttled_until; /* MSEC_NEVER if it waits for an attempt to finish */
	int32_t priority;     /* of its first call */
	uint64_t turn;        /* among lanes of equal priority, the lowest is served first */
	size_t heap_index;
	LIST_ENTRY(lane) link; /* in its bucket */
};

/* A call that waits in its queue, is paused, or runs at a place. */
struct work {
	struct fair_entry entry; /* first, so that an entry can be cast to its call */
	struct {
		uint64_t instance;
		uint64_t ref;
	} key;
	uint64_t attempt;
	struct waiting *queue;
	struct lane *lane;           /* NULL: it is not queued */
	struct place *place;         /* NULL: it does not run */
	struct dispatch_share share; /* while it runs */
	struct ready_options options;
	msec since; /* when it entered its queue or its place */
	msec finish_deadline;
	msec deadline; /* the earliest one, or MSEC_NEVER */
	enum expiry expiry;
	bool reported;
	bool is_unplaced; /* it is in its queue's `unplaced` */
	LIST_ENTRY(work) unplaced_link;
	bool is_aside;          /* it waits in the dispatcher's `suspects` */
	size_t heap_index;      /* in `deadlines` */
	TAILQ_ENTRY(work) link; /* in its place, or in `suspects` */
	UT_hash_handle hh;
};

enum queue_state {
	QUEUE_EMPTY,    /* or all its lanes are throttled */
	QUEUE_RUNNABLE, /* it may have a call to dispatch */
	QUEUE_BLOCKED,  /* no place had free capacity */
};

/* The queues of one namespace. Namespaces take turns, so priorities count only within one. */
struct namespace_queues {
	char prefix[NAME_PREFIX_SIZE];
	struct heap runnable;
	int64_t lowest_priority; /* Calls below this wait; see dispatch_hold_below. */
	uint32_t slots;          /* This many of its calls run in the nodes' slots for `exec`. */
	/* These say when it last got such a slot, and when it last got another place, which no other namespace can use. */
	uint64_t slot_turn, other_turn;
	LIST_ENTRY(namespace_queues) link; /* It is in `runnable` of the dispatcher while its heap is not empty. */
	UT_hash_handle hh;
};

/* The waiting calls of one definition, and the places that serve it. */
struct waiting {
	const struct definition *process; /* the key, together with `group` */
	const void *group;
	struct namespace_queues *namespace;
	struct heap lanes;          /* those that are not throttled */
	size_t count;               /* calls in all its lanes */
	size_t deferred;            /* more that the caller holds back */
	LIST_HEAD(, work) unplaced; /* those at the scheduler whose jobs wait */
	struct limits *limits;
	struct place **places;
	size_t place_count;
	size_t place_capacity;
	enum queue_state state;
	bool avoids_free_place;    /* that is why it is blocked, so a new call may still start */
	int32_t priority;          /* QUEUE_RUNNABLE: of its first call */
	uint64_t turn;             /* among queues of equal priority, the lowest is served first */
	size_t heap_index;         /* in `runnable` of its namespace */
	TAILQ_ENTRY(waiting) link; /* in `blocked` */
	UT_hash_handle hh;
};

struct place {
	enum place_kind kind;
	void *context;
	const struct definition *only;
	struct place_site *site;       /* NULL: none */
	const struct place_site *node; /* the same, but a worker has one too; only for `before` */
	uint32_t credit;
	uint32_t running;
	uint32_t activations, suspects; /* these need no credit */
	const struct work *suspect;     /* the call of a crashed worker that it runs */
	const struct work *reserved;    /* the only call that it may be given */
	uint64_t worker;
	const void *group;
	uint32_t peak;       /* of place_demand */
	uint32_t taken_peak; /* the last result of dispatch_place_take_peak */
	struct offer *offers;
	size_t offer_count;
	TAILQ_HEAD(, work) works;
	TAILQ_ENTRY(place) link;
};

struct dispatch {
	struct work *works;
	struct waiting *queues;
	struct limits *limits; /* by process name */
	struct dispatch_source source;
	struct namespace_queues *namespaces; /* by prefix */
	LIST_HEAD(, namespace_queues) runnable;
	struct heap throttled; /* lanes, by `throttled_until` */
	TAILQ_HEAD(, waiting) blocked;
	TAILQ_HEAD(, place) places;
	TAILQ_HEAD(, work) suspects;
	struct heap deadlines;
	uint64_t turns;
	msec paced_until;      /* when instances that dispatch_pacing.c holds back may begin, or MSEC_NEVER */
	bool holds_priorities; /* A namespace may have a `lowest_priority`. */
	bool recovering;
	dispatch_secrets_check *secrets_check, *namespace_check;
	void *secrets_context;
	uint32_t waiting_count;
	uint32_t running_count;
};

static inline uint32_t place_demand(const struct place *place)
{
	return place->running + (place->activations + place->suspects > 0);
}

/* dispatch_deferred.c */
void work_return_ticket(const struct dispatch *dispatch, struct work *work, bool served);

/* dispatch_namespaces.c */
struct namespace_queues *namespace_queues_of(struct dispatch *dispatch, struct slice prefix);
void namespace_queues_clear(struct dispatch *dispatch); /* No queue is left. */
void runnable_add(struct dispatch *dispatch, struct waiting *queue);
void runnable_remove(struct waiting *queue);
struct waiting *runnable_first(const struct dispatch *dispatch); /* It returns NULL if no queue may be served. */
void runnable_note_turn(struct dispatch *dispatch, struct waiting *queue);

/* dispatch.c */
struct work *work_find(const struct dispatch *dispatch, uint64_t instance, uint32_t ref);
void dispatch_drop_queues(struct dispatch *dispatch, const struct namespace_queues *only); /* NULL: of all namespaces */
struct waiting *dispatch_queue_of(struct dispatch *dispatch, const struct definition *process, const void *group);
struct waiting *dispatch_queue_find(const struct dispatch *dispatch, const struct definition *process,
                                    const void *group);
/* Call it whenever the queue's lanes have changed. */
void dispatch_queue_enter(struct dispatch *dispatch, struct waiting *queue, enum queue_state state);
void place_wake(struct dispatch *dispatch, const struct place *place);

/* Replaces whatever is known of the call. */
struct work *work_adopt(struct dispatch *dispatch, struct call_id call, const struct definition *process,
                        struct place *place, const void *group);
void work_set_deadline(struct dispatch *dispatch, struct work *work, msec deadline, enum expiry expiry);

/* dispatch_admission.c */
struct place *admission_place(const struct work *work); /* as best_place */
void work_set_unplaced(struct work *work, bool unplaced);

/* dispatch_suspects.c */
bool suspect_set_aside(struct dispatch *dispatch, struct work *work); /* false: no worker takes such calls */
void suspect_leave(struct dispatch *dispatch, struct work *work);     /* it no longer waits there, or has ended */
/* A call that may start now. It is back in its lane. */
struct work *suspects_next(struct dispatch *dispatch, msec now, struct place **ret_place);

/* dispatch_limits.c */
void limits_init(struct dispatch *dispatch);
void limits_attach(struct dispatch *dispatch, struct waiting *queue);         /* a new queue */
void limits_clear(struct dispatch *dispatch);                                 /* no call or reservation is left */
void limits_forget_namespace(struct dispatch *dispatch, struct slice prefix); /* likewise, of that namespace */
void lane_add(struct dispatch *dispatch, struct work *work);
void lane_remove(struct dispatch *dispatch, struct work *work, bool served);
/* Returns false, and takes the lane out of its queue, if its limits allow no attempt now. */
bool lane_admits(struct dispatch *dispatch, struct lane *lane, msec now);
/* Moves a lane behind the others of its priority, as if it had been served. */
void lane_pass_turn(struct dispatch *dispatch, struct lane *lane);
/* If the lane has the activations of one tenant, returns that tenant's lane in `runs` or NULL, and else the first lane. */
const struct lane *lane_of_runs(const struct lane *activations, const struct waiting *runs);
/* If the lane belongs to one tenant, returns how many of that tenant's first activations are at workers, and else 0. */
uint32_t lane_beginning(const struct lane *lane);
void lanes_wake(struct dispatch *dispatch, msec now); /* those whose wait ends by then */
/* Counts a call that begins to run: against `concurrency`, and with share_note_start against `rate`. */
void share_take(struct dispatch *dispatch, struct work *work);
void share_note_start(const struct dispatch_share *share, msec now);
void share_release(struct dispatch *dispatch, struct dispatch_share *share);
/* OBSTACLE_CONCURRENCY, OBSTACLE_RATE or OBSTACLE_NONE. */
enum dispatch_obstacle lane_obstacle(const struct lane *lane, msec now);

/* dispatch_pacing.c */
bool work_begins_instance(const struct work *work); /* it is the first activation of a function */
bool pacing_holds(struct dispatch *dispatch, const struct work *work, msec now);
bool pacing_queues_runs(const struct dispatch *dispatch, const struct work *work, msec now); /* it has its place */
void pacing_wake(struct dispatch *dispatch, msec now);

/* dispatch_duties.c */
uint32_t *place_load(struct place *place, const struct definition *process); /* the counter that such a call raises */
struct place *duty_place(const struct work *work);                           /* as best_place */

/* dispatch_targets.c */
bool place_serves(const struct place *place, const struct definition *process);
/* It is of the queue's group, serves its process and can get its secrets. */
bool place_accepts(const struct dispatch *dispatch, const struct place *place, const struct waiting *queue);
/* The best place with free capacity, or NULL. `before` is the node where the call's last attempt failed, or NULL. */
struct place *best_place(const struct waiting *queue, const struct ready_options *options);

#endif
