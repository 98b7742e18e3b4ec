#include "executor/calls/attachments.h"

#include "base/memory.h"
#include "base/path.h"
#include "executor/files/file_io.h"
#include "process/launch.h"
#include "wire/content.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uthash.h>

#define HASH_SIZE_MAX 64
#define CACHE_MAX ((uint64_t)512 << 20) /* bytes kept; past it the least recently used goes */

struct attachment {
	char hash[HASH_SIZE_MAX + 1];
	uint64_t size;
	char checksum[CONTENT_HASH_SIZE]; /* of what was written to the cache */
	UT_hash_handle hh;
};

struct attachments {
	char *cache;
	int directory;
	attachments_fetch *fetch;
	void *context;
	struct attachment *all; /* the least recently used first */
	uint64_t size;
};

struct attachments *attachments_create(const char *cache, attachments_fetch *fetch, void *context)
{
	struct attachments *attachments = mem_zero(sizeof *attachments);
	attachments->cache = mem_string(cache);
	attachments->directory = open(cache, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	attachments->fetch = fetch;
	attachments->context = context;
	return attachments;
}

static void forget(struct attachments *attachments, struct attachment *attachment)
{
	HASH_DEL(attachments->all, attachment);
	attachments->size -= attachment->size;
	unlinkat(attachments->directory, attachment->hash, 0);
	mem_free(attachment);
}

void attachments_clear(struct attachments *attachments)
{
	while (attachments->all != NULL)
		forget(attachments, attachments->all);
}

void attachments_destroy(struct attachments *attachments)
{
	if (attachments == NULL)
		return;
	while (attachments->all != NULL) {
		struct attachment *attachment = attachments->all;
		HASH_DEL(attachments->all, attachment);
		mem_free(attachment);
	}
	if (attachments->directory >= 0)
		close(attachments->directory);
	mem_free(attachments->cache);
	mem_free(attachments);
}

static int io_error(struct error *error, const char *what, const char *name)
{
	return error_set(error, launch_error(errno), "cannot %s %s: %s", what, name, strerror(errno));
}

/* ---- Keeping ---- */

static bool is_hash(struct slice hash)
{
	if (hash.size == 0 || hash.size > HASH_SIZE_MAX)
		return false;
	for (size_t i = 0; i < hash.size; i++) {
		char c = hash.data[i];
		if (!((c >= '0' && c <= '9') || (c >= 'a' && c <= 'z')))
			return false;
	}
	return true;
}

static int keep(struct attachments *attachments, struct attachment *attachment, struct slice content,
                struct error *error)
{
	int file = openat(attachments->directory, attachment->hash, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0400);
	if (file < 0)
		return io_error(error, "make", attachment->hash);
	int result = file_write_all(file, content);
	if (result != 0)
		result = io_error(error, "write", attachment->hash);
	close(file);
	if (result != 0)
		unlinkat(attachments->directory, attachment->hash, 0);
	return result;
}

static int fetch(struct attachments *attachments, struct slice hash, struct attachment **ret_attachment,
                 struct error *error)
{
	struct buffer content = BUFFER_EMPTY;
	struct attachment *attachment = mem_zero(sizeof *attachment);
	memcpy(attachment->hash, hash.data, hash.size);
	int result = attachments->fetch(attachments->context, hash, &content, error);
	if (result == 0) {
		attachment->size = content.size;
		content_hash(buffer_slice(&content), attachment->checksum);
		result = keep(attachments, attachment, buffer_slice(&content), error);
	}
	buffer_finish(&content);
	if (result != 0) {
		mem_free(attachment);
		return result;
	}
	while (attachments->all != NULL && attachments->size + attachment->size > CACHE_MAX)
		forget(attachments, attachments->all);
	attachments->size += attachment->size;
	HASH_ADD_STR(attachments->all, hash, attachment);
	*ret_attachment = attachment;
	return 0;
}

static bool is_intact(const struct attachment *attachment, int file)
{
	char found[CONTENT_HASH_SIZE] = "";
	char *content = mem_alloc(attachment->size + 1);
	if (file_read_all(file, content, attachment->size + 1) == (ssize_t)attachment->size)
		content_hash((struct slice){content, attachment->size}, found);
	mem_free(content);
	return strcmp(found, attachment->checksum) == 0 && lseek(file, 0, SEEK_SET) == 0;
}

/* Opens the kept file; when it is not what was kept, it is fetched once more. */
static int open_kept(struct attachments *attachments, struct slice hash, struct attachment **ret_attachment,
                     int *ret_file, struct error *error)
{
	struct attachment *attachment = NULL;
	if (!is_hash(hash))
		return error_set(error, ERR_INVALID, "an attachment's hash is malformed");
	HASH_FIND(hh, attachments->all, hash.data, hash.size, attachment);
	for (int try = 0; try < 2; try++) {
		int result = attachment != NULL ? 0 : fetch(attachments, hash, &attachment, error);
		if (result != 0)
			return result;
		int file = openat(attachments->directory, attachment->hash, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
		if (file >= 0 && is_intact(attachment, file)) {
			HASH_DEL(attachments->all, attachment);
			HASH_ADD_STR(attachments->all, hash, attachment);
			*ret_attachment = attachment;
			*ret_file = file;
			return 0;
		}
		if (file >= 0)
			close(file);
		forget(attachments, attachment);
		attachment = NULL;
	}
	return error_set(error, ERR_IO, "cannot store attachment %.*s in %s", SLICE_ARGS(hash), attachments->cache);
}

/* ---- Placing ---- */

/* Shares the blocks where the file system can (a change of either then copies), else copies the bytes. */
static int copy(int from, int to, uint64_t size)
{
	if (size == 0 || ioctl(to, FICLONE, from) == 0)
		return 0;
	while (size > 0) {
		ssize_t copied = sendfile(to, from, NULL, size);
		if (copied == 0)
			errno = EIO; /* it has become shorter */
		if (copied < 0 && errno == EINTR)
			continue;
		if (copied <= 0)
			return -1;
		size -= (uint64_t)copied;
	}
	return 0;
}

/* Follows no link on the way, since the depth of the link is what keeps its target in the working directory. */
static int place_link(const struct process_file *file, char *path, int directory, struct error *error)
{
	char target[FILE_LINK_TARGET_MAX + 1];
	if (!file_link_read(file->path, file->hash, target))
		return error_set(error, ERR_INVALID, "the link %s does not stay in the working directory", path);
	int parent = fcntl(directory, F_DUPFD_CLOEXEC, 0);
	char *name = path;
	for (char *slash; parent >= 0 && (slash = strchr(name, '/')) != NULL; name = slash + 1) {
		*slash = '\0';
		int inner = mkdirat(parent, name, 0777) == 0 || errno == EEXIST
		                    ? openat(parent, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
		                    : -1;
		*slash = '/';
		close(parent);
		parent = inner;
	}
	int result = parent >= 0 && symlinkat(target, parent, name) == 0 ? 0 : io_error(error, "make the link", path);
	if (parent >= 0)
		close(parent);
	return result;
}

static int place(struct attachments *attachments, const struct process_file *file, int directory, struct error *error)
{
	char path[PATH_MAX];
	struct attachment *attachment = NULL;
	int kept = -1;
	if (!path_stays_inside(file->path) || file->path.size >= PATH_MAX ||
	    memchr(file->path.data, '\0', file->path.size) != NULL)
		return error_set(error, ERR_INVALID, "an attachment's path must be a normalized relative path: %.*s",
		                 SLICE_ARGS(file->path));
	snprintf(path, sizeof path, "%.*s", SLICE_ARGS(file->path));
	if (file_hash_is_link(file->hash))
		return place_link(file, path, directory, error);
	int result = open_kept(attachments, file->hash, &attachment, &kept, error);
	if (result != 0)
		return result;
	mode_t mode = file->mode != 0 ? file->mode & 0777 : 0755;
	int made = file_create_below(directory, path, mode);
	if (made < 0 || copy(kept, made, attachment->size) != 0 || fchmod(made, mode) != 0)
		result = io_error(error, "make", path);
	if (made >= 0)
		close(made);
	close(kept);
	return result;
}

int attachments_place(struct attachments *attachments, const struct process_file *files, uint32_t count,
                      const char *directory, struct error *error)
{
	int result = 0;
	if (count == 0)
		return 0;
	int handle = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (handle < 0)
		return io_error(error, "open", directory);
	for (uint32_t i = 0; i < count && result == 0; i++)
		result = process_file_is_stored(&files[i]) ? 0 : place(attachments, &files[i], handle, error);
	close(handle);
	return result;
}

bool attachments_are_stored(const struct process_file *files, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		if (process_file_is_stored(&files[i]))
			return true;
	}
	return false;
}

int attachments_link(const struct process_file *files, uint32_t count, const char *staging, const char *directory,
                     struct error *error)
{
	int result = 0;
	int handle = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (handle < 0)
		return io_error(error, "open", directory);
	for (uint32_t i = 0; i < count && result == 0; i++) {
		char *from = mem_format("%s/%.*s", staging, SLICE_ARGS(files[i].path));
		const char *path = from + strlen(staging) + 1;
		bool is_directory = from[strlen(from) - 1] == '/';
		if (process_file_is_stored(&files[i]) &&
		    (is_directory ? file_make_parents(handle, path, 0777) : file_link_below(from, handle, path)) != 0)
			result = io_error(error, "link", path);
		mem_free(from);
	}
	close(handle);
	return result;
}
