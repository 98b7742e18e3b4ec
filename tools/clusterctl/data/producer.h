/* The command of `publish -- COMMAND`, whose output is published. It runs under a guard, so it dies with this process. */
#ifndef CLUSTERCTL_PRODUCER_H
#define CLUSTERCTL_PRODUCER_H

#include "base/buffer.h"

#include <sys/types.h>

struct producer {
	const char *const *command;
	pid_t guard; /* 0: not started */
	int output;  /* the pipe from its standard output */
	int watch;   /* readable once it has exited; -1 while it does not run */
	int exit_code;
};

/* Returns false, with errno, if no process can be started. */
bool producer_start(struct producer *producer);
/* Call it when `watch` is readable. If the command has failed, this appends its unread output to `rest`. */
void producer_collect(struct producer *producer, struct buffer *rest);
/* If the command still runs, it gets SIGTERM, and SIGKILL after five seconds. That sets no exit code. */
void producer_finish(struct producer *producer);

#endif
