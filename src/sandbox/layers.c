/* Looks up files in the layers of an image without mounting them. See layers.h. */
#include "sandbox/layers.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

bool layers_add(struct layers *layers, const char *root)
{
	assert(layers->count < LAYERS_MAX);
	int descriptor = open(root, O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (descriptor < 0)
		return false;
	layers->roots[layers->count] = root;
	layers->descriptors[layers->count++] = descriptor;
	return true;
}

bool layers_open(struct layers *layers, struct arena *arena, const char *image)
{
	const char *store = path_join(arena, path_parent(arena, image), LAYERS_DIRECTORY);
	while (layers->count < LAYERS_MAX) {
		char name[LAYER_NAME_SIZE + 1] = "";
		int file = open(text_format(arena, "%s/" LAYERS_DIRECTORY "/%zu", image, layers->count),
		                O_RDONLY | O_CLOEXEC);
		if (file < 0)
			return errno == ENOENT &&
			       (layers->count > 0 || layers_add(layers, path_join(arena, image, "rootfs")));
		bool whole = read(file, name, LAYER_NAME_SIZE) == LAYER_NAME_SIZE;
		close(file);
		if (!whole || !layers_add(layers, text_format(arena, "%s/%s/" LAYER_ROOT, store, name)))
			return false;
	}
	return true;
}

void layers_close(struct layers *layers)
{
	while (layers->count > 0)
		close(layers->descriptors[--layers->count]);
}

/* ENOENT means that the layers below decide. Any other failure means that this layer hides them. */
static int open_in_layer(const struct layers *layers, size_t index, const char *path, unsigned flags)
{
	struct open_how how = {.flags = flags | O_NOFOLLOW | O_CLOEXEC, .resolve = RESOLVE_NO_SYMLINKS};
	assert(path[0] == '/');
	return (int)syscall(SYS_openat2, layers->descriptors[index], path[1] != '\0' ? path + 1 : ".", &how,
	                    sizeof how);
}

const char *layers_find(const struct layers *layers, struct arena *arena, const char *path, struct stat *ret_status)
{
	for (size_t i = layers->count; i-- > 0;) {
		struct stat status;
		int file = open_in_layer(layers, i, path, O_PATH);
		if (file < 0 && errno == ENOENT)
			continue;
		bool found = file >= 0 && fstat(file, &status) == 0 && !S_ISCHR(status.st_mode);
		if (file >= 0)
			close(file);
		if (!found)
			return NULL;
		*ret_status = status;
		return path_move(arena, path, "/", layers->roots[i]);
	}
	return NULL;
}

struct file_facts layers_inspect(const struct layers *layers, struct arena *arena, const char *path)
{
	struct stat status;
	char target[PATH_MAX];
	const char *found = layers_find(layers, arena, path, &status);
	if (found == NULL)
		return (struct file_facts){0};
	ssize_t size = S_ISLNK(status.st_mode) ? readlink(found, target, sizeof target) : 0;
	return (struct file_facts){status.st_mode,
	                           size > 0 ? arena_string(arena, (struct slice){target, (size_t)size}) : NULL};
}

static struct file_facts inspect(const struct file_view *view, const char *path)
{
	return layers_inspect(view->context, view->arena, path);
}

const char *layers_follow(const struct layers *layers, struct arena *arena, const char *path)
{
	const struct file_view view = {.arena = arena, .context = (void *)(uintptr_t)layers, .inspect = inspect};
	return view_follow(&view, "/", path);
}

static int compare_names(const void *left, const void *right)
{
	return strcmp(*(char *const *)left, *(char *const *)right);
}

static bool list_layer(int take_directory, struct words *names)
{
	DIR *listing = fdopendir(take_directory);
	for (const struct dirent *entry; listing != NULL && (entry = readdir(listing)) != NULL;) {
		if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
			words_add(names, entry->d_name, NULL);
	}
	return listing != NULL && closedir(listing) == 0;
}

bool layers_list(const struct layers *layers, const char *directory, struct words *names)
{
	struct words all = {.arena = names->arena};
	struct stat status;
	for (size_t i = layers->count; i-- > 0;) {
		int file = open_in_layer(layers, i, directory, O_RDONLY | O_DIRECTORY);
		if (file < 0 && (errno == ENOTDIR || errno == ELOOP))
			break;
		if (file < 0 ? errno != ENOENT : !list_layer(file, &all))
			return false;
	}
	if (all.count > 0)
		qsort((void *)all.all, all.count, sizeof *all.all, compare_names);
	for (size_t i = 0; i < all.count; i++) {
		if ((i == 0 || strcmp(all.all[i], all.all[i - 1]) != 0) &&
		    layers_find(layers, all.arena, path_join(all.arena, directory, all.all[i]), &status) != NULL)
			words_add(names, all.all[i], NULL);
	}
	return true;
}
