/* Plans the file system of a sandbox. See plan.h.
 *
 * Each path that the host shares is opened first, checked under the name that it really has, and mounted by its
 * descriptor. A symbolic link therefore cannot lead around a check, even if it changes in between.
 *
 * A hidden directory is covered with an empty one. That does not work for a file, because the kernel drops the mount
 * when the file is replaced by a rename. Instead, the file's directory is covered and its other entries are mounted
 * again. */
#include "sandbox/plan.h"

#include "base/memory.h"
#include "overlay/ipv4.h"
#include "overlay/protocol.h"
#include "sandbox/frames.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static const char *const system_paths[] = {"/usr", "/etc",   "/opt",   "/bin",   "/sbin",
                                           "/lib", "/lib32", "/lib64", "/libx32"};

/* A directory or file of the host that the sandbox gets. */
struct share {
	enum origin { SYSTEM, DECLARED, MOVED, WORK, VOLUME, MEMORY } origin; /* MOVED is from `mounts` */
	const char *name;                                                     /* that was asked for */
	const char *source; /* on the host; contains no links up to the origin MOVED; NULL for MEMORY */
	const char *place;  /* where the command finds it */
	const char *target; /* the same, without the image's links; NULL: it is not mounted, or not yet */
	int descriptor;
	bool writable;
	bool shared;   /* a volume that other tasks may write to */
	uint64_t size; /* of MEMORY */
	bool covered;  /* another share contains it, so only its name may be missing */
	bool second;   /* it repeats another share, under the name that was asked for */
};

struct planner {
	const struct plan_input *input;
	const struct isolation_request *request;
	const struct file_view *view;
	struct arena *arena;
	struct plan_failure *failure;
	struct words hidden; /* the targets of `request->hidden`, and the links that lead to them */
	struct share *shares;
	size_t share_count;
	size_t share_capacity;
	struct plan_mount *mounts;
	size_t mount_count;
	size_t mount_capacity;
};

static struct file_facts inspect(const struct planner *planner, const char *path)
{
	return planner->view->inspect(planner->view, path);
}

static const char *real_parent(const struct planner *planner, const char *path)
{
	return view_real(planner->view, path_parent(planner->arena, path));
}

/* ---- What is hidden ---- */

static void hide(struct planner *planner, const char *path)
{
	const char *directory;
	for (int i = 0; i < LINKS_MAX && (directory = real_parent(planner, path)) != NULL; i++) {
		const char *name = strrchr(path, '/') + 1;
		if (name[0] == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
			words_add(&planner->hidden, view_real(planner->view, path), NULL);
			return;
		}
		path = path_join(planner->arena, directory, name);
		words_add(&planner->hidden, path, NULL);
		const char *link = inspect(planner, path).link;
		if (link == NULL)
			return;
		path = link[0] == '/' ? link : path_join(planner->arena, directory, link);
	}
}

static void hide_all(struct planner *planner)
{
	for (size_t i = 0; i < planner->request->hidden.count; i++)
		hide(planner, planner->request->hidden.all[i].data);
}

static bool is_hidden(const struct planner *planner, const char *path)
{
	for (size_t i = 0; i < planner->hidden.count; i++) {
		if (path_within(path, planner->hidden.all[i]))
			return true;
	}
	return false;
}

/* Returns a hidden path whose target or name lies in `directory`, or NULL. */
static const char *hidden_below(const struct planner *planner, const char *directory)
{
	const struct isolation_paths *named = &planner->request->hidden;
	for (size_t i = 0; i < planner->hidden.count; i++) {
		if (path_within(planner->hidden.all[i], directory))
			return planner->hidden.all[i];
	}
	for (size_t i = 0; i < named->count; i++) {
		for (const char *path = named->all[i].data; path[1] != '\0';) {
			path = path_parent(planner->arena, path);
			const char *real = view_real(planner->view, path);
			if (real != NULL && path_within(real, directory))
				return named->all[i].data;
		}
	}
	return NULL;
}

/* ---- What is shared ---- */

static void share(struct planner *planner, struct share added)
{
	mem_grow(planner->shares, planner->share_capacity, planner->share_count + 1);
	planner->shares[planner->share_count++] = added;
}

/* Whether the sandbox has this path of the host under the same name. */
static bool is_visible(const struct planner *planner, const char *path)
{
	for (size_t i = 0; i < planner->share_count; i++) {
		if (planner->shares[i].origin <= DECLARED && path_within(path, planner->shares[i].source))
			return true;
	}
	return false;
}

static void share_if_present(struct planner *planner, const char *name)
{
	const char *real;
	int descriptor = name != NULL ? planner->view->open(planner->view, name, false, &real) : -1;
	if (descriptor >= 0 && !is_hidden(planner, real) && strcmp(real, "/") != 0)
		share(planner, (struct share){SYSTEM, name, real, real, .descriptor = descriptor,
		                              .covered = is_visible(planner, real)});
}

static bool is_allowed(const struct planner *planner, const char *path, const struct isolation_paths *allowed)
{
	for (size_t i = 0; i < allowed->count; i++) {
		const char *real = view_real(planner->view, allowed->all[i].data);
		if (real != NULL && path_within(path, real))
			return true;
	}
	return false;
}

/* `place` is NULL if the command is to find the path under its own name. */
static void share_declared(struct planner *planner, const char *name, const char *place, bool writable)
{
	const struct isolation_request *request = planner->request;
	struct plan_failure *failure = planner->failure;
	const char *setting = writable ? "writable" : "read_only";
	const char *real;
	/* Declaring a path must not give access that the user would not have outside the sandbox. */
	int descriptor = planner->view->open(planner->view, name, true, &real);
	if (descriptor < 0)
		plan_fail(failure, -descriptor, "cannot open the %s path %s", setting, name);
	else if ((request->restricted || request->limits_paths) &&
	         !is_allowed(planner, real, &request->allowed_writable) &&
	         (writable || !is_allowed(planner, real, &request->allowed_read_only)))
		plan_fail(failure, 0, "this node does not allow the %s path %s; see its option sandbox-%s", setting,
		          real, writable ? "writable" : "read-only");
	else if (real[0] != '/' || path_within("/dev", real) ||
	         (path_within(real, "/proc") && (place == NULL || writable)))
		plan_fail(failure, 0, "the %s path %s cannot be used: a sandbox has its own /, /dev and /proc", setting,
		          name);
	else if (is_hidden(planner, real))
		plan_fail(failure, 0, "the %s path %s is private to the node", setting, name);
	/* A task could move a hidden file out of its cover by renaming a directory above it. */
	else if (writable && hidden_below(planner, real) != NULL)
		plan_fail(failure, 0, "the writable path %s contains files that are private to the node, such as %s",
		          name, hidden_below(planner, real));
	else
		share(planner,
		      (struct share){place != NULL ? MOVED : DECLARED, name, real, place != NULL ? place : real,
		                     .descriptor = descriptor, .writable = writable});
}

static void share_mounts(struct planner *planner)
{
	const struct isolation_request *request = planner->request;
	for (size_t i = 0; i < request->mount_targets.count; i++) {
		const struct isolation_mount *mount = &request->mounts[i];
		const char *source = request->mount_sources.all[i].data;
		const char *place = request->mount_targets.all[i].data;
		struct share added = {
			MEMORY, place, NULL, place, .descriptor = -1, .writable = mount->writable, .size = mount->size};
		if (mount->from == ISOLATION_FROM_WORK) {
			added.origin = WORK;
			added.source = path_join(planner->arena, planner->input->directory, source);
		}
		if (mount->from == ISOLATION_FROM_HOST)
			share_declared(planner, source, place, mount->writable);
		else
			share(planner, added);
	}
}

/* A task that has the whole volume can make links in it, so a part is checked and mounted through a descriptor. */
static int open_subpath(struct planner *planner, const char **source, const char *subpath, const char *place)
{
	const char *volume = view_follow(planner->view, "/", *source);
	const char *real = NULL;
	*source = path_join(planner->arena, volume != NULL ? volume : *source, subpath);
	int descriptor = planner->view->open(planner->view, *source, false, &real);
	if (descriptor < 0 || strcmp(real, *source) != 0)
		plan_fail(planner->failure, 0,
		          "cannot mount %s, because %s is missing in its volume or leads through a link", place,
		          subpath);
	return descriptor;
}

/* The node has created these directories and chosen their paths, so they are not checked like those that a job declares. */
static void share_own(struct planner *planner)
{
	const struct isolation_request *request = planner->request;
	const char *work = planner->input->directory;
	share(planner, (struct share){WORK, work, work, work, .descriptor = -1, .writable = true});
	for (size_t i = 0; i < request->volume_sources.count; i++) {
		const char *place = request->volume_targets.all[i].data;
		const char *source = request->volume_sources.all[i].data;
		int descriptor = -1;
		if (i < request->volume_subpaths.count && request->volume_subpaths.all[i].size != 0)
			descriptor = open_subpath(planner, &source, request->volume_subpaths.all[i].data, place);
		share(planner, (struct share){VOLUME, place, source, place, .descriptor = descriptor,
		                              .writable = (request->read_only_volumes >> i & 1) == 0,
		                              .shared = (request->shared_volumes >> i & 1) != 0});
	}
}

/* Whether the name that was asked for, which leads through a link, would be missing in the sandbox. */
static bool lacks_name(const struct planner *planner, const struct share *one)
{
	if (one->origin > DECLARED || is_visible(planner, one->name))
		return false;
	for (const struct share *other = planner->shares; other < planner->shares + planner->share_count; other++) {
		if (other->origin <= DECLARED && path_within(one->name, other->name) &&
		    (other < one || strcmp(one->name, other->name) != 0))
			return false;
	}
	return true;
}

/* ---- Mounts ---- */

static void add(struct planner *planner, enum mount_kind kind, enum mount_layer layer, const char *target,
                const char *source)
{
	mem_grow(planner->mounts, planner->mount_capacity, planner->mount_count + 1);
	size_t number = planner->mount_count++;
	planner->mounts[number] = (struct plan_mount){
		kind, layer, target, source, .descriptor = -1, .optional = layer == LAYER_ENTRY, .number = number};
}

/* The innermost of the shares mounted so far that contains `place`, or NULL. */
static const struct share *share_around(const struct planner *planner, const char *place)
{
	const struct share *around = NULL;
	for (const struct share *one = planner->shares; one < planner->shares + planner->share_count; one++) {
		if (one->target != NULL && path_within(place, one->place))
			around = one;
	}
	return around;
}

static enum mount_layer layer_of(const struct share *one)
{
	return one->origin > DECLARED ? LAYER_TASK : one->writable ? LAYER_WRITABLE : LAYER_READ_ONLY;
}

/* The share whose files the sandbox shows at `target`, or NULL. This must agree with outer_mount_first. */
static const struct share *share_on_top(const struct planner *planner, const char *target)
{
	const struct share *top = NULL;
	for (const struct share *one = planner->shares; one < planner->shares + planner->share_count; one++) {
		if (one->target == NULL || !path_within(target, one->target))
			continue;
		int order = top != NULL ? strcmp(one->target, top->target) : 1;
		if (order > 0 || (order == 0 && layer_of(one) >= layer_of(top)))
			top = one;
	}
	return top;
}

/* The target for a mount that the command is to find at `place`. bwrap does not follow the links of an image. */
static const char *target_of(const struct planner *planner, const char *place)
{
	const struct image_config *image = planner->input->image;
	const struct share *around = share_around(planner, place);
	if (around != NULL)
		return path_move(planner->arena, place, around->place, around->target);
	const char *target = image != NULL ? view_follow(planner->view, image->root, place) : place;
	if (target == NULL)
		plan_fail(planner->failure, 0, "the links to %s form a loop in the image", place);
	return target != NULL ? target : place;
}

static int outer_share_first(const void *left, const void *right)
{
	const struct share *a = left;
	const struct share *b = right;
	int order = strcmp(a->place, b->place);
	return order != 0               ? order
	       : a->origin != b->origin ? (int)a->origin - (int)b->origin
	                                : a->writable - b->writable;
}

/* Whether two shares may have the same target. The origin of `lower` is not greater than that of `upper`. */
static bool may_meet(const struct share *lower, const struct share *upper)
{
	bool same = lower->source != NULL && upper->source != NULL && strcmp(lower->source, upper->source) == 0;
	if (lower->origin == SYSTEM)
		return true;
	if (upper->origin == DECLARED)
		return same || lower->second || upper->second;
	/* A volume may hide a declared path, as it did in release 0.3. The checker warns about that. */
	if (lower->origin == DECLARED)
		return upper->origin == VOLUME;
	return same && lower->writable == upper->writable;
}

/* The checker cannot know where the links of an image lead. */
static void check_target(const struct planner *planner, const struct share *one)
{
	if (strcmp(one->target, one->place) != 0 &&
	    (path_within("/dev", one->target) || path_within(one->target, "/proc")))
		plan_fail(planner->failure, 0,
		          "%s leads to %s in the image, but a sandbox has its own /, /dev and /proc", one->place,
		          one->target);
	for (const struct share *other = planner->shares; other < one; other++) {
		if (other->target == NULL || strcmp(other->target, one->target) != 0 ||
		    (other->origin <= one->origin ? may_meet(other, one) : may_meet(one, other)))
			continue;
		if (strcmp(other->place, one->place) != 0)
			plan_fail(planner->failure, 0,
			          "%s and %s are the same path through a link in the image; mount only one of them",
			          other->place, one->place);
		else if (other->origin == DECLARED)
			plan_fail(planner->failure, 0, "%s is the path of a mount, and also a %s path", one->place,
			          other->writable ? "writable" : "read_only");
		else
			plan_fail(planner->failure, 0, "%s is the path of two mounts", one->place);
	}
}

static void mount_share(struct planner *planner, struct share *one)
{
	const struct share *around = share_around(planner, one->place);
	if (one->covered || (one->origin == SYSTEM && around != NULL && around->origin == VOLUME))
		return;
	bool device = one->origin <= MOVED && one->writable && path_within(one->source, "/dev") &&
	              !path_within(one->source, "/dev/shm");
	one->target = target_of(planner, one->place);
	check_target(planner, one);
	add(planner,
	    one->origin == MEMORY ? MOUNT_TEMPORARY
	    : device              ? MOUNT_DEVICE
	                          : MOUNT_BIND,
	    layer_of(one), one->target, one->source);
	planner->mounts[planner->mount_count - 1].descriptor = one->descriptor;
	planner->mounts[planner->mount_count - 1].writable = one->writable;
	planner->mounts[planner->mount_count - 1].size = one->size;
}

/* A name that leads through a link of the host becomes a link. An image may have its own file or link there, so it gets
 * a second mount instead. */
static void mount_shares(struct planner *planner)
{
	for (size_t i = 0, count = planner->share_count; i < count; i++) {
		struct share again = planner->shares[i];
		again.place = again.name;
		again.second = true;
		if (!lacks_name(planner, &planner->shares[i]))
			continue;
		if (planner->input->image != NULL)
			share(planner, again);
		else
			add(planner, MOUNT_LINK, LAYER_NODE, again.name, again.source);
	}
	qsort(planner->shares, planner->share_count, sizeof *planner->shares, outer_share_first);
	for (size_t i = 0; i < planner->share_count; i++)
		mount_share(planner, &planner->shares[i]);
}

static bool has_mount(const struct planner *planner, enum mount_layer layer, const char *target)
{
	for (size_t i = 0; i < planner->mount_count; i++) {
		if (planner->mounts[i].layer == layer && strcmp(planner->mounts[i].target, target) == 0)
			return true;
	}
	return false;
}

/* Files that not everybody may read are left out too, because they may be old or new copies of the hidden one. */
static void mount_entries(struct planner *planner, const char *directory, const char *target)
{
	struct words names = {.arena = planner->arena};
	planner->view->list(planner->view, directory, &names);
	for (size_t i = 0; i < names.count; i++) {
		const char *path = path_join(planner->arena, directory, names.all[i]);
		const char *inside = path_join(planner->arena, target, names.all[i]);
		struct file_facts file = is_hidden(planner, path) ? (struct file_facts){0} : inspect(planner, path);
		if (file.link != NULL)
			add(planner, MOUNT_LINK, LAYER_ENTRY, inside, file.link);
		else if (S_ISDIR(file.mode) || (S_ISREG(file.mode) && (file.mode & S_IROTH) != 0))
			add(planner, MOUNT_BIND, LAYER_ENTRY, inside, path);
	}
}

static void cover(struct planner *planner, const struct share *one, const char *hidden)
{
	enum mount_layer layer = S_ISDIR(inspect(planner, hidden).mode) ? LAYER_EMPTY : LAYER_FILTER;
	const char *directory = layer == LAYER_EMPTY ? hidden : path_parent(planner->arena, hidden);
	if (!path_within(directory, one->source) || (layer == LAYER_FILTER && is_hidden(planner, directory)))
		return;
	const char *target = path_move(planner->arena, directory, one->source, one->target);
	/* Another share may lie on top. If that shows the same directory, it gets the cover itself. */
	if (share_on_top(planner, target) != one || has_mount(planner, layer, target))
		return;
	add(planner, MOUNT_COVER, layer, target, NULL);
	if (layer == LAYER_FILTER)
		mount_entries(planner, directory, target);
}

static void cover_hidden(struct planner *planner)
{
	for (const struct share *one = planner->shares; one < planner->shares + planner->share_count; one++) {
		for (size_t i = 0; one->origin <= MOVED && one->target != NULL && i < planner->hidden.count; i++)
			cover(planner, one, planner->hidden.all[i]);
	}
}

/* ---- The node's own files ---- */

/* Whether the sandbox has this directory of the host, under this name. */
static bool has_directory(const struct planner *planner, const char *path)
{
	for (const struct share *one = planner->shares; one < planner->shares + planner->share_count; one++) {
		if (one->origin <= DECLARED && path_within(path, one->name))
			return true;
	}
	return is_visible(planner, path);
}

/* Joins without looking at the file system, where the directories of a link's target may be links themselves. */
static const char *join_link(struct arena *arena, const char *directory, const char *link)
{
	const char *path = link[0] == '/' ? "/" : directory;
	for (char *rest = text_format(arena, "%s", link); rest != NULL;) {
		const char *part = strsep(&rest, "/");
		if (strcmp(part, "..") == 0)
			path = path_parent(arena, path);
		else if (part[0] != '\0' && strcmp(part, ".") != 0)
			path = path_join(arena, path, part);
	}
	return path;
}

static bool task_mounts_file(const struct planner *planner, const char *name)
{
	const char *target = target_of(planner, name);
	const struct share *top = share_on_top(planner, target);
	return top != NULL && top->origin > DECLARED && strcmp(top->target, target) == 0;
}

/* Such a file is often a link into /run, and is replaced by a rename, which a mount of the file would not follow. The
 * sandbox gets a copy at the place where the links leave what it can see. */
static void mount_name_file(struct planner *planner, const char *name, const char *appended)
{
	const char *real = view_real(planner->view, name);
	const char *path = name;
	if ((real != NULL && is_hidden(planner, real)) || task_mounts_file(planner, name))
		return;
	for (int i = 0; planner->input->image == NULL && has_directory(planner, path_parent(planner->arena, path));
	     i++) {
		struct file_facts file = inspect(planner, path);
		const char *directory = real_parent(planner, path);
		if (i == LINKS_MAX || directory == NULL)
			return;
		if (file.link == NULL && file.mode != 0 &&
		    has_mount(planner, LAYER_FILTER, path_parent(planner->arena, path)))
			break;
		if (file.link == NULL)
			return;
		path = join_link(planner->arena, directory, file.link);
	}
	add(planner, MOUNT_COPY, LAYER_NODE, target_of(planner, path), name);
	planner->mounts[planner->mount_count - 1].appended = appended;
}

/* In a cluster network, the host's file is hidden and replaced, unless the task has declared that path itself. */
static void replace_name_file(struct planner *planner, const char *name, const char *source, const char *appended)
{
	if (task_mounts_file(planner, name))
		return;
	add(planner, MOUNT_COPY, LAYER_NODE, target_of(planner, name), source);
	planner->mounts[planner->mount_count - 1].appended = appended;
}

static void mount_name_files(struct planner *planner, const char *host_name)
{
	struct arena *arena = planner->arena;
	const struct isolation_request *request = planner->request;
	if (request->allocation != 0) { /* a name in the host's /etc/hosts must not hide that of a job */
		replace_name_file(
			planner, "/etc/resolv.conf",
			path_join(arena, request->tasks_directory.data, ROUTER_DIRECTORY "/" ROUTER_RESOLV_CONF), NULL);
		replace_name_file(planner, "/etc/hosts", "/dev/null",
		                  text_format(arena, "127.0.0.1\tlocalhost\n::1\tlocalhost\n" IPV4_FORMAT "\t%s\n%s",
		                              IPV4_ARGS(request->own_address), request->host_name.data,
		                              request->hosts.size != 0 ? request->hosts.data : ""));
	} else {
		mount_name_file(planner, "/etc/resolv.conf", NULL);
		mount_name_file(planner, "/etc/hosts",
		                host_name != NULL ? text_format(arena, "\n" FORWARDED_HOST "\t%s\n", host_name) : NULL);
	}
	if (host_name != NULL)
		add(planner, MOUNT_TEXT, LAYER_BASE, target_of(planner, "/etc/hostname"),
		    text_format(arena, "%s\n", host_name));
}

/* Where the link to a template has to be made, or NULL. It hides what the host has at that place. The links in an
 * image's own directories are a layer of its root (templates.c). */
static const char *place_template(struct planner *planner, const char *path)
{
	const char *existing = path;
	const char *real;
	if (path[0] != '/')
		return NULL;
	do
		real = view_real(planner->view, existing = path_parent(planner->arena, existing));
	while (real == NULL || !S_ISDIR(inspect(planner, real).mode));
	const char *resolved = path_move(planner->arena, path, existing, real);
	if (!is_visible(planner, resolved))
		return planner->input->image == NULL ? path : NULL;
	char *first = path_move(planner->arena, path, existing, "/") + 1;
	words_add(&planner->hidden, path_join(planner->arena, real, strsep(&first, "/")), NULL);
	return resolved;
}

static void mount_templates(struct planner *planner)
{
	const struct isolation_request *request = planner->request;
	if (request->templates.size != 0)
		add(planner, MOUNT_BIND, LAYER_NODE, ISOLATION_TEMPLATES,
		    path_join(planner->arena, request->templates.data, "files"));
	for (size_t i = 0; i < request->template_paths.count; i++) {
		const char *place = place_template(planner, request->template_paths.all[i].data);
		if (place == NULL)
			continue;
		const char *directory = target_of(planner, path_parent(planner->arena, place));
		add(planner, MOUNT_LINK, LAYER_NODE, path_join(planner->arena, directory, strrchr(place, '/') + 1),
		    text_format(planner->arena, ISOLATION_TEMPLATES "/%zu", i));
	}
}

/* Runtimes look for the cgroup that /proc/self/cgroup names, which a new cgroup namespace makes "/". Where the kernel
 * does not enforce the limit, a plain file still serves those that read memory.max without checking the mount. */
static void mount_memory_limit(struct planner *planner)
{
	if (planner->request->memory == 0 || share_around(planner, PLAN_CGROUP) != NULL)
		return;
	if (planner->input->memory_cgroup != NULL)
		add(planner, MOUNT_BIND, LAYER_BASE, PLAN_CGROUP, planner->input->memory_cgroup);
	else
		add(planner, MOUNT_TEXT, LAYER_BASE, PLAN_CGROUP "/memory.max",
		    text_format(planner->arena, "%" PRIu64 "\n", planner->request->memory));
}

static void mount_temporary(struct planner *planner, const char *target)
{
	add(planner, MOUNT_TEMPORARY, LAYER_BASE, target, NULL);
	planner->mounts[planner->mount_count - 1].size = planner->request->memory;
}

/* ---- The plan ---- */

/* A link within a share would move a mount elsewhere, or separate it from its covers. A task may have left it there. */
static void check_mount_point(const struct planner *planner, const struct plan_mount *mount)
{
	const char *target = mount->kind == MOUNT_LINK ? path_parent(planner->arena, mount->target) : mount->target;
	const struct share *above = share_on_top(planner, path_parent(planner->arena, target));
	if (above == NULL || above->source == NULL || mount->layer == LAYER_ENTRY ||
	    (above->origin <= DECLARED && mount->layer == LAYER_NODE))
		return;
	const char *inner = path_move(planner->arena, target, above->target, "/");
	const char *followed = view_follow(planner->view, above->source, inner);
	if (followed == NULL || strcmp(followed, inner) != 0)
		plan_fail(planner->failure, 0, "cannot mount %s, because the %s at %s has a link in that path",
		          mount->target, above->origin == VOLUME ? "volume" : "mount", above->place);
	/* Another task could still make such a link before the mount. */
	if (planner->request->restricted && (above->shared || (above->origin <= MOVED && above->writable)) &&
	    (mount->source == NULL || strcmp(mount->source, path_move(planner->arena, inner, "/", above->source)) != 0))
		plan_fail(planner->failure, 0,
		          "a node with sandbox-strict cannot mount %s within the writable mount %s", mount->target,
		          above->place);
}

static void share_paths(struct planner *planner)
{
	const struct isolation_request *request = planner->request;
	for (size_t i = 0; i < request->read_only.count; i++)
		share_declared(planner, request->read_only.all[i].data, NULL, false);
	for (size_t i = 0; i < request->writable.count; i++)
		share_declared(planner, request->writable.all[i].data, NULL, true);
}

void plan_check_paths(const struct isolation_request *request, const struct file_view *view,
                      struct plan_failure *failure)
{
	struct planner planner = {NULL, request, view, view->arena, failure, .hidden = {.arena = view->arena}};
	hide_all(&planner);
	share_paths(&planner);
	for (size_t i = 0; i < request->mount_sources.count; i++) {
		const struct isolation_mount *mount = &request->mounts[i];
		const char *source = request->mount_sources.all[i].data;
		bool will_be_created = mount->create && isolation_creates_paths(request) &&
		                       view_real(view, source) == NULL;
		if (mount->from == ISOLATION_FROM_HOST && !will_be_created)
			share_declared(&planner, source, NULL, mount->writable);
	}
	mem_free(planner.shares);
}

static void collect_shares(struct planner *planner)
{
	bool of_host = planner->input->image == NULL;
	for (size_t i = 0; of_host && i < sizeof system_paths / sizeof *system_paths; i++)
		share_if_present(planner, system_paths[i]);
	share_paths(planner);
	if (of_host)
		share_if_present(planner, planner->input->clusterctl);
	share_mounts(planner);
	share_own(planner);
}

static int outer_mount_first(const void *left, const void *right)
{
	const struct plan_mount *a = left;
	const struct plan_mount *b = right;
	int order = strcmp(a->target, b->target);
	if (order != 0)
		return order;
	return a->layer != b->layer ? (int)a->layer - (int)b->layer : (int)a->number - (int)b->number;
}

void plan_mounts(const struct plan_input *input, struct launch_plan *plan, struct plan_failure *failure)
{
	const struct isolation_request *request = input->request;
	struct arena *arena = input->view->arena;
	struct planner planner = {input, request, input->view, arena, failure, .hidden = {.arena = arena}};
	hide_all(&planner);
	collect_shares(&planner);
	mount_shares(&planner);
	mount_templates(&planner);
	if (request->allocation != 0 && input->image == NULL)
		words_add(&planner.hidden, "/etc/resolv.conf", "/etc/hosts", NULL);
	cover_hidden(&planner);
	mount_temporary(&planner, "/dev/shm");
	if (input->image == NULL)
		mount_temporary(&planner, "/tmp");
	mount_memory_limit(&planner);
	if (request->program.size != 0) {
		const char *program = path_join(arena, input->directory, request->program.data);
		add(&planner, MOUNT_BIND, LAYER_NODE, target_of(&planner, program), program);
	}
	mount_name_files(&planner, plan->host_name);
	for (size_t i = 0; i < planner.mount_count; i++)
		check_mount_point(&planner, &planner.mounts[i]);
	qsort(planner.mounts, planner.mount_count, sizeof *planner.mounts, outer_mount_first);
	plan->mount_count = planner.mount_count;
	plan->mounts = arena_alloc(arena, planner.mount_count * sizeof *plan->mounts);
	memcpy(plan->mounts, planner.mounts, planner.mount_count * sizeof *plan->mounts);
	mem_free(planner.mounts);
	mem_free(planner.shares);
}
