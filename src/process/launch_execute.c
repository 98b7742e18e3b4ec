/* Finds and executes a program, and explains a failure. It needs only the C library, because the init of a sandbox
 * contains it too. */
#include "process/launch.h"

#include "records/path_check.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#define DEFAULT_PATH "/usr/local/bin:/usr/bin:/bin"
#define BUSY_TRIES 100 /* to execute a file that somebody writes, 10 ms apart */

static const char *variable(char *const *env, const char *name)
{
	size_t length = strlen(name);
	for (; *env != NULL; env++) {
		if (strncmp(*env, name, length) == 0 && (*env)[length] == '=')
			return *env + length + 1;
	}
	return NULL;
}

/* Takes the next directory from `*path`, which becomes NULL after the last. Returns false if the name is too long. */
static bool next_candidate(const char **path, const char *name, char ret_file[PATH_MAX])
{
	int length = (int)strcspn(*path, ":");
	const char *place = length > 0 ? *path : ".";
	int size = snprintf(ret_file, PATH_MAX, "%.*s/%s", length > 0 ? length : 1, place, name);
	*path = (*path)[length] != '\0' ? *path + length + 1 : NULL;
	return size < PATH_MAX;
}

static const char *places(const char *path)
{
	return path != NULL && path[0] != '\0' ? path : DEFAULT_PATH;
}

/* Returns errno's value. A file that the daemon has just written may still be open in a process that it is starting,
 * so ETXTBSY is retried. */
static int execute_file(const char *file, char *const *argv, char *const *env)
{
	const struct timespec moment = {.tv_nsec = 10000000};
	execve(file, argv, env);
	for (int i = 0; i < BUSY_TRIES && errno == ETXTBSY; i++) {
		nanosleep(&moment, NULL);
		execve(file, argv, env);
	}
	return errno;
}

/* Returns only when it failed, with errno's value. Looks names up as execvp does it, but a file that is neither a program nor has a
 * "#!" line is not given to a shell. */
int launch_execute(char *const *argv, char *const *env)
{
	char candidate[PATH_MAX];
	int failure = ENOENT;
	if (strcmp(argv[0], PATH_CHECK_PROGRAM) == 0 && argv[1] != NULL) {
		int reason = path_check_execute(argv, env);
		if (argv[1][0] != PATH_CHECK_WORD)
			return reason;
		/* Unchecked words only keep the result from being reused, so the command still runs. */
		for (argv++; argv[1] != NULL && argv[0][0] == PATH_CHECK_WORD;)
			argv++;
		if (*++argv == NULL)
			return reason;
	}
	if (strchr(argv[0], '/') != NULL)
		return execute_file(argv[0], argv, env);
	const char *path = argv[0][0] != '\0' ? places(variable(env, "PATH")) : NULL;
	while (path != NULL) {
		if (!next_candidate(&path, argv[0], candidate))
			continue;
		int reason = execute_file(candidate, argv, env);
		if (reason == EACCES)
			failure = EACCES;
		else if (reason != ENOENT && reason != ENOTDIR)
			return reason;
	}
	return failure;
}

static bool is_program(const char *file)
{
	struct stat status;
	return stat(file, &status) == 0 && S_ISREG(status.st_mode) && access(file, X_OK) == 0;
}

bool launch_finds(const char *program)
{
	char candidate[PATH_MAX];
	if (strchr(program, '/') != NULL)
		return is_program(program);
	const char *path = program[0] != '\0' ? places(getenv("PATH")) : NULL;
	while (path != NULL) {
		if (next_candidate(&path, program, candidate) && is_program(candidate))
			return true;
	}
	return false;
}

/* The interpreter that the "#!" line of a script names, and what is wrong with that; "": it has none that can be read. */
static void find_interpreter(int place, const char *program, char *ret_name, size_t size, const char **ret_fault)
{
	char line[256];
	int file = openat(place, program, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	ssize_t length = file >= 0 ? read(file, line, sizeof line - 1) : -1;
	if (file >= 0)
		close(file);
	line[length > 0 ? length : 0] = '\0';
	line[strcspn(line, "\n")] = '\0';
	*ret_fault = strchr(line, '\r') != NULL ? "followed by a carriage return (Windows line ending)"
	                                        : "which does not exist";
	char *name = line + 2 + strspn(line[0] == '#' && line[1] == '!' ? line + 2 : "", " \t");
	if (strncmp(line, "#!", 2) != 0)
		ret_name[0] = '\0';
	else
		snprintf(ret_name, size, "%.*s", (int)strcspn(name, " \t\r"), name);
}

bool launch_is_noexec(int place, const char *path)
{
	struct statvfs system;
	int file = openat(place, path, O_PATH | O_CLOEXEC);
	bool noexec = file >= 0 && fstatvfs(file, &system) == 0 && (system.f_flag & ST_NOEXEC) != 0;
	if (file >= 0)
		close(file);
	return noexec;
}

void launch_describe(char *ret_text, size_t size, const char *program, const char *directory, int failure)
{
	char interpreter[128];
	const char *fault;
	int place = directory != NULL ? open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC) : AT_FDCWD;
	bool is_there = strchr(program, '/') != NULL && faccessat(place, program, F_OK, 0) == 0;
	if (failure == ENOEXEC) {
		snprintf(ret_text, size,
		         "could not be executed: exec format error: %.150s is not a binary and has no #! line",
		         program);
	} else if (failure == E2BIG) {
		snprintf(
			ret_text, size,
			"could not be executed: %.80s: %s: arguments and environment are larger than the system allows "
			"(128 KiB each, about 2 MiB together)",
			program, strerror(failure));
	} else if (failure == ENOENT && is_there) {
		find_interpreter(place, program, interpreter, sizeof interpreter, &fault);
		if (interpreter[0] != '\0')
			snprintf(ret_text, size, "could not be executed: %.100s: its #! line names %s, %s", program,
			         interpreter, fault);
		else
			snprintf(ret_text, size,
			         "could not be executed: %.150s: its dynamic loader or a library it needs is missing",
			         program);
	} else if (failure == ENOENT && strchr(program, '/') == NULL && faccessat(place, program, F_OK, 0) == 0) {
		snprintf(ret_text, size,
		         "could not be executed: %.100s: it is in the working directory but not on the PATH; use "
		         "./%.100s",
		         program, program);
	} else if (failure == ENOENT && strcmp(program, "bash") == 0) {
		snprintf(ret_text, size,
		         "could not be executed: bash is not on the PATH of the node or image, and `script` needs it; "
		         "install bash, or use `exec` with another shell");
	} else if (failure == EACCES && launch_is_noexec(place, is_there ? program : ".")) {
		snprintf(
			ret_text, size,
			"could not be executed: %.80s: %s is on a file system that is mounted with noexec; remove that "
			"mount option, or use another file system",
			program, is_there ? "it" : "permission denied, and the working directory");
	} else if (failure == EACCES && is_there && faccessat(place, program, X_OK, AT_EACCESS) != 0) {
		snprintf(ret_text, size, "could not be executed: %.150s: %s: it is not marked as executable", program,
		         strerror(failure));
	} else {
		snprintf(ret_text, size, "could not be executed: %.150s: %s", program, strerror(failure));
	}
	if (place >= 0)
		close(place);
}
