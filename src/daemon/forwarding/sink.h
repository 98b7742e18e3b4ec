/* Where forwarded logs go: a syslog socket, or the standard input of a command. A sink takes one batch of lines at a time,
 * and connects or starts the command when it is needed. Use it from one thread, which is not the loop's. */
#ifndef CLUSTERD_DAEMON_FORWARDING_SINK_H
#define CLUSTERD_DAEMON_FORWARDING_SINK_H

#include "base/buffer.h"
#include "base/error.h"

struct log_sink;

/* Checks the options log-syslog and log-command, either of which may be NULL. ERR_INVALID. */
int log_sink_check(const char *syslog, const char *command, struct error *error);
/* Exactly one of `syslog` and `command` is set. The strings are borrowed. */
struct log_sink *log_sink_create(const char *syslog, const char *command, const char *node);
void log_sink_destroy(struct log_sink *sink); /* gives a command one second to exit */
/* Adds a JSON object to the batch. `time` is in the form of RFC 3339. */
void log_sink_add(struct log_sink *sink, const char *time, struct slice object);
size_t log_sink_object_max(const struct log_sink *sink); /* in bytes, so that a syslog message fits the receiver */
size_t log_sink_size(const struct log_sink *sink);       /* of the batch, in bytes */
/* Returns 0 once the receiver has the whole batch, which is then empty. ERR_BUSY: it has taken nothing for a moment.
 * ERR_IO: it has failed. In both cases the next call continues. */
int log_sink_flush(struct log_sink *sink, struct error *error);

#endif
