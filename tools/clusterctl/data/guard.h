/* A process between this one and a command: when this one is gone, even by SIGKILL, it kills all that the command has started, and not
 * only the command itself, as the kernel would. */
#ifndef CLUSTERCTL_GUARD_H
#define CLUSTERCTL_GUARD_H

#include <stdbool.h>
#include <sys/types.h>

#define GUARD_NOT_EXECUTABLE 126
#define GUARD_NOT_FOUND 127

/* Becomes the command; does not return. */
typedef void guard_become(const void *context);

struct guard_options {
	bool in_front;   /* of the terminal, at once; otherwise when the command asks for it */
	int killed_code; /* the exit code if a signal ends the command; 0: 128 and that signal */
	bool stops_in_steps; /* The guard outlives the command while that has left processes, until it gets an order. */
};

/* The steps of a stop, in this order. */
enum guard_order {
	GUARD_STOP_COMMAND, /* SIGTERM goes to the command alone. The guard ends when the command's session is empty. */
	GUARD_STOP_REST,    /* SIGTERM goes to the others in that session, if 10 s without the command have not caused that. */
	GUARD_LEAVE_REST,   /* The guard waits only for the command. */
};

/* Starts a guard, and the command under it, both in a process group that has the guard's pid. Signals to the group are the command's,
 * but Ctrl-Z does not stop it. The guard ends when the command has ended, with its exit code; after a SIGTERM, SIGINT or SIGHUP to the
 * group when all that the command has started has ended, too: shells let what they start in the background ignore some of them.
 * −1 with errno: no process can be started. */
pid_t guard_start(guard_become *become, const void *context, struct guard_options options);
/* Sends SIGTERM, SIGINT or SIGHUP to the guard's group. The guard passes it on to the group that the command has joined. */
void guard_signal(pid_t guard, int number);
void guard_order(pid_t guard, enum guard_order order);
/* For the end of a guard_become: restores the signals, and executes the command, or exits with GUARD_NOT_FOUND, or
 * with `refused_code` if the file cannot be executed. */
_Noreturn void guard_exec(const char *const *argv, int refused_code);
int guard_exit_code(int status); /* from a status of waitpid */
/* SIGKILL to all below the guard, which ends then. */
void guard_kill(pid_t guard);

#endif
