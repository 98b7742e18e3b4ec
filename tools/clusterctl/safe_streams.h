/* Keeps control characters in other people's text away from the terminal, wherever clusterctl prints it. stderr is always filtered.
 * stdout is filtered if it is a terminal; there, colours and carriage returns still pass, because task output uses them. A pipe or a file
 * receives data unchanged. */
#ifndef CLUSTERCTL_SAFE_STREAMS_H
#define CLUSTERCTL_SAFE_STREAMS_H

/* Replaces stdout and stderr. fileno does not work on them afterwards: use STDOUT_FILENO and STDERR_FILENO. */
void safe_streams_install(void);
/* Writes an escape sequence of clusterctl's own to stderr. */
void safe_streams_control(const char *sequence);

#endif
