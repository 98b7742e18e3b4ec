/* Ends all processes below this one, which must be a subreaper with SIGCHLD blocked: whatever is below it then
 * sooner or later becomes its child, so that "no child is left" means "nothing is left". */
#ifndef CLUSTERD_PROCESS_DESCENDANTS_H
#define CLUSTERD_PROCESS_DESCENDANTS_H

#include "records/program_usage.h"

#include <stdbool.h>
#include <sys/types.h>

#define DESCENDANTS_PATIENCE_MS 10000 /* for what cannot die: stuck in the kernel, or of another user */

struct processes;

typedef void descendants_reaped(void *context, pid_t pid, int status);

/* Lists the processes below this one that have not ended. */
void descendants_list(struct processes *processes);
/* Collects what has ended; true: no child is left. */
bool descendants_reap(descendants_reaped *reaped, void *context);
/* Waits for all children to end by themselves. Returns false if patience ends first. */
bool descendants_await(int patience_ms, descendants_reaped *reaped, void *context);
/* SIGKILL to all, again and again, until none is left (true) or patience is at its end. */
bool descendants_end(descendants_reaped *reaped, void *context);
/* What all that were collected since the last call have used, with the processes that they had collected. The memory is
 * that of the largest one. */
struct program_usage descendants_take_usage(void);

#endif
