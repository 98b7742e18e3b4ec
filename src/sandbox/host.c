/* Gives the planner its view of this host, and makes the plan of the command that is being started. */
#include "sandbox/internal.h"

#include "process/cgroup.h"
#include "sandbox/check.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

const char *host_find_program(struct isolated *isolated, const char *name)
{
	char *rest = arena_string(&isolated->arena, isolated->request.search);
	for (const char *directory = strsep(&rest, ":"); directory != NULL; directory = strsep(&rest, ":")) {
		const char *path = path_join(&isolated->arena, directory, name);
		if (directory[0] == '/' && launch_finds(path))
			return path;
	}
	return NULL;
}

/* Returns NULL on failure, with errno set. */
static const char *read_link(struct arena *arena, const char *path)
{
	char target[PATH_MAX];
	ssize_t size = readlink(path, target, sizeof target);
	return size > 0 ? arena_string(arena, (struct slice){target, (size_t)size}) : NULL;
}

static struct file_facts inspect(const struct file_view *view, const char *path)
{
	const struct isolated *isolated = view->context;
	struct stat status;
	if (isolated->layers.count != 0 && path_within(path, isolated->image.root))
		return layers_inspect(&isolated->layers, view->arena,
		                      path_move(view->arena, path, isolated->image.root, "/"));
	if (lstat(path, &status) != 0)
		return (struct file_facts){0};
	return (struct file_facts){status.st_mode, S_ISLNK(status.st_mode) ? read_link(view->arena, path) : NULL};
}

static int open_path(const struct file_view *view, const char *path, bool as_user, const char **ret_real)
{
	if (as_user)
		account_borrow(view->context);
	int descriptor = open(path, O_PATH | O_CLOEXEC);
	int failure = errno;
	if (as_user)
		account_return(view->context);
	if (descriptor < 0)
		return -failure;
	*ret_real = read_link(view->arena, text_format(view->arena, "/proc/self/fd/%d", descriptor));
	return *ret_real != NULL ? descriptor : -errno;
}

static void list(const struct file_view *view, const char *path, struct words *names)
{
	struct stat status;
	account_borrow(view->context);
	DIR *directory = opendir(path);
	for (const struct dirent *entry; directory != NULL && (entry = readdir(directory)) != NULL;) {
		if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
		    fstatat(dirfd(directory), entry->d_name, &status, AT_SYMLINK_NOFOLLOW) == 0)
			words_add(names, entry->d_name, NULL);
	}
	if (directory != NULL)
		closedir(directory);
	account_return(view->context);
}

static const char *find_memory_cgroup(struct isolated *isolated)
{
	char group[CGROUP_PATH_SIZE];
	char text[32];
	bool enforced = isolated->request.memory != 0 && cgroup_base(group) == 0 &&
	                cgroup_read(group, "memory.max", text, sizeof text) && text[0] != 'm' &&
	                strtoull(text, NULL, 10) <= isolated->request.memory;
	return enforced ? arena_string(&isolated->arena, slice_of(group)) : NULL;
}

void host_choose_runtime(struct isolated *isolated)
{
	const struct isolation_runtime *runtime = &isolated->request.runtime;
	const char *name = runtime->program.data;
	if (runtime->program.size != 0 && runtime_fits_kernel())
		isolated->runtime = name[0] != '/'       ? host_find_program(isolated, name)
		                    : launch_finds(name) ? name
		                                         : NULL;
	if (isolated->runtime == NULL && runtime->required)
		isolated_fail(isolated, 0, RUNTIME_MISSING);
}

/* `path` is relative to the working directory. This follows no link. If it fails, so does the mount, with the cause. */
static void make_mount_point(struct isolated *isolated, char *path, bool is_directory)
{
	int parent = open(isolated->directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
	while (parent >= 0) {
		const char *name = strsep(&path, "/");
		if (path == NULL && !is_directory)
			mknodat(parent, name, S_IFREG | 0644, 0);
		else if (mkdirat(parent, name, 0755) == 0)
			(void)!fchmodat(parent, name, 0755, AT_SYMLINK_NOFOLLOW);
		int next = path != NULL ? openat(parent, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC) : -1;
		close(parent);
		parent = next;
	}
}

/* The mount in which `mount` lies, or NULL. */
static const struct plan_mount *mount_around(const struct launch_plan *plan, const struct plan_mount *mount)
{
	for (const struct plan_mount *above = mount; above > plan->mounts;) {
		above--;
		if (path_within(mount->target, above->target) && strcmp(mount->target, above->target) != 0)
			return above;
	}
	return NULL;
}

static bool mounts_directory(const struct plan_mount *mount)
{
	struct stat status;
	return mount->source == NULL || (stat(mount->source, &status) == 0 && S_ISDIR(status.st_mode));
}

/* A back end cannot create a mount point in a read-only mount, and `files` ships no empty directory that could be one. */
static void make_shipped_mount_points(struct isolated *isolated)
{
	const struct launch_plan *plan = &isolated->plan;
	for (size_t i = 0; i < plan->mount_count; i++) {
		const struct plan_mount *mount = &plan->mounts[i];
		const struct plan_mount *above = mount->layer == LAYER_TASK ? mount_around(plan, mount) : NULL;
		if (above == NULL || above->kind != MOUNT_BIND || above->writable ||
		    !path_within(above->source, isolated->directory))
			continue;
		const char *path = path_move(&isolated->arena, mount->target, above->target, above->source);
		make_mount_point(isolated, path_move(&isolated->arena, path, isolated->directory, "/") + 1,
		                 mounts_directory(mount));
	}
}

/* A back end would report these mistakes with paths that mean nothing to the author of the job. */
static void check_mount_point(const struct file_view *view, const struct plan_mount *mount)
{
	struct isolated *isolated = view->context;
	const struct plan_mount *above = mount_around(&isolated->plan, mount);
	bool in_image = above == NULL && isolated->request.image.size != 0 && !path_within(mount->target, "/dev");
	if (!(in_image || (above != NULL && above->kind == MOUNT_BIND)) ||
	    (mount->source != NULL && access(mount->source, F_OK) != 0))
		return;
	const char *top = in_image ? "/" : above->target;
	const char *source = in_image ? isolated->image.root : above->source;
	const char *existing = mount->target;
	mode_t mode;
	while ((mode = inspect(view, path_move(view->arena, existing, top, source)).mode) == 0 &&
	       strcmp(existing, top) != 0)
		existing = path_parent(view->arena, existing);
	bool is_directory = mounts_directory(mount);
	const char *start = text_format(view->arena, "cannot mount a %s at %s", is_directory ? "directory" : "file",
	                                mount->target);
	if (mode != 0 && !S_ISDIR(mode) && (is_directory || existing != mount->target))
		isolated_fail(isolated, 0, "%s, because %s is not a directory", start, existing);
	if (S_ISDIR(mode) && !is_directory && existing == mount->target)
		isolated_fail(isolated, 0, "%s, because that is a directory", start);
	if (!in_image && !above->writable && access(path_move(view->arena, mount->target, top, source), F_OK) != 0 &&
	    errno == ENOENT)
		isolated_fail(isolated, 0, "%s, because the read-only mount %s lacks that path; create it there first",
		              start, top);
}

void host_make_plan(struct isolated *isolated)
{
	const struct file_view view = {&isolated->arena, isolated, inspect, open_path, list};
	const struct plan_input input = {
		.request = &isolated->request,
		.argv = isolated->launch->argv,
		.env = isolated->launch->env,
		.directory = isolated->directory,
		.account = &isolated->account,
		.image = isolated->request.image.size != 0 ? &isolated->image : NULL,
		.clusterctl = host_find_program(isolated, "clusterctl"),
		.memory_cgroup = find_memory_cgroup(isolated),
		.has_runtime = isolated->runtime != NULL,
		.view = &view,
	};
	struct plan_failure failure;
	if (!plan_make(&input, &isolated->plan, &failure))
		isolated_fail(isolated, failure.number, "%s", failure.text);
	make_shipped_mount_points(isolated);
	for (size_t i = 0; i < isolated->plan.mount_count && isolated->request.beside == 0; i++) {
		if (isolated->plan.mounts[i].layer == LAYER_TASK)
			check_mount_point(&view, &isolated->plan.mounts[i]);
	}
	if (isolated->request.beside != 0) /* the task must not find a way to the host's copy of its image */
		layers_close(&isolated->layers);
}

/* A daemon cannot borrow an account, and must not keep the descriptor. */
static int find_path(const struct file_view *view, const char *path, bool as_user, const char **ret_real)
{
	(void)as_user;
	int descriptor = open_path(view, path, false, ret_real);
	return descriptor < 0 ? descriptor : close(descriptor);
}

int isolation_check(const struct isolation_request *request, struct error *error)
{
	struct buffer packed = BUFFER_EMPTY;
	struct isolated isolated = {0};
	struct plan_failure failure = {0};
	isolation_request_pack(request, &packed);
	request = isolation_request_unpack(packed.data);
	if (request->image.size == 0)
		account_choose(request, &isolated.account, &failure);
	plan_check_paths(request, &(struct file_view){&isolated.arena, &isolated, inspect, find_path, NULL}, &failure);
	arena_finish(&isolated.arena);
	buffer_finish(&packed);
	if (failure.number != 0)
		return error_set(error, ERR_DENIED, "%s: %s", failure.text, strerror(failure.number));
	return failure.text[0] != '\0' ? error_set(error, ERR_DENIED, "%s", failure.text) : 0;
}
