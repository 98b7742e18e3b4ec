/* What tests of real processes leave on the machine: directories to remove, and processes to wait for. */
#ifndef CLUSTERD_UNIT_LEFTOVERS_H
#define CLUSTERD_UNIT_LEFTOVERS_H

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static inline int remove_entry(const char *path, const struct stat *status, int flag, struct FTW *place)
{
	(void)status, (void)flag, (void)place;
	return remove(path);
}

/* 0, or -1 with errno. Links are not followed. */
static inline int remove_tree(const char *path)
{
	return nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}

/* How many have the text in that file of /proc/PID: "environ" or "cmdline". */
static inline int processes_with(const char *file_name, const char *text)
{
	char path[300];
	static char content[65536];
	struct dirent *entry;
	int count = 0;
	DIR *directory = opendir("/proc");
	if (directory == NULL)
		abort();
	while ((entry = readdir(directory)) != NULL) {
		snprintf(path, sizeof path, "/proc/%s/%s", entry->d_name, file_name);
		int file = entry->d_name[0] >= '1' && entry->d_name[0] <= '9' ? open(path, O_RDONLY) : -1;
		if (file < 0)
			continue;
		ssize_t size = read(file, content, sizeof content);
		close(file);
		count += size > 0 && memmem(content, (size_t)size, text, strlen(text)) != NULL;
	}
	closedir(directory);
	return count;
}

#endif
