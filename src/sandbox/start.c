/* Creates the process that isolates a command, and waits until the command has started or the reason for failure is
 * known. Any failure ends that process, so a command never runs with less isolation than was requested.
 *
 * Copying the runner's memory costs as much as the namespaces do. So the runner prepares all data of a command without a
 * sandbox, and the new process of an ordinary command shares its memory and makes only system calls. Any other process
 * gets a copy, and then takes the same steps. */
#include "sandbox/internal.h"

#include "os/clock.h"
#include "os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define START_SECONDS 30
#define REPORT 3       /* the first descriptor after the standard ones */
#define WANTS_IDS (-1) /* A report with this failure asks the parent for hiding_map_ids. */
#define UNBORN (-2)    /* The process was killed before it ran, as Linux may do in a cgroup that was once killed. */
#define PREFIX "could not be isolated: "

static struct start_report last_report;

const char *isolation_failure(void)
{
	return last_report.text;
}

void isolated_exit(const struct isolated *isolated, const struct start_report *report)
{
	last_report = *report;
	_exit(isolated->report < 0 || write(isolated->report, report, sizeof *report) > 0 ? 127 : 126);
}

void isolated_fail(const struct isolated *isolated, int failure, const char *format, ...)
{
	struct start_report report = {.failure = failure != 0 ? failure : EPERM};
	char text[sizeof report.text];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	bool fits = snprintf(report.text, sizeof report.text, PREFIX "%s%s%s", text, failure != 0 ? ": " : "",
	                     failure != 0 ? strerror(failure) : "") < (int)sizeof report.text;
	if (!fits)
		memcpy(report.text + sizeof report.text - sizeof "...", "...", sizeof "...");
	isolated_exit(isolated, &report);
}

bool isolated_await_ids(const struct isolated *isolated)
{
	const struct start_report report = {.failure = WANTS_IDS};
	int failure = EPIPE;
	if (write(isolated->report, &report, sizeof report) < 0 || read(isolated->report, &failure, sizeof failure) < 0)
		return false;
	errno = failure;
	return failure == 0;
}

static _Noreturn void try_hiding(struct isolated *isolated)
{
	prctl(PR_SET_DUMPABLE, 1); /* Otherwise it could not map its own ids. */
	isolated->account = (struct account){
		.name = "nobody", .switches = geteuid() == 0, .uid = NOBODY_ID, .gid = NOBODY_ID};
	account_execute(isolated);
}

static void join_cgroup(const char *path)
{
	int file = open(path, O_WRONLY | O_CLOEXEC);
	if (file < 0)
		return; /* as in launch_prepare, the process tree has to suffice then */
	while (write(file, "0", 1) < 0 && errno == EINTR)
		continue;
	close(file);
}

static _Noreturn void isolate(const struct launch *launch, struct isolated *isolated)
{
	const struct isolation_request *request = &isolated->request;
	char directory[PATH_MAX];
	isolated->launch = launch;
	int failure = launch_prepare(launch, isolated->parent);
	if (failure != 0 || getcwd(directory, sizeof directory) == NULL)
		isolated_fail(isolated, failure != 0 ? failure : errno, "cannot use the working directory");
	if (isolated->report >= 0 && isolated->report != REPORT) {
		if (dup3(isolated->report, REPORT, O_CLOEXEC) < 0)
			isolated_fail(isolated, errno, "cannot duplicate a descriptor");
		isolated->report = REPORT;
	}
	close_range(isolated->report >= 0 ? REPORT + 1 : REPORT, ~0U, 0);
	isolated->directory = directory;
	if (request->cgroup.size != 0)
		join_cgroup(request->cgroup.data);
	if (!request->is_trial && !request->person.is_set && request->image.size == 0)
		account_find(isolated);
	if (isolated->report >= 0)
		account_stop_sharing();
	if (request->is_trial)
		try_hiding(isolated);
	if (request->person.is_set)
		personal_execute(isolated);
	if (request->image.size != 0)
		image_open(isolated);
	if (request->person.uid != 0 && isolated->account.uid != request->person.uid)
		isolated_fail(isolated, 0, OTHER_UID_FORMAT, request->user.data, isolated->account.uid,
		              request->person.uid);
	account_give_pipes(isolated);
	if (request->beside == 0) {
		account_give_directory(isolated);
		volumes_give(isolated);
	}
	if (isolation_has_init(request))
		sandbox_run(isolated);
	account_execute(isolated);
}

/* A file system or user database that does not respond must not block a runner for ever. */
static int time_out(pid_t pid, const struct isolation_person *person)
{
	kill(pid, SIGKILL);
	if (person->is_set)
		snprintf(last_report.text, sizeof last_report.text,
		         "could not start on node %s: its user database or the job's file system did not respond "
		         "within %d s",
		         person->node.data, START_SECONDS);
	else
		snprintf(last_report.text, sizeof last_report.text, PREFIX "the setup took more than %d s",
		         START_SECONDS);
	return ETIMEDOUT;
}

/* ---- In the runner's memory ---- */

/* A process that changes its user must never share the memory of a root runner, because that user could then trace it. The
 * other exceptions allocate memory, stay as a monitor, or need the runner to map their ids. */
static bool is_ordinary(const struct isolation_request *request)
{
	return request->user.size == 0 && !isolation_has_init(request) && request->image.size == 0 &&
	       !request->person.is_set && !request->is_trial && request->volume_sources.count == 0 &&
	       (request->hiding != HIDING_ALL || geteuid() != 0);
}

/* The runner is suspended, so the process sets its own time limit. execve deletes the timer. */
static void isolate_in_time(const struct launch *launch, void *context)
{
	const struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL};
	const struct itimerspec limit = {.it_value.tv_sec = START_SECONDS};
	int timer;
	if (syscall(SYS_timer_create, CLOCK_MONOTONIC, &event, &timer) != 0 ||
	    syscall(SYS_timer_settime, timer, 0, &limit, NULL) != 0)
		isolated_fail(context, errno, "cannot create a timer");
	isolate(launch, context);
}

/* The time alone does not tell, because the runner may have been suspended since. */
static bool has_executed(pid_t pid)
{
	constexpr unsigned long PF_FORKNOEXEC = 0x40;
	char path[32], text[512] = "";
	snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
	file_read_start(AT_FDCWD, path, text, sizeof text - 1);
	const char *field = strrchr(text, ')');
	for (int i = 0; i < 7 && field != nullptr; i++) /* The flags are the seventh field after the name. */
		field = strchr(field + 1, ' ');
	return field != nullptr && (strtoul(field, nullptr, 10) & PF_FORKNOEXEC) == 0;
}

static pid_t start_in_shared_memory(const struct launch *launch, struct isolated *isolated, int *ret_failure)
{
	const msec began = monotonic_ms();
	const int dumpable = prctl(
		PR_GET_DUMPABLE); /* This flag belongs to the memory, and account_confine clears it. */
	last_report.failure = 0;
	pid_t pid = launch_vfork(launch, isolate_in_time, isolated);
	*ret_failure = pid < 0 ? errno : last_report.failure;
	prctl(PR_SET_DUMPABLE, dumpable);
	if (*ret_failure == 0 && monotonic_ms() - began >= (msec)START_SECONDS * 1000 && !has_executed(pid))
		*ret_failure = time_out(pid, &isolated->request.person);
	return pid;
}

/* ---- In a copy of it ---- */

static int await_report(pid_t pid, int report, const struct isolation_person *person)
{
	struct pollfd ready = {.fd = report, .events = POLLIN};
	int count;
	while ((count = poll(&ready, 1, START_SECONDS * 1000)) < 0 && errno == EINTR)
		continue;
	if (count <= 0)
		return time_out(pid, person);
	ssize_t size = read(report, &last_report, sizeof last_report);
	if (size != (ssize_t)sizeof last_report)
		return size < 0 && errno == ECONNRESET ? UNBORN : 0;
	if (last_report.failure == WANTS_IDS)
		return WANTS_IDS;
	last_report.text[sizeof last_report.text - 1] = '\0';
	/* It exits next. The caller collects it, and can then remove its cgroup. */
	waitid(P_PID, (id_t)pid, &(siginfo_t){0}, WEXITED | WNOWAIT);
	return last_report.failure;
}

/* The new process first takes a byte from its socket. If it dies before that, the parent reads ECONNRESET. */
static pid_t fork_in_cgroup(const struct launch *launch, struct isolated *isolated, int ours)
{
	char byte = 0;
	pid_t pid = send(ours, &byte, 1, MSG_NOSIGNAL) == 1 ? launch_fork(launch->cgroup_entrance) : -1;
	if (pid != 0)
		return pid;
	struct launch inside = *launch;
	inside.cgroup_entrance = -1;
	recv(isolated->report, &byte, 1, 0);
	isolate(&inside, isolated);
}

static pid_t fork_once(const struct launch *launch, struct isolated *isolated, bool is_born_in_cgroup, int *ret_failure)
{
	int report[2];
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, report) != 0) {
		*ret_failure = errno;
		return -1;
	}
	isolated->report = report[1];
	pid_t pid = is_born_in_cgroup ? fork_in_cgroup(launch, isolated, report[0]) : fork();
	if (pid == 0)
		isolate(launch, isolated);
	int failure = errno;
	close(report[1]);
	*ret_failure = pid < 0 ? failure : await_report(pid, report[0], &launch->isolation->person);
	if (*ret_failure == WANTS_IDS) {
		failure = hiding_map_ids(isolation_has_init(launch->isolation) ? sandbox_descendant(pid, 1) : pid);
		send(report[0], &failure, sizeof failure, MSG_NOSIGNAL);
		*ret_failure = await_report(pid, report[0], &launch->isolation->person);
	}
	close(report[0]);
	return pid;
}

/* launch_clone.c says why a process should be born in its cgroup. Where that fails, the process joins the cgroup itself. */
static pid_t start_in_copy(const struct launch *launch, struct isolated *isolated, int *ret_failure)
{
	if (launch->isolation->hiding == HIDING_ALL && launch->isolation->user.size != 0)
		account_share_lookups();
	pid_t pid = launch->cgroup_entrance >= 0 ? fork_once(launch, isolated, true, ret_failure) : -1;
	if (pid > 0 && *ret_failure != UNBORN)
		return pid;
	if (pid > 0)
		waitpid(pid, NULL, 0);
	return fork_once(launch, isolated, false, ret_failure);
}

/* ---- Either way ---- */

pid_t isolation_start(const struct launch *launch, int *ret_failure)
{
	const struct isolation_request *request = launch->isolation;
	struct isolated isolated = {.request = *request, .parent = getpid(), .report = -1};
	if (!request->sandbox && !request->person.is_set) {
		isolated.plan.argv = launch->argv;
		isolated.plan.env = plan_host_environment(request, launch->env, &isolated.arena);
		hiding_prepare(&isolated);
	}
	pid_t pid = is_ordinary(request) ? start_in_shared_memory(launch, &isolated, ret_failure)
	                                 : start_in_copy(launch, &isolated, ret_failure);
	arena_finish(&isolated.arena);
	return pid;
}

const char *isolation_hiding_obstacle(void)
{
	static const struct slice hidden = {"/dev", sizeof "/dev" - 1};
	const struct isolation_request request = {
		.hiding = HIDING_ALL, .is_trial = true, .search = SLICE(""), .hidden = {&hidden, 1}};
	char *const nothing[] = {NULL};
	const struct launch launch = {nothing, nothing, "/", -1, {-1, -1, -1}, .isolation = &request};
	int failure, status = 0;
	pid_t pid = isolation_start(&launch, &failure);
	while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
		continue;
	if (failure == 0 && status == 0)
		process_table_try();
	if (failure == 0)
		return status == 0 ? NULL : "a process that creates namespaces is killed";
	if (namespaces_restriction() != NULL)
		return namespaces_restriction();
	return pid < 0 ? strerror(failure) : last_report.text + strlen(PREFIX);
}
