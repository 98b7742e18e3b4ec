/* Arguments and results in tables and errors, where files appear by their names. */
#ifndef CLUSTERCTL_SHOW_VALUES_H
#define CLUSTERCTL_SHOW_VALUES_H

#include "timeline.h"

/* Writes a cell of a table. `value` may be NULL. */
void write_short_value(struct json_writer *json, const char *value);
/* For a table on a terminal, shortens the values in a column. The result points into `rows` and `out`, and is not released. */
struct reply shorten_column(const struct context *context, const struct reply *rows, const char *name,
                            struct buffer *out);
/* VALUES_FOR_TABLE can cut a value within a file. This reads such values of the `shown` calls again, and shortens them.
 * It also reads their long errors whole. */
void reload_cut_values(struct context *context, struct timeline *timeline, const bool *shown);
/* Prints a line with the arguments of each call that the instance's error names, if its process has other calls too.
 * Returns whether there was one. The stored error lacks them, so that `count --by error` can group it. */
bool print_failed_items(struct context *context, uint64_t id, FILE *file);
/* Names the failed steps that did not fail the instance, on standard error. */
void print_caught_failures(struct context *context, uint64_t id);
/* Writes the summary of an error, which may be NULL, as a cell of a table. */
void write_error_summary(struct json_writer *json, const char *error, size_t size_max);

#endif
