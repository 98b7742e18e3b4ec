/* The daemon's side of shims. A child borrows a shim for one command. A shim that reports itself reusable waits in
 * `idle` for a moment, so there are never more shims than there were commands at one time. */
#include "process/child.h"

#include "base/memory.h"
#include "net/jobs_watch.h"
#include "process/cgroup.h"
#include "sandbox/isolation.h"
#include "process/launch.h"
#include "process/open_outputs.h"
#include "process/order_file.h"
#include "process/rights.h"
#include "process/shim.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define IDLE_MS 1000
#define LAST_WAIT_MS 1000 /* for all shims to exit, in children_destroy */

struct child {
	struct shim *shim; /* NULL: it has exited */
	child_exited *exited;
	void *context;
	pid_t pid; /* of the shim that it had */
};

/* A shim, from before its process exists until that has been collected. */
struct shim {
	struct job job; /* first: starts the process */
	struct children *children;
	struct child *child; /* NULL: idle or dismissed */
	int control;         /* −1: dismissed */
	int theirs;          /* the shim's end of `control`, until it has started */
	int handle;          /* pidfd; −1: it has not started */
	struct loop_watch *control_watch;
	struct loop_watch *exit_watch;
	pid_t pid;   /* the starting thread's while `handle` is −1 */
	int failure; /* likewise; errno's value if it could not be started */
	char *program; /* of its first command, for the message about that failure */
	bool enters_sandbox; /* its latest command does */
	bool idle;
	msec idle_since;
	TAILQ_ENTRY(shim) link; /* in `idle` or `others` */
};

TAILQ_HEAD(shim_queue, shim);

/* What is left of shims that are gone: a process that could not be watched, or the control group of one that was killed,
 * which can be removed when the last process in it has died. Both are tried when the next child starts or shim exits. */
struct remains {
	pid_t pid;
	bool group; /* its control group; false: the shim */
};

struct children {
	struct loop *loop;
	struct jobs *jobs;
	struct loop_watch *watch;
	struct shim_queue idle; /* the newest last */
	struct shim_queue others;
	struct loop_timer *idle_timer;
	struct remains *remains;
	size_t remains_count;
	size_t remains_capacity;
};

static bool is_collected(const struct remains *one)
{
	char path[CGROUP_PATH_SIZE];
	if (!one->group)
		return waitpid(one->pid, NULL, WNOHANG) != 0;
	return cgroup_find(one->pid, path) != 0 || cgroup_remove(path) == 0 || errno != EBUSY;
}

static void collect_remains(struct children *children)
{
	size_t kept = 0;
	for (size_t i = 0; i < children->remains_count; i++) {
		if (!is_collected(&children->remains[i]))
			children->remains[kept++] = children->remains[i];
	}
	children->remains_count = kept;
}

static void leave_remains(struct children *children, pid_t pid, bool group)
{
	mem_grow(children->remains, children->remains_capacity, children->remains_count + 1);
	children->remains[children->remains_count++] = (struct remains){pid, group};
}

static void close_all(const int *descriptors, int count)
{
	for (int i = 0; i < count; i++) {
		if (descriptors[i] >= 0)
			close(descriptors[i]);
	}
}

/* ---- Idle shims ---- */

static void set_idle(struct shim *shim, bool idle)
{
	struct children *children = shim->children;
	if (shim->idle == idle)
		return;
	struct shim_queue *from = idle ? &children->others : &children->idle;
	struct shim_queue *to = idle ? &children->idle : &children->others;
	shim->idle = idle;
	shim->idle_since = loop_now(children->loop);
	if (idle && TAILQ_EMPTY(to))
		loop_timer_set(children->idle_timer, shim->idle_since + IDLE_MS);
	TAILQ_REMOVE(from, shim, link);
	TAILQ_INSERT_TAIL(to, shim, link);
}

/* The shim kills all below it and exits. */
static void dismiss(struct shim *shim)
{
	set_idle(shim, false);
	loop_watch_destroy(shim->control_watch);
	shim->control_watch = NULL;
	close_all(&shim->control, 1);
	shim->control = -1;
}

static void on_idle_time(void *context)
{
	struct children *children = context;
	struct shim *oldest;
	while ((oldest = TAILQ_FIRST(&children->idle)) != NULL && loop_now(children->loop) - oldest->idle_since >= IDLE_MS)
		dismiss(oldest);
	if (oldest != NULL)
		loop_timer_set(children->idle_timer, oldest->idle_since + IDLE_MS);
}

/* ---- Ending ---- */

/* NULL: it had none. */
static struct child *take_child(struct shim *shim)
{
	struct child *child = shim->child;
	shim->child = NULL;
	if (child != NULL)
		child->shim = NULL;
	return child;
}

static void release(struct shim *shim)
{
	dismiss(shim);
	TAILQ_REMOVE(&shim->children->others, shim, link);
	loop_watch_destroy(shim->exit_watch);
	close_all(&shim->handle, 1);
	mem_free(shim->program);
	mem_free(shim);
}

/* If the shim has exited with a message unread, the first call fails with ECONNRESET although the report is there. */
static ssize_t receive_report(const struct shim *shim, struct shim_report *ret_report)
{
	ssize_t size = recv(shim->control, ret_report, sizeof *ret_report, MSG_DONTWAIT);
	if (size < 0 && errno == ECONNRESET)
		size = recv(shim->control, ret_report, sizeof *ret_report, MSG_DONTWAIT);
	return size;
}

static void on_report(void *context, bool readable, bool writable)
{
	struct shim *shim = context;
	struct shim_report report;
	(void)readable, (void)writable;
	ssize_t size = receive_report(shim, &report);
	if (size < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (size != (ssize_t)sizeof report) {
		dismiss(shim); /* it is dying, and on_shim_ended tells its child why */
		return;
	}
	struct child *child = take_child(shim);
	if (report.reusable)
		set_idle(shim, true);
	else
		dismiss(shim);
	if (child != NULL)
		child->exited(child->context, &report.exit);
}

/* The shim was killed, so nobody has killed what the command left behind; with a control group it can still be done. */
static void clean_up_after(const struct shim *shim)
{
	char path[CGROUP_PATH_SIZE];
	if (cgroup_find(shim->pid, path) != 0)
		return;
	if (!shim->enters_sandbox)
		cgroup_kill(path);
	leave_remains(shim->children, shim->pid, true);
}

static void on_shim_ended(void *context, bool readable, bool writable)
{
	struct shim *shim = context;
	struct shim_report report;
	int status = 0;
	(void)readable, (void)writable;
	if (waitpid(shim->pid, &status, WNOHANG) == 0)
		return;
	if (status != 0)
		clean_up_after(shim);
	collect_remains(shim->children);
	if (shim->control < 0 || receive_report(shim, &report) != (ssize_t)sizeof report) {
		int number = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
		report.exit = (struct child_exit){.code = -1, .signal = number != 0 ? number : SIGKILL};
		snprintf(report.exit.text, sizeof report.exit.text, "its shim was killed by signal %d", number);
	}
	struct child *child = take_child(shim);
	release(shim);
	if (child != NULL)
		child->exited(child->context, &report.exit);
}

/* ---- Starting ---- */

/* posix_spawn does not copy the page tables of a large daemon, but the calling thread stands still until the shim executes. */
static void spawn(struct job *job)
{
	struct shim *shim = (struct shim *)job;
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attributes;
	sigset_t set;
	char name[] = SHIM_NAME;
	char mark[] = SHIM_MARK;
	char files[24];
	char *argv[] = {name, mark, files, NULL};
	char *env[] = {NULL};
	snprintf(files, sizeof files, "%llu", (unsigned long long)launch_files());
	posix_spawn_file_actions_init(&actions);
	posix_spawnattr_init(&attributes);
	posix_spawn_file_actions_adddup2(&actions, shim->theirs, SHIM_CONTROL);
	for (int i = 0; i < SHIM_CONTROL; i++)
		posix_spawn_file_actions_addopen(&actions, i, "/dev/null", O_RDWR, 0);
	sigemptyset(&set);
	posix_spawnattr_setsigmask(&attributes, &set);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
	shim->failure = posix_spawn(&shim->pid, "/proc/self/exe", &actions, &attributes, argv, env);
	posix_spawnattr_destroy(&attributes);
	posix_spawn_file_actions_destroy(&actions);
}

static void give_up(struct shim *shim, int failure, bool refused)
{
	struct child_exit how = {.code = -1, .not_started = true, .refused = refused};
	struct child *child = take_child(shim);
	snprintf(how.text, sizeof how.text, "could not be executed: %.150s: %s", shim->program, strerror(failure));
	release(shim);
	if (child != NULL)
		child->exited(child->context, &how);
}

static void spawned(struct job *job)
{
	struct shim *shim = (struct shim *)job;
	struct loop *loop = shim->children->loop;
	close(shim->theirs); /* first: that leaves room for the handle */
	if (shim->failure != 0) {
		give_up(shim, shim->failure, launch_error(shim->failure) == ERR_BUSY);
		return;
	}
	shim->handle = (int)syscall(SYS_pidfd_open, shim->pid, 0);
	if (shim->handle < 0) {
		int failure = errno;
		leave_remains(shim->children, shim->pid, false);
		give_up(shim, failure, false); /* the command may have been executed */
		return;
	}
	shim->exit_watch = loop_watch_create(loop, shim->handle, on_shim_ended, shim);
	loop_watch_set(shim->exit_watch, true, false);
	if (shim->child == NULL)
		return;
	shim->child->pid = shim->pid;
	shim->control_watch = loop_watch_create(loop, shim->control, on_report, shim);
	loop_watch_set(shim->control_watch, true, false);
}

/* The command waits in the socket until the shim has started. NULL with errno set. */
static struct shim *give_to_new(struct children *children, const int descriptors[SHIM_DESCRIPTORS], const char *program)
{
	int pair[2];
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
		return NULL;
	int failure = rights_send(pair[0], SHIM_RUN, descriptors, SHIM_DESCRIPTORS);
	if (failure != 0) {
		close_all(pair, 2);
		errno = failure == ETOOMANYREFS ? EMFILE : failure;
		return NULL;
	}
	struct shim *shim = mem_zero(sizeof *shim);
	shim->job = (struct job){.run = spawn, .done = spawned};
	shim->children = children;
	shim->control = pair[0];
	shim->theirs = pair[1];
	shim->handle = -1;
	shim->program = mem_string(program);
	TAILQ_INSERT_TAIL(&children->others, shim, link);
	jobs_give(children->jobs, &shim->job);
	return shim;
}

/* The newest goes first, so that those which are not needed run out of time. NULL: none has taken the command. */
static struct shim *give_to_idle(struct children *children, const int descriptors[SHIM_DESCRIPTORS])
{
	struct shim *shim;
	while ((shim = TAILQ_LAST(&children->idle, shim_queue)) != NULL) {
		set_idle(shim, false);
		if (rights_send(shim->control, SHIM_RUN, descriptors, SHIM_DESCRIPTORS) == 0)
			break;
		dismiss(shim);
	}
	return shim;
}

bool child_open_streams(bool terminal, int ret_ours[3], int ret_theirs[3])
{
	int pair[2];
	for (int i = SHIM_STDIN; i <= SHIM_STDERR; i++) {
		if ((i == SHIM_STDIN && terminal ? socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair)
		                                 : pipe2(pair, O_CLOEXEC)) != 0)
			return false;
		ret_ours[i] = pair[i == SHIM_STDIN];
		ret_theirs[i] = pair[i != SHIM_STDIN];
	}
	return true;
}

/* False with errno set. The caller closes what was opened. */
static bool open_descriptors(const struct child_options *options, int ret_ours[3], int ret_theirs[SHIM_DESCRIPTORS])
{
	struct shim_settings settings;
	if (!child_open_streams(options->terminal, ret_ours, ret_theirs))
		return false;
	if (options->stdin_path != NULL) {
		close(ret_theirs[SHIM_STDIN]);
		if ((ret_theirs[SHIM_STDIN] = open(options->stdin_path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC)) < 0)
			return false;
	}
	if (options->stdout_path != NULL) {
		int flags = O_WRONLY | O_NOFOLLOW | O_CLOEXEC | OPEN_OUTPUTS_STDOUT_FLAG;
		close(ret_theirs[SHIM_STDOUT]);
		if ((ret_theirs[SHIM_STDOUT] = open(options->stdout_path, flags)) < 0)
			return false;
	}
	memset(&settings, 0, sizeof settings);
	settings.limits = options->limits;
	settings.no_core_dumps = options->no_core_dumps;
	settings.expendable = options->expendable;
	settings.terminal = options->terminal;
	settings.without_group = options->without_group;
	ret_theirs[SHIM_ORDER] = order_file_write(&(struct order_contents){
		.settings = &settings,
		.settings_size = sizeof settings,
		.directory = options->directory != NULL ? options->directory : "",
		.argv = options->argv,
		.env = options->env,
		.isolation = options->isolation,
		.outputs = options->outputs,
	});
	return ret_theirs[SHIM_ORDER] >= 0;
}

static void order(const struct child *child, char what)
{
	/* A shim that is gone, or has a queue full of such orders, needs no further one. One that is still to start finds it. */
	if (child->shim != NULL && child->shim->control >= 0)
		send(child->shim->control, &what, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* ---- The interface ---- */

int children_create(struct loop *loop, struct children **ret_children, struct error *error)
{
	struct jobs *jobs;
	int code = jobs_create("start", &jobs);
	if (code != 0)
		return error_set(error, code, "cannot start the thread that spawns child processes");
	struct children *children = mem_zero(sizeof *children);
	children->loop = loop;
	children->jobs = jobs;
	children->watch = jobs_watch(loop, jobs);
	children->idle_timer = loop_timer_create(loop, on_idle_time, children);
	TAILQ_INIT(&children->idle);
	TAILQ_INIT(&children->others);
	*ret_children = children;
	return 0;
}

void children_destroy(struct children *children)
{
	if (children == NULL)
		return;
	loop_watch_destroy(children->watch);
	jobs_destroy(children->jobs);
	while (!TAILQ_EMPTY(&children->idle))
		dismiss(TAILQ_FIRST(&children->idle));
	/* If a container ends with the daemon, shims must have removed their control groups by then. */
	int patience = LAST_WAIT_MS;
	for (struct shim *shim = TAILQ_FIRST(&children->others), *next; shim != NULL; shim = next) {
		next = TAILQ_NEXT(shim, link);
		if (poll(&(struct pollfd){.fd = shim->handle, .events = POLLIN}, 1, patience) != 1)
			patience = 0;
		waitpid(shim->pid, NULL, WNOHANG);
		release(shim);
	}
	collect_remains(children);
	loop_timer_destroy(children->idle_timer);
	mem_free(children->remains);
	mem_free(children);
}

int child_start(struct children *children, const struct child_options *options, child_exited *exited, void *context,
                int ret_descriptors[3], struct child **ret_child, struct error *error)
{
	int ours[3] = {-1, -1, -1};
	int theirs[SHIM_DESCRIPTORS] = {-1, -1, -1, -1};
	struct shim *shim = NULL;
	assert(options->argv[0] != NULL && options->env != NULL);
	collect_remains(children);
	if (open_descriptors(options, ours, theirs) && (shim = give_to_idle(children, theirs)) == NULL)
		shim = give_to_new(children, theirs, options->argv[0]);
	int failure = errno;
	close_all(theirs, SHIM_DESCRIPTORS);
	if (shim == NULL) {
		close_all(ours, 3);
		return error_set(error, launch_error(failure), "could not be executed: %s: %s", options->argv[0], strerror(failure));
	}
	shim->enters_sandbox = isolation_enters_sandbox(options->isolation);
	shim->child = mem_zero(sizeof *shim->child);
	*shim->child = (struct child){shim, exited, context, shim->handle >= 0 ? shim->pid : 0};
	memcpy(ret_descriptors, ours, sizeof ours);
	*ret_child = shim->child;
	return 0;
}

void child_terminate(struct child *child)
{
	order(child, SHIM_TERMINATE);
}

void child_kill(struct child *child)
{
	order(child, SHIM_KILL);
}

void child_destroy(struct child *child)
{
	if (child == NULL)
		return;
	struct shim *shim = child->shim;
	if (shim != NULL) {
		take_child(shim);
		dismiss(shim);
	}
	mem_free(child);
}

int child_pid(const struct child *child)
{
	return child->pid;
}
