/* Runs a command as another user, or in a bubblewrap sandbox.
 *
 * The request travels as a prefix of the command's argument list, so shims and supervisors pass it on without knowing
 * about it. launch_start recognizes the prefix and calls isolation_start. Nothing that can block, such as looking up a
 * user or a path, happens in the daemon. docs/internals/execution.md describes the processes involved. */
#ifndef CLUSTERD_PROCESS_ISOLATION_ISOLATION_H
#define CLUSTERD_PROCESS_ISOLATION_ISOLATION_H

#include "base/arena.h"
#include "process/launch.h"

#define SANDBOX_MARK "/.clusterd-init" /* exists in every sandbox */

#define ISOLATION_SANDBOX_PROCESSES 3 /* that a sandbox has besides its command: monitor, bwrap and init */
#define ISOLATION_NETWORK_PROCESSES 2 /* and with a network of its own: the forwarder and pasta */
/* As the first word of a command, this stands for the image's entry point, and for its command if no word follows. */
#define ISOLATION_ENTRY_POINT "(entry point)"
/* This variable holds the credentials for the image's registry. The command does not get it. */
#define ISOLATION_IMAGE_SECRET "CLUSTERD_IMAGE_SECRET"
/* Nor does it get those with this prefix. They hold the secrets of templates, so that its output is masked. */
#define ISOLATION_TEMPLATE_SECRET "CLUSTERD_TEMPLATE_SECRET_"
/* With N appended, this one has template N in hexadecimal. If there are any, the files exist only in memory. */
#define ISOLATION_TEMPLATE_FILE ISOLATION_TEMPLATE_SECRET "FILE_"
#define ISOLATION_TEMPLATES "/.clusterd-templates" /* in a sandbox, has template N as the file N */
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
	 * `sandbox`, `cgroup`, `network` and the image apply then. */
	pid_t beside;
	struct slice cgroup;  /* a cgroup.procs file to join first; may be empty */
	struct slice program; /* a file in the working directory that other tasks share, and which must not change */
	struct slice search;  /* the PATH in which to find bwrap and clusterctl */
	uint64_t tmp_size;    /* bytes in each of /tmp and /dev/shm; 0: the kernel's default */
	struct isolation_paths read_only;
	struct isolation_paths writable;
	struct isolation_paths volumes; /* pairs: a directory for the user, and its absolute path in a sandbox */
	struct isolation_paths hidden;  /* absolute paths of files and directories that the sandbox must not see */
	bool restricted;                /* `read_only` and `writable` must lie within the next two */
	struct isolation_paths allowed_read_only;
	struct isolation_paths allowed_writable;
	/* The directory of an unpacked image, with rootfs/ and config.json. `user` is then a user of the image. */
	struct slice image;
	bool image_directory;                 /* the command starts in the image's working directory */
	bool image_stop_signal;               /* SIGTERM is replaced by the image's stop signal */
	bool image_root;                      /* with `restricted`: the image may run as any user, even root */
	struct isolation_paths allowed_users; /* with `restricted`: those as which an image may use declared paths */
	bool network;                         /* the sandbox has a network of its own */
	struct isolation_paths forwarded;     /* "OUTER INNER": ports of the host that lead into that network */
	struct slice node_address;            /* HOST:PORT, which stays reachable from there */
	struct slice node_dns;                /* likewise; may be empty */
	uint64_t port_low;                    /* and so do the ports that the node gives to tasks */
	uint64_t port_high;
	struct slice templates;                /* a directory whose files/ becomes ISOLATION_TEMPLATES; may be empty */
	struct isolation_paths template_paths; /* the absolute ones become links into it */
};

/* Returns the argument list that runs `argv` as requested. Both lists end with NULL. */
const char *const *isolation_wrap(const struct isolation_request *request, const char *const *argv,
                                  struct arena *arena);
/* The command's own process, given the process that was started for a sandbox. Returns 0 if it has exited. */
pid_t isolation_sandbox_command(pid_t started);
/* Why this process cannot start sandboxes, or sandboxes with an image; NULL if it can. They take a few milliseconds. */
const char *isolation_sandbox_obstacle(void);
const char *isolation_image_obstacle(void);
/* What the sandboxes of this process lack; NULL if nothing. */
const char *isolation_sandbox_limitation(void);

/* For launch.c. */
bool isolation_is_requested(const char *program);
/* As launch_start, for a single-threaded caller. */
pid_t isolation_start(const struct launch *launch, int *ret_failure);
/* Why the last isolation_start failed. */
const char *isolation_failure(void);

#endif
