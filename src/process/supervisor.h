/* A task: a command whose runner (runner.h) keeps its output, and writes down how it ended. That runner is called its supervisor. It
 * outlives the daemon (INVARIANTS: allocations of jobs live on): the daemon finds it again by the allocation's directory.
 *
 * The directory of an allocation:
 *   control             Unix socket, mode 0600, there from before the command starts until the directory is removed. Who can connect finds
 *                       the supervisor alive; nothing listens any more: it is gone. So no pid is written down that could be another's one
 *                       day. The name is taken by one supervisor only, so that a command is never started twice.
 *   exit                how it ended, written whole, then renamed to this name: there means ended. It is not synced: it is there after
 *                       the daemon has died, and after the machine has, so has the command ("lost" then). Not written when a signal to the
 *                       supervisor has ended it and no daemon was there: the machine is being shut down
 *   work/               the command's working directory
 *   stdout.N, stderr.N  output; N is how many bytes were written before those of this file. A file has `log_size` bytes at most, the
 *                       `log_files` newest are kept. Not there: nothing was written
 *
 * Nothing here knows of jobs: that is executor/tasks/allocations.h. */
#ifndef CLUSTERD_PROCESS_SUPERVISOR_H
#define CLUSTERD_PROCESS_SUPERVISOR_H

#include "base/slice.h"
#include "process/cgroup.h"
#include "process/runner.h"

#define SUPERVISOR_MASKED_VARIABLE "stdout-masked" /* This file names a variable whose value was masked on stdout. */

struct supervised;

/* Standard input, output and error of a command whose output is not logged. */
struct supervised_streams {
	int descriptors[3];
	bool terminal; /* the first is the socket of process/terminal.h */
};

struct supervised_options {
	const char *directory;   /* of the allocation, absolute; exists, with work/ in it */
	const char *const *argv; /* NULL at the end; argv[0] is looked up in the PATH of `env`, without a "/" */
	/* "NAME=value", NULL at the end; nothing else is inherited. CLUSTERD_DIRECTORY is added: what a supervisor that was killed leaves
	 * behind is found by that. */
	const char *const *env;
	const struct isolation_request *isolation; /* NULL: none. With its `entry_point`, `argv` may be empty. */
	/* The last entries of `env` are secrets. Their values are masked in the output, and the task dumps no core. */
	uint32_t secret_count;
	const struct supervised_streams *streams; /* NULL: none. The caller still closes them. */
	struct slice input; /* its standard input; empty: /dev/null */
	const char *stdin_path; /* If this is not NULL, that file replaces `input`. */
	const char *stdout_path; /* an existing file that receives its standard output; NULL: that is logged */
	int stop_signal;
	bool stop_alone; /* it goes to the command, not to its process group */
	bool is_batch;   /* The rules of AWAITS_READERS apply. */
	bool expendable; /* as in struct launch */
	struct slice outputs; /* The writers of these outputs (open_outputs.h) are awaited. */
	msec stop_grace;
	struct cgroup_limits limits; /* they apply only where cgroup_enable_limits has succeeded */
	/* On loop_now's clock; 0: none. At that time the supervisor kills the task, with or without a daemon, and the task is lost. */
	msec deadline;
	uint64_t log_size;  /* bytes of one file, above 0 */
	uint32_t log_files; /* above 0 */
};

struct supervised_handler {
	/* `pid` is the command's. Also after supervised_adopt, when it runs: for `ran` milliseconds, whatever was done to the clock. */
	void (*started)(void *context, int pid, msec started_ms, msec ran);
	void (*ended)(void *context, const struct runner_exit *how); /* once; the handle may be released in it */
};

/* Starts one; `started` or `ended` comes later, never from here. ERR_BUSY, as `refused`; ERR_IO; ERR_NO_SPACE. */
int supervised_start(struct runners *runners, const struct supervised_options *options,
                     const struct supervised_handler *handler, void *context, struct supervised **ret_supervised,
                     struct error *error);
/* Takes up one that an earlier life of the daemon has started, or was about to; `started` or `ended` comes soon. Where nothing was started
 * in this directory, nothing will be any more, and it is lost. */
struct supervised *supervised_adopt(struct runners *runners, const char *directory, const struct supervised_handler *handler,
                                    void *context);
/* Its stop signal to all of its group, SIGKILL to everything below it after the grace; by the supervisor itself, so that a stop that was
 * begun goes on without the daemon. Again: nothing. */
void supervised_stop(struct supervised *supervised);
void supervised_set_grace(struct supervised *supervised, msec grace);
void supervised_kill(struct supervised *supervised); /* SIGKILL at once to all below it */
/* Moves the deadline later. The supervisor ignores this if the task has no deadline, or if the deadline has passed. */
void supervised_extend(struct supervised *supervised, msec deadline);
/* Has the output of a task with secrets masked with these "NAME=value" entries, which end with NULL and include all earlier ones. Call
 * it again until it returns true: from then on they are masked. */
bool supervised_mask(struct supervised *supervised, const char *const *entries);
/* Sets the limits of a running task again. Returns true if the kernel enforces its memory limit. */
bool supervised_limit(const struct supervised *supervised, const struct cgroup_limits *limits);
/* Returns whether the kernel has killed one of its processes for lack of memory. */
bool supervised_was_out_of_memory(const struct supervised *supervised);
/* Runs on without a handle. NULL is fine. */
void supervised_release(struct supervised *supervised);

/* Puts the record of an end into a directory in which nothing was ever started, or nobody is left to do it. ERR_IO, ERR_NO_SPACE. */
int supervised_write_exit(const char *directory, const struct runner_exit *how, struct error *error);
/* ERR_NOT_FOUND: there is none, or none that is whole; ERR_BUSY, ERR_IO: nobody knows. */
int supervised_read_exit(const char *directory, struct runner_exit *ret_how);

#endif
