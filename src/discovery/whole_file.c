#include "discovery/whole_file.h"

#include "os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static int read_all(int descriptor, const char *path, size_t size_max, struct buffer *out, struct error *error)
{
	struct stat status;
	if (fstat(descriptor, &status) != 0)
		return error_set(error, ERR_IO, "%s: %s", path, strerror(errno));
	if (!S_ISREG(status.st_mode))
		return error_set(error, ERR_INVALID, "%s is not a regular file", path);
	if (file_read_rest(descriptor, size_max, out) == 0)
		return 0;
	if (errno == EFBIG)
		return error_set(error, ERR_LIMIT, "%s is larger than %zu bytes", path, size_max);
	return error_set(error, ERR_IO, "%s: %s", path, strerror(errno));
}

int whole_file_read(const char *path, size_t size_max, struct buffer *out, struct error *error)
{
	int descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (descriptor < 0)
		return error_set(error, errno == ENOENT ? ERR_NOT_FOUND : ERR_IO, "%s: %s", path, strerror(errno));
	int code = read_all(descriptor, path, size_max, out, error);
	close(descriptor);
	return code;
}
