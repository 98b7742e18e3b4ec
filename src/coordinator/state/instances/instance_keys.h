/* How a key passes from one instance to another, so that at most one instance with it runs. Private to the state
 * machine. The functions return the catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_INSTANCE_KEYS_H
#define CLUSTERD_COORDINATOR_STATE_INSTANCE_KEYS_H

#include "coordinator/state/internal.h"

/* Takes the key from `holder`, for the instance that is created next. If `holder` has not finished, that instance does
 * not begin before it has. `to_signal` says that the start has a signal or a request. */
int instance_key_pass_on(struct machine *machine, uint64_t holder, bool to_signal);
/* The unfinished instance whose key `id` has taken, or 0. */
int instance_key_predecessor(struct machine *machine, uint64_t id, uint64_t *ret_predecessor);
/* Call it when the row of `id` says that it has finished. `ret_successor` is the unfinished instance that has waited for
 * that, or 0. */
int instance_key_finished(struct machine *machine, uint64_t id, uint64_t *ret_successor);

/* Appends the key that a failed instance has lost, if any. `ret_successor` is the instance beside which it may run, or 0. */
int instance_key_find_lost(struct machine *machine, uint64_t id, struct buffer *key, uint64_t *ret_successor);
/* Sets the answer if the failed instance has lost its key to an unfinished one beside which it may not run. */
int instance_key_check_retry(struct machine *machine, uint64_t id, struct answer *ret_answer);
/* Returns the key that a failed instance has lost, unless it runs beside a successor. Call it before the retry adds an
 * event. */
int instance_key_take_back(struct machine *machine, uint64_t id);

#endif
