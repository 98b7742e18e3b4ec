/* Says which processes a retry of a .flow workflow calls in another version than the instance did before. */
#ifndef CLUSTERD_COORDINATOR_STATE_RETRY_VERSIONS_H
#define CLUSTERD_COORDINATOR_STATE_RETRY_VERSIONS_H

#include "coordinator/state/machine.h"

/* Appends {"versions": [{"process", "from", "to"}]} for the event `retried`, or nothing if no version changes. Fails only
 * if the catalog does. */
int retry_versions_write(struct machine *machine, const struct running *running, struct buffer *out);
/* Sets the answer if the newest version of a process belongs to another pipeline, which merely uses the same name. */
void retry_versions_check(const struct machine *machine, const struct definition *workflow, struct answer *ret_answer);
/* The response to a retry with that event. */
struct text *retry_versions_warning(struct slice detail);

#endif
