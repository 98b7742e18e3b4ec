/* Private to process/isolation. All of this runs in short-lived processes that end with exec or _exit, so descriptors
 * are not closed on errors and memory comes from one arena. */
#ifndef CLUSTERD_PROCESS_ISOLATION_INTERNAL_H
#define CLUSTERD_PROCESS_ISOLATION_INTERNAL_H

#include "process/isolation/isolation.h"

#define INIT_PATH "/.clusterd-init" /* this program, inside a sandbox */
/* The init of a running sandbox may belong to an older version of the daemon. A change to its arguments, to struct
 * init_order or to the messages of its channel needs a new mark. */
#define INIT_MARK "--sandbox-init-1"

struct account {
	const char *name; /* NULL: the caller's own */
	bool switches;    /* it differs from the caller's */
	uid_t uid;
	gid_t gid;
	gid_t *groups;
	size_t group_count;
};

/* One isolated command that is being started. */
struct isolated {
	struct isolation_request request;
	char *const *argv;
	char *const *env;
	const char *directory; /* the working directory, without symbolic links */
	struct account account;
	pid_t parent;
	int report; /* a pipe to the parent, which takes a struct start_report; closing it means success */
	struct arena arena;
};

struct start_report {
	int failure; /* an errno value; 0: the command has started */
	char text[256];
};

/* ---- request.c ---- */

/* The reverse of isolation_wrap. Returns the command's own arguments, or NULL if the prefix is invalid. */
char *const *request_parse(char *const *argv, struct arena *arena, struct isolation_request *ret_request);

/* ---- start.c ---- */

/* Reports why the command cannot be isolated, and exits. `failure` is an errno value that is added to the text, or 0. */
_Noreturn void isolated_fail(const struct isolated *isolated, int failure, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* ---- account.c ---- */

void account_find(struct isolated *isolated);
/* Makes the account the owner of the working directory, which nothing may have run in yet. */
void account_give_directory(const struct isolated *isolated);
/* Makes it the owner of the standard pipes, so that it can open /dev/stdout. */
void account_give_pipes(const struct isolated *isolated);
/* Between these calls, files are opened with the account's permissions. */
void account_borrow(const struct isolated *isolated);
void account_return(const struct isolated *isolated);
/* Switches permanently. Returns 0, or -1 with errno set. */
int account_become(const struct account *account);
/* Runs the command as the account, without a sandbox. */
_Noreturn void account_execute(struct isolated *isolated);

/* ---- mounts.c ---- */

/* An argument list that ends with NULL. */
struct words {
	char **all;
	size_t count;
	size_t capacity;
};

void words_add(struct words *words, ...) __attribute__((sentinel));
/* Finds a program in the absolute directories of `request.search`. Returns NULL if there is none. */
const char *mounts_find_program(struct isolated *isolated, const char *name);
/* Appends the arguments with which bwrap builds the sandbox's file system. They refer to open descriptors. */
void mounts_describe(struct isolated *isolated, struct words *words);

/* volumes.c */
void volumes_give(const struct isolated *isolated);
void volumes_describe(struct isolated *isolated, struct words *words);

/* ---- sandbox.c and init.c ---- */

/* The start of a file in memory. The groups follow, and then strings with their NULs: the working directory, the
 * arguments and the environment. */
struct init_order {
	uint32_t switches;
	uint32_t uid;
	uint32_t gid;
	uint32_t group_count;
	uint32_t argc;
	uint32_t envc;
};

/* The arguments of init after INIT_MARK are the numbers of these descriptors. Init sends a struct start_report on the
 * channel, and later the command's wait status as an int. It receives the numbers of signals, also as ints. */
enum { INIT_STDIN, INIT_STDOUT, INIT_STDERR, INIT_CHANNEL, INIT_ORDER, INIT_DESCRIPTORS };

/* Runs the command in a sandbox, passes signals on to it, and ends in the same way as the command. */
_Noreturn void sandbox_run(struct isolated *isolated);
/* Removes all capabilities, switches to the account, and prevents any gain of privileges. 0, or -1 with errno set. */
int init_drop_privileges(const struct account *account);

#endif
