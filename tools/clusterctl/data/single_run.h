/* One run of the command of `service announce --each`. The request is its standard input, and its standard output is
 * the reply. As in a shell's $(...), the run is complete when the command has exited and its output has ended. */
#ifndef CLUSTERCTL_SINGLE_RUN_H
#define CLUSTERCTL_SINGLE_RUN_H

#include "producer.h"

#include "client/clusterd_streams.h"

#include <poll.h>

#define SINGLE_RUN_WAITS 2

struct single_run {
	struct producer child;
	struct buffer reply;
	bool output_ended;
};

/* Returns false after it has refused the request, because no process can be started. */
bool single_run_start(struct single_run *run, const char *const *command, struct clusterd_service_request *request);
/* Fills in what to poll. */
void single_run_waits(const struct single_run *run, struct pollfd waits[SINGLE_RUN_WAITS]);
/* Takes the results of the poll. Returns true after it has answered or refused the request. */
bool single_run_continue(struct single_run *run, const struct pollfd waits[SINGLE_RUN_WAITS],
                         struct clusterd_service_request *request);
/* If the command still runs, it gets SIGTERM, and SIGKILL after `grace`. A zeroed run is fine. */
void single_run_finish(struct single_run *run, msec grace);

#endif
