/* Keeps control characters in other people's text away from the terminal, wherever clusterctl prints it. stderr is always filtered.
 * stdout is filtered if it is a terminal. A pipe or a file receives data unchanged. */
#ifndef CLUSTERCTL_SAFE_STREAMS_H
#define CLUSTERCTL_SAFE_STREAMS_H

#include <stdbool.h>
#include <stddef.h>

/* Replaces stdout and stderr. fileno does not work on them afterwards: use STDOUT_FILENO and STDERR_FILENO. */
void safe_streams_install(void);
/* What follows on stdout is a report for people, so it is filtered in a pipe or file too. */
void safe_streams_begin_report(void);
/* Commands that messages on stderr recommend get this `--namespace` from now on. The name must outlive the streams. */
void safe_streams_set_namespace(const char *name);
/* Writes a value or a task's output to stdout. Its colours and carriage returns pass. Returns whether it was written. */
bool safe_streams_payload(const void *bytes, size_t size);
/* Writes an escape sequence of clusterctl's own to stderr. */
void safe_streams_control(const char *sequence);

#endif
