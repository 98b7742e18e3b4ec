/* Runs a command as another user, with the node's files hidden, in a bubblewrap sandbox, or under an OCI runtime.
 *
 * The request travels in the order file of a runner, whose launch_start calls isolation_start. Nothing that can block, such
 * as looking up a user or a path, happens in the daemon or the runner.
 * docs/internals/execution.md describes the processes involved. */
#ifndef CLUSTERD_SANDBOX_ISOLATION_H
#define CLUSTERD_SANDBOX_ISOLATION_H

#include "base/buffer.h"
#include "process/launch.h"
#include "records/confinement.h"

#define SANDBOX_MARK "/.clusterd-init" /* exists in every sandbox */
#define SANDBOX_INIT_DIRECTORY SANDBOX_MARK "/bin"
#define SANDBOX_INIT SANDBOX_INIT_DIRECTORY "/init" /* in those of bubblewrap */
/* With this argument, that program only connects to the socket address on its input, and exits with errno's value. */
#define SANDBOX_INIT_CONNECT "--connect"

#define ISOLATION_SANDBOX_PROCESSES 3 /* that a sandbox has besides its command: monitor, bwrap or keeper, and init */
#define ISOLATION_RUNTIME_THREADS 64  /* that an OCI runtime may have while it starts a container */
#define ISOLATION_NETWORK_PROCESSES 2 /* and with a network of its own: the forwarder and its uplink */
#define ISOLATION_FORWARDED_MAX 16
#define ISOLATION_MOUNTS_MAX 32
#define ISOLATION_ULIMITS 16
/* Appended to the path of a volume that has a seed, these name two files (seeds.c). */
#define ISOLATION_SEED_RECORD ".seed"
#define ISOLATION_SEED_DIFFERS ".differs" /* exists if the volume was not replaced by its latest seed */
/* This variable holds the credentials for the image's registry. The command does not get it. */
#define ISOLATION_IMAGE_SECRET "CLUSTERD_IMAGE_SECRET"
/* Nor does it get those with this prefix. They hold the secrets of templates, so that its output is masked. */
#define ISOLATION_TEMPLATE_SECRET "CLUSTERD_TEMPLATE_SECRET_"
#define ISOLATION_TEMPLATES "/.clusterd-templates" /* in a sandbox, has template N as the file N */
/* Entries of a working directory with this prefix come and go while the command starts, and keep their owner. */
#define ISOLATION_CALL_PREFIX ".clusterd-call-"

struct isolation_paths {
	const struct slice *all;
	size_t count;
};

/* A port of the host that leads into the network of a sandbox. */
struct isolation_port {
	uint16_t outer;
	uint16_t inner;
};

enum isolation_source { ISOLATION_FROM_HOST, ISOLATION_FROM_WORK, ISOLATION_FROM_MEMORY };

struct isolation_mount {
	enum isolation_source from;
	bool writable;
	uint64_t size; /* of a tmpfs */
	bool create;   /* a missing path of the host becomes a directory */
};

struct isolation_ulimit {
	bool set;
	uint64_t soft; /* UINT64_MAX: unlimited */
	uint64_t hard;
};

/* The OCI runtime for images. */
struct isolation_runtime {
	struct slice program; /* a name or an absolute path; empty: bubblewrap runs images */
	bool required;        /* otherwise bubblewrap does if it is missing */
};

/* A personal task leaves this file in the directory of its allocation if it runs as another user than the node. */
#define PERSONAL_SWITCHED "switched"

/* A personal task reports these errno values if the fault is not that of its job. The text of the report has the cause. */
#define PERSONAL_NODE_FAULT EHOSTDOWN
#define PERSONAL_OTHER_UID EIDRM

/* A task of a personal job runs as the request's `user` in the request's `directory`; see personal.c. Of the other members
 * of the request, only `beside` and `cgroup` apply to it. */
struct isolation_person {
	bool is_set;
	bool is_confined; /* The user must be neither root nor the node's own. */
	bool has_script;  /* The first word of the command is the daemon's copy of a script. */
	bool appends;     /* The output files are not emptied. */
	uint32_t umask;
	uint32_t uid;        /* If this is not 0, the user must have it. It also applies to a person's step. */
	struct slice runner; /* This program runs the script, instead of the interpreter in its #! line. */
	struct slice node;   /* Messages name this node. */
	struct slice output; /* If this is empty, the command keeps the streams of its client. */
	struct slice errors;
};

/* What a command without a sandbox is kept from; see hiding.c. A task's record has these numbers. */
enum isolation_hiding {
	HIDING_NONE,
	HIDING_PATHS, /* The paths in `hidden` are covered. Root could uncover them, so this only prevents accidents. */
	HIDING_ALL,   /* The command also has its own user namespace, and no privileges. */
};

/* Every slice and list must also be in a table of request.c. */
struct isolation_request {
	struct slice user; /* empty: the caller's */
	struct isolation_person person;
	bool sandbox;
	enum isolation_hiding hiding;
	/* With `hiding`, these directories replace /tmp and /dev/shm unless they are empty; see temporary.c. */
	struct slice own_tmp, own_shm;
	bool is_trial; /* The process ends where it would execute the command. */
	/* Not 0: the command runs beside the isolated command that has this process id, and in its sandbox. Only `user`,
	 * `sandbox`, `cgroup`, `network`, the image, and `hiding` with its paths and directories apply then. */
	pid_t beside;
	bool attended;        /* a user is waiting for it, and is told if it leaves processes in an image */
	bool other_user;      /* `user` need not be that command's, so `dropped_capabilities` applies too */
	struct slice cgroup;  /* a cgroup.procs file to join first; may be empty */
	struct slice program; /* a file in the working directory that other tasks share, and which must not change */
	struct slice search;  /* the PATH in which to find bwrap and clusterctl */
	uint64_t memory;      /* its limit in bytes, which is also the size of /tmp and /dev/shm; 0: none */
	struct isolation_paths read_only;
	struct isolation_paths writable;
	struct isolation_paths volume_sources;  /* directories for the user */
	struct isolation_paths volume_targets;  /* the absolute path of each in a sandbox */
	struct isolation_paths volume_seeds;    /* with what in the working directory each starts, or empty */
	struct isolation_paths volume_subpaths; /* the part of each that is mounted, or empty */
	uint32_t new_volumes;                   /* bit N: no task has used volume N yet */
	uint32_t shared_volumes;                /* other tasks may be using it */
	uint32_t given_volumes;                 /* The user takes these shared volumes over from root. */
	uint32_t read_only_volumes;
	uint32_t copied_volumes;       /* These volumes are filled from the image while they are empty. */
	bool signal_alone;             /* signals go to the command, not to its process group */
	struct slice outputs;          /* The writers of these outputs (process/open_outputs.h) are awaited. */
	bool is_batch;                 /* The rules of AWAITS_READERS apply. */
	bool is_task;                  /* its parent is a supervisor, which signals it only to stop it */
	struct isolation_paths hidden; /* absolute paths of files and directories that the sandbox must not see */
	bool restricted;               /* The node has the option sandbox-strict. */
	bool limits_paths; /* With this or `restricted`, the declared paths of the host must lie within the next two. */
	struct isolation_paths allowed_read_only;
	struct isolation_paths allowed_writable;
	/* The directory of an unpacked image, with config.json and its layers. `user` is then a user of the image. */
	struct slice image;
	struct isolation_mount mounts[ISOLATION_MOUNTS_MAX];
	struct isolation_paths
		mount_sources; /* for each of `mounts`: absolute, relative to the working directory, or empty */
	struct isolation_paths mount_targets;
	struct isolation_ulimit ulimits[ISOLATION_ULIMITS]; /* by the number of the resource */
	struct isolation_paths sysctl_names;
	struct isolation_paths sysctl_values;
	struct confinement confinement;
	struct isolation_runtime runtime;
	bool process_one;          /* under a runtime, the command replaces init */
	bool needs_process_one;    /* and without one it must not run */
	struct slice root_changes; /* under a runtime, this directory takes them; empty: they are in memory */
	bool root_limited;         /* they must go there */
	struct slice host_name;    /* under a runtime, in a network of its own */
	struct slice hosts;        /* in a cluster network, more lines for /etc/hosts */
	struct slice directory;    /* not empty: it replaces the image's working directory */
	bool entry_point;          /* the arguments follow the image's entry point; without any, its command does */
	bool image_directory;      /* the command starts in the image's working directory */
	bool image_stop_signal;    /* SIGTERM is replaced by the image's stop signal */
	bool image_root;           /* with `restricted`: the image may run as any user, even root */
	struct isolation_paths allowed_users; /* with `restricted`: those as which an image may use declared paths */
	bool network;                         /* the sandbox has a network of its own */
	uint64_t allocation;                  /* not 0: the router attaches that network, as this task's */
	uint32_t own_address;                 /* which the monitor learns then */
	struct isolation_port ports[ISOLATION_FORWARDED_MAX];
	size_t port_count;
	struct slice tasks_directory; /* where the forwarders of the node meet */
	struct slice node_address;    /* HOST:PORT, which stays reachable from there */
	struct slice node_dns;        /* likewise; may be empty */
	uint16_t port_low;            /* and so do the ports that the node gives to tasks */
	uint16_t port_high;
	uint16_t node_http_port;               /* on loopback; 0: the task does not need it */
	struct slice templates;                /* a directory whose files/ becomes ISOLATION_TEMPLATES; may be empty */
	struct isolation_paths template_paths; /* the absolute ones become links into it */
	struct isolation_paths template_files; /* their contents, if the files must exist only in memory */
};

/* Whether a mount may create its missing source on the host. */
static inline bool isolation_creates_paths(const struct isolation_request *request)
{
	return !request->restricted && !request->limits_paths;
}

/* Whether the command enters a task's sandbox; `request` may be NULL. Such a command is ended by killing only the process
 * that was started. Its init then kills and collects the rest, which would otherwise fall to the task's process 1. */
bool isolation_enters_sandbox(const struct isolation_request *request);
/* Appends the request to a buffer whose size is a multiple of a pointer's, and keeps it so. */
void isolation_request_pack(const struct isolation_request *request, struct buffer *out);
/* Sets the pointers of a packed request, in place. Every text then ends with a NUL. */
const struct isolation_request *isolation_request_unpack(void *memory);
/* The command's own process, given the process that was started for a sandbox. Returns 0 if it has exited. */
pid_t isolation_sandbox_command(pid_t started);
/* Whether that command is process 1 of its sandbox. */
bool isolation_runs_process_one(pid_t started);
/* Tries HIDING_ALL in a new process. Returns why it fails, or NULL. The next isolation_start overwrites the text. */
const char *isolation_hiding_obstacle(void);
/* Why this process cannot start sandboxes, or sandboxes with an image; NULL if it can. They take a few milliseconds. */
const char *isolation_sandbox_obstacle(void);
const char *isolation_image_obstacle(const struct isolation_runtime *runtime);
bool isolation_has_runtime(
	const struct isolation_runtime *runtime); /* on this process's PATH, and Linux is new enough */
bool runtime_fits_kernel(void);
/* Why a sandbox with a network of its own cannot reach other machines reliably; NULL if it can. `ret_package` gets the
 * package that would help, or NULL. */
const char *isolation_uplink_obstacle(const char **ret_package);
/* What the sandboxes of this process lack; NULL if nothing. */
const char *isolation_sandbox_limitation(void);

/* For launch.c. */
/* As launch_start, for a single-threaded caller. */
pid_t isolation_start(const struct launch *launch, int *ret_failure);
/* Why the last isolation_start failed. */
const char *isolation_failure(void);

#endif
