/* See catalog_name.h. */
#include "daemon/storage/catalog_name.h"

#include "base/memory.h"
#include "daemon/storage/data_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SERVER_NAME "catalog.db"
#define AGENT_NAME "agent.db"

char *catalog_name_path(const char *directory)
{
	char *path = mem_format("%s/" AGENT_NAME, directory);
	if (access(path, F_OK) == 0)
		return path;
	mem_free(path);
	return mem_format("%s/" SERVER_NAME, directory);
}

/* Without `to`, this removes the files. The main file goes last, so that the next start completes an interrupted move. */
static bool move_files(int directory, const char *from, const char *to)
{
	static const char *const suffixes[] = {"-wal", "-shm", "-sums", ""};
	bool is_done = true;
	for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes && is_done; i++) {
		char source[32], target[32];
		snprintf(source, sizeof source, "%s%s", from, suffixes[i]);
		snprintf(target, sizeof target, "%s%s", to != NULL ? to : "", suffixes[i]);
		is_done = (to != NULL ? renameat(directory, source, directory, target)
		                      : unlinkat(directory, source, 0)) == 0 ||
		          errno == ENOENT;
	}
	return is_done;
}

/* An earlier release knows only catalog.db, so that file is the newer one if both exist. `sqlite3` can leave an empty one. */
static bool fit(int directory, bool is_agent)
{
	struct stat status;
	bool has_server_file = fstatat(directory, SERVER_NAME, &status, 0) == 0 && status.st_size > 0;
	bool has_agent_file = faccessat(directory, AGENT_NAME, F_OK, 0) == 0;
	if (has_server_file && has_agent_file && !move_files(directory, AGENT_NAME, NULL))
		return false;
	if (!is_agent)
		return has_server_file || !has_agent_file || move_files(directory, AGENT_NAME, SERVER_NAME);
	if (!move_files(directory, SERVER_NAME, has_server_file ? AGENT_NAME : NULL))
		return false;
	return mknodat(directory, AGENT_NAME, S_IFREG | DATA_DIR_CATALOG_MODE, 0) == 0 || errno == EEXIST;
}

int catalog_name_fit(const char *directory, bool is_agent, struct error *error)
{
	int descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int code = descriptor >= 0 && fit(descriptor, is_agent)
	                   ? 0
	                   : error_set(error, errno == ENOSPC ? ERR_NO_SPACE : ERR_IO,
	                               "cannot name the catalog in %s: %s", directory, strerror(errno));
	if (descriptor >= 0)
		close(descriptor);
	return code;
}
