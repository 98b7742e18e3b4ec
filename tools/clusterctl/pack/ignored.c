/* Runs git with an empty repository of its own. So the rules also apply to files that are tracked, and outside any
 * repository, and nothing that a project's repository configures is executed. */
#include "ignored.h"

#include "base/memory.h"
#include "process/program.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

char *ignored_find_repository(const char *directory)
{
	char path[PATH_MAX];
	if (realpath(directory, path) == NULL)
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

static bool fill_repository(int directory)
{
	static const char head[] = "ref: refs/heads/main\n";
	int file = openat(directory, "HEAD", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	bool written = file >= 0 && write(file, head, sizeof head - 1) == sizeof head - 1;
	if (file >= 0)
		close(file);
	return written && mkdirat(directory, "objects", 0700) == 0 && mkdirat(directory, "refs", 0700) == 0;
}

static int list_with(const char *repository, const char *top, const char *directory, struct buffer *out,
                     struct error *error)
{
	char *local_rules = mem_format("%s/.git/info/exclude", top);
	const char *rules = access(local_rules, R_OK) == 0 ? local_rules : "/dev/null";
	const char *probe[] = {"git", "-C",           directory, "--git-dir", repository, "--work-tree",
	                       top,   "check-ignore", "-q",      ".",         NULL};
	if (strcmp(top, directory) != 0 && program_run(&(struct program_call){.argv = probe}, NULL) == 0)
		top = directory;
	const char *list[] = {
		"git",      "-C", directory,  "--git-dir",          repository,  "--work-tree", top,
		"ls-files", "-z", "--others", "--exclude-standard", "--ignored", "--directory", "--exclude-from",
		rules,      NULL};
	int code = program_run(&(struct program_call){.argv = list, .output = out, .message = program_print_message},
	                       error);
	mem_free(local_rules);
	return code;
}

int ignored_list(const char *top, const char *directory, struct buffer *out, struct error *error)
{
	const char *temporary = getenv("TMPDIR");
	char *repository = mem_format("%s/clusterctl-XXXXXX",
	                              temporary != NULL && temporary[0] == '/' ? temporary : "/tmp");
	int handle = mkdtemp(repository) != NULL ? open(repository, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	int code = 0;
	struct error failure;
	unsetenv("GIT_INDEX_FILE"); /* A hook of git has it. */
	if (handle < 0 || !fill_repository(handle))
		code = error_set(error, ERR_IO, "cannot create %s: %s", repository, strerror(errno));
	else if (list_with(repository, top, directory, out, &failure) != 0)
		code = error_set(error, ERR_IO, "cannot run git, which is needed to apply .gitignore: %s",
		                 failure.text);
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
