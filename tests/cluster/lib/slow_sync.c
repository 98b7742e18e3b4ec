/* Preloaded into a node: each sync takes as many more milliseconds as the file named by SLOW_SYNC_FILE says. With
 * SLOW_SYNC_SIZE, only that of a file of this size does. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static void delay(int descriptor)
{
	const char *size = getenv("SLOW_SYNC_SIZE");
	struct stat status;
	if (size != NULL && (fstat(descriptor, &status) != 0 || status.st_size != strtol(size, NULL, 10)))
		return;
	const char *path = getenv("SLOW_SYNC_FILE");
	FILE *file = path != NULL ? fopen(path, "re") : NULL;
	char text[16];
	if (file == NULL)
		return;
	long ms = fgets(text, sizeof text, file) != NULL ? strtol(text, NULL, 10) : 0;
	fclose(file);
	nanosleep(&(struct timespec){ms / 1000, ms % 1000 * 1000000}, NULL);
}

int fsync(int fd)
{
	delay(fd);
	return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
	delay(fildes);
	return (int)syscall(SYS_fdatasync, fildes);
}
