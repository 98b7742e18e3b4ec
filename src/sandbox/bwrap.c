/* The bubblewrap back end: translates a launch plan into the arguments of bwrap. An image becomes an overlay whose
 * changes are in memory, so all commands share one copy of it. */
#include "sandbox/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static void describe_image(struct isolated *isolated, struct words *words)
{
	const char *layer = templates_make_layer(isolated);
	for (size_t i = 0; i < isolated->layers.count; i++)
		words_add(words, "--overlay-src", isolated->layers.roots[i], NULL);
	if (layer != NULL)
		words_add(words, "--overlay-src", layer, NULL);
	words_add(words, "--tmp-overlay", "/", "--proc", "/proc", NULL);
	words_add(words, "--dir", "/sys/devices/system", "--ro-bind-try", "/sys/devices/system/cpu",
	          "/sys/devices/system/cpu", NULL);
	words_add(words, "--chmod", "0755", "/", NULL);
	if (isolated->plan.image_directory != NULL)
		words_add(words, "--dir", isolated->plan.image_directory, NULL);
	if (!isolated->account.switches || isolated->account.uid != 0)
		return;
	for (const char *const *path = image_read_only_paths; *path != NULL; path++)
		words_add(words, "--ro-bind-try", *path, *path, NULL);
	for (const char *const *path = image_masked_paths; *path != NULL; path++) {
		struct stat status;
		if (stat(*path, &status) != 0)
			continue;
		if (S_ISDIR(status.st_mode))
			words_add(words, "--tmpfs", *path, NULL);
		else
			words_add(words, "--ro-bind", "/dev/null", *path, NULL);
	}
}

/* The number of a descriptor that bwrap inherits. It closes each one that it has used. */
static const char *inherited(struct isolated *isolated, int descriptor)
{
	int copy = dup(descriptor);
	if (copy < 0)
		isolated_fail(isolated, errno, "cannot create a descriptor");
	return text_format(&isolated->arena, "%d", copy);
}

static const char *text_file(struct isolated *isolated, const struct plan_mount *mount)
{
	int file = memfd_create("text", MFD_CLOEXEC);
	if (file < 0 || pwrite(file, mount->source, strlen(mount->source), 0) < 0)
		isolated_fail(isolated, errno, "cannot create %s", mount->target);
	return inherited(isolated, file);
}

static void describe_bind(struct isolated *isolated, const struct plan_mount *mount, struct words *words)
{
	if (mount->descriptor >= 0)
		words_add(words, mount->writable ? "--bind-fd" : "--ro-bind-fd", inherited(isolated, mount->descriptor),
		          NULL);
	else if (mount->optional)
		words_add(words, "--ro-bind-try", mount->source, NULL);
	else
		words_add(words, mount->writable ? "--bind" : "--ro-bind", mount->source, NULL);
}

static void describe_mount(struct isolated *isolated, const struct plan_mount *mount, bool sized, struct words *words)
{
	/* Left to itself, bwrap creates the missing directories above a mount for their owner only. */
	if (mount->layer != LAYER_ENTRY && strrchr(mount->target, '/') != mount->target)
		words_add(words, "--dir", path_parent(&isolated->arena, mount->target), NULL);
	switch (mount->kind) {
	case MOUNT_BIND:
		describe_bind(isolated, mount, words);
		break;
	case MOUNT_DEVICE:
		words_add(words, "--dev-bind", mount->source, NULL);
		break;
	case MOUNT_TEMPORARY:
		if (sized && mount->size != 0)
			words_add(words, "--size", text_format(&isolated->arena, "%" PRIu64, mount->size), NULL);
		words_add(words, "--perms", "1777", "--tmpfs", NULL);
		break;
	case MOUNT_COVER:
		words_add(words, "--tmpfs", NULL);
		break;
	case MOUNT_LINK:
		words_add(words, "--symlink", mount->source, NULL);
		break;
	case MOUNT_COPY:
		words_add(words, "--ro-bind", host_file_copy(isolated, mount), NULL);
		break;
	case MOUNT_TEXT:
		words_add(words, "--perms", "0444", "--file", text_file(isolated, mount), NULL);
		break;
	}
	words_add(words, mount->target, NULL);
}

/* bubblewrap's AppArmor profile executes only files that have a path. Neither an image nor a mount may redirect it. */
static void describe_init(struct isolated *isolated, int init, struct words *words)
{
	const char *place = layers_follow(&isolated->layers, &isolated->arena, SANDBOX_INIT_DIRECTORY);
	bool taken = place == NULL || strcmp(place, SANDBOX_INIT_DIRECTORY) != 0;
	for (size_t i = 0; i < isolated->plan.mount_count; i++)
		taken = taken || path_within(isolated->plan.mounts[i].target, SANDBOX_MARK);
	if (taken)
		isolated_fail(isolated, 0,
		              SANDBOX_MARK " is reserved, so it can have no mount, and no link in an image");
	words_add(words, "--tmpfs", SANDBOX_INIT_DIRECTORY, "--perms", "0555", "--file",
	          text_format(&isolated->arena, "%d", init), SANDBOX_INIT, "--remount-ro", SANDBOX_INIT_DIRECTORY,
	          NULL);
}

static void describe_mounts(struct isolated *isolated, int init, struct words *words)
{
	const struct launch_plan *plan = &isolated->plan;
	bool image = isolated->request.image.size != 0;
	bool sized = image || (isolated->request.memory != 0 && !bwrap_lacks(isolated->bwrap, "--size"));
	if (image)
		describe_image(isolated, words);
	else
		words_add(words, "--proc", "/proc", NULL);
	words_add(words, "--dev", "/dev", "--dir", SANDBOX_MARK, NULL);
	for (size_t i = 0; i < plan->mount_count; i++)
		describe_mount(isolated, &plan->mounts[i], sized, words);
	for (size_t i = 0; i < plan->mount_count; i++) {
		if (plan->mounts[i].kind == MOUNT_COVER)
			words_add(words, "--remount-ro", plan->mounts[i].target, NULL);
	}
	describe_init(isolated, init, words);
	words_add(words, "--remount-ro", "/dev", NULL);
	if (!image || isolated->request.confinement.read_only_root)
		words_add(words, "--remount-ro", "/", NULL);
}

/* The AppArmor profile bwrap-userns-restrict denies all capabilities to what bwrap executes, so that users gain none
 * from a user namespace. A root daemon creates no such namespace, and its init needs capabilities to switch users. So
 * bwrap starts without the profile, and init applies it to the command. */
static bool defer_profile(void)
{
	char line[256];
	bool enforced = false;
	FILE *profiles = fopen("/sys/kernel/security/apparmor/profiles", "re");
	while (profiles != NULL && !enforced && fgets(line, sizeof line, profiles) != NULL)
		enforced = strcmp(line, "unpriv_bwrap (enforce)\n") == 0;
	if (profiles != NULL)
		fclose(profiles);
	return enforced && file_write_text(APPARMOR_NEXT_PROFILE, "exec unconfined");
}

/* Under root, bwrap needs no user namespace. */
void bwrap_describe(struct isolated *isolated, int init, struct words *words)
{
	const struct account *account = &isolated->account;
	struct words capabilities = account_start_capabilities(isolated);
	isolated->bwrap = host_find_program(isolated, "bwrap");
	if (isolated->bwrap == NULL)
		isolated_fail(isolated, 0, "bwrap is not on the daemon's PATH; install the package bubblewrap");
	words_add(words, isolated->bwrap, "--unshare-pid", "--unshare-ipc", "--as-pid-1", "--die-with-parent", NULL);
	words_add(words, "--new-session", "--chdir", "/", "--cap-drop", "ALL", NULL);
	for (size_t i = 0; i < capabilities.count; i++)
		words_add(words, "--cap-add", capabilities.all[i], NULL);
	if (!account->switches)
		words_add(words, "--unshare-user", "--uid", text_format(&isolated->arena, "%u", (unsigned)account->uid),
		          "--gid", text_format(&isolated->arena, "%u", (unsigned)account->gid), NULL);
	if (isolated->request.memory != 0)
		words_add(words, "--unshare-cgroup-try", NULL);
	describe_mounts(isolated, init, words);
	words_add(words, "--", SANDBOX_INIT, NULL);
	isolated->defers_profile = account->switches && defer_profile();
}
