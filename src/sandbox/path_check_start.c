/* Starts init/path_check.c outside a sandbox, from the copy of init that this program contains. The step's user may be unable
 * to read the node's own files, so the copy is put in memory. This runs after vfork, so it makes only system calls. */
#include "process/launch.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

/* init_program.c */
extern const char init_program[];
extern const char init_program_end[];

int path_check_execute(char *const *argv, char *const *env)
{
	size_t size = (size_t)(init_program_end - init_program);
	int file = memfd_create("clusterd-init", MFD_CLOEXEC);
	errno = file < 0 ? errno : ENOSPC;
	if (file >= 0 && write(file, init_program, size) == (ssize_t)size)
		fexecve(file, argv, env);
	return errno;
}
