/* Runs git with an empty repository of its own. So the rules also apply to files that are tracked, and outside any
 * repository, and nothing that a project's repository configures is executed. */
#include "ignored.h"

#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

char *ignored_find_repository(void)
{
	char path[PATH_MAX];
	if (getcwd(path, sizeof path) == NULL)
		return NULL;
	for (char *end = path + strlen(path); end != NULL && end > path; end = strrchr(path, '/')) {
		*end = '\0';
		char *marker = mem_format("%s/.git", path);
		bool found = access(marker, F_OK) == 0;
		mem_free(marker);
		if (found)
			return mem_string(path);
	}
	return NULL;
}

/* Returns the exit code, or -1 with errno set. */
static int run(const char *const *argv, struct buffer *out)
{
	posix_spawn_file_actions_t actions;
	char block[16384];
	int ends[2];
	int status = 0;
	pid_t pid;
	if (pipe2(ends, O_CLOEXEC) != 0)
		return -1;
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
	int number = posix_spawnp(&pid, argv[0], &actions, NULL, (char *const *)(uintptr_t)argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	close(ends[1]);
	for (ssize_t size; number == 0 && (size = read(ends[0], block, sizeof block)) > 0;)
		buffer_append(out, block, (size_t)size);
	close(ends[0]);
	if (number == 0 && waitpid(pid, &status, 0) == pid)
		return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
	errno = number != 0 ? number : errno;
	return -1;
}

static bool fill_repository(int directory)
{
	static const char head[] = "ref: refs/heads/main\n";
	int file = openat(directory, "HEAD", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	bool written = file >= 0 && write(file, head, sizeof head - 1) == sizeof head - 1;
	if (file >= 0)
		close(file);
	return written && mkdirat(directory, "objects", 0700) == 0 && mkdirat(directory, "refs", 0700) == 0;
}

static int list_with(const char *repository, const char *top, const char *directory, struct buffer *out)
{
	struct buffer unused = BUFFER_EMPTY;
	char *local_rules = mem_format("%s/.git/info/exclude", top);
	const char *rules = access(local_rules, R_OK) == 0 ? local_rules : "/dev/null";
	const char *probe[] = {"git", "-C",           directory, "--git-dir", repository, "--work-tree",
	                       top,   "check-ignore", "-q",      ".",         NULL};
	if (strcmp(top, directory) != 0 && run(probe, &unused) == 0)
		top = directory;
	const char *list[] = {
		"git",      "-C", directory,  "--git-dir",          repository,  "--work-tree", top,
		"ls-files", "-z", "--others", "--exclude-standard", "--ignored", "--directory", "--exclude-from",
		rules,      NULL};
	int code = run(list, out);
	mem_free(local_rules);
	buffer_finish(&unused);
	return code;
}

int ignored_list(const char *top, const char *directory, struct buffer *out, struct error *error)
{
	const char *temporary = getenv("TMPDIR");
	char *repository = mem_format("%s/clusterctl-XXXXXX",
	                              temporary != NULL && temporary[0] == '/' ? temporary : "/tmp");
	int handle = mkdtemp(repository) != NULL ? open(repository, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	int code = 0;
	int status;
	unsetenv("GIT_INDEX_FILE"); /* A hook of git has it. */
	if (handle < 0 || !fill_repository(handle))
		code = error_set(error, ERR_IO, "cannot create %s: %s", repository, strerror(errno));
	else if ((status = list_with(repository, top, directory, out)) < 0)
		code = error_set(error, ERR_IO, "cannot run git, which is needed to apply .gitignore: %s",
		                 strerror(errno));
	else if (status != 0)
		code = error_set(error, ERR_IO, "git could not list the ignored files of %s", directory);
	if (handle >= 0) {
		unlinkat(handle, "HEAD", 0);
		unlinkat(handle, "objects", AT_REMOVEDIR);
		unlinkat(handle, "refs", AT_REMOVEDIR);
		close(handle);
		rmdir(repository);
	}
	mem_free(repository);
	return code;
}
