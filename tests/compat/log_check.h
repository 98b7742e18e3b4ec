/* Compares log entries with the first versions that log.proto declares. A server stops at a field or an enum value that it
 * does not know, so a leader must write none that is newer than the version of the entry. */
#ifndef CLUSTERD_TESTS_COMPAT_LOG_CHECK_H
#define CLUSTERD_TESTS_COMPAT_LOG_CHECK_H

#include "base/slice.h"

#include <stdint.h>

/* Returns the name of the first field ("Start.reuse") or enum value ("CONTROL_DELETE") that is newer than `version`, or NULL.
 * The entry must come from command_encode. */
const char *log_check_find_newer(struct slice entry, uint32_t version);

#endif
