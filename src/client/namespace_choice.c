/* See namespace_choice.h. */
#include "client/namespace_choice.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static int take(struct slice name, const char *source, char ret_name[NAMESPACE_MAX + 1], struct error *error)
{
	if (!slice_is(name, NAMESPACE_OWN) && namespace_check(name, error) != 0)
		return source != NULL ? error_prefix(error, "%s", source) : ERR_INVALID;
	snprintf(ret_name, NAMESPACE_MAX + 1, "%.*s", SLICE_ARGS(name));
	return 0;
}

static int read_file(const char *path, char ret_name[NAMESPACE_MAX + 1], struct error *error)
{
	char text[4 * NAMESPACE_MAX];
	FILE *file = fopen(path, "re");
	if (file == NULL)
		return error_set(error, ERR_IO, "cannot read %s: %s", path, strerror(errno));
	size_t size = fread(text, 1, sizeof text, file);
	fclose(file);
	while (size > 0 && isspace((unsigned char)text[size - 1]))
		size--;
	return take((struct slice){text, size}, path, ret_name, error);
}

/* The file of another user, as in /tmp, must not redirect this user's commands. Ignoring it could send those
 * that are meant for staging to production. */
int namespace_of_directory(const char *directory, char ret_name[NAMESPACE_MAX + 1], struct error *error)
{
	char path[PATH_MAX + sizeof "/" NAMESPACE_FILE];
	struct stat status;
	ret_name[0] = '\0';
	for (char *end = realpath(directory, path) != NULL ? path + strlen(path) : NULL; end != NULL;
	     *end = '\0', end = strrchr(path, '/')) {
		memcpy(end, "/" NAMESPACE_FILE, sizeof "/" NAMESPACE_FILE);
		if (stat(path, &status) != 0 || !S_ISREG(status.st_mode))
			continue;
		if (status.st_uid == geteuid())
			return read_file(path, ret_name, error);
		return error_set(error, ERR_DENIED,
		                 "%s belongs to another user; set CLUSTERD_NAMESPACE to choose a namespace", path);
	}
	return 0;
}

int namespace_choose(const char *given, char ret_name[NAMESPACE_MAX + 1], struct error *error)
{
	const char *variable = getenv(NAMESPACE_VARIABLE);
	ret_name[0] = '\0';
	if (given != NULL)
		return given[0] != '\0' ? take(slice_of(given), NULL, ret_name, error) : 0;
	if (variable != NULL && variable[0] != '\0')
		return take(slice_of(variable), NAMESPACE_VARIABLE, ret_name, error);
	int code = namespace_of_directory(".", ret_name, error);
	return code == ERR_DENIED ? error->code = ERR_INVALID : code;
}
