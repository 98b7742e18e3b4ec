/* Where a node keeps its volumes. */
#include "daemon/services/volume_service.h"

#include "base/memory.h"
#include "executor/tasks/volume_files.h"
#include "executor/tasks/volume_records.h"
#include "os/log.h"

#include <errno.h>
#include <fcntl.h>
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

/* Judges by the nearest directory that exists. */
static bool lies_in(const char *path, const char *directory)
{
	char inner[PATH_MAX];
	char outer[PATH_MAX];
	char *existing = mem_string(path);
	bool found;
	while (!(found = realpath(existing, inner) != NULL) && strrchr(existing, '/') > existing)
		*strrchr(existing, '/') = '\0';
	mem_free(existing);
	if (!found || realpath(directory, outer) == NULL)
		return false;
	size_t size = strlen(outer);
	return strncmp(inner, outer, size) == 0 && (inner[size] == '/' || inner[size] == '\0');
}

int volume_directory_check(const char *directory, const struct config *config, struct error *error)
{
	if (!lies_in(directory, config->data_dir))
		return 0;
	return error_set(error, ERR_INVALID,
	                 "volume-dir %s must lie outside the data directory, which recovery may delete", directory);
}

void volume_directory_retire(const char *path)
{
	struct volume_record record;
	struct error error;
	volume_record_read(path, &record);
	if (!record.outdated && volume_exists(path))
		log_write(LOG_WARNING, "jobs", "%s is now outdated: its volume was moved, forgotten or deleted", path);
	record.outdated = true;
	if (volume_exists(path) && volume_record_write(path, &record, &error) != 0)
		log_write(LOG_WARNING, "jobs", "cannot mark an outdated copy of a volume: %s", error.text);
}

int volume_directory_check_removable(const char *directory, const char *path, struct error *error)
{
	char *parent = mem_format("%.*s", (int)(strrchr(path, '/') - path), path);
	const char *cause = NULL;
	if (volume_is_mount_point(path) || volume_is_mount_point(parent) || volume_is_on_other_disk(parent, directory))
		cause = "it is mounted from elsewhere; unmount it first";
	else if (faccessat(AT_FDCWD, directory, W_OK, AT_EACCESS) != 0 ||
	         faccessat(AT_FDCWD, parent, W_OK, AT_EACCESS) != 0 ||
	         faccessat(AT_FDCWD, path, W_OK, AT_EACCESS | AT_SYMLINK_NOFOLLOW) != 0)
		cause = strerror(errno);
	mem_free(parent);
	return cause == NULL ? 0 : error_set(error, ERR_IO, "cannot delete %s: %s", path, cause);
}
