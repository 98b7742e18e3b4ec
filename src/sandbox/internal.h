/* Private to sandbox. Most of this runs in short-lived processes that end with exec or _exit, so descriptors
 * are not closed on errors and memory comes from one arena. The process of an ordinary command shares the memory of its
 * runner (start.c), so nothing on its path may allocate. */
#ifndef CLUSTERD_SANDBOX_INTERNAL_H
#define CLUSTERD_SANDBOX_INTERNAL_H

#include "sandbox/layers.h"
#include "sandbox/plan.h"
#include "sandbox/process_table.h"

#include <limits.h>

#define NOBODY_ID 65534

/* A file of the host of which the sandbox has a copy. */
struct host_file {
	const char *source;
	const char *appended; /* to the copy */
	const char *path;     /* of the copy, until it is mounted */
	int copy;
	struct stat status; /* of the source, when it was copied */
};

/* One isolated command that is being started. */
struct isolated {
	struct isolation_request request;
	const struct launch *launch;
	const char *directory; /* the working directory, without symbolic links */
	struct account account;
	struct image_config image;
	struct layers layers; /* of the image */
	struct launch_plan plan;
	struct host_file host_files[PLAN_COPIES_MAX];
	size_t host_file_count;
	const char *bwrap;
	bool defers_profile; /* bwrap starts without its AppArmor profile; see bwrap.c */
	const char *runtime; /* NULL: the back end is bwrap */
	pid_t parent;
	char (*covers)[PATH_MAX]; /* These directories are covered for a command without a sandbox. */
	size_t cover_count;
	int *volumes; /* This has room for a descriptor of each volume. */
	/* This socket to the parent takes a struct start_report, and closing it means success. It is -1 if the memory is shared. */
	int report;
	struct arena arena;
};

/* ---- start.c ---- */

[[noreturn]] void isolated_exit(const struct isolated *isolated, const struct start_report *report);
/* Reports why the command cannot be isolated, and exits. `failure` is an errno value that is added to the text, or 0. */
_Noreturn void isolated_fail(const struct isolated *isolated, int failure, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* Has the parent map the ids of this process's new user namespace, which only a process outside can do. Returns false with
 * errno set. */
bool isolated_await_ids(const struct isolated *isolated);

/* ---- account.c ---- */

void account_choose(const struct isolation_request *request, struct account *account, struct plan_failure *failure);
/* The same with its groups; a failure ends the process. */
void account_find(struct isolated *isolated);
/* The parent calls this before it forks, so that its children need not all look up the same user. */
void account_share_lookups(void);
/* A forked child calls this before it changes its user, so that it shares no memory with its parent. */
void account_stop_sharing(void);
/* Makes the account the owner of the working directory, which nothing may have run in yet. */
void account_give_directory(const struct isolated *isolated);
/* Makes it the owner of the standard pipes, so that it can open /dev/stdout. */
void account_give_pipes(const struct isolated *isolated);
/* Between these calls, files are opened with the account's permissions. */
void account_borrow(const struct isolated *isolated);
void account_return(const struct isolated *isolated);
/* The names of the capabilities that a sandbox starts with: the account's, and those that init needs to switch to it. */
struct words account_start_capabilities(struct isolated *isolated);
/* Follows hiding_enter. The process becomes the account, with the privileges that `request.hiding` leaves it. */
void account_enter(struct isolated *isolated);
/* Runs the command as the account, without an init. */
_Noreturn void account_execute(struct isolated *isolated);

/* ---- temporary.c ---- */

/* Mounts the request's `own_tmp` and `own_shm`. The process must be in its new mount namespace. */
void temporary_mount(struct isolated *isolated);

/* ---- process_table.c ---- */

/* Process 1 of a new PID namespace calls this to get its /proc. Returns false with errno set. */
bool process_table_mount(pid_t monitor);
/* Finds the answer of process_table_failure. */
void process_table_try();

/* ---- hiding.c ---- */

/* The parent calls this, to allocate all that hiding_enter needs. */
void hiding_prepare(struct isolated *isolated);
/* Enters the mount namespace that `request.hiding` or the account needs. The process keeps its privileges. */
void hiding_enter(struct isolated *isolated);
/* Maps all ids in the user namespace of that process to themselves. Returns 0 or an errno value. */
int hiding_map_ids(pid_t pid);
/* These two run as the account. The first writes to stderr, and the second adds a remedy to a failed exec. */
void hiding_warn_of_arguments(struct isolated *isolated);
#define OTHER_UID_FORMAT "user \"%s\" has the uid %u there, but the tokens and jobs of that name belong to the uid %u"
void hiding_explain(struct isolated *isolated, struct start_report *report);

/* ---- ssh_files.c ---- */

/* These are descriptors of the files that the site's configuration of ssh includes. */
struct ssh_files {
	int all[64];
	size_t count;
};

/* Call this outside the user namespace, where the true owners of the files are visible. */
void ssh_files_open(struct ssh_files *files);
/* Covers each file with a read-only copy. It makes the copies in `scratch`, and leaves nothing there. */
void ssh_files_mount(const struct ssh_files *files, const char *scratch);

/* ---- personal.c ---- */

/* Runs the command of a request that has `person`. */
_Noreturn void personal_execute(struct isolated *isolated);

/* ---- host.c ---- */

/* Finds a program in the absolute directories of `request.search`. Returns NULL if there is none. */
const char *host_find_program(struct isolated *isolated, const char *name);
/* Sets `runtime` for a new sandbox that is to be a container. */
void host_choose_runtime(struct isolated *isolated);
void host_make_plan(struct isolated *isolated);

/* ---- volumes.c ---- */

void volumes_give(struct isolated *isolated);
/* Makes the task's user the owner of one volume and its files. */
void volume_give(const struct isolated *isolated, const char *path);

/* ---- seeds.c ---- */

/* Brings a volume up to date with its seed. If that is a file, the volume's source in the request becomes its copy. */
void seed_apply(struct isolated *isolated, size_t index);

/* ---- image.c ---- */

/* Reads the image's configuration, and finds the account in the image. It replaces account_find. */
void image_open(struct isolated *isolated);
/* Parts of the kernel's file systems that root in an image must not change, or not see. The lists end with NULL. */
extern const char *const image_read_only_paths[];
extern const char *const image_masked_paths[];

/* ---- first_environment.c ---- */

void first_environment_keep(const struct isolated *isolated); /* in a container's monitor, once descriptor 0 is free */
void first_environment_add(struct isolated *isolated); /* to the image's defaults, beside a task that has kept it */

/* ---- host_files.c ---- */

/* Makes the copy for a MOUNT_COPY in the working directory, and returns its path. */
const char *host_file_copy(struct isolated *isolated, const struct plan_mount *mount);
void host_files_unlink(struct isolated *isolated);  /* once they are mounted */
void host_files_refresh(struct isolated *isolated); /* copies those that have changed */

/* ---- bwrap.c ---- */

/* Appends the command line that creates the planned sandbox, up to the arguments of init. bwrap reads that program from
 * the descriptor `init`. */
void bwrap_describe(struct isolated *isolated, int init, struct words *words);

/* ---- probe.c ---- */

bool file_write_text(const char *path, const char *text); /* false with errno set */
/* Keeps the next program from inheriting capabilities that an unprivileged daemon was granted. bwrap refuses them. */
void ambient_capabilities_drop(void);
/* Runs a program with one option. Returns false if it fails or prints nothing. */
bool program_output(const char *program, const char *option, char *ret_text, size_t size);
/* Moves this process into new namespaces, and into a user namespace unless it is root. 0, or -1 with errno set. */
int namespaces_enter(int namespaces);
/* What to do if AppArmor keeps this user from using user namespaces; otherwise NULL. */
const char *namespaces_restriction(void);

/* Whether the program `bwrap` works, but does not have this option. */
bool bwrap_lacks(const char *bwrap, const char *option);
#define BWRAP_TOO_OLD \
	"bubblewrap is too old: it has no --bind-fd; install its security updates, or version 0.10 or later"

#define RUNTIME_MISSING "the program of the option image-runtime is not installed, or Linux is older than 5.12"

/* ---- attachment.c: for network.c, in a cluster network ---- */

int attachment_start(struct isolated *isolated); /* returns a descriptor to watch */
bool attachment_serve(int watched);              /* when that is readable; false: the task has to end */

/* ---- network.c ---- */

/* Moves the monitor into a new network and connects that to the host's. Returns a socket to the forwarder. */
int network_start(struct isolated *isolated);
/* Answers one request of the forwarder. Returns false if the forwarder has exited. */
bool network_serve(int forwarder);
/* Lets the forwarder deliver what the command has sent. */
void network_finish(int forwarder);

/* ---- templates.c ---- */

/* Creates the layer of an image that has the links to the templates, and returns its path; NULL if there are none. */
const char *templates_make_layer(struct isolated *isolated);
/* Moves the caller to a mount namespace of its own, in which a tmpfs has `request.template_files`. There may be none. */
void templates_mount_memory(const struct isolated *isolated);

/* ---- sandbox.c ---- */

/* The variable by which process/strays.c finds a task's processes, or NULL. A back end gets no other of the command's. */
char *sandbox_mark(const struct isolated *isolated);
/* Follows the oldest children for `depth` generations. Returns 0 if there are none. */
pid_t sandbox_descendant(pid_t pid, int depth);
/* Runs the command below an init, passes signals on to it, and ends in the same way as the command. */
_Noreturn void sandbox_run(struct isolated *isolated);

#endif
