/* Prepares the files of an OCI bundle: the root, which is an overlay on the image, and the source of each mount.
 *
 * The bundle is a tmpfs that only the monitor's mount namespace has. It is mounted on the image's directory, which the
 * monitor no longer needs by then. Sources are mounted here first, through the descriptors that the planner has
 * checked, because a runtime only takes names. */
#include "sandbox/runtime.h"
#include "os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <unistd.h>

bool mounts_restrict(const char *path, unsigned long flags)
{
	/* struct mount_attr, which older C libraries lack. It has the same bits for these flags. */
	const uint64_t attributes[4] = {flags & (MS_RDONLY | MS_NOSUID | MS_NODEV)};
	return syscall(SYS_mount_setattr, AT_FDCWD, path, AT_RECURSIVE, attributes, sizeof attributes) == 0;
}

void bundle_begin(const struct isolated *isolated)
{
	if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0)
		isolated_fail(isolated, errno, "cannot create a mount namespace");
}

static const char *name_of(struct isolated *isolated, int descriptor)
{
	return text_format(&isolated->arena, "/proc/self/fd/%d", descriptor);
}

/* The options of an overlay cannot hold every path, but they can hold this name for it. */
static const char *open_directory(struct isolated *isolated, const char *path)
{
	int directory = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (directory < 0)
		isolated_fail(isolated, errno, "cannot open %s", path);
	return name_of(isolated, directory);
}

static void make_directories(const struct isolated *isolated, const char *path)
{
	if (file_make_parents(AT_FDCWD, path, 0755) != 0 || (mkdir(path, 0755) != 0 && errno != EEXIST))
		isolated_fail(isolated, errno, "cannot create %s", path);
}

/* The changes end with the command, so `volatile` spares the kernel from syncing them. */
static bool mount_overlay(struct isolated *isolated, const char *layers, const char *changes, const char *root)
{
	struct arena *arena = &isolated->arena;
	char *upper = path_join(arena, changes, "upper");
	char *work = path_join(arena, changes, "work");
	make_directories(isolated, upper);
	make_directories(isolated, work);
	const char *options = text_format(arena, "lowerdir=%s,upperdir=%s,workdir=%s,volatile", layers,
	                                  open_directory(isolated, upper), open_directory(isolated, work));
	return mount("overlay", root, "overlay", MS_NODEV, options) == 0;
}

/* Returns whether the changes go to disk. Some file systems, such as NFS or another overlay, cannot take them. */
static bool mount_root(struct isolated *isolated, const char *layers, const char *bundle)
{
	const struct isolation_request *request = &isolated->request;
	char *root = path_join(&isolated->arena, bundle, "rootfs");
	make_directories(isolated, root);
	bool on_disk = request->root_changes.size != 0 &&
	               mount_overlay(isolated, layers, request->root_changes.data, root);
	if (!on_disk && request->root_limited)
		isolated_fail(isolated, errno,
		              "`root_disk` needs a data directory that can hold the changes of an overlay");
	if (!on_disk && !mount_overlay(isolated, layers, path_join(&isolated->arena, bundle, "changes"), root))
		isolated_fail(isolated, errno, "cannot mount the image");
	make_directories(isolated, text_format(&isolated->arena, "%s" SANDBOX_MARK, root));
	if (isolated->plan.image_directory != NULL)
		make_directories(isolated, path_move(&isolated->arena, isolated->plan.image_directory, "/", root));
	return on_disk;
}

static void write_file(const struct isolated *isolated, const char *path, struct slice content)
{
	int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
	if (file < 0 || file_write_all(file, content) != 0 || close(file) != 0)
		isolated_fail(isolated, errno, "cannot write %s", path);
}

/* Returns false if an optional source has vanished. */
static bool bind_source(struct isolated *isolated, const struct plan_mount *planned, const char *source, char *path)
{
	struct stat status;
	int descriptor = planned->descriptor >= 0 ? planned->descriptor : open(source, O_PATH | O_CLOEXEC);
	if (descriptor < 0 && planned->optional)
		return false;
	if (descriptor < 0 || fstat(descriptor, &status) != 0)
		isolated_fail(isolated, errno, "cannot open %s", source);
	if (S_ISDIR(status.st_mode))
		make_directories(isolated, path);
	else
		write_file(isolated, path, SLICE(""));
	unsigned long flags = MS_NOSUID | (planned->kind != MOUNT_DEVICE ? MS_NODEV : 0) |
	                      (planned->writable ? 0 : MS_RDONLY);
	if (mount(name_of(isolated, descriptor), path, NULL, MS_BIND | MS_REC, NULL) != 0 ||
	    !mounts_restrict(path, flags))
		isolated_fail(isolated, errno, "cannot mount %s", source);
	if (descriptor != planned->descriptor)
		close(descriptor);
	return true;
}

/* A runtime makes no links. The plan of an image has them only in covers. */
static void make_link(struct isolated *isolated, size_t index, const char *const *sources)
{
	const struct plan_mount *mounts = isolated->plan.mounts;
	const struct plan_mount *link = &mounts[index];
	while (index > 0 && (mounts[index].kind != MOUNT_COVER || !path_within(link->target, mounts[index].target)))
		index--;
	if (mounts[index].kind != MOUNT_COVER || !path_within(link->target, mounts[index].target))
		isolated_fail(isolated, 0, "cannot create the link %s in a volume", link->target);
	const char *path = path_move(&isolated->arena, link->target, mounts[index].target, sources[index]);
	make_directories(isolated, path_parent(&isolated->arena, path));
	if (symlink(link->source, path) != 0)
		isolated_fail(isolated, errno, "cannot create the link %s", link->target);
}

static void mount_memory(const struct isolated *isolated, const char *path, const char *options)
{
	if (mkdir(path, 0755) != 0 || mount("tmpfs", path, "tmpfs", MS_NOSUID | MS_NODEV, options) != 0)
		isolated_fail(isolated, errno, "cannot mount a tmpfs for the container");
}

static const char *prepare_source(struct isolated *isolated, size_t index, const char *const *sources, char *path)
{
	const struct plan_mount *planned = &isolated->plan.mounts[index];
	const char *source = planned->source;
	switch (planned->kind) {
	case MOUNT_TEMPORARY: /* some versions of runc give a tmpfs the mode of the directory that it hides */
		mount_memory(isolated, path,
		             planned->size != 0
		                     ? text_format(&isolated->arena, "mode=1777,size=%" PRIu64, planned->size)
		                     : "mode=1777");
		return path;
	case MOUNT_LINK:
		make_link(isolated, index, sources);
		return NULL;
	case MOUNT_COVER:
		mount_memory(isolated, path, "mode=0755");
		return path;
	case MOUNT_COPY:
		source = host_file_copy(isolated, planned);
		break;
	case MOUNT_TEXT:
		/* Nothing can be bound from the bundle's own tmpfs. */
		source = text_format(&isolated->arena, "%s/text", path);
		mount_memory(isolated, path, "mode=0755");
		write_file(isolated, source, slice_of(planned->source));
		path = text_format(&isolated->arena, "%s.text", path);
		break;
	case MOUNT_BIND:
	case MOUNT_DEVICE:
		break;
	}
	return bind_source(isolated, planned, source, path) ? path : NULL;
}

const char *bundle_create(struct isolated *isolated)
{
	struct arena *arena = &isolated->arena;
	struct buffer config = BUFFER_EMPTY;
	char *bundle = arena_alloc(arena, PATH_MAX);
	const char *links = templates_make_layer(isolated);
	const char *layers = open_directory(isolated, isolated->layers.roots[0]);
	for (size_t i = 1; i < isolated->layers.count; i++)
		layers = text_format(arena, "%s:%s", open_directory(isolated, isolated->layers.roots[i]), layers);
	if (links != NULL)
		layers = text_format(arena, "%s:%s", open_directory(isolated, links), layers);
	umask(022);
	if (realpath(isolated->request.image.data, bundle) == NULL ||
	    mount("bundle", bundle, "tmpfs", 0, "mode=0700") != 0)
		isolated_fail(isolated, errno, "cannot mount a tmpfs for the container");
	bool on_disk = mount_root(isolated, layers, bundle);
	const char **sources = arena_alloc(arena, (isolated->plan.mount_count + 1) * sizeof *sources);
	/* A source that contains the data directory must not contain the bundle again. */
	if (mount(NULL, bundle, NULL, MS_UNBINDABLE, NULL) != 0)
		isolated_fail(isolated, errno, "cannot mount a tmpfs for the container");
	for (size_t i = 0; i < isolated->plan.mount_count; i++)
		sources[i] = prepare_source(isolated, i, sources, text_format(arena, "%s/%zu", bundle, i));
	bundle_describe(isolated, sources, on_disk, &config);
	write_file(isolated, path_join(arena, bundle, "config.json"), buffer_slice(&config));
	buffer_finish(&config);
	return bundle;
}
