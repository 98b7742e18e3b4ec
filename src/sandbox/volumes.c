/* Prepares a task's volumes: fills empty ones from the image, and hands them to the task's user.
 *
 * Other tasks may be using a shared volume. Each start therefore holds a lock while it may change it, and the
 * copy never follows a link that it finds there. */
#include "sandbox/internal.h"

#include "base/table.h"
#include "process/volume_import.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <linux/limits.h>
#include <linux/openat2.h>
#include <string.h>
#include <sys/file.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#define FILLING ".clusterd-filling" /* exists in a volume until its copy is complete and durable */
#define UNTOUCHED_MODE 0700         /* with which the daemon creates a volume */

struct copying {
	struct isolated *isolated;
	const char *root; /* the directory in the image */
	int volume;
	struct words linked; /* the first path in the image of each file that has several */
	struct table inodes; /* their indexes there; all layers are on one file system */
};

/* A directory gets its new owner after its content, so an interrupted change is repeated by the next start. */
void volume_give(const struct isolated *isolated, const char *path)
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

static bool is_empty(const char *path)
{
	size_t entries = 0;
	DIR *directory = opendir(path);
	while (directory != NULL && entries <= 2 && readdir(directory) != NULL)
		entries++;
	return directory != NULL && closedir(directory) == 0 && entries <= 2;
}

static bool imitate(const struct isolated *isolated, int file, const struct stat *model)
{
	return (!isolated->account.switches || fchown(file, model->st_uid, model->st_gid) == 0) &&
	       fchmod(file, model->st_mode & 07777) == 0 &&
	       futimens(file, (const struct timespec[]){model->st_mtim, model->st_mtim}) == 0;
}

/* As when an image is unpacked, it is not an error if the file system cannot take an attribute. */
static void copy_attributes(const char *source, int file)
{
	static char names[XATTR_LIST_MAX];
	static char value[XATTR_SIZE_MAX];
	ssize_t total = llistxattr(source, names, sizeof names);
	for (ssize_t at = 0; at < total; at += (ssize_t)strlen(names + at) + 1) {
		const char *name = names + at;
		bool of_image = strncmp(name, "user.", strlen("user.")) == 0 ||
		                strncmp(name, "system.posix_acl_", strlen("system.posix_acl_")) == 0;
		ssize_t size = of_image ? lgetxattr(source, name, value, sizeof value) : -1;
		if (size >= 0)
			fsetxattr(file, name, value, (size_t)size, 0);
	}
}

/* A file gets its time last, so an interrupted copy continues where it was. */
static bool copy_file(const struct isolated *isolated, const char *source, const struct stat *model, int directory,
                      const char *name)
{
	struct stat status;
	ssize_t size = 0;
	if (fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) == 0 && status.st_size == model->st_size &&
	    status.st_mtime == model->st_mtime)
		return true;
	unlinkat(directory, name, 0);
	int from = open(source, O_RDONLY | O_CLOEXEC);
	int to = from >= 0 ? openat(directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
	while (to >= 0 && (size = sendfile(to, from, NULL, 1 << 30)) > 0)
		continue;
	if (to >= 0 && size == 0)
		copy_attributes(source, to);
	return to >= 0 && size == 0 && imitate(isolated, to, model) && close(from) == 0 && close(to) == 0;
}

static bool copy_other(struct isolated *isolated, const char *path, const struct stat *model, int directory,
                       const char *name)
{
	const char *link = layers_inspect(&isolated->layers, &isolated->arena, path).link;
	unlinkat(directory, name, 0);
	if ((link != NULL ? symlinkat(link, directory, name) : mkfifoat(directory, name, 0600)) != 0)
		return false;
	const struct timespec times[] = {model->st_mtim, model->st_mtim};
	return (!isolated->account.switches ||
	        fchownat(directory, name, model->st_uid, model->st_gid, AT_SYMLINK_NOFOLLOW) == 0) &&
	       (link != NULL || fchmodat(directory, name, model->st_mode & 07777, AT_SYMLINK_NOFOLLOW) == 0) &&
	       utimensat(directory, name, times, AT_SYMLINK_NOFOLLOW) == 0;
}

/* Returns the path in the image under which this file has been copied already, or NULL. */
static const char *earlier_name(struct copying *copying, const char *path, const struct stat *model)
{
	if (model->st_nlink < 2)
		return NULL;
	uint32_t index = table_get(&copying->inodes, model->st_ino, UINT32_MAX);
	if (index != UINT32_MAX)
		return copying->linked.all[index];
	table_put(&copying->inodes, model->st_ino, (uint32_t)copying->linked.count);
	words_add(&copying->linked, path, NULL);
	return NULL;
}

static bool link_again(const struct copying *copying, const char *earlier, int directory, const char *name)
{
	struct arena *arena = &copying->isolated->arena;
	struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC,
	                       .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_SYMLINKS};
	const char *inner = path_move(arena, path_parent(arena, earlier), copying->root, "/");
	int parent = (int)syscall(SYS_openat2, copying->volume, inner, &how, sizeof how);
	unlinkat(directory, name, 0);
	return parent >= 0 && linkat(parent, strrchr(earlier, '/') + 1, directory, name, 0) == 0 && close(parent) == 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): the length of a path limits the depth */
static void copy_directory(struct copying *copying, const char *path, int directory)
{
	struct isolated *isolated = copying->isolated;
	struct words names = {.arena = &isolated->arena};
	if (!layers_list(&isolated->layers, path, &names))
		isolated_fail(isolated, errno, "cannot read %s in the image", path);
	for (size_t i = 0; i < names.count; i++) {
		const char *name = names.all[i];
		const char *inner = path_join(names.arena, path, name);
		struct stat model;
		const char *source = layers_find(&isolated->layers, names.arena, inner, &model);
		bool done = source != NULL;
		if (done && S_ISDIR(model.st_mode)) {
			int below = mkdirat(directory, name, 0700) == 0 || errno == EEXIST
			                    ? openat(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
			                    : -1;
			if (below >= 0) {
				copy_directory(copying, inner, below);
				copy_attributes(source, below);
			}
			done = below >= 0 && imitate(isolated, below, &model) && close(below) == 0;
		} else if (done) {
			const char *earlier = earlier_name(copying, inner, &model);
			done = earlier != NULL          ? link_again(copying, earlier, directory, name)
			       : S_ISREG(model.st_mode) ? copy_file(isolated, source, &model, directory, name)
			                                : copy_other(isolated, inner, &model, directory, name);
		}
		if (!done)
			isolated_fail(isolated, errno, "cannot copy %s from the image to its volume", inner);
	}
}

/* As under Docker, a new volume gets the owner and mode of the directory that it hides in the image. */
static void imitate_image(struct isolated *isolated, size_t index, int volume, bool is_new)
{
	const struct isolation_request *request = &isolated->request;
	const char *path = request->volume_sources.all[index].data;
	const char *place = layers_follow(&isolated->layers, &isolated->arena, request->volume_targets.all[index].data);
	struct stat model;
	const char *source = place != NULL ? layers_find(&isolated->layers, &isolated->arena, place, &model) : NULL;
	bool found = source != NULL && S_ISDIR(model.st_mode);
	bool empty = is_empty(path);
	bool fills = found && (request->copied_volumes >> index & 1) != 0 &&
	             (empty || faccessat(volume, FILLING, F_OK, AT_SYMLINK_NOFOLLOW) == 0);
	if (!fills && !(is_new && empty))
		return;
	if (!found)
		model = (struct stat){.st_mode = 0755, .st_mtim.tv_nsec = UTIME_NOW};
	model.st_mode |= S_IRWXU;
	if (fills && ((mkdirat(volume, FILLING, 0700) != 0 && errno != EEXIST) || fsync(volume) != 0))
		isolated_fail(isolated, errno, "cannot fill the volume %s", path);
	if (fills) {
		struct copying copying = {isolated, place, volume, .linked = {.arena = &isolated->arena}};
		copy_directory(&copying, place, volume);
		copy_attributes(source, volume);
		table_finish(&copying.inodes);
	}
	if (!imitate(isolated, volume, &model))
		isolated_fail(isolated, errno, "cannot change the owner or mode of %s", path);
	if (fills &&
	    (syncfs(volume) != 0 || unlinkat(volume, FILLING, AT_REMOVEDIR) != 0 ||
	     futimens(volume, (const struct timespec[]){model.st_mtim, model.st_mtim}) != 0 || fsync(volume) != 0))
		isolated_fail(isolated, errno, "cannot fill the volume %s", path);
}

/* Root's new files would be closed to a later version that runs as `nobody` again. The group tells `prepare` so. */
static void mark_use_by_root(const struct isolated *isolated, const char *path)
{
	struct stat status;
	if (stat(path, &status) == 0 && status.st_uid == NOBODY_ID && chown(path, (uid_t)-1, 0) != 0)
		isolated_fail(isolated, errno, "cannot change the group of %s", path);
}

static void prepare(struct isolated *isolated, size_t index)
{
	const struct isolation_request *request = &isolated->request;
	const struct account *account = &isolated->account;
	const char *path = request->volume_sources.all[index].data;
	bool shared = (request->shared_volumes >> index & 1) != 0;
	struct stat status;
	bool may_be_empty = ((request->new_volumes | request->copied_volumes) >> index & 1) != 0;
	if (request->hiding == HIDING_PATHS)
		mark_use_by_root(isolated, path);
	if (!account->switches && (request->image.size == 0 || !may_be_empty))
		return;
	/* A task could hold a lock on the volume itself, but it cannot open the directory above. */
	int lock = shared && may_be_empty ? open(path_parent(&isolated->arena, path), O_RDONLY | O_CLOEXEC) : -1;
	if (shared && may_be_empty && flock(lock, LOCK_EX) != 0)
		isolated_fail(isolated, errno, "cannot lock the volume %s", path);
	int volume = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (volume < 0 || fstat(volume, &status) != 0)
		isolated_fail(isolated, errno, "cannot open the volume %s", path);
	/* Several tasks may have been told that a shared volume is new. */
	bool is_new = (request->new_volumes >> index & 1) != 0 &&
	              (!shared || (status.st_uid == geteuid() && (status.st_mode & 07777) == UNTOUCHED_MODE));
	/* Until the node had a work user, its sandboxes ran as `nobody`. */
	bool is_given = (request->given_volumes >> index & 1) != 0 &&
	                (status.st_uid == 0 || status.st_uid == NOBODY_ID);
	if (request->image.size != 0)
		imitate_image(isolated, index, volume, is_new);
	/* A task that runs as root may have given its files to another user on purpose. */
	if (account->switches && account->uid != 0 && (!shared || is_new || is_given) && fstat(volume, &status) == 0 &&
	    (status.st_uid != account->uid ||
	     (request->hiding == HIDING_ALL && status.st_gid == 0 && account->gid != 0)))
		volume_give(isolated, path);
	close(volume);
	if (lock >= 0)
		close(lock);
}

/* If this fails, the plan reports that the path is missing. */
static void create_on_host(struct isolated *isolated, const char *source)
{
	char *path = text_format(&isolated->arena, "%s/", source);
	for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		if (mkdir(path, 0755) == 0)
			chmod(path, 0755);
		*slash = '/';
	}
}

/* A link in the way is left to the plan, which refuses it. */
static void create_subpath(struct isolated *isolated, const char *volume, const char *subpath)
{
	const struct account *account = &isolated->account;
	int directory = open(volume, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	for (char *rest = text_format(&isolated->arena, "%s", subpath); rest != NULL && directory >= 0;) {
		const char *name = strsep(&rest, "/");
		bool is_new = mkdirat(directory, name, 0700) == 0;
		int below = openat(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		if (is_new &&
		    ((account->switches && fchown(below, account->uid, account->gid) != 0) || fchmod(below, 0755) != 0))
			isolated_fail(isolated, errno, "cannot create %s in the volume %s", subpath, volume);
		close(directory);
		directory = below;
	}
	if (directory >= 0)
		close(directory);
}

void volumes_give(struct isolated *isolated)
{
	const struct isolation_request *request = &isolated->request;
	for (size_t i = 0; i < request->volume_sources.count; i++) {
		const char *path = request->volume_sources.all[i].data;
		struct error error;
		int imported = (request->shared_volumes >> i & 1) != 0 ? volume_import_apply(path, &error) : 0;
		if (imported < 0)
			isolated_fail(isolated, 0, "%s", error.text);
		if (i < request->volume_seeds.count && request->volume_seeds.all[i].size != 0)
			seed_apply(isolated, i);
		else if (imported == 0) /* an import has its own owners */
			prepare(isolated, i);
		if (i < request->volume_subpaths.count && request->volume_subpaths.all[i].size != 0)
			create_subpath(isolated, path, request->volume_subpaths.all[i].data);
	}
	for (size_t i = 0; i < request->mount_sources.count && isolation_creates_paths(request); i++) {
		if (request->mounts[i].from == ISOLATION_FROM_HOST && request->mounts[i].create)
			create_on_host(isolated, request->mount_sources.all[i].data);
	}
}
