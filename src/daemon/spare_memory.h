/* Gives freed memory back to the system once the daemon has become idle. glibc keeps it for reuse, which is right under
 * load, but would leave a node at the size of its largest upload or burst of tasks. */
#ifndef CLUSTERD_DAEMON_SPARE_MEMORY_H
#define CLUSTERD_DAEMON_SPARE_MEMORY_H

#include "base/time.h"

struct spare_memory {
	msec looked_at;
	msec cpu;    /* the process's CPU time then */
	long faults; /* its page faults when memory was last given back */
};

/* Call it every few seconds. */
void spare_memory_review(struct spare_memory *spare, msec now);

#endif
