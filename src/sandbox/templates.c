/* Makes the rendered templates of a task visible in its sandbox. A mounted file would not follow a rename, so their
 * directory is mounted, and each absolute path becomes a link into it. In an image the links are an additional layer.
 * In a directory of the host, plan_mounts.c covers the directory and mounts its other entries again. */
#include "sandbox/internal.h"

#include "base/memory.h"
#include "os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

/* The directories of an upper layer determine the owner and mode that the task sees. */
static void add_to_layer(struct isolated *isolated, int layer, size_t index)
{
	struct arena *arena = &isolated->arena;
	const char *path = isolated->request.template_paths.all[index].data;
	const char *directory = layers_follow(&isolated->layers, arena, path_parent(arena, path));
	if (directory == NULL)
		isolated_fail(isolated, ELOOP, "cannot add the template %s to the image", path);
	char *resolved = path_join(arena, directory, strrchr(path, '/') + 1);
	char *relative = resolved + 1;
	bool done = true;
	for (char *slash = strchr(relative, '/'); done && slash != NULL; slash = strchr(slash + 1, '/')) {
		struct stat status = {.st_mode = 0755, .st_uid = geteuid(), .st_gid = getegid()};
		*slash = '\0';
		layers_find(&isolated->layers, arena, resolved, &status);
		done = (mkdirat(layer, relative, 0700) == 0 || errno == EEXIST) &&
		       (geteuid() != 0 || fchownat(layer, relative, status.st_uid, status.st_gid, 0) == 0) &&
		       fchmodat(layer, relative, (status.st_mode & 07777) | S_IRWXU, 0) == 0;
		*slash = '/';
	}
	if (!done || symlinkat(text_format(arena, ISOLATION_TEMPLATES "/%zu", index), layer, relative) != 0)
		isolated_fail(isolated, errno, "cannot add the template %s to the image", path);
}

const char *templates_make_layer(struct isolated *isolated)
{
	const struct isolation_request *request = &isolated->request;
	if (request->templates.size == 0)
		return NULL;
	const char *path = path_join(&isolated->arena, request->templates.data, "layer");
	int layer = mkdir(path, 0755) == 0 ? open(path, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
	if (layer < 0)
		isolated_fail(isolated, errno, "cannot create %s", path);
	for (size_t i = 0; i < request->template_paths.count; i++) {
		if (request->template_paths.all[i].data[0] == '/')
			add_to_layer(isolated, layer, i);
	}
	return path;
}

static bool write_file(int directory, size_t index, struct slice content)
{
	char name[24];
	snprintf(name, sizeof name, "%zu", index);
	int file = openat(directory, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	return file >= 0 && file_write_all(file, content) == 0 && fchmod(file, 0644) == 0 && close(file) == 0;
}

/* No other process has the mount, so the kernel frees the files when the task ends, however it ends. */
void templates_mount_memory(const struct isolated *isolated)
{
	const struct isolation_paths *files = &isolated->request.template_files;
	if (files->count == 0)
		return;
	const char *restriction = namespaces_restriction();
	char *path = mem_format("%s/files", isolated->request.templates.data);
	/* With a network of its own, the caller already has the privileges. */
	if ((isolated->request.network ? unshare(CLONE_NEWNS) : namespaces_enter(CLONE_NEWNS)) != 0 ||
	    mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0 ||
	    mount("templates", path, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "mode=0755") != 0)
		isolated_fail(isolated, errno, "%s",
		              restriction != NULL ? restriction : "cannot mount a tmpfs for the templates");
	int directory = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	for (size_t i = 0; i < files->count; i++) {
		if (!write_file(directory, i, files->all[i]))
			isolated_fail(isolated, errno, "cannot write a template");
	}
	close(directory);
	mem_free(path);
}
