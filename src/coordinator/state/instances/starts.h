/* How instances start: immediately, after a delay, or when it is their turn in a queue. Private to the state machine.
 * The functions without a `struct error` return the catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_STARTS_H
#define CLUSTERD_COORDINATOR_STATE_STARTS_H

#include "coordinator/state/internal.h"

struct instance_origin {
	const struct definition *workflow;
	const struct definition *build; /* of a worker job; NULL: the one that owns the workflow */
	struct slice key;               /* empty: none. No other instance may have it; see instance_key_pass_on. */
	struct slice args;
	struct slice args_types; /* empty: none */
	int32_t priority;
	struct slice started_by;  /* the name of a token; empty: unknown */
	struct slice traceparent; /* empty: none */
	struct slice queue;       /* empty: none */
	msec due_ms;              /* it does not begin before this time; 0: none */
	msec debounce;            /* This is the start's own debounce, which applies to its key, or 0. */
	msec debounce_max;        /* This is the longest delay since the first of the merged starts. */
	struct slice labels;      /* empty, or accepted by labels_check */
	msec deadline;            /* a duration; 0: none */
	bool releases_files;      /* when it completes; since FEATURE_STORED_FILES */
	bool expires;             /* Retention deletes it even if it fails. */
	bool has_signal;          /* The start brings a signal or a request. */
	struct slice reuse;       /* the options of reuse.h; empty: none */
	msec reuse_since;         /* when they were given, if they are inherited; else 0 */
	const struct instance_limits
		*limits; /* of a fork with results, which calls the newest versions; otherwise NULL */
};

/* Creates an instance and, unless it has to wait, makes its first step, in which it may finish. */
int machine_start_instance(struct machine *machine, const struct instance_origin *origin, uint64_t *ret_id);
/* The two halves of that. */
int instance_insert(struct machine *machine, const struct instance_origin *origin, struct running **ret_running);
int running_begin_or_wait(struct machine *machine, struct running *running);
/* Appends an instance that has not begun to its queue, and makes its first step if it has a turn. */
int running_begin_in_turn(struct machine *machine, struct running *running);
/* Gives an instance the version, the build and the arguments of `origin`. */
int running_take_arguments(struct machine *machine, struct running *running, const struct instance_origin *origin);
/* Gives the arguments of a debounced start to an instance that has not begun, and renews its delay. */
int running_debounce(struct machine *machine, struct running *running, const struct instance_origin *origin,
                     msec debounce, msec debounce_max);
/* Sets the timer that running_wake handles. */
int running_set_own_timer(struct machine *machine, uint64_t instance, msec due);
/* Whether a child in `queue` could not begin before `parent` has finished, so that the parent must not await it. */
bool queue_refuses_child(const struct running *parent, struct slice queue);

/* Appends an instance to its queue, if it has one. Afterwards it is PHASE_QUEUED unless it is its turn, and the
 * previous instance with its key has finished. */
int running_join_queue(struct machine *machine, struct running *running);
/* Holds back an instance that has no queue until running_call_up. */
int running_hold(struct machine *machine, struct running *running);
/* Lets a PHASE_QUEUED instance begin with the next timers, unless it still waits for its queue or its key. */
int running_call_up(struct machine *machine, uint64_t id);
/* The same for an instance that is known to have a turn in its queue. */
int running_give_turn(struct machine *machine, uint64_t id);
/* For an instance that finishes: gives up its delay or its place, and lets the next one in its queue begin.
 * `leaves_work`: its end stops steps or children, which the next one may overlap. */
int running_leave_queue(struct machine *machine, struct running *running, bool leaves_work);
/* Handles an instance's own timer, the one without a call: its delay is over, or its turn has come. */
int running_wake(struct machine *machine, struct running *running, struct error *error);

#endif
