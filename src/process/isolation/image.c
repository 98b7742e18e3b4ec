/* Runs a command in an unpacked image: applies the image's configuration, and mounts its files as the sandbox's root.
 * Changes go to an overlay in memory, so all commands share one copy of the image.
 *
 * The monitor holds a shared lock on the image's directory, which keeps the daemon from removing it. */
#include "process/isolation/image_paths.h"
#include "process/isolation/internal.h"

#include "base/json.h"
#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/openat2.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <unistd.h>

#define DEFAULT_PATH "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#define FILE_SIZE_MAX (4 << 20)
#define GROUPS_MAX 256
/* A subset of Docker's default. A sandbox may share the host's network and has no device cgroup, so CAP_NET_RAW and
 * CAP_MKNOD are among those left out. */
#define ROOT_CAPABILITIES                                                                                  \
	(1U << CAP_CHOWN | 1U << CAP_DAC_OVERRIDE | 1U << CAP_FOWNER | 1U << CAP_FSETID | 1U << CAP_KILL | \
	 1U << CAP_SETGID | 1U << CAP_SETUID | 1U << CAP_SETPCAP | 1U << CAP_NET_BIND_SERVICE | 1U << CAP_SYS_CHROOT)

struct image {
	struct isolated *isolated;
	int root;
	struct slice config; /* a JSON object */
	const char *home;
};

/* Links in the path cannot lead out of `root`. Returns NULL unless it is a regular file of a reasonable size. */
static FILE *open_inside(int root, const char *path)
{
	struct open_how how = {.flags = O_RDONLY | O_CLOEXEC | O_NONBLOCK, .resolve = RESOLVE_IN_ROOT};
	struct stat status;
	int file;
	while ((file = (int)syscall(SYS_openat2, root, path, &how, sizeof how)) < 0 && errno == EAGAIN)
		continue;
	if (file < 0 || fstat(file, &status) != 0 || !S_ISREG(status.st_mode) || status.st_size > FILE_SIZE_MAX)
		return NULL;
	return fdopen(file, "r");
}

static void open_image(struct image *image)
{
	struct isolated *isolated = image->isolated;
	struct buffer text = BUFFER_EMPTY;
	int directory = open(isolated->request.image.data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (directory < 0 || flock(directory, LOCK_SH) != 0)
		isolated_fail(isolated, errno, "cannot open the image");
	futimens(directory, NULL);
	FILE *file = open_inside(directory, "config.json");
	for (size_t size = 1; file != NULL && size > 0; text.size += size)
		size = fread(buffer_reserve(&text, BUFSIZ), 1, BUFSIZ, file);
	struct slice whole = json_trim(slice_of(arena_string(&isolated->arena, buffer_slice(&text))));
	buffer_finish(&text);
	image->root = openat(directory, "rootfs", O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (file == NULL || image->root < 0 || json_check(whole, NULL) != 0 || json_kind(whole) != JSON_OBJECT)
		isolated_fail(isolated, 0, "the image is damaged; delete %s", isolated->request.image.data);
	fclose(file);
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

static void config_list(const struct image *image, const char *name, struct words *words)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice value;
	if (!json_member(image->config, slice_of(name), &value) || json_kind(value) != JSON_ARRAY)
		return;
	for (json_iterate(&iterator, value); json_next(&iterator, &key, &value);)
		words_add(words, plain(image, value), NULL);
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
	FILE *file = open_inside(image->root, "etc/passwd");
	const struct passwd *entry = NULL;
	bool numeric = parse_id(user, &account->uid);
	while (file != NULL && (entry = fgetpwent(file)) != NULL &&
	       (numeric ? entry->pw_uid != account->uid : strcmp(entry->pw_name, user) != 0))
		continue;
	if (entry != NULL) {
		account->name = arena_string(arena, slice_of(entry->pw_name));
		account->uid = entry->pw_uid;
		account->gid = entry->pw_gid;
		image->home = arena_string(arena, slice_of(entry->pw_dir != NULL ? entry->pw_dir : "/"));
	} else if (!numeric && strcmp(user, "root") != 0) {
		isolated_fail(image->isolated, 0, "there is no user \"%s\" in the image", user);
	}
	if (file != NULL)
		fclose(file);
}

/* With a `group`, the account has only that one. */
static void find_groups(const struct image *image, const char *group, struct account *account)
{
	FILE *file = open_inside(image->root, "etc/group");
	bool found = group == NULL || parse_id(group, &account->gid);
	account->groups = arena_alloc(&image->isolated->arena, GROUPS_MAX * sizeof *account->groups);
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
	if (request->read_only.count + request->writable.count == 0)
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
	account->capabilities = account->uid == 0 ? ROOT_CAPABILITIES : 0;
}

/* ---- The command ---- */

static void apply_command(const struct image *image)
{
	struct isolated *isolated = image->isolated;
	struct words words = {0};
	if (strcmp(isolated->argv[0], ISOLATION_ENTRY_POINT) != 0)
		return;
	config_list(image, "Entrypoint", &words);
	if (words.count == 1 && words.all[0][0] == '\0') /* this is how an image removes the entry point of its base */
		words.all[--words.count] = NULL;
	if (isolated->argv[1] == NULL)
		config_list(image, "Cmd", &words);
	for (char *const *word = isolated->argv + 1; *word != NULL; word++)
		words_add(&words, *word, NULL);
	if (words.count == 0)
		isolated_fail(isolated, 0, "the image has no entry point or command; set `exec`");
	isolated->argv = words.all;
}

static void add_default(struct words *env, const char *variable)
{
	size_t size = strcspn(variable, "=") + 1;
	for (size_t i = 0; i < env->count; i++) {
		if (strncmp(env->all[i], variable, size) == 0)
			return;
	}
	words_add(env, variable, NULL);
}

static void apply_environment(const struct image *image)
{
	struct words env = {0};
	struct words defaults = {0};
	for (char *const *variable = image->isolated->env; *variable != NULL; variable++) {
		if (strncmp(*variable, ISOLATION_IMAGE_SECRET "=", sizeof ISOLATION_IMAGE_SECRET) != 0)
			words_add(&env, *variable, NULL);
	}
	config_list(image, "Env", &defaults);
	for (size_t i = defaults.count; i > 0; i--)
		add_default(&env, defaults.all[i - 1]);
	char *home = mem_format("HOME=%s", image->home);
	add_default(&env, DEFAULT_PATH);
	add_default(&env, home);
	mem_free(home);
	image->isolated->env = env.all;
}

/* Takes "SIGQUIT", "QUIT", "3" or "SIGRTMIN+3". Returns 0 for anything else. */
static int parse_signal(const char *name)
{
	unsigned number = 0;
	name += strncasecmp(name, "SIG", 3) == 0 ? 3 : 0;
	if (strncasecmp(name, "RTMIN+", 6) == 0 && parse_id(name + 6, &number))
		number += (unsigned)SIGRTMIN;
	else
		parse_id(name, &number);
	for (int i = 1; number == 0 && i < SIGRTMIN; i++) {
		if (sigabbrev_np(i) != NULL && strcasecmp(sigabbrev_np(i), name) == 0)
			return i;
	}
	return number < NSIG ? (int)number : 0;
}

void image_apply(struct isolated *isolated)
{
	struct image image = {.isolated = isolated, .home = "/"};
	open_image(&image);
	apply_user(&image);
	apply_command(&image);
	apply_environment(&image);
	close(image.root);
	const char *directory = config_text(&image, "WorkingDir");
	if (isolated->request.image_directory)
		isolated->start_in = directory[0] != '\0' ? directory : "/";
	const char *stop = isolated->request.image_stop_signal ? config_text(&image, "StopSignal") : "";
	isolated->stop_signal = parse_signal(stop);
	if (stop[0] != '\0' && isolated->stop_signal == 0)
		isolated_fail(isolated, 0, "the image's stop signal \"%s\" is unknown; set `stop_signal`", stop);
}

void image_describe(struct isolated *isolated, struct words *words)
{
	/* Root may change these without any capability, or learn about the host from them. */
	static const char *const protected[] = {"/proc/sys", "/proc/sysrq-trigger", "/proc/irq", "/proc/bus",
	                                        "/proc/fs"};
	static const char *const masked[] = {"/proc/kcore",      "/proc/keys",          "/proc/timer_list",
	                                     "/proc/slabinfo",   "/proc/vmallocinfo",   "/proc/kpageflags",
	                                     "/proc/kpagecount", "/proc/latency_stats", "/proc/sched_debug"};
	static const char *const emptied[] = {"/proc/acpi", "/proc/asound", "/proc/scsi", "/proc/dynamic_debug"};
	char *root = mem_format("%s/rootfs", isolated->request.image.data);
	words_add(words, "--overlay-src", root, NULL);
	templates_describe_layer(isolated, root, words);
	words_add(words, "--tmp-overlay", "/", "--proc", "/proc", NULL);
	mem_free(root);
	words_add(words, "--dir", "/sys/devices/system", "--ro-bind-try", "/sys/devices/system/cpu",
	          "/sys/devices/system/cpu", NULL);
	words_add(words, "--chmod", "0755", "/", NULL);
	if (isolated->start_in != NULL)
		words_add(words, "--dir", image_resolve(isolated, isolated->start_in), NULL);
	if (!isolated->account.switches || isolated->account.uid != 0)
		return;
	for (size_t i = 0; i < sizeof protected / sizeof *protected; i++)
		words_add(words, "--ro-bind-try", protected[i], protected[i], NULL);
	for (size_t i = 0; i < sizeof masked / sizeof *masked; i++) {
		if (access(masked[i], F_OK) == 0)
			words_add(words, "--ro-bind", "/dev/null", masked[i], NULL);
	}
	for (size_t i = 0; i < sizeof emptied / sizeof *emptied; i++) {
		if (access(emptied[i], F_OK) == 0)
			words_add(words, "--tmpfs", emptied[i], NULL);
	}
}
