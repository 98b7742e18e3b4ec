/* Gives the waits of functions their events from the log. Private to the state machine. code_events.c has the rule. The
 * functions return the catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_CODE_EVENTS_H
#define CLUSTERD_COORDINATOR_STATE_CODE_EVENTS_H

#include "coordinator/state/internal.h"
#include "workflow/code/answer.h"

bool wait_reads_log(const struct machine *machine, const struct call *wait);
/* Prepares the cursor for a wait that has been opened. This may fail the wait. */
int event_wait_open(struct machine *machine, struct call *wait, const struct code_command *command);
/* Offers the wait its event if the log has one, and then sets `event` and `queued_seq`. */
int event_wait_search(struct machine *machine, struct call *wait);
/* Restores those two members of a wait that has been loaded. */
int event_wait_load(struct machine *machine, struct call *wait);
/* Takes back the offer, if the wait has one. The instance has not had that event. */
int event_wait_withdraw(struct machine *machine, struct call *wait);
/* Records the offered event as the instance's latest signal, and gives its value. That is NULL if the event has expired. */
int event_wait_take(struct machine *machine, struct call *wait, struct text **ret_value);
int event_wait_fail(struct machine *machine, struct call *wait);

/* Makes the event of a closed wait one that the instance has not had. With `is_unread`, the wait's outcome stays in the
 * journal. Returns 1, or 0 if the log does not have the wait's value. */
int event_give_back(struct machine *machine, struct running *running, const struct catalog_call *wait, bool is_unread);
/* Finds a wait that has left the event of this closed wait unread before. If there is none, `ref` stays as it is. */
int event_find_unread(struct machine *machine, uint64_t instance, const struct catalog_call *wait, uint64_t *ref);
/* Returns 1 if a closed wait has got its value from the log, or else 0. */
int event_was_received(struct machine *machine, uint64_t instance, uint32_t ref);

int events_fork(struct machine *machine, uint64_t origin, uint32_t from, struct running *fork);
/* The cluster has reached FEATURE_EVENT_LOG. */
int events_begin_log(struct machine *machine);
/* Returns 1 if events_expire would change something at that time, or else 0. */
int events_are_due(struct machine *machine, msec now);
int events_expire(struct machine *machine);

#endif
