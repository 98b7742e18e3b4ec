/* A command that has pipes to the daemon, and dies with it (INVARIANTS, 21). Its runner (runner.h) learns of the daemon's death from their
 * connection, even after SIGKILL, and then kills all below it, processes that made sessions of their own included. */
#ifndef CLUSTERD_PROCESS_CHILD_H
#define CLUSTERD_PROCESS_CHILD_H

#include "base/slice.h"
#include "process/runner.h"

struct child;

struct child_options {
	const char *const *argv;        /* NULL at the end; argv[0] is looked up in the PATH of `env` */
	const char *const *env;         /* "NAME=value", NULL at the end; nothing else is inherited */
	const char *directory;          /* working directory */
	const char *stdin_path;         /* If this is not NULL, that file replaces the pipe to stdin. */
	const char *stdout_path;        /* an existing file that receives stdout, so that its pipe stays empty; NULL: none */
	const struct isolation_request *isolation; /* NULL: none */
	bool no_core_dumps;             /* of the runner and all below it, because `env` has secrets */
	bool expendable;                /* as in struct launch */
	struct slice outputs;           /* The writers of these outputs (open_outputs.h) are awaited. */
	bool terminal;                  /* the first descriptor is the socket of process/terminal.h */
	bool without_group;             /* no control group, even where one is allowed: the tree of processes must do */
};

typedef void child_exited(void *context, const struct runner_exit *how);

/* Starts it soon. The three descriptors are the daemon's ends of pipes to stdin, stdout, stderr: the caller's to close.
 * `exited` is called once, when the command has ended and all that it left behind is gone, or it could not be started; never
 * from here. ERR_BUSY, ERR_IO: the system gives no pipes. */
int child_start(struct runners *runners, const struct child_options *options, child_exited *exited, void *context,
                int ret_descriptors[3], struct child **ret_child, struct error *error);
/* Both ends of a command's standard streams. Returns false with errno set; the caller then closes what was opened. */
bool child_open_streams(bool terminal, int ret_ours[3], int ret_theirs[3]);
void child_terminate(struct child *child); /* SIGTERM to its process group */
void child_kill(struct child *child);      /* SIGKILL to all below the runner */
/* Before it has exited: kills all below the runner and forgets it; `exited` is not called. */
void child_destroy(struct child *child);
int child_pid(const struct child *child);  /* of the runner; 0: it has not started yet */

#endif
