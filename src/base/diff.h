/* Compares two texts line by line, for people who review a change. */
#ifndef CLUSTERD_BASE_DIFF_H
#define CLUSTERD_BASE_DIFF_H

#include "base/buffer.h"

/* Appends every line of both texts, after "-", "+" or a blank. It appends nothing if they differ only in their line
 * endings. A changed region of several hundred lines is shown as replaced whole, which bounds the cost. */
void diff_lines(struct slice old, struct slice new, struct buffer *out);

#endif
