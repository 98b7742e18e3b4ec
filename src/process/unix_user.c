/* See unix_user.h. */
#include "process/unix_user.h"

#include "base/buffer.h"
#include "net/self_contained.h"
#include "os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define ENTRY_SIZE 16384

/* Root runs this program, so it is never searched for in a PATH. */
static const char *find_getent(void)
{
	static const char *const paths[] = {"/usr/bin/getent", "/bin/getent", "/run/current-system/sw/bin/getent"};
	for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
		if (access(paths[i], X_OK) == 0)
			return paths[i];
	}
	return NULL;
}

/* Returns what `getent` has printed, or NULL if it has failed. */
static char *run_getent(const char *database, const char *key, struct arena *arena)
{
	const char *program = find_getent();
	char *argv[] = {arena_string(arena, SLICE("getent")), arena_string(arena, slice_of(database)),
	                arena_string(arena, slice_of(key)), NULL};
	char *env[] = {NULL};
	struct buffer text = BUFFER_EMPTY;
	posix_spawn_file_actions_t actions;
	int ends[2], status = -1;
	pid_t pid;
	if (program == NULL || key[0] == '-' || pipe2(ends, O_CLOEXEC) != 0)
		return NULL;
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
	posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
	bool started = posix_spawn(&pid, program, &actions, NULL, argv, env) == 0;
	posix_spawn_file_actions_destroy(&actions);
	close(ends[1]);
	file_read_rest(ends[0], SIZE_MAX, &text);
	close(ends[0]);
	while (started && waitpid(pid, &status, 0) < 0 && errno == EINTR)
		continue;
	char *output = status == 0 ? arena_string(arena, slice_of(buffer_string(&text))) : NULL;
	buffer_finish(&text);
	return output;
}

static bool read_id(const char *word, unsigned *ret_id)
{
	char *end;
	if (word == NULL || word[0] < '0' || word[0] > '9')
		return false;
	unsigned long long id = strtoull(word, &end, 10);
	*ret_id = (unsigned)id;
	return *end == '\0' && id < (uid_t)-1;
}

/* `key` is a name or a uid. The answer is a line as in /etc/passwd. */
static bool ask_passwd(const char *key, struct arena *arena, struct unix_user *user)
{
	char *line = run_getent("passwd", key, arena);
	user->name = strsep(&line, ":");
	strsep(&line, ":");
	bool has_ids = read_id(strsep(&line, ":"), &user->uid) && read_id(strsep(&line, ":"), &user->gid);
	strsep(&line, ":");
	user->home = strsep(&line, ":");
	return has_ids && user->home != NULL;
}

static void list_groups(struct arena *arena, struct unix_user *user)
{
	int count = 32;
	do
		user->groups = arena_alloc(arena, (size_t)count * sizeof *user->groups);
	while (getgrouplist(user->name, user->gid, user->groups, &count) < 0);
	user->group_count = (size_t)count;
}

bool unix_user_ask_getent(const char *name, struct arena *arena, struct unix_user *ret_user)
{
	struct unix_user user = {0};
	if (!ask_passwd(name, arena, &user))
		return false;
	/* The answer is the name, followed by the ids of the supplementary groups. */
	char *line = run_getent("initgroups", user.name, arena);
	if (line == NULL || strlen(line) < strlen(user.name)) {
		list_groups(arena, &user); /* The `getent` of musl lacks that database, and musl has no NSS. */
	} else {
		line += strlen(user.name);
		user.groups = arena_alloc(arena, (strlen(line) + 1) * sizeof *user.groups);
		user.groups[user.group_count++] = user.gid;
		for (gid_t id; line != NULL;) {
			if (read_id(strsep(&line, " \n"), &id) && id != user.gid)
				user.groups[user.group_count++] = id;
		}
	}
	*ret_user = user;
	return true;
}

bool unix_user_find(const char *name, struct arena *arena, struct unix_user *ret_user)
{
	struct passwd entry, *found = NULL;
	if (self_contained() && find_getent() != NULL)
		return unix_user_ask_getent(name, arena, ret_user);
	if (getpwnam_r(name, &entry, arena_alloc(arena, ENTRY_SIZE), ENTRY_SIZE, &found) != 0 || found == NULL)
		return false;
	*ret_user = (struct unix_user){
		.name = entry.pw_name, .home = entry.pw_dir, .uid = entry.pw_uid, .gid = entry.pw_gid};
	list_groups(arena, ret_user);
	return true;
}

const char *unix_user_name_of(uid_t id, struct arena *arena)
{
	struct passwd entry, *found = NULL;
	struct unix_user user;
	char uid[16];
	if (getpwuid_r(id, &entry, arena_alloc(arena, ENTRY_SIZE), ENTRY_SIZE, &found) == 0 && found != NULL)
		return entry.pw_name;
	snprintf(uid, sizeof uid, "%u", id);
	return self_contained() && ask_passwd(uid, arena, &user) ? user.name : NULL;
}

const char *unix_user_own_name(struct arena *arena)
{
	return unix_user_name_of(geteuid(), arena);
}
