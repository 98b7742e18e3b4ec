/* A library to preload that stalls the disk under the SQLite WAL. While a file catalog.db-wal.stall exists, a write to
 * catalog.db-wal creates catalog.db-wal.stalled and blocks. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static void stall(int descriptor)
{
	char link[64];
	char path[PATH_MAX];
	char gate[PATH_MAX + 16];
	char mark[PATH_MAX + 16];
	snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
	ssize_t size = readlink(link, path, sizeof path - 1);
	if (size < 4 || memcmp(path + size - 4, "-wal", 4) != 0)
		return;
	path[size] = '\0';
	snprintf(gate, sizeof gate, "%s.stall", path);
	snprintf(mark, sizeof mark, "%s.stalled", path);
	if (access(gate, F_OK) == 0)
		close(open(mark, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
	while (access(gate, F_OK) == 0)
		usleep(10000);
}

/* SQLite's write. */
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
__attribute__((visibility("default"))) ssize_t pwrite64(int descriptor, const void *data, size_t size, off64_t offset)
{
	stall(descriptor);
	return syscall(SYS_pwrite64, descriptor, data, size, offset);
}
