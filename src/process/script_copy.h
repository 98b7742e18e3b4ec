/* A task of a personal job runs a copy of its script, which is in a directory of its own below /tmp. The owner cannot enter
 * the data directory, and interpreters need a script that they can open by its path.
 *
 * The supervisor removes the copy when the task ends, because the daemon may never start again. The daemon removes it
 * too, because the supervisor may have been killed. */
#ifndef CLUSTERD_PROCESS_SCRIPT_COPY_H
#define CLUSTERD_PROCESS_SCRIPT_COPY_H

#include "base/arena.h"

#define SCRIPT_COPY_PATH_SIZE 64

/* Both return -1 with errno set if they fail. The path is random, so nobody can take it first. */
int script_copy_choose_path(char ret_path[SCRIPT_COPY_PATH_SIZE]);
int script_copy_write(const char *path, struct slice script);
/* Removes the copy and its directory. The path may be empty, and the copy may be gone. */
void script_copy_remove(const char *path);
/* Returns the command that runs the script `argv[0]` by its #! line, as Linux would. The kernel itself would refuse if
 * /tmp is mounted with noexec. Returns NULL with errno set. */
char *const *script_copy_command(char *const *argv, struct arena *arena);

#endif
