/* How a runner (runner.h) starts its command; and what is to be thought of a start that failed. */
#ifndef CLUSTERD_PROCESS_LAUNCH_H
#define CLUSTERD_PROCESS_LAUNCH_H

#include "base/error.h"
#include "base/time.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct isolation_request;

struct launch {
	char *const *argv; /* argv[0] without a "/" is looked up in the PATH of `env` */
	char *const *env;
	const char *directory;  /* NULL: where the caller is */
	int cgroup_entrance;    /* −1: none */
	int standard[3];        /* what becomes descriptors 0, 1, 2, all above 2; −1: as it is */
	bool terminal; /* see process/terminal.h */
	bool expendable; /* when memory runs out, the kernel kills its processes first */
	const struct isolation_request *isolation; /* NULL: none */
};

/* Whether there is such a program from here, looked up as launch_start does it in this process's PATH. */
bool launch_finds(const char *program);
/* Whether the file, relative to the directory `place`, is on a file system from which nothing can be executed. */
bool launch_is_noexec(int place, const char *path);
/* Lets this process, the daemon, open as many files as the system allows it. What it starts has the limit that it had itself: there are
 * programs that go through all descriptors they could have. */
void launch_raise_files(void);
uint64_t launch_files(void); /* the limit that it had; 0: it was not raised */
void launch_limit_files(uint64_t files); /* This sets the soft limit of this process, unless `files` is 0. */
/* Puts the signals of this process at their defaults, for the command. */
void launch_reset_signals(void);
/* Blocks SIGCHLD and those that ask to end, and gives a descriptor that tells of them (signalfd). −1 with errno. */
int launch_open_signals(void);
/* Has the kernel send this process SIGCONT whenever the socket gets input or its peer closes. A process that was suspended
 * with SIGSTOP then still follows the daemon's orders, and notices its death. */
void launch_resume_on_input(int socket);
/* Starts the command in a session of its own; it dies with the caller. The caller stands still until it executes. The pid, or −1;
 * `ret_failure` is errno's value when there is no process, or the one that there is (to be collected) could not execute; else 0. */
pid_t launch_start(const struct launch *launch, int *ret_failure);
/* Calls `run` in a new process that shares the caller's memory, and returns once that has executed a program or exited. `run` must
 * not return, and makes only system calls. It gets the launch without its cgroup if it was born there. Returns -1 with errno set. */
pid_t launch_vfork(const struct launch *launch, void (*run)(const struct launch *launch, void *context), void *context);
/* As vfork, but the new process is born in the cgroup with this descriptor, and calls `run`, which must not return. −1: that is not
 * possible here, for whatever reason (launch_clone.c). */
pid_t launch_clone(int cgroup, void (*run)(void *context), void *context);
/* As launch_clone, but the new process has a copy of the memory, and returns as from fork. The caller must have one thread. */
pid_t launch_fork(int cgroup);
/* The two halves of what the new process does. They return errno's value; launch_execute returns only on failure. */
int launch_prepare(const struct launch *launch, pid_t parent);
int launch_execute(char *const *argv, char *const *env);
/* launch_execute calls this for PATH_CHECK_PROGRAM. It executes the init of a sandbox, or returns errno's value. */
int path_check_execute(char *const *argv, char *const *env);
/* Why launch_start has failed, for people. `pid` is its result. */
void launch_describe_start(char *ret_text, size_t size, const struct launch *launch, pid_t pid, int failure);
/* "could not be executed: …". `directory`: where the command would have been; NULL: here. */
void launch_describe(char *ret_text, size_t size, const char *program, const char *directory, int failure);
/* What errno's value says of something that was to be started, or looked at. ERR_BUSY: the machine has no process, descriptor or memory to
 * give now, and may have a moment later; ERR_NO_SPACE; ERR_IO: all else. */
int launch_error(int failure);
/* When what gave ERR_BUSY is tried again; MSEC_NEVER: it has done so for a minute. `since`: when it did first, or 0. */
msec launch_again(msec *since, msec now);

#endif
