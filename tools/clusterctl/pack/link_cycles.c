/* Finds the symbolic links that would make a walk through a directory endless. */
#include "link_cycles.h"

#include "base/memory.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static bool is_within(const char *path, const char *real_directory)
{
	char real[PATH_MAX];
	size_t size = strlen(real_directory);
	return realpath(path, real) != NULL && strncmp(real, real_directory, size) == 0 &&
	       (size == 1 || real[size] == '\0' || real[size] == '/');
}

bool link_leads_back(const char *path, size_t top)
{
	char target[PATH_MAX];
	struct stat status;
	if (lstat(path, &status) != 0 || !S_ISLNK(status.st_mode) || realpath(path, target) == NULL)
		return false;
	bool found = top == 0 && is_within(".", target);
	for (const char *end = strchr(path + top, '/'); end != NULL && !found; end = strchr(end + 1, '/')) {
		char *passed = mem_format("%.*s", (int)(end - path), path);
		found = is_within(passed, target);
		mem_free(passed);
	}
	return found;
}
