/* See script_copy.h. */
#include "process/script_copy.h"

#include "base/hex.h"
#include "os/file.h"

#include <endian.h>
#include <errno.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define INTERPRETER_LINE_MAX 256 /* Linux reads no more of a #! line either. */
#define FILE_NAME "script"

struct slice script_take_runner(struct slice *script)
{
	static const char ending[] = " " SCRIPT_RUNNER_ARGUMENT "\n";
	const char *end = script->size != 0 ? memchr(script->data, '\n', script->size) : NULL;
	size_t line = end != NULL ? (size_t)(end - script->data) + 1 : 0;
	if (line <= 2 + strlen(ending) || memcmp(script->data, "#!", 2) != 0 ||
	    memcmp(script->data + line - strlen(ending), ending, strlen(ending)) != 0)
		return SLICE("");
	struct slice program = {script->data + 2, line - 2 - strlen(ending)};
	*script = (struct slice){script->data + line, script->size - line};
	return program;
}

int script_copy_choose_path(char ret_path[SCRIPT_COPY_PATH_SIZE])
{
	unsigned char bytes[12];
	char digits[2 * sizeof bytes + 1] = "";
	if (getrandom(bytes, sizeof bytes, 0) != (ssize_t)sizeof bytes)
		return -1;
	hex_encode(bytes, sizeof bytes, digits);
	snprintf(ret_path, SCRIPT_COPY_PATH_SIZE, "/%s/clusterd-script-%s/" FILE_NAME, geteuid() == 0 ? "run" : "tmp",
	         digits);
	return 0;
}

static void find_directory(const char *path, char ret_directory[SCRIPT_COPY_PATH_SIZE])
{
	const char *slash = strrchr(path, '/');
	snprintf(ret_directory, SCRIPT_COPY_PATH_SIZE, "%.*s", slash != NULL ? (int)(slash - path) : 0, path);
}

int script_copy_write(const char *path, struct slice script)
{
	char directory[SCRIPT_COPY_PATH_SIZE];
	find_directory(path, directory);
	int file = mkdir(directory, 0700) == 0 ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0500) : -1;
	if (file < 0)
		return -1;
	int result = file_write_all(file, script), failure = errno;
	close(file);
	errno = failure;
	return result;
}

int script_copy_share(const char *path, uint32_t uid)
{
	const uint16_t rights = htole16(ACL_READ | ACL_EXECUTE);
	const struct {
		struct posix_acl_xattr_header header;
		struct posix_acl_xattr_entry entries[5];
	} list = {{htole32(POSIX_ACL_XATTR_VERSION)},
	          {{htole16(ACL_USER_OBJ), rights, 0},
	           {htole16(ACL_USER), rights, htole32(uid)},
	           {htole16(ACL_GROUP_OBJ), 0, 0},
	           {htole16(ACL_MASK), rights, 0},
	           {htole16(ACL_OTHER), 0, 0}}};
	char directory[SCRIPT_COPY_PATH_SIZE];
	find_directory(path, directory);
	return lsetxattr(path, "system.posix_acl_access", &list, sizeof list, 0) == 0 ? chmod(directory, 0711) : -1;
}

/* Once the directory is gone, as after a reboot, any user can put a link or a directory under its name. */
void script_copy_remove(const char *path)
{
	char name[SCRIPT_COPY_PATH_SIZE];
	struct stat status;
	find_directory(path, name);
	int directory = name[0] != '\0' ? open(name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC) : -1;
	if (directory < 0)
		return;
	if (fstat(directory, &status) == 0 && status.st_uid == geteuid()) {
		unlinkat(directory, FILE_NAME, 0);
		rmdir(name);
	}
	close(directory);
}

char *const *script_copy_prefixed(const char *program, const char *argument, char *const *argv, struct arena *arena)
{
	size_t count = 0, words = 0;
	while (argv[words] != NULL)
		words++;
	char **all = arena_alloc(arena, (words + 3) * sizeof *all);
	all[count++] = arena_string(arena, slice_of(program));
	if (argument != NULL)
		all[count++] = arena_string(arena, slice_of(argument));
	memcpy(all + count, argv, words * sizeof *all);
	return all;
}

char *const *script_copy_command(char *const *argv, struct arena *arena)
{
	char *line = arena_alloc(arena, INTERPRETER_LINE_MAX + 1);
	ssize_t size = file_read_start(AT_FDCWD, argv[0], line, INTERPRETER_LINE_MAX);
	if (size < 0)
		return NULL;
	size_t end = strcspn(line, "\n");
	while (end > 0 && (line[end - 1] == ' ' || line[end - 1] == '\t'))
		end--;
	line[end] = '\0';
	if (strncmp(line, "#!", 2) != 0 || end == 2) {
		errno = size < 0 ? errno : ENOEXEC;
		return NULL;
	}
	char *rest = line + 2 + strspn(line + 2, " \t");
	const char *program = strsep(&rest, " \t");
	return script_copy_prefixed(program, rest != NULL ? rest + strspn(rest, " \t") : NULL, argv, arena);
}
