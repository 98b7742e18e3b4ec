/* What children write to stderr, line by line in the log: so many a second, and how many more there were. */
#ifndef CLUSTERD_EXECUTOR_CALLS_COMPLAINTS_H
#define CLUSTERD_EXECUTOR_CALLS_COMPLAINTS_H

#include "base/buffer.h"
#include "base/time.h"

/* All zero at first. */
struct complaints_rate {
	msec window;    /* since when those below were counted */
	uint32_t logged;
};

/* The standard error of one child. All zero at first. */
struct complaints {
	struct buffer line; /* not complete yet */
	uint32_t omitted;   /* lines since the last one that was logged */
};

/* Logs the lines that `bytes` complete, as of `name`. A line that is too long is logged in pieces. */
void complaints_take(struct complaints *own, struct slice bytes, const char *name, struct complaints_rate *rate, msec now);
/* Logs what is left, and how many lines were omitted. */
void complaints_end(struct complaints *own, const char *name, struct complaints_rate *rate, msec now);

#endif
