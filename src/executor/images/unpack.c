/* See unpack.h. The directory of each entry is first resolved in the image as it is so far. The result contains no link,
 * and is created in the top layer, so the entry's path on the host cannot lead elsewhere. */
#include "executor/images/unpack.h"

#include "base/buffer.h"
#include "executor/files/file_io.h"
#include "os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>
#include <uthash.h>

#define WHITEOUT ".wh."
#define OPAQUE ".wh..wh..opq"
#define PIECE_SIZE (256 << 10)
#define TIME_UNKNOWN (-1)

/* A path that this stream has written. Its own whiteouts do not apply to it. */
struct written {
	const char *path;
	int64_t modified; /* of a directory, which is set last; or TIME_UNKNOWN */
	UT_hash_handle hh;
};

struct unpacker {
	const struct layers *all;
	struct layers lower;
	struct tar_reader *reader;
	void (*progress)(void);
	struct written *written;
	struct arena lasting;
	struct arena arena;      /* for one entry */
	struct buffer directory; /* of the previous entry, as it was named */
	struct buffer resolved;  /* and where that leads */
	struct error *error;
};

static const char *on_host(struct unpacker *unpacker, const char *path)
{
	return path_move(&unpacker->arena, path, "/", unpacker->all->roots[unpacker->all->count - 1]);
}

static int fail(struct unpacker *unpacker, const char *path)
{
	return error_set(unpacker->error, errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : ERR_IO,
	                 "cannot create %.100s: %s", path, strerror(errno));
}

static struct written *find_written(const struct unpacker *unpacker, const char *path)
{
	struct written *one;
	HASH_FIND_STR(unpacker->written, path, one);
	return one;
}

static struct written *note_written(struct unpacker *unpacker, const char *path)
{
	struct written *one = find_written(unpacker, path);
	if (one != NULL)
		return one;
	one = arena_alloc(&unpacker->lasting, sizeof *one);
	one->path = arena_string(&unpacker->lasting, slice_of(path));
	one->modified = TIME_UNKNOWN;
	HASH_ADD_KEYPTR(hh, unpacker->written, one->path, strlen(one->path), one);
	return one;
}

/* The directory above `path` must exist in the top layer. */
static int remove_from_top(struct unpacker *unpacker, const char *path)
{
	const char *host = on_host(unpacker, path);
	bool gone = unlink(host) == 0 || errno == ENOENT || file_remove_tree(host) == 0;
	return gone ? 0 : fail(unpacker, path);
}

/* Removes the path from the image, whichever layer has it. */
static int erase(struct unpacker *unpacker, const char *path)
{
	struct stat status;
	int code = remove_from_top(unpacker, path);
	if (code == 0 && layers_find(&unpacker->lower, &unpacker->arena, path, &status) != NULL &&
	    mknod(on_host(unpacker, path), S_IFCHR, 0) != 0)
		code = fail(unpacker, path);
	return code;
}

/* Without privileges, the daemon must still be able to enter and fill its directories, and to copy its files. */
static int set_owner_and_mode(struct unpacker *unpacker, const char *path, const struct tar_entry *entry)
{
	const char *host = on_host(unpacker, path);
	bool root = geteuid() == 0;
	mode_t mode = entry->mode | (root ? 0 : entry->type == S_IFDIR ? S_IRWXU : S_IRUSR);
	if ((root && lchown(host, entry->uid, entry->gid) != 0) || (entry->type != S_IFLNK && chmod(host, mode) != 0))
		return fail(unpacker, path);
	return 0;
}

/* Gives the top layer a directory. If the image has something else there, or nothing, the directory is empty. */
static int make_directory(struct unpacker *unpacker, const char *path)
{
	struct stat status;
	struct words hidden = {.arena = &unpacker->arena};
	struct tar_entry model = {.type = S_IFDIR, .mode = 0755};
	const char *host = on_host(unpacker, path);
	const char *found = layers_find(unpacker->all, &unpacker->arena, path, &status);
	bool exists = found != NULL && S_ISDIR(status.st_mode);
	struct written *written = note_written(unpacker, path);
	if (exists) {
		model = (struct tar_entry){S_IFDIR, .mode = status.st_mode & 07777, status.st_uid, status.st_gid};
		written->modified = written->modified != TIME_UNKNOWN ? written->modified : status.st_mtime;
	}
	if (exists && strcmp(found, host) == 0)
		return 0;
	int code = remove_from_top(unpacker, path);
	if (code == 0 && (mkdir(host, 0700) != 0 || (!exists && !layers_list(&unpacker->lower, path, &hidden))))
		code = fail(unpacker, path);
	for (size_t i = 0; i < hidden.count && code == 0; i++)
		code = erase(unpacker, path_join(&unpacker->arena, path, hidden.all[i]));
	return code != 0 ? code : set_owner_and_mode(unpacker, path, &model);
}

/* Sets `resolved` to the place of a directory that an entry names, and gives the top layer that directory. */
static int enter(struct unpacker *unpacker, const char *directory)
{
	if (unpacker->resolved.size != 0 && slice_is(buffer_slice(&unpacker->directory), directory))
		return 0;
	const char *resolved = layers_follow(unpacker->all, &unpacker->arena, directory);
	if (resolved == NULL)
		return error_set(unpacker->error, ERR_CORRUPT, "the links to %.100s form a loop", directory);
	int code = 0;
	for (const char *end = resolved; code == 0 && end[0] != '\0' && end[1] != '\0';) {
		end = strchrnul(end + 1, '/');
		code = make_directory(unpacker, text_format(&unpacker->arena, "%.*s", (int)(end - resolved), resolved));
	}
	buffer_clear(&unpacker->directory);
	buffer_append_string(&unpacker->directory, directory);
	buffer_clear(&unpacker->resolved);
	buffer_append_string(&unpacker->resolved, resolved);
	return code;
}

/* Erases what earlier layers have at or below the path. The root is never erased itself. */
static int apply_whiteout(struct unpacker *unpacker, const char *path)
{
	struct words left = {.arena = &unpacker->arena};
	int code = 0;
	words_add(&left, path, NULL);
	for (size_t i = 0; i < left.count && code == 0; i++) {
		struct words names = {.arena = &unpacker->arena};
		if (find_written(unpacker, left.all[i]) == NULL)
			code = erase(unpacker, left.all[i]);
		else if (!layers_list(unpacker->all, left.all[i], &names))
			code = fail(unpacker, left.all[i]);
		for (size_t k = 0; k < names.count; k++)
			words_add(&left, path_join(&unpacker->arena, left.all[i], names.all[k]), NULL);
	}
	return code;
}

static int write_content(struct unpacker *unpacker, const char *path)
{
	static char piece[PIECE_SIZE];
	ssize_t size = 0;
	int file = open(on_host(unpacker, path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	int code = file >= 0 ? 0 : fail(unpacker, path);
	while (code == 0 && (size = tar_read(unpacker->reader, piece, sizeof piece, unpacker->error)) > 0) {
		code = file_write_all(file, (struct slice){piece, (size_t)size}) == 0 ? 0 : fail(unpacker, path);
		unpacker->progress();
	}
	if (file >= 0)
		close(file);
	return code != 0 ? code : (int)size;
}

/* Returns the absolute path without "." and "..", or NULL if it leaves the root. */
static const char *normalize(struct arena *arena, const char *name)
{
	char *path = arena_alloc(arena, strlen(name) + 2);
	char *end = path;
	for (char *rest = text_format(arena, "%s", name); rest != NULL;) {
		const char *part = strsep(&rest, "/");
		if (strcmp(part, "..") == 0 && end == path)
			return NULL;
		if (strcmp(part, "..") == 0)
			*(end = strrchr(path, '/')) = '\0';
		else if (part[0] != '\0' && strcmp(part, ".") != 0)
			end = stpcpy(stpcpy(end, "/"), part);
	}
	return end != path ? path : "/";
}

/* The other name may be in a lower layer. */
static int make_hard_link(struct unpacker *unpacker, const char *path, const char *other)
{
	struct arena *arena = &unpacker->arena;
	struct stat status;
	const char *named = normalize(arena, other);
	const char *directory = named != NULL ? layers_follow(unpacker->all, arena, path_parent(arena, named)) : NULL;
	const char *source = directory == NULL
	                             ? NULL
	                             : layers_find(unpacker->all, arena,
	                                           path_join(arena, directory, strrchr(named, '/') + 1), &status);
	if (source == NULL)
		return error_set(unpacker->error, ERR_CORRUPT, "%.100s is a hard link to the missing file %.100s", path,
		                 other);
	return linkat(AT_FDCWD, source, AT_FDCWD, on_host(unpacker, path), 0) == 0 ? 0 : fail(unpacker, path);
}

static bool starts_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* File capabilities have no effect in a task, and those of overlayfs would change the layer. Not every file system has
 * attributes, so a failure is not an error. */
static void set_attributes(struct unpacker *unpacker, const char *path)
{
	const char *name;
	struct slice value;
	while (tar_next_attribute(unpacker->reader, &name, &value)) {
		if ((starts_with(name, "user.") && !starts_with(name, "user.overlay.")) ||
		    starts_with(name, "system.posix_acl_"))
			lsetxattr(on_host(unpacker, path), name, value.data, value.size, 0);
	}
}

static void set_time(const char *host, int64_t modified)
{
	const struct timespec times[] = {{.tv_sec = (time_t)modified}, {.tv_sec = (time_t)modified}};
	utimensat(AT_FDCWD, host, times, AT_SYMLINK_NOFOLLOW);
}

static int create(struct unpacker *unpacker, const char *path, const struct tar_entry *entry)
{
	const char *host = on_host(unpacker, path);
	/* A device would lead to the host's. These two files are mounted over, for which a link is in the way. */
	if (entry->type == S_IFCHR || entry->type == S_IFBLK ||
	    (entry->type == S_IFLNK && (strcmp(path, "/etc/resolv.conf") == 0 || strcmp(path, "/etc/hosts") == 0)))
		return erase(unpacker, path);
	int code = entry->type == S_IFDIR ? make_directory(unpacker, path) : remove_from_top(unpacker, path);
	note_written(unpacker, path)->modified = entry->type == S_IFDIR ? entry->modified : TIME_UNKNOWN;
	if (code == 0 && entry->type == TAR_HARD_LINK)
		return make_hard_link(unpacker, path, entry->link);
	if (code == 0 && entry->type == S_IFREG)
		code = write_content(unpacker, path);
	if (code == 0 && ((entry->type == S_IFLNK && symlink(entry->link, host) != 0) ||
	                  (entry->type == S_IFIFO && mkfifo(host, 0600) != 0)))
		code = fail(unpacker, path);
	if (code != 0)
		return code;
	set_attributes(unpacker, path);
	set_time(host, entry->modified);
	return set_owner_and_mode(unpacker, path, entry);
}

static int apply(struct unpacker *unpacker, const struct tar_entry *entry)
{
	struct arena *arena = &unpacker->arena;
	if (strlen(entry->path) >= PATH_MAX || strlen(entry->link) >= PATH_MAX)
		return error_set(unpacker->error, ERR_CORRUPT, "it has a path of more than %d bytes", PATH_MAX - 1);
	const char *named = normalize(arena, entry->path);
	if (named == NULL)
		return error_set(unpacker->error, ERR_CORRUPT, "it has the path %.100s, which is outside its root",
		                 entry->path);
	const char *name = strrchr(named, '/') + 1;
	if (name[0] == '\0') /* the root of an overlay has its own owner and mode */
		return 0;
	int code = enter(unpacker, path_parent(arena, named));
	if (code != 0)
		return code;
	const char *directory = buffer_string(&unpacker->resolved);
	if (strcmp(name, OPAQUE) == 0)
		return apply_whiteout(unpacker, directory);
	if (!starts_with(name, WHITEOUT))
		return create(unpacker, path_join(arena, directory, name), entry);
	name += strlen(WHITEOUT);
	if (name[0] == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
		return error_set(unpacker->error, ERR_CORRUPT, "it has the invalid whiteout %.100s", entry->path);
	return apply_whiteout(unpacker, path_join(arena, directory, name));
}

/* A later entry may have replaced a directory, or one above it. */
static void set_directory_times(struct unpacker *unpacker)
{
	const struct layers *all = unpacker->all;
	const struct layers top = {{all->roots[all->count - 1]}, {all->descriptors[all->count - 1]}, 1};
	struct stat status;
	for (const struct written *one = unpacker->written; one != NULL; one = one->hh.next) {
		arena_reset(&unpacker->arena);
		const char *host = one->modified != TIME_UNKNOWN
		                           ? layers_find(&top, &unpacker->arena, one->path, &status)
		                           : NULL;
		if (host != NULL && S_ISDIR(status.st_mode))
			set_time(host, one->modified);
	}
}

int layer_unpack(const struct layers *layers, struct tar_reader *reader, void (*progress)(void), struct error *error)
{
	struct unpacker unpacker = {layers, *layers, reader, progress, .error = error};
	struct tar_entry entry;
	int code;
	unpacker.lower.count--;
	note_written(&unpacker, "/");
	while ((code = tar_next(reader, &entry, error)) == 1 && (code = apply(&unpacker, &entry)) == 0) {
		arena_reset(&unpacker.arena);
		progress();
	}
	set_directory_times(&unpacker);
	HASH_CLEAR(hh, unpacker.written);
	buffer_finish(&unpacker.directory);
	buffer_finish(&unpacker.resolved);
	arena_finish(&unpacker.arena);
	arena_finish(&unpacker.lasting);
	return code;
}
