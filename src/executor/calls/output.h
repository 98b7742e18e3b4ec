/* What a child has printed, as a result or as a message for people. */
#ifndef CLUSTERD_EXECUTOR_CALLS_OUTPUT_H
#define CLUSTERD_EXECUTOR_CALLS_OUTPUT_H

#include "base/buffer.h"
#include "base/error.h"
#include "executor/calls/secret_values.h"
#include "process/child.h"
#include "workflow/definitions/definition.h"

/* stdout as JSON. `ret_value` points into `printed`, or into `scratch` when it had to be made. ERR_INVALID,
 * ERR_LIMIT. */
int output_value(enum stdout_form form, struct slice printed, struct buffer *scratch, struct slice *ret_value,
                 struct error *error);
/* The same for the file `path` in a step's working directory, which may have `limit` bytes. The value is appended to
 * `out`. ERR_DENIED: it contains one of the secrets. */
int output_file_value(enum stdout_form form, const char *directory, const char *path, uint64_t limit, struct secret_values *secrets,
                      struct buffer *out, struct error *error);
/* Appends ": " and the end of stderr, if there is any. */
void output_stderr(struct buffer *out, struct slice complaints);
/* Appends bytes as text that is UTF-8 and without NUL. */
void output_plain(struct buffer *out, struct slice bytes);
/* "1 MiB", "4 KiB", "100 bytes". */
void output_size(struct buffer *out, uint64_t bytes);
/* Appends "exit code 3: <the end of stderr>", "ended by SIGKILL: …"; what could not be executed in its own words. */
void output_exit(struct buffer *out, const struct runner_exit *how, struct slice complaints);

#endif
