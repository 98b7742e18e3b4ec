/* Starts a fixed program as a task is started, and has it connect to its node. That finds what no look at the machine
 * does, such as a security module or a firewall. It needs no job and no leader: in a network, the program gets a router
 * and addresses of its own, beside any that the node has. */
#ifndef CLUSTERD_DAEMON_DOCTOR_TASK_TRIAL_H
#define CLUSTERD_DAEMON_DOCTOR_TASK_TRIAL_H

#include "base/buffer.h"
#include "daemon/config.h"

struct task_trial {
	struct buffer request; /* the packed isolation request */
	char *directory;       /* exists only during a trial in a network; the other trial adds a suffix */
};

/* The trial keeps no pointer to the arguments. */
void task_trial_init(struct task_trial *trial, const struct config *config, const char *node_address);
void task_trial_finish(struct task_trial *trial);
/* Blocks for up to 15 s. Any thread may call it, but only one at a time for each `in_network`. */
int task_trial_run(const struct task_trial *trial, bool in_network, struct error *error);

/* Call it early in main. If this process is to carry out a trial, it does so and exits. */
void task_trial_main(int argc, char **argv);

#endif
