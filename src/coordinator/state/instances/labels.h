/* Gives labels to instances. Private to the state machine. The functions return the catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_LABELS_H
#define CLUSTERD_COORDINATOR_STATE_LABELS_H

#include "coordinator/state/internal.h"

/* `labels` is empty, or has passed labels_check. */
int labels_put(struct machine *machine, uint64_t instance, struct slice labels);
/* Sets `ret_has` to whether the instance has all of these labels. */
int labels_compare(struct machine *machine, uint64_t instance, struct slice labels, bool *ret_has);
/* Sets or removes a label for a workflow function. `value` is JSON. Fills in `why` and changes nothing if the label
 * breaks a rule. */
int label_from_function(struct machine *machine, uint64_t instance, struct slice name, struct slice value,
                        struct error *why);

#endif
