/* Makes the rendered templates of a task visible in its sandbox. A mounted file would not follow a rename, so their
 * directory is mounted, and each absolute path becomes a link into it. In an image the links are an additional layer.
 * In a directory of the host, plan_mounts.c covers the directory and mounts its other entries again. */
#include "process/isolation/internal.h"

#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <unistd.h>

static int open_directory(int root, const char *path)
{
	struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT};
	int directory;
	while ((directory = (int)syscall(SYS_openat2, root, path, &how, sizeof how)) < 0 && errno == EAGAIN)
		continue;
	return directory;
}

/* The length of the name that an open directory really has, which is "" for the root. */
static size_t real_name(const struct isolated *isolated, int directory, char *ret_name)
{
	char link[32];
	snprintf(link, sizeof link, "/proc/self/fd/%d", directory);
	ssize_t size = readlink(link, ret_name, PATH_MAX - 1);
	if (size <= 0)
		isolated_fail(isolated, errno, "cannot find the directory of a template");
	ret_name[size == 1 ? 0 : size] = '\0';
	return strlen(ret_name);
}

/* Resolves the links in the directories of `path` that exist below `root`. `ret_existing` is their length. */
static char *resolve(const struct isolated *isolated, int root, const char *path, size_t *ret_existing)
{
	char name[PATH_MAX];
	char *parent = mem_string(path);
	int directory = -1;
	size_t skipped = real_name(isolated, root, name);
	while (directory < 0 && parent[0] != '\0') {
		*strrchr(parent, '/') = '\0';
		directory = open_directory(root, parent[0] != '\0' ? parent : "/");
	}
	*ret_existing = real_name(isolated, directory, name) - skipped;
	close(directory);
	char *resolved = mem_format("%s%s", name + skipped, path + strlen(parent));
	mem_free(parent);
	return resolved;
}

/* The directories of an upper layer determine the owner and mode that the task sees. */
static void add_to_layer(const struct isolated *isolated, int root, int layer, size_t index)
{
	const char *path = isolated->request.template_paths.all[index].data;
	char target[64];
	size_t existing;
	char *resolved = resolve(isolated, root, path, &existing);
	char *relative = resolved + 1;
	bool done = true;
	for (char *slash = strchr(relative, '/'); done && slash != NULL; slash = strchr(slash + 1, '/')) {
		struct stat status = {.st_mode = 0755, .st_uid = geteuid(), .st_gid = getegid()};
		*slash = '\0';
		done = ((size_t)(slash - resolved) > existing || fstatat(root, relative, &status, 0) == 0) &&
		       (mkdirat(layer, relative, 0700) == 0 || errno == EEXIST) &&
		       (geteuid() != 0 || fchownat(layer, relative, status.st_uid, status.st_gid, 0) == 0) &&
		       fchmodat(layer, relative, (status.st_mode & 07777) | S_IRWXU, 0) == 0;
		*slash = '/';
	}
	snprintf(target, sizeof target, ISOLATION_TEMPLATES "/%zu", index);
	if (!done || symlinkat(target, layer, relative) != 0)
		isolated_fail(isolated, errno, "cannot add the template %s to the image", path);
	mem_free(resolved);
}

const char *templates_make_layer(struct isolated *isolated)
{
	const struct isolation_request *request = &isolated->request;
	if (request->templates.size == 0)
		return NULL;
	const char *path = path_join(&isolated->arena, request->templates.data, "layer");
	int root = open(isolated->image.root, O_PATH | O_DIRECTORY | O_CLOEXEC);
	int layer = mkdir(path, 0755) == 0 ? open(path, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
	if (root < 0 || layer < 0)
		isolated_fail(isolated, errno, "cannot create %s", path);
	for (size_t i = 0; i < request->template_paths.count; i++) {
		if (request->template_paths.all[i].data[0] == '/')
			add_to_layer(isolated, root, layer, i);
	}
	return path;
}

static bool write_file(int directory, size_t index, struct slice content)
{
	char name[24];
	snprintf(name, sizeof name, "%zu", index);
	int file = openat(directory, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	return file >= 0 && write(file, content.data, content.size) == (ssize_t)content.size &&
	       fchmod(file, 0644) == 0 && close(file) == 0;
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
