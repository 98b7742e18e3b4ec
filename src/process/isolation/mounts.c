/* Plans the file system of a sandbox and describes it to bwrap.
 *
 * Each visible path is opened first, checked under the name that it really has, and mounted by its descriptor under
 * that name. A symbolic link therefore cannot lead around a check, even if it changes in between.
 *
 * A hidden directory is covered with an empty one. That does not work for a file, because the kernel drops the mount
 * when the file is replaced by a rename. Instead, the file's directory is covered and its other entries are mounted
 * again. */
#include "process/isolation/image_paths.h"
#include "process/isolation/internal.h"

#include "base/memory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LINKS_MAX 40 /* as in the kernel */

static const char *const system_paths[] = {"/usr", "/etc",   "/opt",   "/bin",   "/sbin",
                                           "/lib", "/lib32", "/lib64", "/libx32"};
static const char *const name_files[HOST_FILES] = {"/etc/resolv.conf", "/etc/hosts"};

/* Mounts of the same path are made in this order. */
enum mount_kind { MOUNT_READ_ONLY, MOUNT_WRITABLE, MOUNT_FILTERED, MOUNT_EMPTY };

struct mount {
	enum mount_kind kind;
	const char *path;  /* contains no symbolic links */
	const char *alias; /* the name that was asked for */
	int descriptor;
};

struct plan {
	struct isolated *isolated;
	struct mount *mounts;
	size_t count;
	size_t capacity;
	struct words hidden; /* the targets of `request.hidden`, and the links that lead to them */
};

void words_add(struct words *words, ...)
{
	va_list args;
	va_start(args, words);
	for (const char *word = va_arg(args, const char *); word != NULL; word = va_arg(args, const char *)) {
		mem_grow(words->all, words->capacity, words->count + 2);
		words->all[words->count++] = mem_string(word);
		words->all[words->count] = NULL;
	}
	va_end(args);
}

/* ---- Paths ---- */

static char *join(struct isolated *isolated, const char *directory, const char *name)
{
	size_t size = strlen(directory) + strlen(name) + 2;
	char *path = arena_alloc(&isolated->arena, size);
	snprintf(path, size, "%s/%s", strcmp(directory, "/") == 0 ? "" : directory, name);
	return path;
}

/* `path` is absolute. */
static char *parent_of(struct isolated *isolated, const char *path)
{
	size_t size = (size_t)(strrchr(path, '/') - path);
	return arena_string(&isolated->arena, (struct slice){path, size != 0 ? size : 1});
}

static bool is_within(const char *path, const char *directory)
{
	size_t size = strcmp(directory, "/") == 0 ? 0 : strlen(directory);
	return strncmp(path, directory, size) == 0 && (path[size] == '/' || path[size] == '\0');
}

/* Returns NULL on failure, with errno set. */
static char *read_link(struct isolated *isolated, const char *path)
{
	char target[PATH_MAX];
	ssize_t size = readlink(path, target, sizeof target);
	return size > 0 ? arena_string(&isolated->arena, (struct slice){target, (size_t)size}) : NULL;
}

const char *mounts_find_program(struct isolated *isolated, const char *name)
{
	char *rest = arena_string(&isolated->arena, isolated->request.search);
	for (const char *directory = strsep(&rest, ":"); directory != NULL; directory = strsep(&rest, ":")) {
		const char *path = join(isolated, directory, name);
		if (directory[0] == '/' && launch_finds(path))
			return path;
	}
	return NULL;
}

/* ---- What is hidden ---- */

static void hide(struct plan *plan, const char *path)
{
	struct isolated *isolated = plan->isolated;
	char directory[PATH_MAX];
	for (int i = 0; i < LINKS_MAX && realpath(parent_of(isolated, path), directory) != NULL; i++) {
		const char *name = strrchr(path, '/') + 1;
		if (name[0] == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
			words_add(&plan->hidden, realpath(path, directory), NULL);
			return;
		}
		path = join(isolated, directory, name);
		words_add(&plan->hidden, path, NULL);
		const char *target = read_link(isolated, path);
		if (target == NULL)
			return;
		path = target[0] == '/' ? target : join(isolated, directory, target);
	}
}

/* Returns the hidden path that `path` is or lies in, or NULL. */
static const char *hidden_above(const struct plan *plan, const char *path)
{
	for (size_t i = 0; i < plan->hidden.count; i++) {
		if (is_within(path, plan->hidden.all[i]))
			return plan->hidden.all[i];
	}
	return NULL;
}

/* Returns a hidden path whose target or name lies in `directory`, or NULL. */
static const char *hidden_below(const struct plan *plan, const char *directory)
{
	const struct isolation_paths *named = &plan->isolated->request.hidden;
	char resolved[PATH_MAX];
	for (size_t i = 0; i < plan->hidden.count; i++) {
		if (is_within(plan->hidden.all[i], directory))
			return plan->hidden.all[i];
	}
	for (size_t i = 0; i < named->count; i++) {
		for (const char *path = named->all[i].data; path[1] != '\0';) {
			path = parent_of(plan->isolated, path);
			if (realpath(path, resolved) != NULL && is_within(resolved, directory))
				return named->all[i].data;
		}
	}
	return NULL;
}

/* ---- What is visible ---- */

static void add(struct plan *plan, struct mount mount)
{
	mem_grow(plan->mounts, plan->capacity, plan->count + 1);
	plan->mounts[plan->count++] = mount;
}

static bool is_visible(const struct plan *plan, const char *path)
{
	for (size_t i = 0; i < plan->count; i++) {
		if (plan->mounts[i].kind <= MOUNT_WRITABLE && is_within(path, plan->mounts[i].path))
			return true;
	}
	return false;
}

/* Returns false on failure, with errno set. bwrap inherits the descriptor. */
static bool open_mount(struct isolated *isolated, enum mount_kind kind, const char *path, struct mount *ret_mount)
{
	char name[32];
	int descriptor = open(path, O_PATH);
	snprintf(name, sizeof name, "/proc/self/fd/%d", descriptor);
	const char *resolved = descriptor >= 0 ? read_link(isolated, name) : NULL;
	if (resolved != NULL)
		*ret_mount = (struct mount){kind, resolved, path, descriptor};
	return resolved != NULL;
}

static void add_if_present(struct plan *plan, const char *path)
{
	struct mount mount;
	if (path == NULL || !open_mount(plan->isolated, MOUNT_READ_ONLY, path, &mount))
		return;
	if (hidden_above(plan, mount.path) != NULL || strcmp(mount.path, "/") == 0) {
		close(mount.descriptor);
		return;
	}
	if (is_visible(plan, mount.path)) { /* only its alias is needed */
		close(mount.descriptor);
		mount.descriptor = -1;
	}
	add(plan, mount);
}

static bool is_allowed(const char *path, const struct isolation_paths *allowed)
{
	char resolved[PATH_MAX];
	for (size_t i = 0; i < allowed->count; i++) {
		if (realpath(allowed->all[i].data, resolved) != NULL && is_within(path, resolved))
			return true;
	}
	return false;
}

static void add_declared(struct plan *plan, enum mount_kind kind, const char *path)
{
	struct isolated *isolated = plan->isolated;
	const struct isolation_request *request = &isolated->request;
	bool writable = kind == MOUNT_WRITABLE;
	const char *setting = writable ? "writable" : "read_only";
	struct mount mount;
	/* Declaring a path must not give access that the user would not have outside the sandbox. */
	account_borrow(isolated);
	bool opened = open_mount(isolated, kind, path, &mount);
	int failure = errno;
	account_return(isolated);
	if (!opened)
		isolated_fail(isolated, failure, "cannot open the %s path %s", setting, path);
	if (request->restricted && !is_allowed(mount.path, &request->allowed_writable) &&
	    (writable || !is_allowed(mount.path, &request->allowed_read_only)))
		isolated_fail(isolated, 0, "this node does not allow the %s path %s; see its option sandbox-%s",
		              setting, mount.path, writable ? "writable" : "read-only");
	if (mount.path[0] != '/' || is_within("/dev", mount.path) || is_within(mount.path, "/proc"))
		isolated_fail(isolated, 0, "the %s path %s cannot be used: a sandbox has its own /, /dev and /proc",
		              setting, path);
	if (hidden_above(plan, mount.path) != NULL)
		isolated_fail(isolated, 0, "the %s path %s is private to the node", setting, path);
	/* A task could move a hidden file out of its cover by renaming a directory above it. */
	if (writable && hidden_below(plan, mount.path) != NULL)
		isolated_fail(isolated, 0,
		              "the writable path %s contains files that are private to the node, such as %s", path,
		              hidden_below(plan, mount.path));
	add(plan, mount);
}

static void add_cover(struct plan *plan, const char *hidden)
{
	struct stat status;
	bool directory = lstat(hidden, &status) == 0 && S_ISDIR(status.st_mode);
	struct mount cover = {MOUNT_EMPTY, hidden, NULL, -1};
	if (!directory)
		cover = (struct mount){MOUNT_FILTERED, parent_of(plan->isolated, hidden), NULL, -1};
	if (!is_visible(plan, cover.path) || (!directory && hidden_above(plan, cover.path) != NULL))
		return;
	for (size_t i = 0; i < plan->count; i++) {
		if (plan->mounts[i].kind == cover.kind && strcmp(plan->mounts[i].path, cover.path) == 0)
			return;
	}
	add(plan, cover);
}

/* ---- Arguments ---- */

static int parents_first(const void *left, const void *right)
{
	const struct mount *a = left;
	const struct mount *b = right;
	int order = strcmp(a->path, b->path);
	return order != 0 ? order : (int)a->kind - (int)b->kind;
}

/* Files that not everybody may read are left out too, because they may be old or new copies of the hidden one. */
static void describe_entries(const struct plan *plan, const char *path, struct words *words)
{
	struct isolated *isolated = plan->isolated;
	struct dirent *entry;
	struct stat status;
	account_borrow(isolated);
	DIR *directory = opendir(path);
	while (directory != NULL && (entry = readdir(directory)) != NULL) {
		const char *name = join(isolated, path, entry->d_name);
		if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
		    hidden_above(plan, name) != NULL || lstat(name, &status) != 0)
			continue;
		const char *target = S_ISLNK(status.st_mode) ? read_link(isolated, name) : NULL;
		if (target != NULL)
			words_add(words, "--symlink", target, name, NULL);
		else if (S_ISDIR(status.st_mode) || (S_ISREG(status.st_mode) && (status.st_mode & S_IROTH) != 0))
			words_add(words, "--ro-bind-try", name, name, NULL);
	}
	if (directory != NULL)
		closedir(directory);
	account_return(isolated);
}

/* Left to itself, bwrap creates the missing directories above a mount for their owner only. */
static void describe_parent(struct isolated *isolated, const char *path, struct words *words)
{
	if (strrchr(path, '/') != path)
		words_add(words, "--dir", image_resolve(isolated, parent_of(isolated, path)), NULL);
}

static void describe_mount(const struct plan *plan, const struct mount *mount, struct words *words)
{
	char number[16];
	snprintf(number, sizeof number, "%d", mount->descriptor);
	if (mount->descriptor >= 0)
		describe_parent(plan->isolated, mount->path, words);
	if (mount->kind == MOUNT_WRITABLE && is_within(mount->path, "/dev") && !is_within(mount->path, "/dev/shm"))
		words_add(words, "--dev-bind", mount->path, mount->path, NULL);
	else if (mount->descriptor >= 0)
		words_add(words, mount->kind == MOUNT_WRITABLE ? "--bind-fd" : "--ro-bind-fd", number, mount->path,
		          NULL);
	if (mount->kind >= MOUNT_FILTERED)
		words_add(words, "--tmpfs", mount->path, NULL);
	if (mount->kind == MOUNT_FILTERED)
		describe_entries(plan, mount->path, words);
}

/* Whether the name that was asked for would be missing in the sandbox. */
static bool needs_link(const struct plan *plan, const struct mount *mount)
{
	if (mount->alias == NULL || is_visible(plan, mount->alias))
		return false;
	for (const struct mount *other = plan->mounts; other < plan->mounts + plan->count; other++) {
		if (other->alias != NULL && is_within(mount->alias, other->alias) &&
		    (other < mount || strcmp(mount->alias, other->alias) != 0))
			return false;
	}
	return true;
}

/* A `limit` of 0 leaves the size to the kernel. */
static void describe_temporary(uint64_t limit, const char *path, struct words *words)
{
	char size[24];
	snprintf(size, sizeof size, "%" PRIu64, limit);
	if (limit != 0)
		words_add(words, "--size", size, NULL);
	words_add(words, "--perms", "1777", "--tmpfs", path, NULL);
}

/* Joins without looking at the file system, where the directories of a link's target may be links themselves. */
static char *follow(struct isolated *isolated, const char *directory, char *target)
{
	char *path = arena_string(&isolated->arena, slice_of(target[0] == '/' ? "/" : directory));
	for (const char *part = strsep(&target, "/"); part != NULL; part = strsep(&target, "/")) {
		if (strcmp(part, "..") == 0)
			path = parent_of(isolated, path);
		else if (part[0] != '\0' && strcmp(part, ".") != 0)
			path = join(isolated, path, part);
	}
	return path;
}

static bool is_mounted_alone(const struct plan *plan, const char *path)
{
	for (const struct mount *mount = plan->mounts; mount < plan->mounts + plan->count; mount++) {
		if (mount->kind == MOUNT_FILTERED && strcmp(mount->path, parent_of(plan->isolated, path)) == 0)
			return true;
	}
	return false;
}

/* Whether the sandbox has this directory of the host, under this name. */
static bool has_directory(const struct plan *plan, const char *path)
{
	for (const struct mount *mount = plan->mounts; mount < plan->mounts + plan->count; mount++) {
		if (mount->alias != NULL && is_within(path, mount->alias))
			return true;
	}
	return is_visible(plan, path);
}

/* Such a file is often a link into /run, and is replaced by a rename, which a mount of the file would not follow. The
 * sandbox gets a copy at the place where the links leave what it can see. */
static void describe_name_file(const struct plan *plan, const char *name, struct words *words)
{
	struct isolated *isolated = plan->isolated;
	char resolved[PATH_MAX];
	const char *path = name;
	if (realpath(name, resolved) != NULL && hidden_above(plan, resolved) != NULL)
		return;
	for (int i = 0; isolated->request.image.size == 0 && has_directory(plan, parent_of(isolated, path)); i++) {
		char *target = read_link(isolated, path);
		if (i == LINKS_MAX || realpath(parent_of(isolated, path), resolved) == NULL)
			return;
		if (target == NULL && is_mounted_alone(plan, path) && access(path, F_OK) == 0)
			break;
		if (target == NULL)
			return;
		path = follow(isolated, resolved, target);
	}
	describe_parent(isolated, path, words);
	host_file_describe(isolated, name, path, words);
}

/* Where the link to a template has to be made, or NULL. It hides what the host has at that place. */
static const char *place_template(struct plan *plan, size_t index)
{
	const char *path = plan->isolated->request.template_paths.all[index].data;
	const char *replaced;
	if (path[0] != '/')
		return NULL;
	const char *resolved = template_on_host(plan->isolated, path, &replaced);
	if (!is_visible(plan, resolved))
		return plan->isolated->request.image.size == 0 ? path : NULL;
	words_add(&plan->hidden, replaced, NULL);
	return resolved;
}

static void make_plan(struct plan *plan, const char **template_links)
{
	struct isolated *isolated = plan->isolated;
	const struct isolation_request *request = &isolated->request;
	for (size_t i = 0; i < request->hidden.count; i++)
		hide(plan, request->hidden.all[i].data);
	for (size_t i = 0; request->image.size == 0 && i < sizeof system_paths / sizeof *system_paths; i++)
		add_if_present(plan, system_paths[i]);
	for (size_t i = 0; i < request->read_only.count; i++)
		add_declared(plan, MOUNT_READ_ONLY, request->read_only.all[i].data);
	for (size_t i = 0; i < request->writable.count; i++)
		add_declared(plan, MOUNT_WRITABLE, request->writable.all[i].data);
	if (request->image.size == 0)
		add_if_present(plan, mounts_find_program(isolated, "clusterctl"));
	for (size_t i = 0; i < request->template_paths.count; i++)
		template_links[i] = place_template(plan, i);
	for (size_t i = 0; i < plan->hidden.count; i++)
		add_cover(plan, plan->hidden.all[i]);
	if (plan->count != 0)
		qsort(plan->mounts, plan->count, sizeof *plan->mounts, parents_first);
}

void mounts_describe(struct isolated *isolated, struct words *words)
{
	struct plan plan = {.isolated = isolated};
	bool image = isolated->request.image.size != 0;
	size_t templates = isolated->request.template_paths.count;
	const char **template_links = arena_alloc(&isolated->arena, (templates + 1) * sizeof *template_links);
	uint64_t tmp_size = isolated->request.tmp_size;
	if (tmp_size != 0 && !image && bwrap_lacks(isolated->bwrap, "--size"))
		tmp_size = 0;
	make_plan(&plan, template_links);
	if (image)
		image_describe(isolated, words);
	else
		words_add(words, "--proc", "/proc", NULL);
	words_add(words, "--dev", "/dev", "--dir", SANDBOX_MARK, NULL);
	describe_temporary(tmp_size, "/dev/shm", words);
	if (!image)
		describe_temporary(tmp_size, "/tmp", words);
	host_describe_memory(isolated, words);
	for (size_t i = 0; i < plan.count; i++)
		describe_mount(&plan, &plan.mounts[i], words);
	describe_parent(isolated, isolated->directory, words);
	words_add(words, "--bind", isolated->directory, isolated->directory, NULL);
	volumes_describe(isolated, words);
	if (isolated->request.program.size != 0) {
		const char *program = join(isolated, isolated->directory, isolated->request.program.data);
		words_add(words, "--ro-bind", program, program, NULL);
	}
	for (size_t i = 0; i < plan.count; i++) {
		const struct mount *mount = &plan.mounts[i];
		if (!needs_link(&plan, mount))
			continue;
		describe_parent(isolated, mount->alias, words);
		words_add(words, "--symlink", mount->path, mount->alias, NULL);
	}
	for (size_t i = 0; i < HOST_FILES; i++)
		describe_name_file(&plan, name_files[i], words);
	templates_describe_directory(isolated, words);
	for (size_t i = 0; i < templates; i++) {
		if (template_links[i] != NULL)
			template_describe_link(i, template_links[i], words);
	}
	for (size_t i = 0; i < plan.count; i++) {
		if (plan.mounts[i].kind >= MOUNT_FILTERED)
			words_add(words, "--remount-ro", plan.mounts[i].path, NULL);
	}
	words_add(words, "--remount-ro", "/dev", NULL);
	if (!image)
		words_add(words, "--remount-ro", "/", NULL);
	mem_free(plan.mounts);
}
