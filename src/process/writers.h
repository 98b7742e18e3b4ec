/* Finds the processes that still write the outputs of a step after its command has exited. The step waits for those, so
 * that it never succeeds with an output that was cut by a kill.
 *
 * A process that has opened an output by name is a writer while it keeps that file open. Every background job inherits
 * standard output, and any job may open a file later, so having or lacking a descriptor proves nothing about the others.
 * Instead the outputs are watched until they have stayed unchanged for WRITERS_QUIET_MS. If one changes, each process
 * that can have changed it, and has made a write since the watch began, is a writer until it ends. */
#ifndef CLUSTERD_PROCESS_WRITERS_H
#define CLUSTERD_PROCESS_WRITERS_H

#include "base/slice.h"
#include "process/processes.h"

#define WRITERS_QUIET_MS 5000
/* A step's log has a line that begins with this text once the step waits. `clusterctl run` shows that line. */
#define WRITERS_NOTICE "clusterd: the command has exited; waiting for its background processes"

struct writers;

/* `outputs` has the format of open_outputs.h, and is relative to `directory`. Both are copied. `take_stdout` is the
 * command's standard output. `group` and `session` are those in which the command has started. The caller must not
 * consume SIGIO. */
struct writers *writers_create(const char *directory, struct slice outputs, int take_stdout, pid_t group,
                               pid_t session);
void writers_destroy(struct writers *writers); /* This accepts NULL. */
/* Call this while other processes outlive the command. It returns false once they may be killed. */
bool writers_remain(struct writers *writers);
int writers_timeout(const struct writers *writers); /* Returns the milliseconds until the next call is due. */
/* Returns whether the last look has found a process to wait for. */
bool writers_are_awaited(const struct writers *writers);
bool writers_include(const struct writers *writers, const struct process *process);
/* Takes the exit code of a process, or 128 plus its signal. If that shows that a writer has failed, it returns the
 * writer. */
const struct process *writers_find_failed(const struct writers *writers, pid_t pid, int code);

#endif
