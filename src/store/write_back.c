#include "store/write_back.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

int write_back(const char *path, struct error *error)
{
	const unsigned int how = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
	int reason = 0;
	int file = open(path, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return 0;
	off_t size = lseek(file, 0, SEEK_END);
	for (off_t at = 0; at < size && reason == 0; at += WRITE_BACK_PIECE)
		reason = sync_file_range(file, at, WRITE_BACK_PIECE, how) == 0 ? 0 : errno;
	close(file);
	if (reason == 0 || reason == ENOSYS || reason == EOPNOTSUPP || reason == EPERM) /* the last: of a sandbox */
		return 0;
	return error_set(error, reason == ENOSPC ? ERR_NO_SPACE : ERR_IO, "cannot write %s: %s", path, strerror(reason));
}
