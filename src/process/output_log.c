/* Writes and reads the files that output_log.h describes. No other file knows their names. */
#include "process/output_log.h"

#include "os/clock.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr size_t NOTE_SIZE = 160;
constexpr int READ_TRIES = 4; /* The writer can delete a file after the reader has found it. */
constexpr int OPEN_FLAGS = O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC;
constexpr uint64_t NO_FILE = UINT64_MAX;

static void file_name(const char *name, uint64_t first, char ret_name[PATH_MAX])
{
	snprintf(ret_name, PATH_MAX, "%s.%" PRIu64, name, first);
}

/* A file is full before the next one begins, so the name of the oldest file can be computed. */
static bool open_file(struct output *output)
{
	char name[PATH_MAX];
	uint64_t first = output->size - output->size % output->log_size;
	uint64_t kept = (uint64_t)output->log_files * output->log_size;
	if (output->file >= 0)
		return true;
	if (first >= kept) {
		file_name(output->name, first - kept, name);
		unlink(name);
	}
	file_name(output->name, first, name);
	output->file = open(name, OPEN_FLAGS, 0600);
	return output->file >= 0;
}

/* Returns how many bytes the disk has taken. */
static size_t write_some(struct output *output, const char *data, size_t size)
{
	size_t kept = 0;
	while (kept < size) {
		uint64_t room = output->log_size - output->size % output->log_size;
		size_t part = size - kept < room ? size - kept : (size_t)room;
		ssize_t written = open_file(output) ? write(output->file, data + kept, part) : -1;
		if (written < 0 && errno == EINTR)
			continue;
		if (written <= 0) {
			output->failure = errno;
			break;
		}
		kept += (size_t)written;
		output->size += (uint64_t)written;
		if (output->size % output->log_size == 0) {
			close(output->file);
			output->file = -1;
		}
	}
	return kept;
}

static void mark_time(struct output *output)
{
	const struct output_mark mark = {output->size, (uint64_t)clock_us(CLOCK_REALTIME)};
	write_some(output->times, (const char *)&mark, sizeof mark);
}

void output_keep(struct output *output, const char *data, size_t size)
{
	if (output->times != nullptr && size > 0)
		mark_time(output);
	if (output->unsaid > 0) {
		char note[NOTE_SIZE];
		int length = snprintf(note, sizeof note,
		                      "\n[clusterd: %" PRIu64 " bytes of output were lost here: %s]\n", output->unsaid,
		                      strerror(output->failure));
		if (write_some(output, note, (size_t)length) == (size_t)length)
			output->unsaid = 0;
	}
	struct buffer masked = BUFFER_EMPTY;
	data = link_mask_apply(&output->links, (struct slice){data, size}, &masked).data;
	size_t kept = output->unsaid == 0 ? write_some(output, data, size) : 0;
	buffer_finish(&masked);
	output->dropped += size - kept;
	output->unsaid += size - kept;
}

/* Returns where the file begins that holds `offset`, or where the oldest file begins if that one has been deleted. */
static uint64_t find_file(DIR *directory, const char *name, uint64_t offset)
{
	size_t length = strlen(name);
	uint64_t oldest = NO_FILE;
	uint64_t holder = 0;
	for (struct dirent *entry; (entry = readdir(directory)) != nullptr;) {
		if (strncmp(entry->d_name, name, length) != 0 || entry->d_name[length] != '.')
			continue;
		uint64_t first = strtoull(entry->d_name + length + 1, nullptr, 10);
		oldest = first < oldest ? first : oldest;
		holder = first <= offset && first > holder ? first : holder;
	}
	return oldest > holder ? oldest : holder;
}

/* Returns where the log ends, and in `ret_last` where its last file begins. Both are 0 if it has no file. */
static uint64_t find_end(DIR *directory, const char *name, uint64_t *ret_last)
{
	char path[PATH_MAX];
	struct stat status;
	for (int i = 0; i < READ_TRIES && (*ret_last = find_file(directory, name, NO_FILE)) != NO_FILE; i++) {
		file_name(name, *ret_last, path);
		if (fstatat(dirfd(directory), path, &status, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(status.st_mode))
			return *ret_last + (uint64_t)status.st_size;
		rewinddir(directory);
	}
	return *ret_last = 0;
}

/* Appends the bytes from `at` to `end`, beginning in the file `first`. Returns the offset that it has reached. */
static uint64_t read_files(int directory, const char *name, uint64_t first, uint64_t at, uint64_t end,
                           struct buffer *out)
{
	char path[PATH_MAX];
	for (; at < end; first = at) {
		file_name(name, first, path);
		int file = openat(directory, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
		if (file < 0)
			break;
		ssize_t size = pread(file, buffer_reserve(out, end - at), end - at, (off_t)(at - first));
		close(file);
		if (size <= 0)
			break;
		out->size += (size_t)size;
		at += (uint64_t)size;
	}
	return at;
}

int output_log_read(const char *path, const char *name, int64_t offset, size_t size, struct buffer *out,
                    uint64_t *ret_offset, bool *ret_at_end, struct error *error)
{
	DIR *directory = opendir(path);
	if (directory == nullptr)
		return error_set(error, ERR_NOT_FOUND, "cannot open the output in %s: %s", path, strerror(errno));
	size = size < OUTPUT_LOG_READ_MAX ? size : OUTPUT_LOG_READ_MAX;
	uint64_t first;
	uint64_t end = find_end(directory, name, &first);
	uint64_t at = offset >= 0 ? (uint64_t)offset : end > size ? end - size : 0;
	uint64_t reached = at;
	for (int i = 0; i < READ_TRIES && reached == at && at < end; i++) {
		if (i > 0 || at < first) {
			rewinddir(directory);
			first = find_file(directory, name, at);
		}
		if (first == NO_FILE)
			break;
		at = at > first ? at : first;
		reached = read_files(dirfd(directory), name, first, at, at + size < end ? at + size : end, out);
	}
	closedir(directory);
	*ret_offset = at;
	*ret_at_end = reached >= end;
	return 0;
}

bool output_log_tail(const char *directory, const char *name, size_t size, struct buffer *out)
{
	uint64_t offset = 0;
	bool at_end;
	output_log_read(directory, name, -1, size, out, &offset, &at_end, nullptr);
	return offset > 0;
}

void output_log_append(const char *path, const char *name, struct slice bytes)
{
	char last_name[PATH_MAX];
	uint64_t last;
	DIR *directory = opendir(path);
	if (directory == nullptr)
		return;
	struct output output = {.size = find_end(directory, name, &last), .log_size = UINT64_MAX};
	file_name(name, last, last_name);
	output.file = openat(dirfd(directory), last_name, OPEN_FLAGS, 0600);
	if (output.file >= 0) {
		output_keep(&output, bytes.data, bytes.size);
		close(output.file);
	}
	closedir(directory);
}
