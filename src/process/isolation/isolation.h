/* Runs a command as another user, or in a bubblewrap sandbox.
 *
 * The request travels as a prefix of the command's argument list, so shims and supervisors pass it on without knowing
 * about it. launch_start recognizes the prefix and calls isolation_start. Nothing that can block, such as looking up a
 * user or a path, happens in the daemon. docs/internals/execution.md describes the processes involved. */
#ifndef CLUSTERD_PROCESS_ISOLATION_ISOLATION_H
#define CLUSTERD_PROCESS_ISOLATION_ISOLATION_H

#include "base/arena.h"
#include "process/launch.h"

#define ISOLATION_SANDBOX_PROCESSES 3 /* that a sandbox has besides its command: monitor, bwrap and init */
/* Entries of a working directory with this prefix come and go while the command starts, and keep their owner. */
#define ISOLATION_CALL_PREFIX ".clusterd-call-"

struct isolation_paths {
	const struct slice *all;
	size_t count;
};

struct isolation_request {
	struct slice user; /* empty: the caller's */
	bool sandbox;
	/* Not 0: the command runs beside the isolated command that has this process id, and in its sandbox. Only `user`,
	 * `sandbox` and `cgroup` apply then. */
	pid_t beside;
	struct slice cgroup;  /* a cgroup.procs file to join first; may be empty */
	struct slice program; /* a file in the working directory that other tasks share, and which must not change */
	struct slice search;  /* the PATH in which to find bwrap and clusterctl */
	uint64_t tmp_size;    /* bytes in each of /tmp and /dev/shm; 0: the kernel's default */
	struct isolation_paths read_only;
	struct isolation_paths writable;
	struct isolation_paths volumes; /* pairs: a directory for the user, and its absolute path in a sandbox */
	struct isolation_paths hidden; /* absolute paths of files and directories that the sandbox must not see */
	bool restricted;               /* `read_only` and `writable` must lie within the next two */
	struct isolation_paths allowed_read_only;
	struct isolation_paths allowed_writable;
};

/* Returns the argument list that runs `argv` as requested. Both lists end with NULL. */
const char *const *isolation_wrap(const struct isolation_request *request, const char *const *argv,
                                  struct arena *arena);
/* The command's own process, given the process that was started for a sandbox. Returns 0 if it has exited. */
pid_t isolation_sandbox_command(pid_t started);
/* Call it first in main(). It does not return if this process is the init process of a sandbox. */
void isolation_init_main(int argc, char **argv);

/* For launch.c. */
bool isolation_is_requested(const char *program);
/* As launch_start, for a single-threaded caller. */
pid_t isolation_start(const struct launch *launch, int *ret_failure);
/* Why the last isolation_start failed. */
const char *isolation_failure(void);

#endif
