/* Gives a command without a sandbox the /tmp, /var/tmp and /dev/shm of its namespace. They are directories of the node,
 * which all work of that namespace shares there, and which are mounted over the node's own.
 *
 * The working directory, a volume or a declared path may lie in the node's /tmp. The entry of /tmp that contains it is then
 * mounted again, before hiding.c covers the node's files. Other work can change these directories, so no link is followed
 * in them. This code may share the runner's memory, so it allocates nothing. */
#include "sandbox/temporary.h"

#include "sandbox/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

constexpr int OPEN_FLAGS = O_PATH | O_NOFOLLOW | O_CLOEXEC;

struct replacement {
	struct isolated *isolated;
	char root[PATH_MAX]; /* This is the directory that is replaced, without links. */
	int of_node, own;
	bool is_needed_whole; /* The command needs `root` itself. */
};

/* Creates the entry unless it exists, and opens it. It must be the daemon's, and of the type in `mode`. */
static int open_own(const struct replacement *replacement, int directory, const char *name, mode_t mode)
{
	struct stat status;
	int created = S_ISDIR(mode) ? mkdirat(directory, name, mode & ~(mode_t)S_IFMT)
	                            : mknodat(directory, name, mode, 0);
	int entry = created == 0 || errno == EEXIST ? openat(directory, name, OPEN_FLAGS) : -1;
	if (entry < 0 || fstat(entry, &status) != 0)
		isolated_fail(replacement->isolated, errno, "cannot create %s for the namespace's %s", name,
		              replacement->root);
	if (status.st_uid != geteuid() || (status.st_mode & S_IFMT) != (mode & S_IFMT))
		isolated_fail(replacement->isolated, 0,
		              "the namespace's %s needs the name %s, which something else has taken; remove that",
		              replacement->root, name);
	return entry;
}

static void mount_over(const struct replacement *replacement, int source, int target)
{
	char from[32], to[32];
	snprintf(from, sizeof from, "/proc/self/fd/%d", source);
	snprintf(to, sizeof to, "/proc/self/fd/%d", target);
	if (mount(from, to, nullptr, MS_BIND | MS_REC, nullptr) != 0)
		isolated_fail(replacement->isolated, errno, "cannot mount the namespace's %s", replacement->root);
}

static void keep_visible(struct replacement *replacement, const char *path)
{
	struct stat status, visible;
	char name[NAME_MAX + 1];
	if (!path_within(path, replacement->root))
		return;
	const char *rest = path + strlen(replacement->root);
	rest += strspn(rest, "/");
	snprintf(name, sizeof name, "%.*s", (int)strcspn(rest, "/"), rest);
	replacement->is_needed_whole |= name[0] == '\0';
	int source = openat(replacement->of_node, name, O_PATH | O_CLOEXEC);
	if (source < 0)
		return;
	if (fstat(source, &status) == 0 && (fstatat(replacement->own, name, &visible, AT_SYMLINK_NOFOLLOW) != 0 ||
	                                    visible.st_dev != status.st_dev || visible.st_ino != status.st_ino)) {
		int target = open_own(replacement, replacement->own, name,
		                      S_ISDIR(status.st_mode) ? S_IFDIR | 0755 : S_IFREG | 0644);
		mount_over(replacement, source, target);
		close(target);
	}
	close(source);
}

/* Both the name of a path and the target of its links must stay. */
static void keep_all_visible(struct replacement *replacement, struct isolation_paths paths)
{
	char real[PATH_MAX];
	for (size_t i = 0; i < paths.count; i++) {
		keep_visible(replacement, paths.all[i].data);
		if (realpath(paths.all[i].data, real) != nullptr)
			keep_visible(replacement, real);
	}
}

/* Returns false if there is nothing to replace. Only the daemon may enter the parent of `own`. */
static bool prepare(struct replacement *replacement, const char *root, struct slice own, const char *suffix)
{
	char path[PATH_MAX];
	if (realpath(root, replacement->root) == nullptr)
		return false;
	snprintf(path, sizeof path, "%s%s", own.data, suffix);
	char *name = strrchr(path, '/');
	*name++ = '\0';
	int parent = open_own(replacement, AT_FDCWD, path, S_IFDIR | 0700);
	replacement->own = open_own(replacement, parent, name, S_IFDIR | S_ISVTX | 0777);
	replacement->of_node = open(replacement->root, OPEN_FLAGS);
	close(parent);
	return true;
}

static void replace(struct replacement *replacement)
{
	const struct isolation_request *request = &replacement->isolated->request;
	keep_visible(replacement, replacement->isolated->directory);
	keep_all_visible(replacement, request->volume_sources);
	keep_all_visible(replacement, request->read_only);
	keep_all_visible(replacement, request->writable);
	if (!replacement->is_needed_whole)
		mount_over(replacement, replacement->own, replacement->of_node);
	close(replacement->own);
	close(replacement->of_node);
}

/* The data directory may lie in any of the three, so all are opened before the first is replaced. */
void temporary_mount(struct isolated *isolated)
{
	const struct isolation_request *request = &isolated->request;
	if (request->own_tmp.size == 0)
		return;
	struct replacement all[] = {{.isolated = isolated}, {.isolated = isolated}, {.isolated = isolated}};
	size_t count = prepare(&all[0], "/var/tmp", request->own_tmp, OWN_VAR_TMP_SUFFIX);
	count += prepare(&all[count], "/tmp", request->own_tmp, "");
	count += prepare(&all[count], "/dev/shm", request->own_shm, "");
	for (size_t i = 0; i < count; i++)
		replace(&all[i]);
}
