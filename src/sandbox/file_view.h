/* Private to sandbox. The planner sees the host's files only through this interface, so its tests can
 * describe a host in a table. */
#ifndef CLUSTERD_SANDBOX_FILE_VIEW_H
#define CLUSTERD_SANDBOX_FILE_VIEW_H

#include "sandbox/words.h"

#include <sys/stat.h>

#define LINKS_MAX 40 /* as in the kernel */

struct file_facts {
	mode_t mode;      /* as from lstat; 0: there is no such file */
	const char *link; /* the target of a symbolic link, or NULL */
};

/* Strings that the functions return are in `arena`. `as_user` asks for the permissions of the command's user. */
struct file_view {
	struct arena *arena;
	void *context;
	struct file_facts (*inspect)(const struct file_view *view, const char *path);
	/* Returns a descriptor and the name that the file really has, or a negative errno value. */
	int (*open)(const struct file_view *view, const char *path, bool as_user, const char **ret_real);
	/* Appends the names in a directory that the command's user can see. */
	void (*list)(const struct file_view *view, const char *directory, struct words *names);
};

/* Where `path` leads if `root` is the root, whether or not it exists. Returns NULL if links form a loop. */
const char *view_follow(const struct file_view *view, const char *root, const char *path);
/* As realpath: NULL unless the file exists. */
const char *view_real(const struct file_view *view, const char *path);

#endif
