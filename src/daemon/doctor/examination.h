/* Finds out which programs and kernel features this machine has, and which features of clusterd therefore work. It runs
 * programs and blocks, and uses nothing of the node, so it can run on any thread. */
#ifndef CLUSTERD_DAEMON_DOCTOR_EXAMINATION_H
#define CLUSTERD_DAEMON_DOCTOR_EXAMINATION_H

#include "base/json_writer.h"
#include "daemon/doctor/task_trial.h"
#include "node/node.h"
#include "sandbox/isolation.h"
#include "overlay/router/router.h"

#define EXAMINATION_PROGRAM_MS 5000 /* for each program that it runs */

struct examination {
	/* From the caller */
	struct isolation_runtime runtime; /* its text ends with a NUL */
	bool has_cgroup_limits;
	const char *hiding_obstacle; /* See node_isolation_obstacle. */
	bool trusts_all;
	struct task_trial task;

	struct router_trial networks;
	enum isolation_level isolation;
	bool isolation_is_known; /* not if bubblewrap has failed to print its version, which may be chance */
};

/* Fills in the second part, and writes the members of the node's report into an open JSON object. */
void examination_run(struct examination *examination, struct json_writer *json);

#endif
