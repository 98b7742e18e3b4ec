/* Warns about a value of a cluster setting that is valid, but probably does not mean what its author thinks. The state
 * machine reads a bare number as milliseconds and accepts a unit of time on any number, and stored values must keep
 * those meanings. clusterctl and the HTTP API add the warning once the change has succeeded. */
#ifndef CLUSTERD_COORDINATOR_STATE_SETTING_TEXT_H
#define CLUSTERD_COORDINATOR_STATE_SETTING_TEXT_H

#include "base/buffer.h"

/* Appends a warning about a value that the state machine has accepted. Returns false if there is nothing to say. */
bool setting_warning(const char *name, const char *value, struct buffer *out);

/* machine.c, which has the table of settings. */
bool setting_is_duration(const char *name);

#endif
