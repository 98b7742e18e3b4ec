/* The dispatcher: hands ready calls of atomic processes to places that serve them, and watches over those that run. Pure; the
 * leader's soft state: a new leader fills it again from the catalog and from what the nodes say.
 *
 * A place is whatever runs calls: a node's slots for `exec`, one of its pools, a worker that is connected to it. It takes as many
 * calls at once as it has credit. A call goes to the place that has the smallest part of its credit in use; among equals to the node
 * that runs the fewest calls, and to one that is not the `last`. Nodes where several have failed one after another come behind all others.
 * A call that has failed goes to another node than before, if one is free. It waits for the nodes of its best `enum site_rank`.
 *
 * Namespaces take turns (dispatch_namespaces.c). Within one, calls of a higher priority go first.
 * Among equal priorities the definitions take turns, then the values of `limit_by`, and then
 * the instances (fair_queue.h). The settings `concurrency` and `rate` hold calls back (dispatch_limits.c). */
#ifndef CLUSTERD_COORDINATOR_DISPATCH_H
#define CLUSTERD_COORDINATOR_DISPATCH_H

#include "base/slice.h"
#include "base/time.h"
#include "workflow/definitions/definition.h"

#include <stdbool.h>
#include <stdint.h>

struct dispatch;
struct dispatch_share;
struct place;

struct run_limits;

struct call_id {
	uint64_t instance;
	uint32_t ref;
	uint64_t attempt;
};

enum place_kind {
	PLACE_EXEC,   /* serves every process that has `exec` */
	PLACE_POOL,   /* serves the one definition it is made for */
	PLACE_WORKER, /* serves what it offers, by name and signature, and has neither `exec` nor `pool` */
	PLACE_SCHEDULER, /* serves every process with resources; see dispatch_admission.c */
	PLACE_ANY,    /* serves every process; for simulations */
};

/* A node that places are on. Borrowed by them. */
struct place_site {
	const struct slice *tags; /* `on` of a process names some of them: "gpu", "zone=b", or "!old" */
	size_t tag_count;
	uint32_t machine_version; /* it runs no process whose `since` is higher */
	uint32_t running;         /* calls that its places run; kept by dispatch */
	uint32_t failures;        /* calls that have failed there since one has not; kept by dispatch */
	bool last;                /* among equals, others are taken before it */
	bool drained;             /* it gets only the calls that no other node accepts */
	uint64_t input_room;      /* bytes that its disk has for the inputs of a step, plus 1; 0: unknown */
	/* Like `failures`, for each of the processes that have failed there last. A node may lack what only one of them needs. */
	struct failure_streak {
		uint64_t name; /* its hash */
		uint32_t count;
	} by_process[8];
};

struct offer {
	struct slice process;
	struct slice signature; /* empty: whatever is registered */
};

struct dispatch *dispatch_create(void);
void dispatch_destroy(struct dispatch *dispatch);

/* Where the dispatcher finds what it needs for limits. Without a source, a process keeps the limits of the first
 * version that it sees, and `limit_by` has no effect. */
struct dispatch_source {
	/* The definition whose limits apply to the calls of `process`. */
	const struct definition *(*limits)(void *context, const struct definition *process);
	struct slice (*arguments)(void *context, uint64_t instance, uint32_t ref); /* "{}" if the call is gone */
	void *context;
	bool (*run_limits)(void *context, uint64_t instance, uint32_t ref, struct run_limits *ret_limits); /* optional */
	void (*left)(void *context, void *ticket, bool served); /* a call with a ticket no longer waits */
	void (*released)(void *context, uint64_t value);        /* optional: an attempt no longer counts against a limit */
	bool (*has_deferred)(const void *ticket);               /* the caller holds back calls behind this one */
	/* Calls without limits take turns by this value, as others do by that of `limit_by`. It is optional. */
	uint64_t (*tenant)(void *context, uint64_t instance, uint32_t ref);
};
void dispatch_set_source(struct dispatch *dispatch, struct dispatch_source source);
/* Asks the source again, after a registration. Changed limits apply to all waiting and running calls. */
bool dispatch_review_limits(struct dispatch *dispatch); /* false: none has changed */

/* `context` is the caller's; `only` for PLACE_POOL. `site`: of the node whose tags count; NULL for workers, which serve what they
 * offer wherever they are. */
struct place *dispatch_place_add(struct dispatch *dispatch, enum place_kind kind, uint32_t credit, void *context,
                                 const struct definition *only, struct place_site *site);
/* A process with secrets goes only to the places for which `check` returns true. Its results are remembered until
 * dispatch_review_secrets. Without a check, secrets are ignored. */
typedef bool dispatch_secrets_check(void *context, const struct place *place, const struct definition *process);
void dispatch_check_secrets(struct dispatch *dispatch, dispatch_secrets_check *check, void *context);
/* A place gets the calls of a namespace other than `default` only if `check` agrees. It has the same context. */
void dispatch_check_namespaces(struct dispatch *dispatch, dispatch_secrets_check *check);
/* Drops every pointer to the definitions of a deleted namespace, whose pools must be gone. */
void dispatch_forget_namespace(struct dispatch *dispatch, struct slice prefix);
void dispatch_review_secrets(struct dispatch *dispatch);
/* Whether the node can compile the process, and has every tag that it requires and none that it excludes ("!old"). */
bool dispatch_site_matches(const struct place_site *site, const struct definition *process);
/* Whether it matches, and can run the process's sandbox or image. */
bool dispatch_site_suits(const struct place_site *site, const struct definition *process);
/* Replaces what a worker offers; the slices are copied. */
void dispatch_place_offer(struct dispatch *dispatch, struct place *place, const struct offer *offers, size_t count,
                          uint32_t credit);
void dispatch_place_credit(struct dispatch *dispatch, struct place *place, uint32_t credit);
/* The place is gone. Calls that run there and have not reported are given one by one: call until it returns false, then the place
 * is released. */
bool dispatch_place_remove(struct dispatch *dispatch, struct place *take_place, struct call_id *ret_call);
void dispatch_place_identify(struct place *place, uint64_t worker); /* for ready_options.worker */
/* The node of a worker, for ready_options.before. Its tags and counts do not apply to the worker. */
void dispatch_place_locate(struct place *place, const struct place_site *node);
const struct offer *dispatch_place_offers(const struct place *place, size_t *ret_count);
uint32_t dispatch_place_activations(const struct place *place); /* which do not count as running */
void *dispatch_place_context(const struct place *place);
uint32_t dispatch_place_running(const struct place *place);

/* With which calls a call may share its worker; see dispatch_suspects.c. */
enum company { COMPANY_ANY, COMPANY_NO_SUSPECT, COMPANY_NONE };

struct ready_options {
	const struct place_site *before; /* where the last attempt failed, or NULL; it must outlive the wait */
	int32_t priority;                /* of the instance */
	bool paused;                     /* see dispatch_pause */
	bool refused;                    /* the last attempt was refused; passed on to the assignment */
	uint64_t worker;                 /* for activations and runs; see dispatch_duties.c */
	uint32_t turn;
	const void *group;               /* see dispatch_groups.c; NULL: none */
	bool is_new;                     /* it has just become ready, so no earlier leader has handed it out since */
	bool urgent;                     /* it may use one slot for `exec` more than a node has */
	enum company company;
	void *ticket;                    /* the caller's, or NULL; see dispatch_source */
	msec waited;                     /* under earlier leaders; only for dispatch_each_wait */
	uint64_t input_bytes;            /* of the files in its arguments */
	bool filled_disk;                /* that is why the last attempt failed */
};

/* How well a node suits the next attempt of a step, with or without resources. Of the nodes that could run the step, it
 * uses only those with the highest rank, even if they are busy. */
enum site_rank {
	RANK_FORBIDDEN,  /* The step has filled this disk. The leader fails the call if there is no other node. */
	RANK_NO_ROOM,    /* for its inputs */
	RANK_FAILING,    /* Its last attempt has failed here, and so have several calls in a row. */
	RANK_TIGHT_ROOM, /* The inputs fit only if the node need not fetch them too. */
	RANK_GOOD,
};
enum site_rank dispatch_site_rank(const struct place_site *site, const struct ready_options *options,
                                  struct slice process); /* `site` may be NULL */
void dispatch_site_note_result(struct place_site *site, struct slice process, bool failed);

/* A call is ready. `attempt` is the number its next attempt will have. Known ones are ignored. */
void dispatch_ready(struct dispatch *dispatch, msec now, struct call_id call, const struct definition *process,
                    struct ready_options options);
/* A paused call is not dispatched, and its start_timeout restarts when it is resumed. A running call is not affected. */
void dispatch_pause(struct dispatch *dispatch, msec now, uint64_t instance, uint32_t ref, bool paused);
/* The next call that is to be handed out, and where; counts against the place's credit from now on. */
struct assignment {
	struct call_id call;
	const struct definition *process;
	struct place *place;
	bool after_refusal;
	bool queue_runs; /* an activation must leave the worker's free slots to calls that wait */
};
bool dispatch_next(struct dispatch *dispatch, msec now, struct assignment *ret_assignment);
/* When a rate limit next lets a waiting call start, or MSEC_NEVER. */
msec dispatch_next_start(const struct dispatch *dispatch);
/* The attempt runs at this place already, since `elapsed`: it was handed out by another leader, or came back with its worker.
 * Whatever is known of the call is replaced. Its place may have less credit than it runs. */
void dispatch_adopt(struct dispatch *dispatch, msec now, struct call_id call, const struct definition *process,
                    struct place *place, msec elapsed);

/* Calls of processes with resources. Each queue has at most this many at the scheduler whose jobs are not placed. */
#define DISPATCH_UNPLACED_MAX 8U
/* Records that the call has a job, and whether the scheduler has placed that job. This replaces any earlier state of the
 * call. `place` must be a PLACE_SCHEDULER. Only the priority and the group are read from `options`. */
void dispatch_admitted(struct dispatch *dispatch, msec now, struct call_id call, const struct definition *process,
                       struct place *place, struct ready_options options, bool placed);

/* Counts an attempt against `concurrency` although it is at no place, because it may still run on an unreachable node. All
 * reservations must end before dispatch_clear. */
struct dispatch_share *dispatch_reserve(struct dispatch *dispatch, struct call_id call, const struct definition *process);
void dispatch_unreserve(struct dispatch *dispatch, struct dispatch_share *take_share);
/* Counts an attempt that an earlier leader started against `rate`. Report the oldest first. `value`: limit_value.h. */
void dispatch_note_start(struct dispatch *dispatch, const struct definition *process, uint64_t value, msec time);
/* Whether any start of a process of this name has been counted against `rate`. */
bool dispatch_has_starts(struct dispatch *dispatch, const struct definition *process);
/* The same two for the group of a run's limits. `value` may be that of any run in the group. */
void dispatch_note_run_start(struct dispatch *dispatch, const struct definition *duty, const struct run_limits *run,
                             uint64_t value, msec time);
bool dispatch_has_run_starts(struct dispatch *dispatch, const struct definition *duty, const struct run_limits *run);
/* While a new leader does not yet know all running attempts, no process with a limit is dispatched. */
void dispatch_set_recovering(struct dispatch *dispatch, bool recovering);

enum dispatch_obstacle {
	OBSTACLE_NONE,    /* the call runs */
	OBSTACLE_UNKNOWN, /* the dispatcher does not have the call */
	OBSTACLE_NO_PLACE,
	OBSTACLE_CONCURRENCY,
	OBSTACLE_RATE,
	OBSTACLE_CAPACITY, /* the places that serve it are busy */
};
enum dispatch_obstacle dispatch_obstacle(const struct dispatch *dispatch, msec now, uint64_t instance, uint32_t ref);

/* Whether the call waits or runs, in whatever attempt; its attempt. */
bool dispatch_knows(const struct dispatch *dispatch, uint64_t instance, uint32_t ref, uint64_t *ret_attempt);
bool dispatch_is_new(const struct dispatch *dispatch, uint64_t instance, uint32_t ref); /* and it still waits */
/* The attempt is over (its result was committed, or it is no longer wanted), or the call no longer waits. Returns the place
 * where it ran, NULL when it did not run. */
struct place *dispatch_close(struct dispatch *dispatch, struct call_id call);
/* The call, if it waits, no longer does. */
void dispatch_withdraw(struct dispatch *dispatch, uint64_t instance, uint32_t ref);
/* Where the attempt runs; NULL: it does not. */
struct place *dispatch_where(const struct dispatch *dispatch, struct call_id call);
void dispatch_heartbeat(struct dispatch *dispatch, msec now, struct call_id call);
/* The node that runs the call enforces its timeouts and still has it: the deadlines here start again. */
void dispatch_renew(struct dispatch *dispatch, msec now, struct call_id call);
/* It has reported: its deadlines no longer count. */
void dispatch_reported(struct dispatch *dispatch, struct call_id call, bool failed);

/* When dispatch_expired has something to say; MSEC_NEVER. */
msec dispatch_deadline(const struct dispatch *dispatch);
enum expiry { EXPIRY_START, EXPIRY_FINISH, EXPIRY_HEARTBEAT };
/* The next call whose time ran out. It has no deadline any more, but keeps its place until dispatch_close. */
bool dispatch_expired(struct dispatch *dispatch, msec now, struct call_id *ret_call, enum expiry *ret_expiry,
                      const struct definition **ret_process);
/* Gives a running call that has just expired another deadline. */
void dispatch_postpone(struct dispatch *dispatch, struct call_id call, msec deadline, enum expiry expiry);

/* Groups of workers. A worker joins its group before its first offer, and serves all versions of the names that it offers. */
void dispatch_place_join(struct place *place, const void *group);
void dispatch_regroup(struct dispatch *dispatch, uint64_t instance, uint32_t ref, const void *group); /* a waiting call */
/* The most slots that the place has used since the last call. Activations count as one. */
uint32_t dispatch_place_take_peak(struct place *place);
/* Visits the calls of groups that no limit holds back, in several parts for each group. */
void dispatch_backlogs(const struct dispatch *dispatch, void (*each)(void *context, const void *group, size_t calls),
                       void *context);
/* `each` must not add or remove calls. */
void dispatch_each_waiting(const struct dispatch *dispatch, void (*each)(void *context, uint64_t instance, uint32_t ref),
                           void *context);

/* For a caller that defers some of the ready calls. `run` is NULL unless the call is a run with limits. */
void *dispatch_ticket(const struct dispatch *dispatch, uint64_t instance, uint32_t ref);
void dispatch_drop_ticket(struct dispatch *dispatch, uint64_t instance, uint32_t ref); /* the call goes on waiting */
/* The first keeps the calls of a lower priority waiting in the namespace with this prefix, until the second is called. */
void dispatch_hold_below(struct dispatch *dispatch, struct slice prefix, int64_t priority);
void dispatch_release_priorities(struct dispatch *dispatch);
/* When the limits of a waiting call allow a start. MSEC_NEVER: when an attempt has ended. */
msec dispatch_limited_until(const struct dispatch *dispatch, msec now, struct call_id call);
/* Deferred calls count in dispatch_backlogs and dispatch_each_unserved, with a waiting call that is like them. */
void dispatch_forget_deferred(struct dispatch *dispatch);
void dispatch_add_deferred(struct dispatch *dispatch, struct call_id like, size_t calls);
/* The two parts of dispatch_obstacle: that of the places, and that of the limits, which may be OBSTACLE_NONE. */
enum dispatch_obstacle dispatch_queue_obstacle(const struct dispatch *dispatch, const struct definition *process, const void *group);
enum dispatch_obstacle dispatch_limit_obstacle(const struct dispatch *dispatch, msec now, const struct definition *process,
                                               const struct run_limits *run, uint64_t value);
void dispatch_each_limited(const struct dispatch *dispatch, msec now, const struct definition *process, const struct run_limits *run,
                           void (*each)(void *context, uint64_t value, enum dispatch_obstacle limit), void *context);

/* Forgets all calls, and their definitions; places stay. */
void dispatch_clear(struct dispatch *dispatch);
uint32_t dispatch_waiting(const struct dispatch *dispatch);
uint32_t dispatch_running(const struct dispatch *dispatch);
/* When a running attempt started; else MSEC_NEVER. */
msec dispatch_started(const struct dispatch *dispatch, struct call_id call);
/* The call of that queue that has waited at the scheduler for longest; its instance is 0 if there is none. */
struct call_id dispatch_oldest_unplaced(const struct dispatch *dispatch, const struct definition *process,
                                        const void *group);
/* Those of dispatch_running that are at the scheduler, and whose jobs are not placed. */
uint32_t dispatch_unplaced(const struct dispatch *dispatch);
/* Visits each waiting or unplaced call with the time when it entered its queue, or MSEC_NEVER if it is paused. */
typedef void dispatch_wait_visitor(void *context, const struct definition *process, msec since);
void dispatch_each_wait(const struct dispatch *dispatch, dispatch_wait_visitor *each, void *context);
/* A process that calls wait for and that no place serves at all: for `status`. Empty: none. */
struct slice dispatch_unserved(const struct dispatch *dispatch);
/* Visits the first call of each queue that no place serves, or in which that call has waited for a free place since
 * before `patience_from`, with the length of that queue. */
void dispatch_each_unserved(const struct dispatch *dispatch, msec patience_from,
                            void (*each)(void *context, uint64_t instance, uint32_t ref, size_t count), void *context);

/* Call it for each place of a site whose `drained` or `input_room` has changed. */
void dispatch_place_review(struct dispatch *dispatch, const struct place *place);
typedef void dispatch_call_visitor(void *context, struct call_id call, const struct definition *process);
void dispatch_place_calls(const struct place *place, dispatch_call_visitor *visit, void *context);

#endif
