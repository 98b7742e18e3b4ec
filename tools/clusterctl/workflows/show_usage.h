/* The CPU time and peak memory of an instance's attempts, for `workflow show`. */
#ifndef CLUSTERCTL_SHOW_USAGE_H
#define CLUSTERCTL_SHOW_USAGE_H

#include "timeline.h"

/* Appends a JSON array of rows. Returns an exit code. */
int usage_load(struct context *context, const struct timeline *timeline, struct buffer *rows);
/* Writes the member "usage". */
void usage_write(struct slice rows, struct json_writer *json);
/* If there are more than `limit` attempts, it prints those with the highest peaks. */
void usage_print(struct slice rows, size_t limit);

#endif
