/* What the tasks of the ingress have in common: their signals, their private directory and their Caddy. */
#include "ingress/ingress.h"

#include "base/memory.h"
#include "executor/files/file_io.h"
#include "os/file.h"
#include "overlay/protocol.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define PRIVATE "private"
#define CONFIGURATION "caddy.json"

bool ingress_read_file(const char *path, const char *suffix, struct buffer *out)
{
	char *name = mem_format("%s%s", path, suffix);
	bool is_read = file_read(name, 16 << 20, out) == 0;
	mem_free(name);
	return is_read;
}

int ingress_write_file(const char *path, const char *suffix, struct slice content, struct error *error)
{
	char *name = mem_format("%s%s", path, suffix);
	int file = name[0] == '/' || file_make_parents(AT_FDCWD, name, 0777) == 0
	                   ? open(name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600)
	                   : -1;
	int code = file >= 0 && file_write_all(file, content) == 0
	                   ? 0
	                   : error_set(error, ERR_IO, "cannot write %s: %s", name, strerror(errno));
	if (file >= 0)
		close(file);
	mem_free(name);
	return code;
}

/* The routers know the front Caddy by its group. A change of group clears the signal for the parent's death. */
static void become_caddy(pid_t parent, const char *program, const char *log)
{
	int output = log != NULL ? open(log, O_WRONLY | O_APPEND | O_CLOEXEC) : STDERR_FILENO;
	bool grouped = log != NULL || geteuid() != 0 || (setgroups(0, NULL) == 0 && setgid(INGRESS_GROUP) == 0);
	if (!grouped)
		fprintf(stderr, "clusterctl: warning: cannot set Caddy's group, so it reaches no private network: %s\n",
		        strerror(errno));
	if (dup2(output, STDERR_FILENO) >= 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent &&
	    setenv("XDG_DATA_HOME", ".", 1) == 0 && setenv("XDG_CONFIG_HOME", ".", 1) == 0)
		execlp(program, program, "run", "--config", CONFIGURATION, (char *)NULL);
	fprintf(stderr, "clusterctl: cannot run %s: %s\n", program, strerror(errno));
	_exit(EXIT_FAILURE);
}

int task_start_caddy(struct ingress_task *task, const char *program, struct slice configuration, const char *log)
{
	struct error *error = task->node->error;
	pid_t parent = getpid();
	if (ingress_write_file(CONFIGURATION, "", configuration, error) != 0 ||
	    (log != NULL && ingress_write_file(log, "", SLICE(""), error) != 0))
		return ERR_IO;
	pid_t child = fork();
	if (child < 0)
		return error_set(error, ERR_IO, "cannot start Caddy: %s", strerror(errno));
	if (child == 0)
		become_caddy(parent, program, log);
	task->caddy = child;
	return 0;
}

void task_pause(struct ingress_task *task, msec duration)
{
	task->node->await(task->node, &task->woken, loop_now(task->node->loop) + duration);
	task->woken = false;
}

void task_wake(struct ingress_task *task)
{
	task->woken = true;
	loop_stop(task->node->loop);
}

/* The loop goes on, because the front Caddy finishes its requests. */
void task_end_caddy(struct ingress_task *task, int signal)
{
	if (task->caddy != 0)
		kill(task->caddy, signal);
	while (task->caddy != 0)
		task_pause(task, DAY_MS);
}

static void on_child(void *context)
{
	struct ingress_task *task = context;
	task_wake(task);
	if (task->caddy != 0 && waitpid(task->caddy, NULL, WNOHANG) == task->caddy)
		task->caddy = 0;
}

static void on_change(void *context)
{
	struct ingress_task *task = context;
	task->changed = true;
	task_wake(task);
}

static void on_stop(void *context)
{
	struct ingress_task *task = context;
	task->stopping = true;
	task_wake(task);
}

int task_run(struct ingress_node *node, const char *options)
{
	struct ingress_task *task = &(struct ingress_task){.node = node, .changed = true};
	struct loop *loop = task->node->loop;
	umask(077);
	if (mkdir(PRIVATE, 0700) != 0 || chdir(PRIVATE) != 0)
		return error_set(task->node->error, ERR_IO, "cannot create a private directory: %s", strerror(errno));
	struct loop_signal *signals[] = {loop_signal_create(loop, SIGCHLD, on_child, task),
	                                 loop_signal_create(loop, SIGHUP, on_change, task),
	                                 loop_signal_create(loop, SIGTERM, on_stop, task)};
	int code = options != NULL ? task_serve(task, slice_of(options)) : task_issue(task);
	for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
		loop_signal_destroy(signals[i]);
	if (chdir("..") == 0) /* the directory of a task outlasts it */
		file_remove_tree(PRIVATE);
	ingress_table_finish(&task->table);
	return code;
}
