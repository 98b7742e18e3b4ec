/* See writers.h. */
#include "process/writers.h"

#include "base/memory.h"
#include "os/clock.h"
#include "process/descendants.h"
#include "process/open_outputs.h"

#include <errno.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOOK_MS 250
#define URGENT_LOOK_MS 10

struct leftover {
	pid_t pid;
	enum open_output output;
	uint64_t writes;       /* This counts its system calls that had written something when the watch began. */
	bool has_changed;      /* It has changed an output, and is awaited until it ends. */
	bool is_awaited;       /* This is the result of the last look. */
	struct process writer; /* This is the writer that it has been, or has had below it. Its pid is 0 for none. */
};

struct writers {
	char *directory;
	struct slice outputs;
	int standard_output;
	pid_t group, session;
	struct leftover *all;
	size_t count, capacity;
	msec next_look;
	msec quiet_at;  /* The watch ends at this time, unless an output changes. */
	int idle_looks; /* This many consecutive looks have found no process that could change an output. */
	bool is_awaiting;
	bool awaits_stdout; /* An awaited process has inherited standard output, and accounts for its changes. */
	bool has_looked;
	uint64_t files_stamp, stdout_stamp;
	bool hears_reads; /* Standard output is a pipe, and each read from it raises SIGIO here. */
	bool is_drained;  /* What the command has left in that pipe has been read. */
	sigset_t signals; /* With `hears_reads`, this is the earlier mask. */
};

struct writers *writers_create(const char *directory, struct slice outputs, int take_stdout, pid_t group, pid_t session)
{
	struct writers *writers = mem_zero(sizeof *writers);
	writers->directory = mem_string(directory);
	writers->outputs = (struct slice){mem_copy(outputs.data, outputs.size), outputs.size};
	writers->standard_output = take_stdout;
	writers->group = group;
	writers->session = session;
	return writers;
}

/* ---- Changes of standard output ---- */

static sigset_t only_sigio(void)
{
	sigset_t signals;
	sigemptyset(&signals);
	sigaddset(&signals, SIGIO);
	return signals;
}

static bool take_sigio(void)
{
	const sigset_t signals = only_sigio();
	return sigtimedwait(&signals, NULL, &(struct timespec){0}) == SIGIO;
}

/* A pipe has neither a size nor a reliable time, and this process does not have its reading end. But the node reads
 * whatever is written, and Linux reports each read to the owner of the writing end. */
static bool pipe_has_changed(struct writers *writers)
{
	int unread = 0;
	if (!writers->hears_reads) {
		const sigset_t signals = only_sigio();
		sigprocmask(SIG_BLOCK, &signals, &writers->signals);
		fcntl(writers->standard_output, F_SETOWN, getpid());
		fcntl(writers->standard_output, F_SETFL, fcntl(writers->standard_output, F_GETFL) | O_ASYNC);
		writers->hears_reads = true;
	}
	if (writers->is_drained)
		return take_sigio();
	writers->is_drained = ioctl(writers->standard_output, FIONREAD, &unread) != 0 || unread == 0;
	take_sigio();
	return false;
}

static bool stdout_has_changed(struct writers *writers, const struct stat *status)
{
	uint64_t earlier = writers->stdout_stamp;
	if (S_ISFIFO(status->st_mode))
		return pipe_has_changed(writers);
	writers->stdout_stamp = open_outputs_stamp_of(status);
	return writers->has_looked && writers->stdout_stamp != earlier;
}

void writers_destroy(struct writers *writers)
{
	if (writers == NULL)
		return;
	if (writers->hears_reads) {
		fcntl(writers->standard_output, F_SETOWN, 0);
		take_sigio();
		sigprocmask(SIG_SETMASK, &writers->signals, NULL);
	}
	close(writers->standard_output);
	mem_free(writers->directory);
	mem_free((void *)(uintptr_t)writers->outputs.data);
	mem_free(writers->all);
	mem_free(writers);
}

/* ---- The processes ---- */

static struct leftover *find(const struct writers *writers, pid_t pid)
{
	for (size_t i = 0; i < writers->count; i++) {
		if (writers->all[i].pid == pid)
			return &writers->all[i];
	}
	return NULL;
}

/* Gives each listed process an entry. An entry lasts until its process has been collected. */
static void list_leftovers(struct writers *writers, struct processes *below, ino_t pipe)
{
	size_t kept = 0;
	for (size_t i = 0; i < writers->count; i++) {
		writers->all[i].is_awaited = false;
		if (kill(writers->all[i].pid, 0) == 0 || errno != ESRCH)
			writers->all[kept++] = writers->all[i];
	}
	writers->count = kept;
	descendants_list(below);
	for (const struct process *process = below->all; process < below->all + below->count; process++) {
		if (find(writers, process->pid) == NULL) {
			mem_grow(writers->all, writers->capacity, writers->count + 1);
			writers->all[writers->count++] = (struct leftover){.pid = process->pid};
		}
		find(writers, process->pid)->output = open_outputs_find(process->pid, writers->directory,
		                                                        writers->outputs, pipe);
	}
}

/* Only a parent learns how a process has ended, so the ancestors of a writer stand in for it. */
static void note_writer(struct writers *writers, const struct processes *below, const struct process *writer)
{
	const struct process *process = writer;
	for (size_t steps = 0; process != NULL && steps < below->count; steps++) {
		find(writers, process->pid)->writer = *writer;
		process = processes_find(below, process->parent);
	}
}

/* With `stdout = file`, a process that the leader of its group has left behind is meant to finish, as is the `gzip` of
 * `timeout 60 sh -c 'work > >(gzip)'`. Returns whether any process is awaited. */
static bool choose_awaited(struct writers *writers, const struct processes *below)
{
	bool awaits_group = open_outputs_has(writers->outputs, OPEN_OUTPUTS_GROUP);
	/* If the caller is in that group, only the list shows whether the group has other members. */
	bool found = awaits_group && writers->group != getpgrp() && kill(-writers->group, 0) == 0;
	writers->awaits_stdout = false;
	for (const struct process *process = below->all; process < below->all + below->count; process++) {
		struct leftover *leftover = find(writers, process->pid);
		bool is_left_behind = awaits_group && leftover->output == OUTPUT_INHERITED &&
		                      process->session == writers->session && !processes_is_running(process->group);
		bool is_writer = leftover->output == OUTPUT_OPENED || leftover->has_changed || is_left_behind;
		if (is_writer)
			note_writer(writers, below, process);
		leftover->is_awaited = is_writer || (awaits_group && process->group == writers->group);
		writers->awaits_stdout |= leftover->is_awaited && leftover->output == OUTPUT_INHERITED;
		found |= leftover->is_awaited;
	}
	return found;
}

/* A process whose writes Linux does not show may have made some. */
static void blame_change(struct writers *writers, const struct processes *below, bool is_of_stdout)
{
	for (size_t i = 0; i < below->count; i++) {
		struct leftover *leftover = find(writers, below->all[i].pid);
		uint64_t writes = open_outputs_count_writes(leftover->pid);
		if (!is_of_stdout || leftover->output == OUTPUT_INHERITED)
			leftover->has_changed |= writes != leftover->writes || writes == UINT64_MAX;
	}
}

static void begin_watch(struct writers *writers, const struct processes *below)
{
	for (size_t i = 0; i < below->count; i++)
		find(writers, below->all[i].pid)->writes = open_outputs_count_writes(below->all[i].pid);
}

static bool can_change_outputs(const struct writers *writers, const struct processes *below)
{
	bool can = open_outputs_has_files(writers->outputs);
	for (size_t i = 0; i < below->count && !can; i++)
		can = find(writers, below->all[i].pid)->output == OUTPUT_INHERITED;
	return can;
}

/* A change is not blamed on anyone while an awaited process accounts for it. Returns whether to go on. */
static bool look(struct writers *writers, msec now)
{
	struct processes below = {0};
	struct stat status = {0};
	bool has_stdout = open_outputs_has(writers->outputs, OPEN_OUTPUTS_STDOUT) &&
	                  fstat(writers->standard_output, &status) == 0;
	bool stdout_changed = has_stdout && stdout_has_changed(writers, &status) && !writers->awaits_stdout;
	bool was_watching = writers->has_looked && !writers->is_awaiting;
	list_leftovers(writers, &below, S_ISFIFO(status.st_mode) ? status.st_ino : 0);
	writers->is_awaiting = choose_awaited(writers, &below);
	uint64_t stamp = writers->is_awaiting ? 0 : open_outputs_stamp(writers->directory, writers->outputs);
	bool has_changed = (stdout_changed && !writers->awaits_stdout) ||
	                   (was_watching && !writers->is_awaiting && stamp != writers->files_stamp);
	if (has_changed) {
		blame_change(writers, &below, stdout_changed);
		writers->is_awaiting = choose_awaited(writers, &below);
	}
	if (!writers->has_looked || (!was_watching && !writers->is_awaiting))
		begin_watch(writers, &below);
	if (has_changed || !was_watching)
		writers->quiet_at = now + WRITERS_QUIET_MS;
	/* The list of processes is not taken in one moment, so one look can miss a process that has just been forked. */
	writers->idle_looks = can_change_outputs(writers, &below) ? 0 : writers->idle_looks + 1;
	writers->files_stamp = stamp;
	writers->has_looked = true;
	processes_finish(&below);
	return writers->is_awaiting || (now < writers->quiet_at && writers->idle_looks < 2);
}

bool writers_remain(struct writers *writers)
{
	msec now = monotonic_ms();
	if (now < writers->next_look)
		return true;
	bool remain = look(writers, now);
	bool is_urgent = (writers->hears_reads && !writers->is_drained) || writers->idle_looks == 1;
	writers->next_look = monotonic_ms() + (is_urgent ? URGENT_LOOK_MS : LOOK_MS);
	return remain;
}

int writers_timeout(const struct writers *writers)
{
	msec left = writers->next_look - monotonic_ms();
	return left > 0 ? (int)left : 0;
}

bool writers_are_awaited(const struct writers *writers)
{
	return writers->is_awaiting;
}

bool writers_include(const struct writers *writers, const struct process *process)
{
	const struct leftover *leftover = find(writers, process->pid);
	return leftover != NULL && leftover->is_awaited;
}

/* SIGTERM is how a script stops a monitor or a server that logs to an output. */
const struct process *writers_find_failed(const struct writers *writers, pid_t pid, int code)
{
	const struct leftover *leftover = find(writers, pid);
	bool has_failed = code != 0 && code != 128 + SIGTERM;
	return has_failed && leftover != NULL && leftover->writer.pid != 0 ? &leftover->writer : NULL;
}
