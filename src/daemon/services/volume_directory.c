/* Where a node keeps its volumes. */
#include "daemon/services/volume_service.h"

#include "base/memory.h"

#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

/* Links stay unresolved, so that the default does not move when the data directory is created again. */
static char *absolute(const char *path)
{
	char directory[PATH_MAX] = "";
	bool relative = path[0] != '/' && getcwd(directory, sizeof directory) != NULL;
	char *joined = mem_format("%s%s%s", relative ? directory : "", path[0] != '/' ? "/" : "", path);
	size_t size = strlen(joined);
	while (size > 1 && joined[size - 1] == '/')
		joined[--size] = '\0';
	if (joined[size - 1] != '.' || realpath(joined, directory) == NULL)
		return joined;
	mem_free(joined);
	return mem_string(directory);
}

char *volume_directory_of(const struct config *config)
{
	if (config->volume_dir != NULL)
		return absolute(config->volume_dir);
	char *data = absolute(config->data_dir);
	char *directory = mem_format("%s-volumes", data);
	mem_free(data);
	return directory;
}
