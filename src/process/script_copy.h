/* A task of a personal job runs a copy of its script, which is in a directory of its own. The owner cannot enter the data
 * directory, and interpreters need a script that they can open by its path. A root node keeps the copies below /run, where
 * no job can write, so that no job can take their space. Any other node runs only its own user's jobs, and uses /tmp.
 *
 * The supervisor removes the copy when the task ends, because the daemon may never start again. The daemon removes it
 * too, because the supervisor may have been killed. */
#ifndef CLUSTERD_PROCESS_SCRIPT_COPY_H
#define CLUSTERD_PROCESS_SCRIPT_COPY_H

#include "base/arena.h"

#include <stdint.h>

#define SCRIPT_COPY_PATH_SIZE 64

/* A script of `sbatch` begins with an additional #! line, which has a program and this argument. That program runs the
 * rest of the script, so the copy omits the line. The program then gets the second argument instead. */
#define SCRIPT_RUNNER_ARGUMENT "--slurm-job"
#define SCRIPT_COPY_ARGUMENT "--slurm-script"
/* Removes such a line from the script, and returns its program. Returns an empty text if there is none. */
struct slice script_take_runner(struct slice *script);

/* These return -1 with errno set if they fail. The path is random, so nobody can take it first. */
int script_copy_choose_path(char ret_path[SCRIPT_COPY_PATH_SIZE]);
int script_copy_write(const char *path, struct slice script);
/* Lets one other user read and execute the copy. That user cannot change it, or make it larger. */
int script_copy_share(const char *path, uint32_t uid);
/* Removes the copy and its directory. The path may be empty, and the copy may be gone. */
void script_copy_remove(const char *path);
/* Returns the command that runs the script `argv[0]` by its #! line, as Linux would. The kernel itself would refuse if
 * /tmp is mounted with noexec. Returns NULL with errno set. */
char *const *script_copy_command(char *const *argv, struct arena *arena);
/* Returns the command with a program before it, and with that program's argument unless it is NULL. */
char *const *script_copy_prefixed(const char *program, const char *argument, char *const *argv, struct arena *arena);

#endif
