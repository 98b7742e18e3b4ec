/* A repeated start can warn in two ways. Other arguments or another queue make it a different request, which the HTTP
 * API refuses. Another priority, delay or time only goes unheeded. Sessions and idempotency keys store nothing but the
 * text of a warning, so its beginning tells the two apart. */
#ifndef CLUSTERD_COORDINATOR_STATE_START_WARNING_H
#define CLUSTERD_COORDINATOR_STATE_START_WARNING_H

#include <stdbool.h>
#include <string.h>

#define START_OPTION_IGNORED "an option was ignored: "

static inline bool start_warning_is_conflict(const char *warning)
{
	return strncmp(warning, START_OPTION_IGNORED, strlen(START_OPTION_IGNORED)) != 0;
}

#endif
