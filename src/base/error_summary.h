/* Shortens the error of a program for display. Such an error begins with what has failed, but ends with the cause, because
 * programs print their progress first. errorSummary in web/lib/format.js follows the same rule. */
#ifndef CLUSTERD_BASE_ERROR_SUMMARY_H
#define CLUSTERD_BASE_ERROR_SUMMARY_H

#include "base/buffer.h"

/* Appends the error as one line, without colour codes and the "at" lines of a stack trace. If that line has more than
 * `size_max` bytes, its beginning gets a third of them, and its end gets the rest. `size_max` must be at least 30. */
void error_summary_append(struct buffer *out, struct slice error, size_t size_max);

#endif
