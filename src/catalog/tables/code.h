/* What the state machine reads and writes for workflows that are functions in a worker: their journals, which are a view
 * of pi_history and pi_call, the links between parents and children, and published values. */
#ifndef CLUSTERD_CATALOG_CODE_H
#define CLUSTERD_CATALOG_CODE_H

#include "catalog/catalog.h"

/* clang-format off */
#define JOURNAL_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, seq, number, "h.seq") \
	NEXT(msec, time_ms, number, "h.time_ms") \
	NEXT(struct slice, event, text, "h.kind") /* call, return, call_failed, cancel_raised or restarted */ \
	NEXT(struct slice, detail, text, "h.detail") \
	NEXT(uint32_t, ref, number, "h.ref") /* The rest is from its call, if it has one. */ \
	NEXT(uint32_t, step, number, "c.step") \
	NEXT(struct slice, kind, text, "c.kind") \
	NEXT(struct slice, name, text, "c.process") \
	NEXT(struct slice, state, text, "c.state") \
	NEXT(struct slice, value, text, \
	     "CASE h.kind WHEN 'call' THEN iif(?3, c.args, NULL) WHEN 'restarted' THEN c.args ELSE c.result END")
struct catalog_journal_row { ROW_MEMBERS(JOURNAL_COLUMNS) };
/* clang-format on */

/* Calls `each` for the rows after `seq`, until it returns false. With `with_args`, the value of a `call` event is the
 * arguments of that call. */
int catalog_journal(struct catalog *catalog, uint64_t instance, uint64_t seq, bool with_args,
                    bool (*each)(void *context, const struct catalog_journal_row *row), void *context);
/* Appends, each as a uint32_t and in order, the calls from `first_ref` on that were cancelled by the end of the instance,
 * and those whose failure was recorded after `seq` or that are in `refs`, a JSON array. */
int catalog_calls_unsettled(struct catalog *catalog, uint64_t instance, uint32_t first_ref, uint64_t seq,
                            struct slice refs, struct buffer *out);
/* Turns the events of those failures into events of failed attempts, which are not part of the journal. */
int catalog_failures_forget(struct catalog *catalog, uint64_t instance, uint64_t seq, struct slice refs);
/* This value of pi_call.step marks an operation that the journal has only as a placeholder. */
#define CALL_SUPERSEDED INT32_MAX
int catalog_calls_supersede(struct catalog *catalog, uint64_t instance, struct slice refs);
/* Returns 1 if a step has begun, or a child, a message or a wait has finished, and no clean-up has begun. */
int catalog_has_progress(struct catalog *catalog, uint64_t instance);
/* Returns 1 if a step or a child from `first_ref` on has failed, or else 0 or an error. */
int catalog_has_failed_work(struct catalog *catalog, uint64_t instance, uint32_t first_ref);
/* Turns the event at `seq`, which gave a signal to a wait, into a warning, which is not part of the journal. */
int catalog_signal_forget(struct catalog *catalog, uint64_t instance, uint64_t seq);
int catalog_saved_state_delete(struct catalog *catalog, uint64_t instance);

/* clang-format off */
#define LINK_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, parent, number) NEXT(uint32_t, ref, number) NEXT(bool, started, number) NEXT(bool, detached, number)
struct catalog_link {
	uint64_t child; /* Its column is named `instance`. */
	ROW_MEMBERS(LINK_COLUMNS)
};
/* clang-format on */

int catalog_link_put(struct catalog *catalog, const struct catalog_link *row);
/* The parent that owns this child then only awaits it. */
int catalog_links_disown(struct catalog *catalog, uint64_t child);
/* Returns 1 if there is any link, 0 if not, or an ERR_. */
int catalog_has_links(struct catalog *catalog);
int catalog_links_of_child(struct catalog *catalog, uint64_t child,
                           void (*each)(void *context, const struct catalog_link *link), void *context);
/* The newest child of an operation. Sets `child` to 0 if there is none. */
int catalog_link_of_parent(struct catalog *catalog, uint64_t parent, uint32_t ref, struct catalog_link *ret_link);

/* Returns 1 if the name is new, 0 if it had a value, or an ERR_. */
int catalog_publish(struct catalog *catalog, uint64_t instance, struct slice name, struct slice value, msec now);

#endif
