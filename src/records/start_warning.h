/* A repeated start can warn in two ways. Other arguments or another queue make it a different request, which the HTTP
 * API refuses. Another priority, delay or time only goes unheeded. Sessions and idempotency keys store nothing but the
 * text of a warning, so its beginning tells the two apart, and both from a start that `when_busy` has skipped. */
#ifndef CLUSTERD_RECORDS_START_WARNING_H
#define CLUSTERD_RECORDS_START_WARNING_H

#include <inttypes.h>
#include <stdbool.h>
#include <string.h>

#define START_OPTION_IGNORED "an option was ignored: "
#define START_SKIPPED "the start was skipped, because workflow "
#define START_SKIPPED_FORMAT START_SKIPPED "%" PRIu64 " has not finished"

static inline bool start_warning_is_skip(const char *warning)
{
	return strncmp(warning, START_SKIPPED, strlen(START_SKIPPED)) == 0;
}

static inline bool start_warning_is_conflict(const char *warning)
{
	return strncmp(warning, START_OPTION_IGNORED, strlen(START_OPTION_IGNORED)) != 0 &&
	       !start_warning_is_skip(warning);
}

#endif
