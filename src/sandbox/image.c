/* Reads the configuration of an unpacked image, and finds the command's user in it.
 *
 * The monitor holds a shared lock on the image's directory, which keeps the daemon from removing it. */
#include "sandbox/internal.h"

#include "base/json.h"
#include "os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define FILE_SIZE_MAX (4 << 20)
#define GROUPS_MAX 256
/* A subset of Docker's default. A sandbox may share the host's network and has no device cgroup, so CAP_NET_RAW and
 * CAP_MKNOD are among those left out. */
#define ROOT_CAPABILITIES                                                                                  \
	(1U << CAP_CHOWN | 1U << CAP_DAC_OVERRIDE | 1U << CAP_FOWNER | 1U << CAP_FSETID | 1U << CAP_KILL | \
	 1U << CAP_SETGID | 1U << CAP_SETUID | 1U << CAP_SETPCAP | 1U << CAP_NET_BIND_SERVICE | 1U << CAP_SYS_CHROOT)

/* Root may change these without any capability, or learn about the host from them. */
const char *const image_read_only_paths[] = {"/proc/sys", "/proc/sysrq-trigger", "/proc/irq", "/proc/bus", "/proc/fs",
                                             NULL};
const char *const image_masked_paths[] = {"/proc/kcore",         "/proc/keys",
                                          "/proc/timer_list",    "/proc/slabinfo",
                                          "/proc/vmallocinfo",   "/proc/kpageflags",
                                          "/proc/kpagecount",    "/proc/latency_stats",
                                          "/proc/sched_debug",   "/proc/acpi",
                                          "/proc/asound",        "/proc/scsi",
                                          "/proc/dynamic_debug", NULL};

struct image {
	struct isolated *isolated;
	struct slice config; /* a JSON object */
};

/* Returns NULL unless it is a regular file of a reasonable size. */
static FILE *open_inside(const struct image *image, const char *path)
{
	struct isolated *isolated = image->isolated;
	struct stat status;
	const char *place = layers_follow(&isolated->layers, &isolated->arena, path);
	const char *found = place != NULL ? layers_find(&isolated->layers, &isolated->arena, place, &status) : NULL;
	return found != NULL && S_ISREG(status.st_mode) && status.st_size <= FILE_SIZE_MAX ? fopen(found, "re") : NULL;
}

static void open_image(struct image *image)
{
	struct isolated *isolated = image->isolated;
	struct buffer text = BUFFER_EMPTY;
	int directory = open(isolated->request.image.data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (directory < 0 || flock(directory, LOCK_SH) != 0)
		isolated_fail(isolated, errno, "cannot open the image");
	futimens(directory, NULL);
	int unread = file_read(path_join(&isolated->arena, isolated->request.image.data, "config.json"), SIZE_MAX,
	                       &text);
	struct slice whole = json_trim(slice_of(arena_string(&isolated->arena, buffer_slice(&text))));
	buffer_finish(&text);
	if (unread != 0 || !layers_open(&isolated->layers, &isolated->arena, isolated->request.image.data) ||
	    json_check(whole, NULL) != 0 || json_kind(whole) != JSON_OBJECT)
		isolated_fail(isolated, 0, "the image is damaged; delete %s", isolated->request.image.data);
	if (!json_member(whole, SLICE("config"), &image->config) || json_kind(image->config) != JSON_OBJECT)
		image->config = SLICE("{}");
	if (isolated->request.beside != 0)
		close(directory);
}

static char *plain(const struct image *image, struct slice value)
{
	struct buffer text = BUFFER_EMPTY;
	if (json_kind(value) == JSON_STRING)
		json_unquote(&text, value);
	char *copy = arena_string(&image->isolated->arena, buffer_slice(&text));
	buffer_finish(&text);
	return copy;
}

static char *config_text(const struct image *image, const char *name)
{
	struct slice value = SLICE("null");
	json_member(image->config, slice_of(name), &value);
	return plain(image, value);
}

static struct words config_list(const struct image *image, const char *name)
{
	struct words words = {.arena = &image->isolated->arena};
	struct json_iterator iterator;
	struct slice key;
	struct slice value;
	if (!json_member(image->config, slice_of(name), &value) || json_kind(value) != JSON_ARRAY)
		return words;
	for (json_iterate(&iterator, value); json_next(&iterator, &key, &value);)
		words_add(&words, plain(image, value), NULL);
	return words;
}

/* ---- The user ---- */

static bool parse_id(const char *text, unsigned *ret_id)
{
	char *end;
	unsigned long id = strtoul(text, &end, 10);
	if (text[0] < '0' || text[0] > '9' || *end != '\0' || id > INT32_MAX)
		return false;
	*ret_id = (unsigned)id;
	return true;
}

static void find_user(struct image *image, const char *user, struct account *account)
{
	struct arena *arena = &image->isolated->arena;
	FILE *file = open_inside(image, "/etc/passwd");
	const struct passwd *entry = NULL;
	bool numeric = parse_id(user, &account->uid);
	while (file != NULL && (entry = fgetpwent(file)) != NULL &&
	       (numeric ? entry->pw_uid != account->uid : strcmp(entry->pw_name, user) != 0))
		continue;
	if (entry != NULL) {
		account->name = arena_string(arena, slice_of(entry->pw_name));
		account->uid = entry->pw_uid;
		account->gid = entry->pw_gid;
		image->isolated->image.home = arena_string(arena,
		                                           slice_of(entry->pw_dir != NULL ? entry->pw_dir : "/"));
	} else if (!numeric && strcmp(user, "root") != 0) {
		isolated_fail(image->isolated, 0, "there is no user \"%s\" in the image", user);
	}
	if (file != NULL)
		fclose(file);
}

/* With a `group`, the account has only that one. */
static void find_groups(const struct image *image, const char *group, struct account *account)
{
	FILE *file = open_inside(image, "/etc/group");
	bool found = group == NULL || parse_id(group, &account->gid);
	account->groups = arena_alloc(&image->isolated->arena, (GROUPS_MAX + 1) * sizeof *account->groups);
	for (const struct group *entry; file != NULL && (entry = fgetgrent(file)) != NULL;) {
		if (!found && strcmp(entry->gr_name, group) == 0) {
			account->gid = entry->gr_gid;
			found = true;
		}
		for (char **member = entry->gr_mem; group == NULL && *member != NULL; member++) {
			if (strcmp(*member, account->name) == 0 && account->group_count < GROUPS_MAX)
				account->groups[account->group_count++] = entry->gr_gid;
		}
	}
	if (!found)
		isolated_fail(image->isolated, 0, "there is no group \"%s\" in the image", group);
	if (file != NULL)
		fclose(file);
}

/* An image chooses its ids, and the host's files cannot tell them from those of the host's users. */
static void check_strict(struct isolated *isolated)
{
	const struct isolation_request *request = &isolated->request;
	const struct account *account = &isolated->account;
	if (account->uid == 0)
		isolated_fail(isolated, 0,
		              "the image runs as root, which a node with sandbox-strict refuses; set `user`, or give "
		              "the node the option sandbox-image-root");
	size_t paths = request->read_only.count + request->writable.count;
	for (size_t i = 0; i < request->mount_targets.count; i++)
		paths += request->mounts[i].from == ISOLATION_FROM_HOST;
	if (paths == 0)
		return;
	for (size_t i = 0; i < request->allowed_users.count; i++) {
		const struct passwd *entry = getpwnam(request->allowed_users.all[i].data);
		if (entry != NULL && entry->pw_uid == account->uid && entry->pw_gid == account->gid &&
		    account->group_count == 0)
			return;
	}
	isolated_fail(
		isolated, 0,
		"this node does not let the image's user %u:%u or its groups use paths; see its option sandbox-user",
		(unsigned)account->uid, (unsigned)account->gid);
}

static void apply_user(struct image *image)
{
	struct isolated *isolated = image->isolated;
	const struct isolation_request *request = &isolated->request;
	struct account *account = &isolated->account;
	char *group = request->user.size != 0 ? arena_string(&isolated->arena, request->user)
	                                      : config_text(image, "User");
	const char *user = strsep(&group, ":");
	*account = (struct account){.name = user, .switches = geteuid() == 0};
	find_user(image, user[0] != '\0' ? user : "0", account);
	find_groups(image, group != NULL && group[0] != '\0' ? group : NULL, account);
	if (account->uid > INT32_MAX || account->gid > INT32_MAX) /* to setresuid, -1 means "unchanged" */
		isolated_fail(isolated, 0, "the image's user \"%s\" has an invalid id", account->name);
	if (account->switches && request->restricted && !request->image_root)
		check_strict(isolated);
	size_t listed = 0;
	while (listed < account->group_count && account->groups[listed] != account->gid)
		listed++;
	if (listed == account->group_count) /* as after a login, the primary group is also a supplementary one */
		account->groups[account->group_count++] = account->gid;
	if (account->uid == 0)
		account->capabilities = (ROOT_CAPABILITIES & ~request->confinement.dropped_capabilities) |
		                        request->confinement.added_capabilities;
}

void image_open(struct isolated *isolated)
{
	struct image image = {.isolated = isolated};
	/* What a root daemon creates for the image must belong to the image's root, whatever group its unit gives it. */
	if (geteuid() == 0 && setgid(0) != 0)
		isolated_fail(isolated, errno, "cannot switch to the group root");
	open_image(&image);
	isolated->image = (struct image_config){
		.root = path_join(&isolated->arena, isolated->request.image.data, "rootfs"),
		.entry_point = config_list(&image, "Entrypoint"),
		.command = config_list(&image, "Cmd"),
		.env = config_list(&image, "Env"),
		.directory = config_text(&image, "WorkingDir"),
		.stop_signal = config_text(&image, "StopSignal"),
		.home = "/",
	};
	apply_user(&image);
}
