/* Adds and verifies the checksum of a backup. wire/backup_line.h describes it. */
#include "daemon/storage/backup_checksum.h"

#include "base/memory.h"
#include "executor/files/file_io.h"
#include "wire/backup_line.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SMALLEST_PAGE 512
#define READ_SIZE (64U << 10)

/* The SHA-256 of the next `size` bytes, or of fewer at the end of the file. Returns 0, or -1 with errno set. */
static int hash_bytes(int descriptor, uint64_t size, char ret_hash[DIGEST_SIZE])
{
	struct digest *digest = digest_create();
	char *block = mem_alloc(READ_SIZE);
	ssize_t got;
	while ((got = file_read_all(descriptor, block, size < READ_SIZE ? size : READ_SIZE)) > 0) {
		digest_add(digest, (struct slice){block, (size_t)got});
		size -= (uint64_t)got;
	}
	digest_end(digest, ret_hash);
	digest_destroy(digest);
	mem_free(block);
	return got == 0 ? 0 : -1;
}

bool backup_file_is_intact(const char *path, const char *hash)
{
	char found[DIGEST_SIZE];
	int descriptor = open(path, O_RDONLY | O_CLOEXEC);
	bool intact = descriptor >= 0 && hash_bytes(descriptor, UINT64_MAX, found) == 0 && strcmp(found, hash) == 0;
	if (descriptor >= 0)
		close(descriptor);
	return intact;
}

size_t backup_checksum_write(FILE *file, struct digest *digest)
{
	char hash[DIGEST_SIZE];
	char line[BACKUP_LINE_SIZE + 1];
	digest_end(digest, hash);
	backup_line_format(hash, line);
	return fwrite(line, 1, BACKUP_LINE_SIZE, file);
}

int backup_checksum_append(const char *path, struct error *error)
{
	char hash[DIGEST_SIZE] = "";
	char line[BACKUP_LINE_SIZE + 1];
	int descriptor = open(path, O_RDWR | O_CLOEXEC);
	bool hashed = descriptor >= 0 && hash_bytes(descriptor, UINT64_MAX, hash) == 0;
	int code = 0;
	backup_line_format(hash, line);
	if (!hashed || file_write_all(descriptor, slice_of(line)) != 0 || fsync(descriptor) != 0)
		code = error_set(error, ERR_IO, "cannot write %s: %s", path, strerror(errno));
	if (descriptor >= 0)
		close(descriptor);
	return code;
}

static int verify(int descriptor, const char *path, bool *ret_present, struct error *error)
{
	char hash[DIGEST_SIZE];
	char expected[BACKUP_LINE_SIZE + 1];
	char found[SMALLEST_PAGE];
	struct stat status;
	if (descriptor < 0 || fstat(descriptor, &status) != 0)
		return error_set(error, ERR_IO, "cannot open %s: %s", path, strerror(errno));
	size_t rest = (size_t)(status.st_size % SMALLEST_PAGE);
	*ret_present = rest != 0;
	if (rest == 0)
		return 0;
	if (hash_bytes(descriptor, (uint64_t)status.st_size - rest, hash) != 0 ||
	    file_read_all(descriptor, found, rest) != (ssize_t)rest)
		return error_set(error, ERR_IO, "cannot read %s: %s", path, strerror(errno));
	backup_line_format(hash, expected);
	if (rest == BACKUP_LINE_SIZE && memcmp(found, expected, BACKUP_LINE_SIZE) == 0)
		return 0;
	return error_set(error, ERR_CORRUPT,
	                 "%s is damaged: it does not match its checksum, so it has changed since it was saved; use "
	                 "another backup",
	                 path);
}

int backup_checksum_verify(const char *path, bool *ret_present, struct error *error)
{
	int descriptor = open(path, O_RDONLY | O_CLOEXEC);
	int code = verify(descriptor, path, ret_present, error);
	if (descriptor >= 0)
		close(descriptor);
	return code;
}
