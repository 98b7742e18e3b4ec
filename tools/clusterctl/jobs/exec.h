/* Connects this process to a command on a node: one that runs beside a task, or an `attached` task itself. */
#ifndef CLUSTERCTL_JOBS_EXEC_H
#define CLUSTERCTL_JOBS_EXEC_H

#include "command.h"

#include "base/arena.h"
#include "process/program.h"

/* clang-format off */
#define EXEC_FLAGS \
	{"--user", "-u", "USER", "run as this user of the image, or as USER:GROUP"}, \
	{"--workdir", "-w", "DIR", "start in this directory of the image"}, \
	{"--env", "-e", "NAME=VALUE", "set a variable; may be repeated"}
#define TASK_EXEC_FLAGS \
	{"--tty", "-t", NULL, "give the command a terminal, as for an interactive shell"}, \
	{"--interactive", "-i", NULL, "accepted as in Docker; input is always passed on"}, EXEC_FLAGS
/* clang-format on */

#define EXEC_NOT_WAITING (-1)

struct exec_call {
	uint64_t allocation;
	uint64_t node;
	const char *const *argv; /* none: attach to the task */
	size_t argc;
	const char *user; /* these may be NULL */
	const char *directory;
	const char *const *env;
	size_t env_count;
	bool terminal;
	int input; /* descriptors; -1: there is no input */
	int output;
	struct program *partner; /* at their other end; its messages are passed on meanwhile. May be NULL. */
	struct slice preface;    /* The command reads this before the input. */
	bool is_step;            /* This is as in ExecOptions. Such a session outlives a connection. */
	bool *ret_has_ended;     /* Unless this is NULL, it becomes true when the node reports the command's end. */
	msec deadline;           /* on the client's clock; 0: none */
};

/* Returns the command's exit code, or that of an error, which it has printed. An attached task gives EXIT_DONE when it has
 * ended in any way, and EXEC_NOT_WAITING if it is not ready for its client. */
int exec_run(struct context *context, const struct exec_call *call);
/* A call with the standard streams, the command after `--`, and the options of EXEC_FLAGS. A variable without a value
 * gets that of this process. Returns false after printing what is wrong. */
bool exec_describe(const struct arguments *arguments, struct arena *arena, struct exec_call *ret_call);

#endif
