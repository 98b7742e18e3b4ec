/* Runs `srun` on another node of a job. remote.c explains how. */
#ifndef CLUSTERCTL_SLURM_REMOTE_H
#define CLUSTERCTL_SLURM_REMOTE_H

#include "options.h"

#include <signal.h>

#define RELAY_ARGUMENT "relay"
#define REMOTE_LOST (-1)
#define STEP_KILL_SIGNAL SIGIO /* At this signal, `srun` kills its tasks. */

struct context;

struct remote_task {
	uint64_t job, allocation, node;
	uint64_t step; /* This random number names one command line among those that run in the task. */
};

/* If this process runs in that job, makes a context that has not connected yet use the job's own token. Steps then do not
 * depend on the token that has submitted the job. */
void remote_choose_token(struct context *context, uint64_t job);
/* Waits until all tasks of the running job have started, and returns them in order. Unless `nodes` is NULL, the job must
 * still have those nodes. Returns NULL after printing an error. */
struct remote_task *remote_find_tasks(const char *job, const char *nodes);
/* Gives the step this process's standard streams. Returns its exit code, or REMOTE_LOST after printing an error. If SIGINT
 * or SIGTERM is pending, the step is killed. */
int remote_run_step(const struct remote_task *task, const struct slurm_arguments *arguments);
void remote_signal(const struct remote_task *task, int number);

/* This is the main function of the command that the two functions above start beside the task. */
int remote_relay(const char *request);

struct remote_server {
	int listener;
	struct remote_step {
		uint64_t id;
		pid_t pid;   /* This is 0 until the step has started. */
		int pending; /* This is the last signal for it, or 0. */
		struct remote_step *next;
	} *steps;
};

/* Returns when the runner on this node has passed on any PERSONAL_MEMORY_SIGNAL that it has got. */
void remote_await_runner(void);

/* The runner calls these. It gets SIGIO when there is something to serve. The first returns false with errno set. */
bool remote_listen(struct remote_server *ret_server);
void remote_serve(struct remote_server *server);
void remote_note_end(struct remote_server *server, pid_t pid);

#endif
