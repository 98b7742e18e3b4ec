/* The log of events, and what each instance has had of it. coordinator/state/functions/code_events.c has the rule that
 * these tables serve. The functions return an ERR_ if the catalog fails.
 *
 * A row of `event` is `stored` until retention reaches it. It is then `held` while a running instance still needs it, and
 * otherwise `expired`, which leaves a trace without the value. Ids, times and the column `next_instance` all rise together.
 * An event was emitted after an instance was accepted exactly if its `next_instance` is above that instance's id.
 *
 * A start that a debounce merges into an instance is a later acceptance. A row of event_listener without a name records it,
 * and lasts as long as the instance. Its key is the `seq` of the start that it has displaced, or -1.
 *
 * A row of event_receipt connects an event with an instance (ref 0) or with one of its waits, and lasts as long as the
 * event. The exception is an offer, which lasts as long as its wait is open. A row of event_listener is a cursor. */
#ifndef CLUSTERD_CATALOG_EVENT_LOG_H
#define CLUSTERD_CATALOG_EVENT_LOG_H

#include "base/arena.h"
#include "catalog/tables/event_waits.h"

#define META_LAST_EVENT "last_event"
#define META_EVENT_LOG_SINCE "event_log_ms" /* An upgraded cluster has had the log since this time. */

struct catalog_event {
	uint64_t id;
	struct slice name; /* This has the prefix of its namespace. */
	struct slice key, value, types, args_types, traceparent, sender;
	uint64_t sender_instance;
	msec time_ms;
	uint64_t position; /* This is the last position in the history before the event. */
	uint64_t next_instance;
};

int catalog_event_insert(struct catalog *catalog, const struct catalog_event *event);
/* Reads the id and the texts other than the sender. The id is 0 if the event has expired or does not exist. */
int catalog_event_read(struct catalog *catalog, uint64_t id, struct arena *arena, struct catalog_event *ret_event);
/* These find the first event of any name since an instance or its first origin was accepted, or since a time, or else 0. */
int catalog_event_after_start(struct catalog *catalog, uint64_t instance, uint64_t *ret_id);
int catalog_event_at_time(struct catalog *catalog, msec time, uint64_t *ret_id);
/* Accepts the instance again, just before the event `next_event`. The start that this displaces must have been stored. */
int catalog_merge_put(struct catalog *catalog, uint64_t instance, uint64_t next_event);
/* Forgets the acceptances since the displaced start that the instance has just taken back. */
int catalog_merges_undo(struct catalog *catalog, uint64_t instance);
/* Finds the first event after the id `after` that has not expired, or else 0. */
int catalog_event_next_whole(struct catalog *catalog, struct event_address address, uint64_t after, uint64_t *ret_id);

/* An instance has had an event if it has a receipt with one of the first four roles. */
enum event_role {
	EVENT_STARTED,
	EVENT_MERGED, /* A debounce has given the event's arguments to the instance. */
	EVENT_RECEIVED,
	EVENT_MISSED,   /* The wait has failed, because the event had expired. */
	EVENT_SKIPPED,  /* The event has started nothing, because the instance was busy. */
	EVENT_OFFERED,  /* The wait gets the event when the function has answered its earlier messages. */
	EVENT_RETURNED, /* The wait has got the event, and the function has not read it. */
};

struct event_receipt {
	uint64_t instance;
	uint32_t ref;
	enum event_role role;
	uint64_t event, position;
};

int catalog_receipt_put(struct catalog *catalog, struct event_receipt receipt);
/* Looks for the first three members, and sets the others. The event is 0 if there is no such receipt. */
int catalog_receipt_read(struct catalog *catalog, struct event_receipt *receipt);
int catalog_receipt_delete(struct catalog *catalog, struct event_receipt receipt);
/* Returns 1 or 0. */
int catalog_event_is_had(struct catalog *catalog, uint64_t instance, uint64_t event);
/* Finds a wait of the instance that has returned the event, or else 0. */
int catalog_event_returned_by(struct catalog *catalog, uint64_t instance, uint64_t event, uint64_t *ret_ref);

/* How far an instance has come in the events of one name and key. */
struct event_cursor {
	uint64_t instance;
	struct event_address address;
	uint64_t first;  /* The instance gets no event with a lower id. A fork begins here again. */
	uint64_t next;   /* The instance has had the events with lower ids, so a search begins here. */
	msec since;      /* Earlier events count as had. */
	bool has_missed; /* Release 0.11 had no room for a copy, and no wait has failed for that yet. */
};

/* Looks for the first two members. Returns 1 and sets the others, or returns 0. */
int catalog_cursor_read(struct catalog *catalog, struct event_cursor *cursor);
int catalog_cursor_put(struct catalog *catalog, const struct event_cursor *cursor);
/* Reads the id and the position of the oldest event that the instance has not had. The id is 0 if there is none. */
int catalog_cursor_search(struct catalog *catalog, const struct event_cursor *cursor, struct catalog_event *ret_event);
/* Says whether the instance is running, so that its cursors keep events from expiring. */
int catalog_cursors_hold(struct catalog *catalog, uint64_t instance, bool holds);
/* Remembers the present `since` of each cursor for a fork, which does not have the waits from before a restart. */
int catalog_cursors_restart(struct catalog *catalog, uint64_t instance);
/* Turns the listeners of release 0.11 into cursors at the beginning of the log. */
int catalog_cursors_begin(struct catalog *catalog);
/* Deletes the events from before `since` that the instance has in its queue of signals, and returns their number. */
int catalog_cursor_drop_copies(struct catalog *catalog, const struct event_cursor *cursor);

struct event_fork {
	uint64_t instance, origin;
	uint32_t from;           /* The fork has had the events of the waits before this one. */
	struct slice prefix;     /* This is the prefix of the namespace. */
	struct slice denied_key; /* A wait with this key was outside its scope. */
	uint64_t next_event;     /* The next event gets this id. */
};

/* Gives a new fork the beginning of its origin, and the receipts and the `since` of the waits that it reuses. */
int catalog_events_fork(struct catalog *catalog, const struct event_fork *fork);

struct event_retention {
	msec now;
	msec before;          /* Older events are due. */
	uint64_t last_due;    /* The events up to this id are due too. */
	msec held_before;     /* An event that was last found to be needed before this time is examined again. */
	uint64_t last_traced; /* The events up to this id leave no trace. */
	uint32_t held_count;  /* One cursor holds at most this many events, and this many bytes. */
	uint64_t held_bytes;
};

/* Returns 1 if catalog_events_expire would change something, or else 0. */
int catalog_events_are_due(struct catalog *catalog, const struct event_retention *retention);
/* Holds, expires or deletes a bounded number of events. */
int catalog_events_expire(struct catalog *catalog, const struct event_retention *retention);

#endif
