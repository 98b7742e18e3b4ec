#include "process/cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#define REMOVE_TRIES 100

/* Where version 2 is mounted: alone, or beside version 1. NULL: nowhere. */
static const char *hierarchy(void)
{
	static const char *const places[] = {"/sys/fs/cgroup", "/sys/fs/cgroup/unified"};
	struct statfs system;
	for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
		if (statfs(places[i], &system) == 0 && system.f_type == CGROUP2_SUPER_MAGIC)
			return places[i];
	}
	return NULL;
}

/* Without stdio, whose memory a supervisor would keep for all its life. */
bool cgroup_read(const char *path, const char *name, char *ret_text, size_t size)
{
	char file_name[CGROUP_PATH_SIZE + 32];
	snprintf(file_name, sizeof file_name, "%s/%s", path, name);
	int file = open(file_name, O_RDONLY | O_CLOEXEC);
	ssize_t length = file >= 0 ? read(file, ret_text, size - 1) : -1;
	if (file >= 0)
		close(file);
	ret_text[length > 0 ? length : 0] = '\0';
	return length > 0;
}

/* The group of this process, from the line "0::/…". */
static int own_group(char *ret_path, size_t size)
{
	char text[4096];
	if (!cgroup_read("/proc/self", "cgroup", text, sizeof text))
		return -1;
	for (char *line = text, *end; (end = strchr(line, '\n')) != NULL; line = end + 1) {
		*end = '\0';
		if (strncmp(line, "0::/", 4) == 0)
			return snprintf(ret_path, size, "%s", line + 3) < (int)size ? 0 : -1;
	}
	return -1;
}

static char remembered_base[CGROUP_PATH_SIZE];

void cgroup_remember_base(void)
{
	char base[CGROUP_PATH_SIZE] = "";
	if (cgroup_base(base) == 0)
		memcpy(remembered_base, base, sizeof base);
}

int cgroup_base(char ret_path[CGROUP_PATH_SIZE])
{
	char group[512];
	if (remembered_base[0] != '\0') {
		memcpy(ret_path, remembered_base, CGROUP_PATH_SIZE);
		return 0;
	}
	const char *top = hierarchy();
	if (top == NULL || own_group(group, sizeof group) != 0)
		return -1;
	char *last = strrchr(group, '/');
	if (last[1] == '\0' || strcmp(last + 1, CGROUP_LEAF) == 0)
		*last = '\0';
	snprintf(ret_path, CGROUP_PATH_SIZE, "%s%s", top, group);
	return 0;
}

int cgroup_find_named(const char *name, char ret_path[CGROUP_PATH_SIZE])
{
	char base[CGROUP_PATH_SIZE];
	if (cgroup_base(base) == 0 && snprintf(ret_path, CGROUP_PATH_SIZE, "%s/clusterd-%s", base, name) < CGROUP_PATH_SIZE)
		return 0;
	ret_path[0] = '\0';
	return -1;
}

int cgroup_create_named(const char *name, char ret_path[CGROUP_PATH_SIZE])
{
	if (cgroup_find_named(name, ret_path) == 0) {
		if (mkdir(ret_path, 0755) == 0)
			return 0;
		if (errno == EEXIST && rmdir(ret_path) == 0 && mkdir(ret_path, 0755) == 0)
			return 0;
	}
	ret_path[0] = '\0';
	return -1;
}

int cgroup_find(pid_t pid, char ret_path[CGROUP_PATH_SIZE])
{
	char name[16];
	snprintf(name, sizeof name, "%d", (int)pid);
	return cgroup_find_named(name, ret_path);
}

int cgroup_create(pid_t pid, char ret_path[CGROUP_PATH_SIZE])
{
	if (cgroup_find(pid, ret_path) == 0 && mkdir(ret_path, 0755) == 0)
		return 0;
	ret_path[0] = '\0';
	return -1;
}

static int open_file(const char *path, const char *name)
{
	char file[CGROUP_PATH_SIZE + 32];
	snprintf(file, sizeof file, "%s/%s", path, name);
	return open(file, O_WRONLY | O_CLOEXEC);
}

bool cgroup_write(const char *path, const char *name, const char *text)
{
	int file = path[0] != '\0' ? open_file(path, name) : -1;
	if (file < 0)
		return false;
	bool done = write(file, text, strlen(text)) == (ssize_t)strlen(text);
	close(file);
	return done;
}

static bool put(const char *path, const char *name, uint64_t value)
{
	char text[24];
	snprintf(text, sizeof text, "%" PRIu64, value);
	return cgroup_write(path, name, text);
}

bool cgroup_limit(const char *path, const struct cgroup_limits *limits)
{
	uint64_t weight = limits->cpu < 10 ? 1 : limits->cpu / 10;
	if (limits->cpu > 0)
		put(path, "cpu.weight", weight < 10000 ? weight : 10000);
	if (limits->cpu_limit > 0) /* microseconds in each period, which is 100 ms */
		put(path, "cpu.max", (uint64_t)limits->cpu_limit * 100);
	if (limits->processes > 0)
		put(path, "pids.max", limits->processes);
	if (limits->memory == 0)
		return false;
	/* The kernel usually kills all processes, as the rest of a program is of no use. Swap would evade the limit. */
	put(path, "memory.oom.group", !limits->spares_others);
	put(path, "memory.swap.max", 0);
	return put(path, "memory.max", limits->memory);
}

bool cgroup_was_out_of_memory(const char *path)
{
	char file_name[CGROUP_PATH_SIZE + 32];
	char line[128];
	unsigned long long count = 0;
	if (path[0] == '\0')
		return false;
	snprintf(file_name, sizeof file_name, "%s/memory.events", path);
	FILE *file = fopen(file_name, "re");
	if (file == NULL)
		return false;
	while (fgets(line, sizeof line, file) != NULL && sscanf(line, "oom_kill %llu", &count) != 1)
		;
	fclose(file);
	return count > 0;
}

int cgroup_entrance(const char *path)
{
	return open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
}

void cgroup_kill(const char *path)
{
	if (path[0] == '\0')
		return;
	int file = open_file(path, "cgroup.kill");
	if (file < 0)
		return; /* Linux before 5.14 */
	ssize_t written = write(file, "1", 1);
	(void)written; /* the process tree is walked in any case */
	close(file);
}

int cgroup_remove(const char *path)
{
	return path[0] == '\0' ? 0 : rmdir(path);
}

/* The kernel takes a process out of its group a moment after its parent has collected it. */
bool cgroup_remove_patiently(const char *path)
{
	const struct timespec moment = {.tv_nsec = 500000};
	for (int i = 0; i < REMOVE_TRIES; i++) {
		if (cgroup_remove(path) == 0)
			return true;
		if (errno != EBUSY)
			return false;
		nanosleep(&moment, NULL);
	}
	return false;
}
