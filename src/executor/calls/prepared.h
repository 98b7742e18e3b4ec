/* Runs the setting `prepare` of processes and of worker jobs.
 *
 * A script precedes the command, with its user, limits and sandbox. Under a lock, the first such script copies the
 * attached files to a shared directory, and runs `prepare` there. That directory has the same path for every command,
 * because virtual environments and similar tools record absolute paths.
 *
 * The environment of a process is VOLUME_DIR/.prepared/.steps/HASH/KIND/env. KIND is the sandbox and the user that the
 * node has chosen, which may change with its options. The modification time of HASH tells when the environment was last
 * in use. */
#ifndef CLUSTERD_EXECUTOR_CALLS_PREPARED_H
#define CLUSTERD_EXECUTOR_CALLS_PREPARED_H

#include "base/arena.h"
#include "base/error.h"

#define PREPARED_ROOT ".prepared" /* No job has this name. */
#define PREPARED_STEPS PREPARED_ROOT "/.steps"
#define PREPARED_IN_SANDBOX "/.clusterd-build"
#define PREPARED_VARIABLE "CLUSTERD_PREPARED"
#define PREPARED_CHECK_MS 3600000 /* A node marks the environments that are in use this often, and deletes old ones. */

struct isolation_request;

/* These point to what a step is about to be started with. */
struct prepared_launch {
	const char *const **argv;
	const char *const **env;             /* The secrets have not been added yet. */
	struct isolation_request *isolation; /* It is NULL if the step is not isolated. */
};

/* The arguments of this script are the shared directory, the command of `prepare`, and the words of the step. */
extern const char prepared_step_script[];

/* Returns the words that prepare the build of a worker job in `shared`, and then run `words` there. */
const char *const *prepared_worker_command(const char *shared, struct slice prepare, const char *const *words,
                                           struct arena *arena);
/* Gives the directory to the sandbox and to the user as a shared volume. The request must have no other volume. */
void prepared_share(const char *directory, struct isolation_request *request, struct arena *arena);
/* Changes the launch so that the step finds its environment, and prepares that first if necessary. `hash` comes from
 * step_prepare_hash. ERR_IO. */
int prepared_enter(const char *volume_directory, struct slice prepare, struct slice hash, struct prepared_launch launch,
                   struct arena *arena, struct error *error);
void prepared_mark_used(const char *volume_directory, struct slice hash);
/* Removes the output that killed runs of `prepare` have left. */
void prepared_remove_output(const char *volume_directory);

#endif
