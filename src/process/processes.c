#include "process/processes.h"

#include "base/memory.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void copy_name(struct process *process, const char *name, const char *end)
{
	for (size_t i = 0; name + i < end && i < sizeof process->name - 1; i++)
		process->name[i] = (char)(name[i] >= ' ' && name[i] <= '~' ? name[i] : '?');
}

/* "<pid> (<name>) <state> <parent> …"; the name may hold anything, so the last ")" counts. Field 20 is the number of threads,
 * field 24 the number of resident pages, and field 34 the signals that have a handler. */
static bool read_process(pid_t pid, struct process *ret_process)
{
	char path[64];
	char text[1024];
	char state;
	int parent, group, session;
	long threads;
	unsigned long pages;
	unsigned long handled;
	unsigned long times[4];
	snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
	int file = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t size = file >= 0 ? read(file, text, sizeof text - 1) : -1;
	if (file >= 0)
		close(file);
	text[size > 0 ? size : 0] = '\0';
	const char *end = strrchr(text, ')');
	if (end == NULL || sscanf(end + 1, " %c %d %d %d %*d %*d %*u %*u %*u %*u %*u %lu %lu %lu %lu %*d %*d %ld %*d %*u %*u %lu"
	                          " %*u %*u %*u %*u %*u %*u %*u %*u %*u %lu",
	                          &state, &parent, &group, &session, &times[0], &times[1], &times[2], &times[3], &threads,
	                          &pages, &handled) != 11)
		return false;
	*ret_process = (struct process){.pid = pid, .parent = parent, .threads = threads > 0 ? (uint32_t)threads : 1};
	copy_name(ret_process, text + strcspn(text, "(") + 1, end);
	ret_process->group = group;
	ret_process->session = session;
	ret_process->has_ended = state == 'Z' && threads <= 1;
	ret_process->handles_sigterm = (handled >> (SIGTERM - 1) & 1) != 0;
	ret_process->ticks = (uint64_t)times[0] + times[1] + times[2] + times[3];
	ret_process->resident = (uint64_t)pages * (uint64_t)getpagesize();
	return true;
}

bool processes_is_running(pid_t pid)
{
	struct process process;
	return read_process(pid, &process) && !process.has_ended;
}

static int order_by_pid(const void *left, const void *right)
{
	pid_t a = ((const struct process *)left)->pid;
	pid_t b = ((const struct process *)right)->pid;
	return (a > b) - (a < b);
}

void processes_list(struct processes *processes)
{
	struct dirent *entry;
	struct process process;
	processes->count = 0;
	DIR *directory = opendir("/proc");
	if (directory == NULL)
		return;
	while ((entry = readdir(directory)) != NULL) {
		if (entry->d_name[0] < '1' || entry->d_name[0] > '9' ||
		    !read_process((pid_t)strtol(entry->d_name, NULL, 10), &process))
			continue;
		mem_grow(processes->all, processes->capacity, processes->count + 1);
		processes->all[processes->count++] = process;
	}
	closedir(directory);
	if (processes->count > 0)
		qsort(processes->all, processes->count, sizeof *processes->all, order_by_pid);
}

struct process *processes_find(const struct processes *processes, pid_t pid)
{
	struct process key = {.pid = pid};
	if (processes->count == 0)
		return NULL;
	return bsearch(&key, processes->all, processes->count, sizeof key, order_by_pid);
}

void processes_finish(struct processes *processes)
{
	mem_free(processes->all);
	*processes = (struct processes){0};
}
