/* Hands a task's volumes to its user. */
#include "process/isolation/internal.h"

#include <errno.h>
#include <fts.h>
#include <sys/stat.h>
#include <unistd.h>

/* A directory gets its new owner after its content, so an interrupted change is repeated by the next start. */
static void give(const struct isolated *isolated, const char *path)
{
	const struct account *account = &isolated->account;
	char *const paths[] = {(char *)(uintptr_t)path, NULL};
	FTS *walk = fts_open(paths, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_XDEV, NULL);
	if (walk == NULL)
		isolated_fail(isolated, errno, "cannot read the volume %s", path);
	for (const FTSENT *entry = fts_read(walk); entry != NULL; entry = fts_read(walk)) {
		if (entry->fts_info != FTS_D && lchown(entry->fts_accpath, account->uid, account->gid) != 0)
			isolated_fail(isolated, errno, "cannot change the owner of %s", entry->fts_path);
	}
	fts_close(walk);
}

void volumes_give(const struct isolated *isolated)
{
	const struct isolation_paths *volumes = &isolated->request.volume_sources;
	struct stat status;
	/* A task that runs as root may have given its files to another user on purpose. */
	for (size_t i = 0; i < volumes->count && isolated->account.switches && isolated->account.uid != 0; i++) {
		if (stat(volumes->all[i].data, &status) != 0)
			isolated_fail(isolated, errno, "cannot find the volume %s", volumes->all[i].data);
		if (status.st_uid != isolated->account.uid)
			give(isolated, volumes->all[i].data);
	}
}
