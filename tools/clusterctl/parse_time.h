/* Points in time, as people type them in options such as --since. */
#ifndef CLUSTERCTL_PARSE_TIME_H
#define CLUSTERCTL_PARSE_TIME_H

#include "base/time.h"

#include <stdbool.h>

/* Parses a duration before `now` ("2h"), or an RFC 3339 date with an optional time and offset
 * ("2026-03-01", "2026-03-01 14:30", "2026-03-01T14:30:00+01:00"). The default offset is UTC. */
bool parse_time(const char *text, msec now, msec *ret_time);

#endif
