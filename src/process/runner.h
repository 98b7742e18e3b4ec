/* Every step, task, check and `exec` runs below a runner, which is a small process of this same program. A runner has one
 * command at a time. It is a subreaper in a session of its own, and when the command has ended, it kills whatever is left
 * below it. It then takes another command, unless something of the last one could reach the next.
 *
 * There are two ways to use a runner. A child (child.h) has pipes to the daemon, and dies with it. A task (supervisor.h) has
 * a directory for its output and its exit record, and outlives the daemon. */
#ifndef CLUSTERD_PROCESS_RUNNER_H
#define CLUSTERD_PROCESS_RUNNER_H

#include "base/error.h"
#include "base/time.h"
#include "net/loop.h"
#include "records/program_usage.h"

#include <stdint.h>

struct isolation_request;
struct runners;

/* This says how a command has ended. Only a task has `out_of_memory`, `lost` and `dropped`. */
struct runner_exit {
	int code;         /* This is -1 if the command did not exit by itself. */
	int signal;       /* This is 0 unless a signal has ended it. */
	bool not_started; /* The command was not executed, and `text` says why. */
	int failure;      /* If it was not started, this may be the errno value of the cause. */
	bool refused;     /* It was not started, but may be tried again (ERR_BUSY of launch_error). It has no record. */
	bool out_of_memory; /* The kernel has killed one of its processes for lack of memory. */
	bool lost;          /* Its runner is gone without a record, or its deadline has passed. */
	msec started_ms;    /* This and `ended_ms` count from 1970, and are 0 if they are not known. */
	msec ended_ms;
	uint64_t dropped; /* The disk did not take this many bytes of output. */
	char text[320];   /* This message is for people, and may be empty. */
	struct program_usage usage;
};

/* Call this first in main(). It does not return in the process from which runners are forked. */
void runners_main(int argc, char **argv);

/* Returns the runners of a loop, which all its users share. ERR_IO: the system gives no thread. */
int runners_open(struct loop *loop, struct runners **ret_runners, struct error *error);
/* The caller must have released its children and tasks. The last caller waits briefly for the runners of children to exit.
 * This accepts a null pointer. */
void runners_close(struct runners *runners);

#endif
