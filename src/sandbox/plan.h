/* Private to sandbox. The launch plan says exactly how an isolated command runs: its arguments, environment,
 * directory and mounts. plan_make derives it from the request, and all rules about what a command may see are there. It
 * makes no system call of its own. A back end (bwrap.c, runtime.h) only translates the plan. */
#ifndef CLUSTERD_SANDBOX_PLAN_H
#define CLUSTERD_SANDBOX_PLAN_H

#include "sandbox/file_view.h"
#include "sandbox/isolation.h"
#include "sandbox/init/order.h"

#define PLAN_CGROUP "/sys/fs/cgroup"
#define PLAN_COPIES_MAX 2

/* What the plan needs from the configuration of an image. No string is NULL. */
struct image_config {
	const char *root; /* where the view shows its files */
	struct words entry_point;
	struct words command;
	struct words env;
	const char *directory;
	const char *stop_signal;
	const char *home; /* of the user */
};

struct plan_input {
	const struct isolation_request *request;
	char *const *argv;
	char *const *env;
	const char *directory; /* the working directory, without symbolic links */
	const struct account *account;
	const struct image_config *image; /* NULL: none */
	const char *clusterctl;           /* NULL: it is not installed */
	const char *memory_cgroup;        /* the cgroup that enforces `request->memory`; NULL: none does */
	bool has_runtime;                 /* the back end is an OCI runtime */
	const struct file_view *view;
};

enum mount_kind {
	MOUNT_BIND,      /* `source` is a file or directory of the host */
	MOUNT_DEVICE,    /* the same, and its devices work */
	MOUNT_TEMPORARY, /* a tmpfs for everybody */
	MOUNT_COVER,     /* an empty directory, which becomes read-only after the mounts within it */
	MOUNT_LINK,      /* a symbolic link to `source` */
	MOUNT_COPY,      /* a read-only copy of the host's file `source`, which follows its changes */
	MOUNT_TEXT,      /* a read-only file with the content `source` */
};

/* When several mounts have the same target, the one whose layer comes last in this list is on top. */
enum mount_layer {
	LAYER_ENTRY, /* of a directory that is covered to hide another entry */
	LAYER_BASE,
	LAYER_READ_ONLY,
	LAYER_WRITABLE,
	LAYER_TASK,
	LAYER_FILTER, /* a cover is planned only for the mount that is on top, so nothing of the task may lie on it */
	LAYER_EMPTY,
	LAYER_NODE,
};

struct plan_mount {
	enum mount_kind kind;
	enum mount_layer layer;
	const char *target; /* contains no link of the image */
	const char *source;
	int descriptor; /* of `source`, which must be mounted through it; -1: by its name */
	bool writable;
	bool optional;        /* `source` may have vanished */
	uint64_t size;        /* of a MOUNT_TEMPORARY; 0: the kernel's default */
	const char *appended; /* to a MOUNT_COPY; may be NULL */
	size_t number;        /* in the order of planning; within a layer, the last is on top */
};

struct launch_plan {
	const struct account *account;
	char *const *argv;
	char *const *env;
	const char *directory;       /* where the command starts */
	const char *image_directory; /* has to be created in the image; NULL: none */
	int stop_signal;             /* replaces SIGTERM; 0: nothing does */
	bool signal_alone;           /* signals go to the command, not to its process group */
	bool process_one;            /* the command replaces init */
	const char *host_name;       /* NULL: that of the host */
	struct plan_mount *mounts;   /* sorted by target, so a directory comes before what lies in it */
	size_t mount_count;
};

struct plan_failure {
	int number; /* an errno value that explains it, or 0 */
	char text[256];
};

/* The plan is in the view's arena. It has mounts only for a new sandbox. Returns false if the command must not run. */
bool plan_make(const struct plan_input *input, struct launch_plan *ret_plan, struct plan_failure *ret_failure);
/* Returns the environment of a command without an image. The variables themselves are not copied. */
char *const *plan_host_environment(const struct isolation_request *request, char *const *env, struct arena *arena);
/* Only judges the paths of the host that the request declares. */
void plan_check_paths(const struct isolation_request *request, const struct file_view *view,
                      struct plan_failure *failure);

/* Whether a sysctl belongs to the network. The others belong to the IPC namespace. */
bool sysctl_is_of_network(struct slice name);

/* For the planner's own files. Only the first failure is kept. */
void plan_fail(struct plan_failure *failure, int number, const char *format, ...) __attribute__((format(printf, 3, 4)));
void plan_mounts(const struct plan_input *input, struct launch_plan *plan, struct plan_failure *failure);

#endif
