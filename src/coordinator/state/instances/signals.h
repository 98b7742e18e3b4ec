/* The keys and values of signals: what a workflow accepts, and when a signal matches a wait. */
#ifndef CLUSTERD_COORDINATOR_STATE_SIGNALS_H
#define CLUSTERD_COORDINATOR_STATE_SIGNALS_H

#include "coordinator/state/machine.h"

/* What may be queued under one name and key after a link has sent its signal, or an instance has kept an event. Any single
 * value fits. */
#define LINK_SIGNALS_MAX 1000
#define LINK_SIGNAL_BYTES_MAX (8u << 20)

/* Returns NULL if the workflow never waits for a signal of this name. */
const struct signal_type *signal_find(const struct definition *workflow, struct slice name);

/* Checks a signal as a client sent it, and appends its key and value as JSON. An empty key or value is null. The key is
 * read as the type that the workflow's waits have, so 1042 becomes "1042" if they use a Text. */
int signal_accept(const struct machine *machine, const struct definition *workflow, struct slice name, struct slice key,
                  struct slice value, struct buffer *out_key, struct buffer *out_value, struct error *error);

/* Returns 1 if a further value of this size would exceed those limits, or else 0 or the catalog's code. */
int signal_queue_is_full(struct machine *machine, uint64_t instance, struct slice name, struct slice key, size_t size);
/* Refuses the command in `ret_answer` if it comes from a link, and would exceed those limits. Returns the catalog's code. */
int signal_check_room(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);

/* The form of a key that is the same for equal values. The result may point into `own`. */
struct slice signal_key(const struct machine *machine, struct slice json, struct buffer *own);
/* The key under which the catalog has the next signal for a wait, if it has any. */
struct slice signal_stored_key(struct machine *machine, const struct call *wait, struct buffer *own);

/* Whether a signal with this name carries an event. */
bool signal_is_event(const struct machine *machine, struct slice name);

/* A function's wait for several names has an empty name and no key. Its `args` are the names, as a JSON array. */
bool wait_has_several_names(const struct call *wait);
bool wait_has_name(const struct call *wait, struct slice name);
/* `key` comes from signal_key. */
bool wait_matches(const struct machine *machine, const struct call *wait, struct slice name, struct slice key);
/* Returns the oldest wait that would take the signal, or NULL. A `ref` other than 0 considers only that wait. */
struct call *waiting_signal(const struct machine *machine, const struct running *running, struct slice name,
                            struct slice key, uint32_t ref);
/* For a wait for several names: sets `queued_seq` to the oldest signal for it, and gives that signal's name. */
int signal_peek_several(struct machine *machine, struct call *wait, struct buffer *out_name);

#endif
