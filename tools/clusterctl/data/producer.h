/* The command of `publish` or `service announce`, whose output is sent to other programs. It runs under a guard, so it has
 * a process group of its own, and dies with this process. */
#ifndef CLUSTERCTL_PRODUCER_H
#define CLUSTERCTL_PRODUCER_H

#include "command.h"

#include "base/buffer.h"

#include <sys/types.h>

struct producer {
	const char *const *command;
	bool takes_requests; /* It reads a pipe instead of our standard input, and exits with 1 if a signal ends it. */
	int given_input; /* Otherwise, it reads this descriptor, which stays the caller's. With 0, that is our input. */
	msec grace;      /* how long a stop may take */
	pid_t guard;     /* 0: not started */
	int input;       /* with `takes_requests`, the pipe to its standard input, which does not block */
	int output;      /* the pipe from its standard output */
	int watch;       /* readable once it has exited; -1 while it does not run */
	int exit_code;
};

/* Reads --grace. Returns false after it has printed an error. */
bool producer_read_grace(struct producer *producer, const struct arguments *arguments);
/* Returns false, with errno, if no process can be started. */
bool producer_start(struct producer *producer);
/* Sends SIGTERM to the command's groups if the command runs, and later to the rest of its session. */
void producer_signal(const struct producer *producer);
/* Kills the command and all that it has started. `watch` then becomes readable. */
void producer_kill(const struct producer *producer);
/* Waits for the command's end, and sets `exit_code`. What a failed command leaves in its group gets SIGTERM. */
void producer_collect(struct producer *producer);
/* Appends what the pipe holds. A background process may keep it open, so this does not wait for the end of the output. */
void producer_read_rest(const struct producer *producer, struct buffer *rest);
/* Closes the pipe of a publisher's command. If the command still runs, it gets SIGTERM, and SIGKILL after the grace. */
void producer_finish(struct producer *producer);
/* Closes the pipes of a started command that `takes_requests`, and sends it SIGTERM. The other processes of its session
 * get SIGTERM within the time that is `left` of the grace. Waits for the command, and with `awaits_rest` for those
 * too. Returns the command's exit code. */
int producer_finish_service(struct producer *producer, msec left, bool awaits_rest);

#endif
