/* A process between this one and a command: when this one is gone, even by SIGKILL, it kills all that the command has started, and not
 * only the command itself, as the kernel would. */
#ifndef CLUSTERCTL_GUARD_H
#define CLUSTERCTL_GUARD_H

#include "base/time.h"

#include <stdbool.h>
#include <sys/types.h>

#define GUARD_NOT_EXECUTABLE 126
#define GUARD_NOT_FOUND 127

/* Becomes the command; does not return. */
typedef void guard_become(const void *context);

struct guard_options {
	bool in_front;   /* The command gets the terminal at once, instead of when it asks for it. */
	/* The guard exits with this code if a signal ends the command. With 0, it exits with 128 plus the signal's
	 * number. */
	int killed_code;
	/* The writing end of the pipe that carries a service's requests to the command, or 0. The guard keeps a copy open
	 * until guard_stop_service, and until then outlives the command while that has left processes. */
	int requests;
	/* A signal to the guard's group misses the processes in other groups. When its recipients have ended, or after half
	 * of this time, the guard sends SIGTERM to those in the command's session. If the signal did not come from
	 * guard_signal, the guard only names them on standard error. */
	msec grace;
	bool names_rest; /* The guard also names those that are left when `grace` has passed since that SIGTERM. */
};

/* Starts a guard, and the command under it, both in a process group that has the guard's pid. Signals to the group are the command's,
 * but Ctrl-Z does not stop it. The guard ends when the command has ended, with its exit code; after a SIGTERM, SIGINT or SIGHUP to the
 * group when all that the command has started has ended, too: shells let what they start in the background ignore some of them.
 * −1 with errno: no process can be started. */
pid_t guard_start(guard_become *become, const void *context, struct guard_options options);
/* Sends SIGTERM, SIGINT or SIGHUP to the guard's group. The guard passes it on to the group that the command has joined. */
void guard_signal(pid_t guard, int number);
/* Sends SIGTERM to the command, then to the servers below it, and within the time that is `left` to the rest of its
 * session. The guard ends when that session is empty. Without `awaits_rest`, it waits only for the command once all have
 * had the signal. */
void guard_stop_service(pid_t guard, msec left, bool awaits_rest);
/* For the end of a guard_become: restores the signals, and executes the command, or exits with GUARD_NOT_FOUND, or
 * with `refused_code` if the file cannot be executed. */
_Noreturn void guard_exec(const char *const *argv, int refused_code);
int guard_exit_code(int status); /* from a status of waitpid */
/* SIGKILL to all below the guard, which ends then. */
void guard_kill(pid_t guard);

#endif
