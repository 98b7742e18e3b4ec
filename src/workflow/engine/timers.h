/* The results of the timers of a workflow that is written in the language. */
#ifndef CLUSTERD_WORKFLOW_ENGINE_TIMERS_H
#define CLUSTERD_WORKFLOW_ENGINE_TIMERS_H

#include "workflow/engine/instance.h"

/* What to post for an open INSTANCE_CALL_SLEEP that is due: null for `sleep`, the time at which it was opened for
 * now(), and the newest usable version for W@latest. One reference, the caller's. */
struct text *instance_timer_result(const struct instance *instance, uint32_t ref, msec called_ms);
bool instance_timer_is_clock(const struct instance *instance, uint32_t ref); /* it is that of now() */

#endif
