/* The directory of a pool call that takes or returns files. An isolated child sees only its own working directory, so
 * the call's directory moves there when the call is sent.
 *
 * From then on the child can replace it, for example with a symbolic link. The daemon therefore only renames it, which
 * follows no link, and collects results only from the child's working directory. */
#include "executor/calls/pool.h"

#include "base/memory.h"
#include "os/log.h"

#include <errno.h>
#include <fts.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* If the child runs as a user that only it has looked up, everybody gets access. The directory above keeps other users out. */
void pool_directory_share(const struct call *call)
{
	char *const paths[] = {call->directory, NULL};
	FTSENT *entry;
	FTS *walk = call->isolated && call->directory != NULL ? fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR, NULL)
	                                                      : NULL;
	if (walk == NULL)
		return;
	struct isolation_owner owner;
	bool has_owner = isolation_find_owner(&call->executor->options.isolation, &call->process->settings.isolation,
	                                      &owner);
	while ((entry = fts_read(walk)) != NULL) {
		if (has_owner && entry->fts_info != FTS_DP && lchown(entry->fts_accpath, owner.uid, owner.gid) != 0)
			log_write(LOG_WARNING, "executor", "cannot change the owner of %s: %s", entry->fts_path,
			          strerror(errno));
		else if (!has_owner && entry->fts_info == FTS_D)
			chmod(entry->fts_accpath, 0777);
	}
	fts_close(walk);
}

/* If it fails, the child does not find the call's files and reports that. */
static void move(struct call *call, char *take_path)
{
	if (rename(call->directory, take_path) != 0) {
		log_write(LOG_WARNING, "executor", "cannot move %s: %s", call->directory, strerror(errno));
		workdirs_remove(call->executor->workdirs, call->directory);
	} else {
		mem_free(call->directory);
	}
	call->directory = take_path;
}

void pool_directory_lend(struct pool_call *call, const struct pool_child *child)
{
	if (call->call.isolated && call->call.directory != NULL)
		move(&call->call, mem_format("%s/" ISOLATION_CALL_PREFIX "%" PRIu64, child->directory, call->id));
}

void pool_directory_take_back(struct call *call)
{
	char *path;
	if (call->isolated && call->directory != NULL && workdirs_add(call->executor->workdirs, &path, NULL) == 0)
		move(call, path);
}
