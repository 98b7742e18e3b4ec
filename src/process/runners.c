/* This is the daemon's side of runners. It starts the starter, keeps one connection to each runner, and lends a runner to one
 * command at a time. A runner that reports itself free waits for a moment, so there are never more runners than there were
 * commands at one time. */
#include "process/runner_internal.h"

#include "base/memory.h"
#include "net/jobs_watch.h"
#include "os/clock.h"
#include "process/launch.h"
#include "process/rights.h"
#include "sandbox/isolation.h"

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

constexpr msec IDLE_MS = 1000;
constexpr msec LAST_WAIT_MS = 1000; /* The daemon's exit waits this long for dismissed runners, and for the starter. */

enum link_state {
	LINK_BUSY,
	LINK_IDLE,
	LINK_LEAVING, /* The runner is exiting, or its cgroup is not empty yet. */
	LINK_STATES,
};

struct runner_link {
	struct runners *runners;
	enum link_state state;
	msec since;     /* The link has had its state since this time. */
	int connection; /* This is -1 once the runner has closed it. */
	struct loop_watch *watch;
	const struct runner_handler *handler; /* Only a busy link has one. */
	void *context;
	pid_t pid;
	bool has_answered; /* The runner exists, so it may have started the command. */
	bool has_cgroup;
	bool runs_task;
	bool enters_sandbox;
	TAILQ_ENTRY(runner_link) entry;
};

TAILQ_HEAD(link_queue, runner_link);

struct runners {
	struct job spawning; /* This must come first. posix_spawn holds up its caller, so it runs on the thread. */
	struct loop *loop;
	unsigned users;
	struct jobs *jobs;
	struct loop_watch *jobs_watch;
	struct loop_timer *timer;
	struct link_queue links[LINK_STATES]; /* The newest link of each state is the last. */
	int starter;                          /* This socket leads to the starter, or is -1. */
	int starter_end;                      /* This is the other end while `spawning` runs, and otherwise -1. */
	pid_t starter_pid;                    /* The thread owns this and `spawn_result` while `spawning` runs. */
	int spawn_result;
	int spawn_failure; /* This is the errno value of the last spawn, or 0. */
};

static thread_local struct runners *shared;

struct runner_exit runner_exit_without_process(int failure)
{
	struct runner_exit how = {.code = -1, .not_started = true, .refused = launch_error(failure) == ERR_BUSY};
	launch_describe(how.text, sizeof how.text, "a new process", nullptr, failure);
	return how;
}

/* ---- The starter ---- */

static void spawn_starter(struct job *job)
{
	struct runners *runners = (struct runners *)job;
	posix_spawn_file_actions_t actions;
	char name[] = SUPERVISOR_NAME, mark[] = SUPERVISOR_MARK, room[SUPERVISOR_ROOM_SIZE + 1];
	snprintf(room, sizeof room, "%-*llu", SUPERVISOR_ROOM_SIZE, (unsigned long long)launch_files());
	if (runners->starter_pid > 0 && kill(runners->starter_pid, SIGKILL) == 0)
		waitpid(runners->starter_pid, nullptr, 0);
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, runners->starter_end, STARTER_SOCKET);
	for (int i = 0; i < STARTER_SOCKET; i++)
		posix_spawn_file_actions_addopen(&actions, i, "/dev/null", O_RDWR, 0);
	runners->spawn_result = posix_spawn(&runners->starter_pid, "/proc/self/exe", &actions, nullptr,
	                                    (char *[]){name, mark, room, nullptr}, (char *[]){nullptr});
	posix_spawn_file_actions_destroy(&actions);
	if (runners->spawn_result != 0)
		runners->starter_pid = 0;
}

/* After a failure, this closes the connections that wait in the socket, which ends their commands. */
static void starter_spawned(struct job *job)
{
	struct runners *runners = (struct runners *)job;
	close(runners->starter_end);
	runners->starter_end = -1;
	runners->spawn_failure = runners->spawn_result;
}

/* The connection waits in the socket until the starter runs. Returns 0 or an errno value. */
static int ask_for_runner(struct runners *runners, int connection)
{
	int pair[2];
	int failure = runners->starter >= 0 ? rights_send(runners->starter, "r", &connection, 1) : EPIPE;
	if ((failure != EPIPE && failure != ECONNRESET) || runners->starter_end >= 0)
		return failure;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
		return errno;
	if (runners->starter >= 0)
		close(runners->starter);
	runners->starter = pair[0];
	runners->starter_end = pair[1];
	jobs_give(runners->jobs, &runners->spawning);
	return rights_send(runners->starter, "r", &connection, 1);
}

/* The starter forks the runners that it was asked for, and then exits by itself. */
static void end_starter(const struct runners *runners)
{
	if (runners->starter >= 0)
		close(runners->starter);
	if (runners->starter_pid <= 0)
		return;
	struct pollfd ended = {.fd = (int)syscall(SYS_pidfd_open, runners->starter_pid, 0), .events = POLLIN};
	if (ended.fd < 0 || poll(&ended, 1, LAST_WAIT_MS) != 1)
		kill(runners->starter_pid, SIGKILL);
	if (ended.fd >= 0)
		close(ended.fd);
	waitpid(runners->starter_pid, nullptr, 0);
}

/* ---- The states of a link ---- */

static void set_state(struct runner_link *link, enum link_state state)
{
	struct runners *runners = link->runners;
	TAILQ_REMOVE(&runners->links[link->state], link, entry);
	link->state = state;
	link->since = loop_now(runners->loop);
	link->handler = nullptr;
	if (state != LINK_BUSY && TAILQ_EMPTY(&runners->links[LINK_IDLE]))
		loop_timer_set(runners->timer, link->since + IDLE_MS);
	TAILQ_INSERT_TAIL(&runners->links[state], link, entry);
}

/* The runner kills all that is below it, and exits. Its end of the connection stays open until then. */
static void dismiss(struct runner_link *link)
{
	shutdown(link->connection, SHUT_WR);
	set_state(link, LINK_LEAVING);
}

static void disconnect(struct runner_link *link)
{
	loop_watch_destroy(link->watch);
	link->watch = nullptr;
	if (link->connection >= 0)
		close(link->connection);
	link->connection = -1;
}

static void destroy(struct runner_link *link)
{
	disconnect(link);
	TAILQ_REMOVE(&link->runners->links[link->state], link, entry);
	mem_free(link);
}

/* A runner that was killed has left its cgroup, and perhaps processes in it. Returns false while some of them remain. */
static bool remove_cgroup(const struct runner_link *link)
{
	char path[CGROUP_PATH_SIZE];
	if (!link->has_cgroup || cgroup_find(link->pid, path) != 0)
		return true;
	if (!link->enters_sandbox)
		cgroup_kill(path);
	return cgroup_remove(path) == 0 || errno != EBUSY;
}

static void on_timer(void *context)
{
	struct runners *runners = context;
	const msec now = loop_now(runners->loop);
	struct runner_link *link, *next;
	while ((link = TAILQ_FIRST(&runners->links[LINK_IDLE])) != nullptr && now - link->since >= IDLE_MS)
		dismiss(link);
	if (link != nullptr || !TAILQ_EMPTY(&runners->links[LINK_LEAVING]))
		loop_timer_set(runners->timer, (link != nullptr ? link->since : now) + IDLE_MS);
	for (link = TAILQ_FIRST(&runners->links[LINK_LEAVING]); link != nullptr; link = next) {
		next = TAILQ_NEXT(link, entry);
		if (link->connection < 0 && remove_cgroup(link))
			destroy(link);
	}
}

/* ---- Messages from a runner ---- */

static void finish_command(struct runner_link *link, enum link_state state, const struct runner_exit *how)
{
	const struct runner_handler *handler = link->handler;
	set_state(link, state);
	if (handler != nullptr)
		handler->ended(link->context, how);
}

static void take_end(struct runner_link *link)
{
	const int failure = link->runners->spawn_failure;
	disconnect(link);
	bool is_removed = remove_cgroup(link);
	struct runner_exit how = {};
	if (!link->has_answered)
		how = runner_exit_without_process(failure != 0 ? failure : EAGAIN);
	finish_command(link, LINK_LEAVING, how.not_started ? &how : nullptr);
	if (is_removed)
		destroy(link);
}

static void on_input(void *context, bool, bool)
{
	struct runner_link *link = context;
	union {
		struct runner_report report;
		char text[sizeof(struct runner_report) + 1];
	} message;
	ssize_t size = recv(link->connection, &message, sizeof message.report, MSG_DONTWAIT);
	/* If the runner has exited with a message unread, ECONNRESET comes before its last report. */
	if (size < 0 && (errno == EAGAIN || errno == EINTR || errno == ECONNRESET))
		return;
	if (size <= 0) {
		take_end(link);
	} else if (size != sizeof message.report || message.report.news > RUNNER_EXITS) {
		message.text[size] = '\0';
		if (link->handler != nullptr && link->handler->message != nullptr)
			link->handler->message(link->context, message.text);
	} else {
		link->has_answered = true;
		link->pid = message.report.pid;
		link->has_cgroup = message.report.has_cgroup;
		if (message.report.news != RUNNER_IS_ALIVE && link->state == LINK_BUSY)
			finish_command(link, message.report.news == RUNNER_IS_FREE ? LINK_IDLE : LINK_LEAVING,
			               &message.report.exit);
	}
}

/* ---- Lending a runner ---- */

struct runner_link *runner_link_adopt(struct runners *runners, int take_connection,
                                      const struct runner_handler *handler, void *context)
{
	struct runner_link *link = mem_zero(sizeof *link);
	*link = (struct runner_link){.runners = runners,
	                             .connection = take_connection,
	                             .watch = loop_watch_create(runners->loop, take_connection, on_input, link),
	                             .handler = handler,
	                             .context = context,
	                             .has_answered = true,
	                             .runs_task = true};
	loop_watch_set(link->watch, true, false);
	TAILQ_INSERT_TAIL(&runners->links[LINK_BUSY], link, entry);
	return link;
}

/* The newest runner goes first, so that those which are not needed run out of time. */
static struct runner_link *give_to_idle(struct runners *runners, const int *descriptors, size_t count)
{
	struct runner_link *link;
	while ((link = TAILQ_LAST(&runners->links[LINK_IDLE], link_queue)) != nullptr &&
	       rights_send(link->connection, RUNNER_RUN, descriptors, count) != 0)
		dismiss(link);
	if (link != nullptr)
		set_state(link, LINK_BUSY);
	return link;
}

static struct runner_link *give_to_new(struct runners *runners, const int *descriptors, size_t count)
{
	int pair[2];
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0)
		return nullptr;
	int failure = rights_send(pair[0], RUNNER_RUN, descriptors, count);
	if (failure == 0)
		failure = ask_for_runner(runners, pair[1]);
	close(pair[1]);
	if (failure != 0) {
		close(pair[0]);
		errno = failure == ETOOMANYREFS ? EMFILE : failure;
		return nullptr;
	}
	struct runner_link *link = runner_link_adopt(runners, pair[0], nullptr, nullptr);
	link->has_answered = false;
	return link;
}

struct runner_link *runner_link_start(struct runners *runners, const struct order_contents *order, const int *streams,
                                      const struct runner_handler *handler, void *context)
{
	int descriptors[4] = {order_file_write(order)};
	const size_t count = streams != nullptr ? 4 : 1;
	if (descriptors[0] < 0)
		return nullptr;
	if (streams != nullptr)
		memcpy(descriptors + 1, streams, 3 * sizeof *streams);
	struct runner_link *link = give_to_idle(runners, descriptors, count);
	if (link == nullptr)
		link = give_to_new(runners, descriptors, count);
	close(descriptors[0]);
	if (link == nullptr)
		return nullptr;
	link->handler = handler;
	link->context = context;
	link->runs_task = order->settings->is_task;
	link->enters_sandbox = isolation_enters_sandbox(order->isolation);
	return link;
}

bool runner_link_send(const struct runner_link *link, const char *text, int file)
{
	return link != nullptr && rights_send(link->connection, text, &file, file >= 0) == 0;
}

pid_t runner_link_pid(const struct runner_link *link)
{
	return link != nullptr ? link->pid : 0;
}

void runner_link_release(struct runner_link *link)
{
	if (link != nullptr && link->runs_task)
		destroy(link);
	else if (link != nullptr)
		dismiss(link);
}

/* ---- The runners of a loop ---- */

struct loop *runners_loop(const struct runners *runners)
{
	return runners->loop;
}

struct jobs *runners_jobs(const struct runners *runners)
{
	return runners->jobs;
}

int runners_open(struct loop *loop, struct runners **ret_runners, struct error *error)
{
	struct jobs *jobs;
	if (shared == nullptr || shared->loop != loop) {
		int code = jobs_create("start", &jobs);
		if (code != 0)
			return error_set(error, code, "cannot start the thread that spawns child processes");
		shared = mem_zero(sizeof *shared);
		*shared = (struct runners){.spawning = {.run = spawn_starter, .done = starter_spawned},
		                           .loop = loop,
		                           .jobs = jobs,
		                           .jobs_watch = jobs_watch(loop, jobs),
		                           .timer = loop_timer_create(loop, on_timer, shared),
		                           .starter = -1,
		                           .starter_end = -1};
		for (int i = 0; i < LINK_STATES; i++)
			TAILQ_INIT(&shared->links[i]);
	}
	shared->users++;
	*ret_runners = shared;
	return 0;
}

void runners_close(struct runners *runners)
{
	struct runner_link *link, *next;
	if (runners == nullptr || --runners->users > 0)
		return;
	loop_watch_destroy(runners->jobs_watch);
	jobs_destroy(runners->jobs);
	while ((link = TAILQ_FIRST(&runners->links[LINK_IDLE])) != nullptr)
		dismiss(link);
	end_starter(runners);
	/* If a container ends with the daemon, the runners must have removed their cgroups by then. */
	const msec end = monotonic_ms() + LAST_WAIT_MS;
	for (link = TAILQ_FIRST(&runners->links[LINK_LEAVING]); link != nullptr; link = next) {
		const msec left = end - monotonic_ms();
		next = TAILQ_NEXT(link, entry);
		if (link->connection < 0)
			remove_cgroup(link);
		else if (left > 0)
			poll(&(struct pollfd){.fd = link->connection}, 1, (int)left);
		destroy(link);
	}
	loop_timer_destroy(runners->timer);
	if (shared == runners)
		shared = nullptr;
	mem_free(runners);
}
