/* See kept_directory.h. */
#include "kept_directory.h"

#include "ask.h"
#include "interrupt.h"

#include "base/memory.h"
#include "os/file.h"
#include "process/program.h"

#include <errno.h>
#include <fts.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define COMPARED_SIZE 65536
#define POLL_MS 100
#define PENDING_MAX_MS 60000

int kept_directory_ask(struct context *context, Clusterd__Wire__Request *request, uint64_t *ret_transfer)
{
	struct waiting waiting = {
		.context = context, .interval = POLL_MS, .interval_max = 2000, .limit = PENDING_MAX_MS};
	int code;
	while ((code = try_send(context, request, SLICE(""))) == 0 &&
	       json_get_bool(context->last_reply.payload, "pending")) {
		if (wait_more(&waiting, NULL) != 0)
			return error_set(&context->error, ERR_TIMEOUT, "the directory is not ready yet; try again");
	}
	if (code == 0)
		*ret_transfer = (uint64_t)json_get_number(context->last_reply.payload, "transfer");
	return code;
}

static bool have_same_bytes(const char *path, const char *other)
{
	char blocks[2][COMPARED_SIZE];
	int files[] = {open(path, O_RDONLY | O_CLOEXEC), open(other, O_RDONLY | O_CLOEXEC)};
	ssize_t size;
	bool same;
	do {
		size = file_read_all(files[0], blocks[0], COMPARED_SIZE);
		same = size >= 0 && file_read_all(files[1], blocks[1], COMPARED_SIZE) == size &&
		       memcmp(blocks[0], blocks[1], (size_t)size) == 0;
	} while (same && size > 0);
	close(files[0]);
	close(files[1]);
	return same;
}

static bool is_copy_of(const FTSENT *entry, const char *other)
{
	struct stat status;
	char targets[2][PATH_MAX] = {"", ""};
	if (entry->fts_errno != 0 || lstat(other, &status) != 0 ||
	    (status.st_mode & S_IFMT) != (entry->fts_statp->st_mode & S_IFMT))
		return false;
	if (S_ISLNK(status.st_mode))
		return readlink(entry->fts_path, targets[0], PATH_MAX - 1) > 0 &&
		       readlink(other, targets[1], PATH_MAX - 1) > 0 && strcmp(targets[0], targets[1]) == 0;
	return !S_ISREG(status.st_mode) || have_same_bytes(entry->fts_path, other);
}

static bool is_contained_in(const char *stage, const char *target)
{
	FTS *walk = fts_open((char *const[]){unconst(stage), NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
	bool same = walk != NULL;
	for (const FTSENT *entry; same && (entry = fts_read(walk)) != NULL;) {
		char *other = mem_format("%s%s", target, entry->fts_path + strlen(stage));
		same = is_copy_of(entry, other);
		mem_free(other);
	}
	if (walk != NULL)
		fts_close(walk);
	return same;
}

int kept_directory_install(struct context *context, const char *stage, const char *target)
{
	if (lstat(target, &(struct stat){0}) != 0)
		return rename(stage, target) == 0
		               ? 0
		               : error_set(&context->error, ERR_IO, "cannot create %s: %s", target, strerror(errno));
	if (!is_contained_in(stage, target))
		return error_set(&context->error, ERR_EXISTS, "%s exists with other contents; choose another directory",
		                 target);
	file_remove_tree(stage);
	return 0;
}

static int download(struct context *context, Clusterd__Wire__Request *request, Clusterd__Wire__ContinueVolume *stream,
                    int file)
{
	int code;
	while ((code = try_send(context, request, SLICE(""))) == 0 && context->last_reply.payload.size != 0) {
		if (file_write_all(file, context->last_reply.payload) != 0)
			return error_set(&context->error, ERR_IO, "cannot write the archive: %s", strerror(errno));
		stream->offset += context->last_reply.payload.size;
	}
	return code;
}

/* An interruption waits until the staged directory is gone. */
static int extract(struct context *context, int archive, const char *target)
{
	char *stage = mem_format("%s.partial-XXXXXX", target);
	const struct program_call tar = {
		.argv = PROGRAM_ARGV("tar", "--extract", "--file=-", "--no-same-owner", "--no-same-permissions"),
		.env = (const char *const[]){NULL}, /* TAR_OPTIONS must not apply */
		.input_file = archive,
		.directory = stage,
		.package = "tar",
	};
	lseek(archive, 0, SEEK_SET);
	interrupt_defer();
	bool has_stage = mkdtemp(stage) != NULL;
	int code = has_stage ? program_run(&tar, &context->error)
	                     : error_set(&context->error, ERR_IO, "cannot create %s: %s", target, strerror(errno));
	if (code == 0)
		code = kept_directory_install(context, stage, target);
	if (code != 0 && has_stage)
		file_remove_tree(stage);
	interrupt_allow();
	mem_free(stage);
	return code;
}

int kept_directory_download(struct context *context, Clusterd__Wire__Request *request,
                            Clusterd__Wire__ContinueVolume *stream, const char *target)
{
	char *archive = mem_format("%s.partial-XXXXXX", target);
	int file = mkostemp(archive, O_CLOEXEC);
	int code = file >= 0 && unlink(archive) == 0
	                   ? download(context, request, stream, file)
	                   : error_set(&context->error, ERR_IO, "cannot create %s: %s", target, strerror(errno));
	if (code == 0)
		code = extract(context, file, target);
	else
		cancel_transfer(context, request);
	if (file >= 0)
		close(file);
	mem_free(archive);
	return code;
}
