/* Private to process/isolation. All of this runs in short-lived processes that end with exec or _exit, so descriptors
 * are not closed on errors and memory comes from one arena. */
#ifndef CLUSTERD_PROCESS_ISOLATION_INTERNAL_H
#define CLUSTERD_PROCESS_ISOLATION_INTERNAL_H

#include "process/isolation/isolation.h"
#include "process/sandbox_init/order.h"

#include <sys/stat.h>

#define HOST_FILES 2

/* A file of the host of which the sandbox has a copy. */
struct host_file {
	const char *source;
	const char *path; /* of the copy, until it is mounted */
	int copy;
	struct stat status; /* of the source, when it was copied */
};

/* One isolated command that is being started. */
struct isolated {
	struct isolation_request request;
	char *const *argv;
	char *const *env;
	char *const *template_files; /* the entries ISOLATION_TEMPLATE_FILE, up to a NULL */
	const char *directory;       /* the working directory, without symbolic links */
	const char *start_in;        /* where the command starts; NULL: in `directory` */
	struct account account;
	int stop_signal; /* replaces SIGTERM; 0: nothing does */
	struct host_file host_files[HOST_FILES];
	size_t host_file_count;
	const char *bwrap;
	pid_t parent;
	int report; /* a pipe to the parent, which takes a struct start_report; closing it means success */
	struct arena arena;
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

/* ---- volumes.c ---- */

void volumes_give(const struct isolated *isolated);
void volumes_describe(struct isolated *isolated, struct words *words);

/* ---- image.c ---- */

/* Applies the image's user, entry point, environment, working directory and stop signal. It replaces account_find. */
void image_apply(struct isolated *isolated);
/* Appends the arguments with which bwrap mounts the image as the root. */
void image_describe(struct isolated *isolated, struct words *words);

/* ---- host_files.c ---- */

/* Appends the arguments that mount a copy of the host's file `source` at `target`. */
void host_file_describe(struct isolated *isolated, const char *source, const char *target, struct words *words);
void host_files_unlink(struct isolated *isolated);  /* once they are mounted */
void host_files_refresh(struct isolated *isolated); /* copies those that have changed */
/* Appends the arguments that let runtimes find their memory limit in /sys/fs/cgroup. */
void host_describe_memory(const struct isolated *isolated, struct words *words);

/* ---- probe.c ---- */

/* Moves this process into new namespaces, and into a user namespace unless it is root. 0, or -1 with errno set. */
int namespaces_enter(int namespaces);
/* What to do if AppArmor keeps this user from using user namespaces; otherwise NULL. */
const char *namespaces_restriction(void);

/* Whether the program `bwrap` works, but does not have this option. */
bool bwrap_lacks(const char *bwrap, const char *option);
#define BWRAP_TOO_OLD \
	"bubblewrap is too old: it has no --bind-fd; install its security updates, or version 0.10 or later"

/* ---- network.c ---- */

/* Moves the monitor into a new network and connects that to the host's. Returns a socket to the forwarder. */
int network_start(struct isolated *isolated);
/* Answers one request of the forwarder. Returns false if the forwarder has exited. */
bool network_serve(int forwarder);
/* Lets the forwarder deliver what the command has sent. */
void network_finish(int forwarder);

/* ---- templates.c ---- */

/* Resolves the directories of a template's path on the host. `ret_replaced` is the entry of the last existing one. */
const char *template_on_host(struct isolated *isolated, const char *path, const char **ret_replaced);
void template_describe_link(size_t index, const char *path, struct words *words);
void templates_describe_directory(const struct isolated *isolated, struct words *words);
void templates_describe_layer(const struct isolated *isolated, const char *rootfs, struct words *words);
char *const *templates_hide_secrets(struct isolated *isolated); /* returns the environment without them */
/* Moves the caller to a mount namespace of its own, in which a tmpfs has the `template_files`. There may be none. */
void templates_mount_memory(const struct isolated *isolated);

/* ---- sandbox.c ---- */

/* Runs the command in a sandbox, passes signals on to it, and ends in the same way as the command. */
_Noreturn void sandbox_run(struct isolated *isolated);

#endif
