/* What children write to stderr, line by line in the log: so many a second, and how many more there were. */
#ifndef CLUSTERD_EXECUTOR_CALLS_COMPLAINTS_H
#define CLUSTERD_EXECUTOR_CALLS_COMPLAINTS_H

#include "base/buffer.h"
#include "base/time.h"

/* All zero at first. */
struct complaints_rate {
	msec window;    /* since when those below were counted */
	uint32_t logged;
	uint32_t unlogged;
};

/* Logs the lines that `bytes` complete, as of `name`; `line` keeps what is left. A line that is too long is logged in pieces. */
void complaints_take(struct buffer *line, struct slice bytes, const char *name, struct complaints_rate *rate, msec now);
/* Logs what is left, if anything is. */
void complaints_end(struct buffer *line, const char *name, struct complaints_rate *rate, msec now);

#endif
