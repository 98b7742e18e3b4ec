/* The keys and values of signals: what a workflow accepts, and when a signal matches a wait. */
#ifndef CLUSTERD_COORDINATOR_STATE_SIGNALS_H
#define CLUSTERD_COORDINATOR_STATE_SIGNALS_H

#include "coordinator/state/machine.h"

/* Returns NULL if the workflow never waits for a signal of this name. */
const struct signal_type *signal_find(const struct definition *workflow, struct slice name);

/* Checks a signal as a client sent it, and appends its key and value as JSON. An empty key or value is null. The key is
 * read as the type that the workflow's waits have, so 1042 becomes "1042" if they use a Text. */
int signal_accept(const struct machine *machine, const struct definition *workflow, struct slice name, struct slice key,
                  struct slice value, struct buffer *out_key, struct buffer *out_value, struct error *error);

/* The form of a key that is the same for equal values. The result may point into `own`. */
struct slice signal_key(const struct machine *machine, struct slice json, struct buffer *own);
/* The key under which the catalog has the next signal for a wait, if it has any. */
struct slice signal_stored_key(struct machine *machine, const struct call *wait, struct buffer *own);

#endif
