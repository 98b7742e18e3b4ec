/* The names and limits of events. A wait for an event is a wait for a signal whose name has EVENT_WAIT_PREFIX, and an
 * operation `send` with such a name and no receiver emits the event. */
#ifndef CLUSTERD_RECORDS_EVENTS_H
#define CLUSTERD_RECORDS_EVENTS_H

#include "base/error.h"
#include "base/slice.h"
#include "base/utf8.h"

#include <string.h>

#define EVENT_WAIT_PREFIX "clusterd:event:"
#define EVENT_NAME_MAX 128
#define EVENT_KEY_MAX 1024
#define EVENT_RECEIVERS_MAX 10000
#define EVENT_BYTES_MAX (64U << 20) /* This limits the size of the value times the number of receivers. */

static inline int event_name_check(struct slice name, struct error *error)
{
	bool valid = name.size >= 1 && name.size <= EVENT_NAME_MAX;
	for (size_t i = 0; i < name.size && valid; i++) {
		char c = name.data[i];
		valid = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ||
		        (c != '\0' && strchr("_-./:", c) != NULL);
	}
	if (valid)
		return 0;
	return error_set(error, ERR_INVALID,
	                 "\"%.*s\" is not a valid name for an event: use 1 to %d letters, digits and _ - . / :",
	                 SLICE_ARGS(utf8_cut(name, 60)), EVENT_NAME_MAX);
}

/* Returns the event that the name of a signal stands for. The result has no data for an ordinary signal. */
static inline struct slice event_of_signal(struct slice name)
{
	const size_t skip = sizeof EVENT_WAIT_PREFIX - 1;
	if (name.size < skip || memcmp(name.data, EVENT_WAIT_PREFIX, skip) != 0)
		return (struct slice){NULL, 0};
	return (struct slice){name.data + skip, name.size - skip};
}

#endif
