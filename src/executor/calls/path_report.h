/* The node's side of records/path_check.h: it puts the checks before a command, and reads what they have found. The daemon
 * itself never touches the paths. */
#ifndef CLUSTERD_EXECUTOR_CALLS_PATH_REPORT_H
#define CLUSTERD_EXECUTOR_CALLS_PATH_REPORT_H

#include "base/arena.h"
#include "base/buffer.h"

/* `outputs` is the JSON of workflow/steps/outputs.h, and may be empty. The result is `argv` if it has no checks.
 * `watched` comes from output_files_list. */
const char *const *path_report_command(struct slice outputs, struct slice watched, const char *const *argv,
                                       struct arena *arena);
/* Appends the report in a step's working directory, if there is one. */
void path_report_read(const char *directory, struct buffer *out);
/* Whether the step had words to check, and none of them has named anything. If the report has the line
 * PATH_REPORT_CHANGED instead, that is appended to `warnings`. */
bool path_report_is_unused(struct slice outputs, const char *directory, struct buffer *warnings);

#endif
