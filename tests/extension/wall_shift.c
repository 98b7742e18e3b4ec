/* Preloaded into a node, this shifts its wall clock by the number of seconds in the file $WALL_SHIFT_FILE. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
	const char *path = getenv("WALL_SHIFT_FILE");
	char text[16] = "";
	int result = (int)syscall(SYS_clock_gettime, clock_id, tp);
	int file = clock_id == CLOCK_REALTIME && path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	if (file < 0)
		return result;
	if (read(file, text, sizeof text - 1) > 0)
		tp->tv_sec += strtol(text, NULL, 10);
	close(file);
	return result;
}
