#include "net/secret_file.h"

#include "base/hex.h"
#include "base/memory.h"
#include "os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

#define RANDOM_SIZE 32
#define READ_SIZE 36000 /* more than the longest list of secrets, so that a file that is too long is noticed */

char *secret_file_own(void)
{
	const char *config = getenv("XDG_CONFIG_HOME");
	const char *home = getenv("HOME");
	if (config != NULL && config[0] == '/') /* another one is to be ignored (XDG Base Directory Specification) */
		return mem_format("%s/clusterd/secret", config);
	if (home != NULL && home[0] == '/')
		return mem_format("%s/.config/clusterd/secret", home);
	return NULL;
}

/* --- making it ----------------------------------------------------------------------------------------------------- */

int secret_file_generate(struct buffer *out, struct error *error)
{
	unsigned char bytes[RANDOM_SIZE];
	if (getrandom(bytes, sizeof bytes, 0) != (ssize_t)sizeof bytes)
		return error_set(error, ERR_IO, "cannot get random numbers from the system: %s", strerror(errno));
	buffer_reserve(out, 2 * sizeof bytes + 2);
	hex_append(out, bytes, sizeof bytes);
	buffer_append_char(out, '\n');
	explicit_bzero(bytes, sizeof bytes);
	return 0;
}

/* 0 or an errno value. */
static int write_durably(int descriptor, struct slice contents)
{
	return file_write_all(descriptor, contents) == 0 && fsync(descriptor) == 0 ? 0 : errno;
}

static int write_random(int descriptor)
{
	struct buffer text = BUFFER_EMPTY;
	int failure = secret_file_generate(&text, NULL) == 0 ? write_durably(descriptor, buffer_slice(&text)) : EIO;
	secret_file_forget(&text);
	return failure;
}

/* It has its name only once it is whole, and only where no other has it: the first one stays. */
static int make(const char *path, char *temporary)
{
	int failure = file_make_parents(AT_FDCWD, temporary, 0700) == 0 ? 0 : errno;
	int descriptor = failure == 0 ? mkostemp(temporary, O_CLOEXEC) : -1; /* mode 0600 */
	if (descriptor < 0)
		return failure != 0 ? failure : errno;
	failure = write_random(descriptor);
	close(descriptor);
	if (failure == 0 && link(temporary, path) != 0 && errno != EEXIST)
		failure = errno;
	unlink(temporary);
	return failure;
}

int secret_file_make(const char *path, struct error *error)
{
	if (access(path, F_OK) == 0)
		return 0;
	char *temporary = mem_format("%s.XXXXXX", path);
	int failure = make(path, temporary);
	mem_free(temporary);
	if (failure == 0)
		return 0;
	return error_set(error, ERR_IO, "cannot create secret file %s: %s; specify an existing file with --secret-file", path,
	                 strerror(failure));
}

/* --- replacing it -------------------------------------------------------------------------------------------------- */

static int sync_directory_of(char *path)
{
	int descriptor = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (descriptor < 0)
		return 0; /* A directory may be writable without being readable. */
	int failure = fsync(descriptor) == 0 || errno == EINVAL ? 0 : errno;
	close(descriptor);
	return failure;
}

static int replace(const char *path, char *temporary, struct slice contents)
{
	struct stat status;
	int descriptor = stat(path, &status) == 0 ? mkostemp(temporary, O_CLOEXEC) : -1;
	if (descriptor < 0)
		return errno;
	bool alike = fchown(descriptor, status.st_uid, status.st_gid) == 0 && fchmod(descriptor, status.st_mode & ACCESSPERMS) == 0;
	int failure = alike ? write_durably(descriptor, contents) : errno;
	close(descriptor);
	if (failure == 0 && rename(temporary, path) != 0)
		failure = errno;
	if (failure == 0)
		return sync_directory_of(temporary);
	unlink(temporary);
	return failure;
}

int secret_file_replace(const char *path, struct slice contents, struct error *error)
{
	char *target = realpath(path, NULL);
	int failure = errno;
	if (target != NULL) {
		char *temporary = mem_format("%s.XXXXXX", target);
		failure = replace(target, temporary, contents);
		mem_free(temporary);
		free(target);
	}
	if (failure == 0)
		return 0;
	return error_set(error, ERR_IO, "cannot replace secret file %s: %s; run as a user who may write its directory and set its owner, "
	                                "or edit a copy", path, strerror(failure));
}

/* --- reading it ---------------------------------------------------------------------------------------------------- */

/* Kubernetes and Docker mount secrets into a container like this. Their mode is 0644 or 0444 by default, and chmod cannot change it. */
static bool is_mounted_secret(int descriptor)
{
	struct statfs system;
	return fstatfs(descriptor, &system) == 0 && system.f_type == TMPFS_MAGIC && (system.f_flags & ST_RDONLY) != 0;
}

static int read_descriptor(int descriptor, const char *path, struct buffer *out, struct error *error)
{
	struct stat status;
	if (fstat(descriptor, &status) != 0)
		return error_set(error, ERR_IO, "secret file %s: %s", path, strerror(errno));
	if ((status.st_mode & S_IWOTH) != 0 || ((status.st_mode & S_IROTH) != 0 && !is_mounted_secret(descriptor)))
		return error_set(error, ERR_DENIED,
		                 "secret file %s is readable or writable by all users; run chmod o-rwx %s", path, path);
	ssize_t size = read(descriptor, buffer_reserve(out, READ_SIZE), READ_SIZE);
	if (size < 0)
		return error_set(error, ERR_IO, "secret file %s: %s", path, strerror(errno));
	out->size += (size_t)size;
	return 0;
}

int secret_file_read(const char *path, struct buffer *out, struct error *error)
{
	int descriptor = open(path, O_RDONLY | O_CLOEXEC);
	if (descriptor < 0)
		return error_set(error, ERR_IO, "secret file %s: %s", path, strerror(errno));
	int code = read_descriptor(descriptor, path, out, error);
	close(descriptor);
	return code;
}

void secret_file_forget(struct buffer *text)
{
	if (text->capacity != 0)
		explicit_bzero(text->data, text->capacity);
	buffer_finish(text);
}
