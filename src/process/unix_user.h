/* Looks up the Unix users of this machine. An ordinary build asks NSS. A self-contained build cannot load the modules of
 * NSS, so it runs the machine's `getent`. Every lookup can block. */
#ifndef CLUSTERD_PROCESS_UNIX_USER_H
#define CLUSTERD_PROCESS_UNIX_USER_H

#include "base/arena.h"

#include <stdbool.h>
#include <sys/types.h>

/* The name and the groups are in the arena of the lookup. */
struct unix_user {
	const char *name, *home;
	uid_t uid;
	gid_t gid;
	gid_t *groups; /* These include `gid`. */
	size_t group_count;
};

/* Finds a user with all of that user's groups. Returns false if there is none. */
bool unix_user_find(const char *name, struct arena *arena, struct unix_user *ret_user);
/* Does the same with `getent`, in any build. Also returns false if that program is missing or fails. */
bool unix_user_ask_getent(const char *name, struct arena *arena, struct unix_user *ret_user);
/* Returns the name of this process's effective user, or NULL if that user has none. */
const char *unix_user_own_name(struct arena *arena);
const char *unix_user_name_of(uid_t id, struct arena *arena); /* This does the same for any user. */

#endif
