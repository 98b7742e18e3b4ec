/* Hands a task's volumes to its user, and mounts them in its sandbox. The node has created their directories and chosen
 * their paths, so they are not checked like the paths that a job declares. */
#include "process/isolation/image_paths.h"
#include "process/isolation/internal.h"

#include <errno.h>
#include <fts.h>
#include <string.h>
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
	const struct isolation_paths *volumes = &isolated->request.volumes;
	struct stat status;
	/* A task that runs as root may have given its files to another user on purpose. */
	for (size_t i = 0; i < volumes->count && isolated->account.switches && isolated->account.uid != 0; i += 2) {
		if (stat(volumes->all[i].data, &status) != 0)
			isolated_fail(isolated, errno, "cannot find the volume %s", volumes->all[i].data);
		if (status.st_uid != isolated->account.uid)
			give(isolated, volumes->all[i].data);
	}
}

void volumes_describe(struct isolated *isolated, struct words *words)
{
	const struct isolation_paths *volumes = &isolated->request.volumes;
	for (size_t i = 0; i + 1 < volumes->count; i += 2) {
		struct slice path = slice_of(image_resolve(isolated, volumes->all[i + 1].data));
		struct slice parent = {path.data, (size_t)(strrchr(path.data, '/') - path.data)};
		if (parent.size != 0) /* bwrap would create it for its owner only */
			words_add(words, "--dir", arena_string(&isolated->arena, parent), NULL);
		words_add(words, "--bind", volumes->all[i].data, path.data, NULL);
	}
}
