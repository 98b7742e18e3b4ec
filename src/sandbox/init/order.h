/* What the monitor (isolation/sandbox.c) and the init of a sandbox agree on. Both are always of the same build. */
#ifndef CLUSTERD_SANDBOX_INIT_ORDER_H
#define CLUSTERD_SANDBOX_INIT_ORDER_H

#include "sandbox/isolation.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define INIT_NAME "clusterd-init"
#define APPARMOR_NEXT_PROFILE "/proc/self/attr/apparmor/exec"

struct account {
	const char *name; /* NULL: the caller's own */
	bool switches;    /* the process has to change its user or groups */
	uid_t uid;
	gid_t gid;
	gid_t *groups;
	size_t group_count;
	uint32_t capabilities; /* bit N: it keeps capability N; only root in an image has any */
	uint32_t withheld;     /* more of them, which it does not pass on to a program that it executes */
};

/* The start of a file in memory. The groups follow, and then strings with their NULs: the working directory, the
 * arguments, the environment, the directory of the outputs, and their list (process/open_outputs.h). */
struct init_order {
	struct isolation_ulimit ulimits[ISOLATION_ULIMITS]; /* none needs a higher hard limit than init has */
	uint32_t switches;
	uint32_t stays_root; /* The command keeps all privileges that init has. */
	uint32_t uid;
	uint32_t gid;
	uint32_t capabilities;
	uint32_t withheld;
	struct confinement confinement;
	uint32_t filters;         /* system calls */
	uint32_t one_user;        /* no other user exists in the sandbox */
	uint32_t contained;       /* an OCI runtime starts init, as process 1 */
	uint32_t signaled;        /* such an init sets this in the file if its exit code stands for a signal */
	uint32_t replaces;        /* init executes the command in its own process */
	uint32_t is_batch;        /* The rules of AWAITS_READERS apply. */
	uint32_t signal_alone;    /* signals go to the command, not to its process group */
	uint32_t terminal;        /* see process/terminal.h */
	uint32_t attended;        /* see struct isolation_request */
	uint32_t applies_profile; /* the command gets the AppArmor profile of bwrap's children */
	uint32_t group_count;
	uint32_t argc;
	uint32_t envc;
	uint32_t outputs_size;
};

struct start_report {
	int failure; /* an errno value; 0: the command has started */
	char text[256];
};

/* The arguments of init are the numbers of these descriptors. Init sends a struct start_report on the channel, and
 * later the command's wait status as an int. It receives the numbers of signals, also as ints.
 * If it is `contained`, the channel closes before the command runs. Signals then come by sigqueue, with that int. */
enum { INIT_STDIN, INIT_STDOUT, INIT_STDERR, INIT_CHANNEL, INIT_ORDER, INIT_DESCRIPTORS };

/* Switches permanently. Returns 0, or -1 with errno set. */
int account_become(const struct account *account);
/* The same, and removes all other capabilities and prevents any gain of privileges. */
int account_confine(const struct account *account);
int capabilities_set(uint32_t effective, uint32_t permitted);

/* path_check.c; init runs this if it is started as PATH_CHECK_PROGRAM. */
int path_check_main(char **argv);

/* Added to the number of a signal on the channel if it stops a task, whose supervisor kills it after its grace period. */
#define INIT_SIGNAL_STOPS 0x100

#endif
