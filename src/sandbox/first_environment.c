/* The environment with which a container was started, for its health checks and for exec. It cannot be read from the
 * container's process, because entry points remove variables, and servers such as Redis overwrite them with their title.
 *
 * The monitor keeps it in a file in memory, as its descriptor 0: "NAME=value" strings with their NULs. The reader may be
 * of a later release. */
#include "sandbox/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define NAME "environment"

void first_environment_keep(const struct isolated *isolated)
{
	int file = memfd_create(NAME, MFD_CLOEXEC);
	for (char *const *variable = isolated->plan.env; file >= 0 && *variable != NULL; variable++)
		dprintf(file, "%s%c", *variable, '\0');
}

void first_environment_add(struct isolated *isolated)
{
	const char *path = text_format(&isolated->arena, "/proc/%d/fd/0", (int)isolated->request.beside);
	char name[64] = "";
	char *variable = NULL;
	size_t size = 0;
	bool is_kept = readlink(path, name, sizeof name - 1) > 0 && strcmp(name, "/memfd:" NAME " (deleted)") == 0;
	FILE *file = is_kept ? fopen(path, "re") : NULL;
	if (file == NULL)
		return;
	while (getdelim(&variable, &size, '\0', file) > 0) {
		if (!isolated->request.other_user || strncmp(variable, "HOME=", strlen("HOME=")) != 0)
			words_add(&isolated->image.env, arena_string(&isolated->arena, slice_of(variable)), NULL);
	}
	free(variable);
	fclose(file);
}
