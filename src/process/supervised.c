/* The daemon's side of supervisors. A handle has one connection, made with the supervisor or to it; when that breaks, the directory says
 * what to think of it: how it ended, or that the supervisor can be reached again, or that it is lost. */
#include "process/supervisor.h"

#include "base/memory.h"
#include "net/jobs_watch.h"
#include "process/launch.h"
#include "process/runner_internal.h"
#include "process/strays.h"
#include "sandbox/isolation.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define LOOK_AGAIN_MS 100 /* a supervisor that does not get round to taking connections */

struct supervised {
	struct runners *runners;
	char *directory;
	struct supervised_handler handler;
	void *context;
	struct loop_timer *soon;  /* When this fires, the task's directory is read. It is NULL until it is needed. */
	struct runner_link *link; /* NULL: none */
	bool is_starting;         /* This handle has sent the order, and has not heard that the task runs. */
	bool running;             /* The handler has been told that the task has started. */
	bool stopped;
	bool killed;
	msec deadline;              /* the latest extension; 0: none */
	struct lost *lost;          /* being cleaned up after */
	uint32_t secrets_sent;      /* This many secrets were sent on the present link. */
	uint32_t secrets_confirmed; /* The supervisor masks this many. */
};

static void look(struct supervised *supervised);

int supervisor_group(const char *directory, char ret_name[SUPERVISOR_GROUP_SIZE])
{
	struct stat status;
	if (stat(directory, &status) != 0)
		return -1;
	snprintf(ret_name, SUPERVISOR_GROUP_SIZE, "a%llx-%llx", (unsigned long long)status.st_dev,
	         (unsigned long long)status.st_ino);
	return 0;
}

/* ---- The end ---- */

static void tell_end(struct supervised *supervised, const struct runner_exit *how)
{
	supervised->handler.ended(supervised->context, how);
}

/* What it has left behind is ended first, on the thread. */
struct lost {
	struct job job;
	struct supervised *supervised; /* NULL: released meanwhile */
	char *directory;
	const char *why;
};

static void clean_up_lost(struct job *job)
{
	struct lost *lost = (struct lost *)job;
	strays_end(lost->directory);
}

static void lost_done(struct job *job)
{
	struct lost *lost = (struct lost *)job;
	struct supervised *supervised = lost->supervised;
	struct runner_exit how = {.code = -1, .lost = true};
	snprintf(how.text, sizeof how.text, "%s", lost->why);
	mem_free(lost->directory);
	mem_free(lost);
	if (supervised == NULL)
		return;
	supervised->lost = NULL;
	tell_end(supervised, &how);
}

static void lose(struct supervised *supervised, const char *why)
{
	struct lost *lost = mem_zero(sizeof *lost);
	lost->job.run = clean_up_lost;
	lost->job.done = lost_done;
	lost->directory = mem_string(supervised->directory);
	lost->supervised = supervised;
	lost->why = why;
	supervised->lost = lost;
	jobs_give(runners_jobs(supervised->runners), &lost->job);
}

/* ---- The connection ---- */

static void order(const struct supervised *supervised, const char *what)
{
	runner_link_send(supervised->link, what, -1);
}

static void send_deadline(const struct supervised *supervised)
{
	char text[40];
	snprintf(text, sizeof text, SUPERVISOR_EXTEND "%lld", (long long)supervised->deadline);
	order(supervised, text);
}

static void take_running(struct supervised *supervised, const char *text)
{
	int pid;
	long long started_ms;
	long long ran;
	supervised->is_starting = false;
	int count = sscanf(text, SUPERVISOR_RUNNING " %d %lld %lld", &pid, &started_ms, &ran);
	if (supervised->running || count < 2)
		return;
	if (count == 2)
		ran = loop_wall(runners_loop(supervised->runners)) - started_ms;
	supervised->running = true;
	if (supervised->handler.started != NULL)
		supervised->handler.started(supervised->context, pid, started_ms, ran);
}

static void on_message(void *context, const char *text)
{
	struct supervised *supervised = context;
	if (strncmp(text, SUPERVISOR_MASKED, strlen(SUPERVISOR_MASKED)) == 0)
		supervised->secrets_sent = supervised->secrets_confirmed = (uint32_t)strtoul(text + strlen(SUPERVISOR_MASKED), NULL, 10);
	else
		take_running(supervised, text);
}

static void on_ended(void *context, const struct runner_exit *how)
{
	struct supervised *supervised = context;
	supervised->link = NULL;
	if (how != NULL)
		tell_end(supervised, how);
	else
		look(supervised);
}

static const struct runner_handler link_handler = {on_message, on_ended};

static void attach(struct supervised *supervised, int take_connection)
{
	supervised->link = runner_link_adopt(supervised->runners, take_connection, &link_handler, supervised);
	supervised->secrets_sent = 0;
	if (supervised->deadline != 0)
		send_deadline(supervised);
	if (supervised->stopped)
		order(supervised, SUPERVISOR_STOP);
	if (supervised->killed)
		order(supervised, SUPERVISOR_KILL);
}

/* A descriptor, or −1 with errno: ECONNREFUSED: nobody is left there; ENOENT: nobody was ever there. The path of a socket has 107 bytes,
 * so it goes by the directory's descriptor. */
static int connect_control(const char *directory)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int place = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
	int connection = place >= 0 ? socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) : -1;
	snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/" SUPERVISOR_CONTROL, place);
	if (connection >= 0 && connect(connection, (struct sockaddr *)&address, sizeof address) != 0) {
		int failure = errno;
		close(connection);
		connection = -1;
		errno = failure;
	}
	int failure = errno;
	if (place >= 0)
		close(place);
	errno = failure;
	return connection;
}

static void on_soon(void *context)
{
	look(context);
}

static void look_later(struct supervised *supervised, msec delay)
{
	struct loop *loop = runners_loop(supervised->runners);
	if (supervised->soon == NULL)
		supervised->soon = loop_timer_create(loop, on_soon, supervised);
	loop_timer_set(supervised->soon, loop_now(loop) + delay);
}

static bool is_absent(int failure)
{
	return failure == ENOENT || failure == ENOTDIR;
}

/* Takes the name of the socket that is not there, which keeps whoever is still about to start something from doing it. False: somebody was
 * faster, or nobody knows. */
static bool take_name(const char *directory)
{
	char *path = mem_format("%s/" SUPERVISOR_CONTROL, directory);
	int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	bool taken = file >= 0 || is_absent(errno);
	if (file >= 0)
		close(file);
	mem_free(path);
	return taken;
}

/* What it cannot see now it looks at later: only what is known to be absent is lost. */
static void look(struct supervised *supervised)
{
	struct runner_exit how;
	int code = supervised_read_exit(supervised->directory, &how);
	int connection = code != 0 ? connect_control(supervised->directory) : -1;
	int failure = errno;
	if (connection >= 0) {
		attach(supervised, connection);
		return;
	}
	if (code != 0)
		code = supervised_read_exit(supervised->directory, &how); /* it may have ended in between */
	if (code == 0)
		tell_end(supervised, &how);
	else if (code != ERR_NOT_FOUND || (failure != ECONNREFUSED && !is_absent(failure)))
		look_later(supervised, LOOK_AGAIN_MS);
	else if (failure == ECONNREFUSED)
		lose(supervised, "its supervisor is gone: it was killed, or the host was rebooted");
	else if (supervised->is_starting)
		tell_end(supervised, &(struct runner_exit){.code = -1, .not_started = true, .refused = true,
		                                           .text = "could not be executed: its runner was killed"});
	else if (take_name(supervised->directory))
		lose(supervised, "the daemon exited before the task started, or the task's directory was removed");
	else
		look_later(supervised, LOOK_AGAIN_MS);
}

/* ---- Starting ---- */

/* NULL with errno set. */
static struct runner_link *send_order(struct supervised *supervised, const struct supervised_options *options)
{
	char *mark = strays_mark(options->directory);
	const struct runner_settings settings = {
		.is_task = true,
		.stop_signal = options->stop_signal,
		.stop_alone = options->stop_alone,
		.is_batch = options->is_batch,
		.expendable = options->expendable,
		.attached = options->streams != NULL,
		.terminal = options->streams != NULL && options->streams->terminal,
		.has_secrets = options->secret_count > 0,
		.secret_count = options->secret_count,
		.stop_grace = options->stop_grace,
		.deadline = options->deadline,
		.limits = options->limits,
		.log_size = options->log_size,
		.log_files = options->log_files,
	};
	const struct order_contents contents = {
		.settings = &settings,
		.directory = options->directory,
		.argv = options->argv,
		.first_variable = mark, /* in front, where it is found however much follows */
		.env = options->env,
		.isolation = options->isolation,
		.input = options->input,
		.stdin_path = options->stdin_path,
		.stdout_path = options->stdout_path,
		.outputs = options->outputs,
	};
	struct runner_link *link = runner_link_start(supervised->runners, &contents,
	                                             settings.attached ? options->streams->descriptors : NULL, &link_handler, supervised);
	mem_free(mark);
	return link;
}

static struct supervised *create(struct runners *runners, const char *directory, const struct supervised_handler *handler, void *context)
{
	struct supervised *supervised = mem_zero(sizeof *supervised);
	supervised->runners = runners;
	supervised->directory = mem_string(directory);
	supervised->handler = *handler;
	supervised->context = context;
	return supervised;
}

/* ---- The door ---- */

int supervised_start(struct runners *runners, const struct supervised_options *options,
                     const struct supervised_handler *handler, void *context, struct supervised **ret_supervised,
                     struct error *error)
{
	assert(options->argv[0] != NULL || options->isolation != NULL);
	assert(options->directory[0] == '/' && options->log_size > 0 &&
	       options->log_files > 0);
	assert(handler->ended != NULL);
	struct supervised *supervised = create(runners, options->directory, handler, context);
	supervised->is_starting = true;
	supervised->link = send_order(supervised, options);
	if (supervised->link == NULL) {
		int failure = errno;
		supervised_release(supervised);
		const char *program = options->argv[0] != NULL ? options->argv[0] : "the entry point";
		bool is_private = options->isolation != NULL && options->isolation->person.is_set;
		return error_set(error, launch_error(failure), "could not be executed: %.200s: %s",
		                 is_private ? "the command" : program, strerror(failure));
	}
	*ret_supervised = supervised;
	return 0;
}

struct supervised *supervised_adopt(struct runners *runners, const char *directory, const struct supervised_handler *handler,
                                    void *context)
{
	struct supervised *supervised = create(runners, directory, handler, context);
	look_later(supervised, 0);
	return supervised;
}

void supervised_stop(struct supervised *supervised)
{
	if (supervised->stopped)
		return;
	supervised->stopped = true;
	order(supervised, SUPERVISOR_STOP);
}

void supervised_set_grace(struct supervised *supervised, msec grace)
{
	char text[40];
	snprintf(text, sizeof text, SUPERVISOR_GRACE "%lld", (long long)grace);
	order(supervised, text);
}

void supervised_kill(struct supervised *supervised)
{
	if (supervised->killed)
		return;
	supervised->killed = true;
	order(supervised, SUPERVISOR_KILL);
}

void supervised_extend(struct supervised *supervised, msec deadline)
{
	if (deadline <= supervised->deadline)
		return;
	supervised->deadline = deadline;
	send_deadline(supervised);
}

bool supervised_mask(struct supervised *supervised, const char *const *entries)
{
	struct buffer text = BUFFER_EMPTY;
	uint32_t count = 0;
	for (; entries[count] != NULL; count++)
		buffer_append(&text, entries[count], strlen(entries[count]) + 1);
	int file = supervised->secrets_sent < count ? memory_file_write("secrets", buffer_slice(&text)) : -1;
	if (file >= 0 && runner_link_send(supervised->link, SUPERVISOR_MASK, file))
		supervised->secrets_sent = count;
	if (file >= 0)
		close(file);
	buffer_finish(&text);
	return supervised->secrets_confirmed >= count;
}

bool supervised_limit(const struct supervised *supervised, const struct cgroup_limits *limits)
{
	char name[SUPERVISOR_GROUP_SIZE];
	char path[CGROUP_PATH_SIZE];
	return supervisor_group(supervised->directory, name) == 0 && cgroup_find_named(name, path) == 0 &&
	       cgroup_limit(path, limits);
}

bool supervised_was_out_of_memory(const struct supervised *supervised)
{
	char name[SUPERVISOR_GROUP_SIZE];
	char path[CGROUP_PATH_SIZE];
	return supervisor_group(supervised->directory, name) == 0 && cgroup_find_named(name, path) == 0 &&
	       cgroup_was_out_of_memory(path);
}

void supervised_release(struct supervised *supervised)
{
	if (supervised == NULL)
		return;
	if (supervised->lost != NULL)
		supervised->lost->supervised = NULL;
	runner_link_release(supervised->link);
	loop_timer_destroy(supervised->soon);
	mem_free(supervised->directory);
	mem_free(supervised);
}
