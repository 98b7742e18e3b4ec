/* Private to sandbox: the back end for images under a root daemon, which is an OCI runtime such as runc.
 *
 *   monitor -> keeper -> process 1 of the container: the command, or init with the command below it
 *
 * The monitor builds a bundle from the launch plan (bundle.c, bundle_config.c). The keeper runs the runtime, and adopts
 * the container when the runtime has exited (keeper.c). The runtime always starts our init, which takes the command and
 * its environment from a file in memory. Secrets therefore never reach the bundle or the runtime, and both back ends
 * drop privileges and explain a failed start in the same way.
 *
 * Everything lives in namespaces that end with the monitor, so nothing has to be cleaned up after a crash. */
#ifndef CLUSTERD_SANDBOX_RUNTIME_H
#define CLUSTERD_SANDBOX_RUNTIME_H

#include "sandbox/internal.h"

#define RUNTIME_FIRST_DESCRIPTOR 3 /* the container inherits those of init from here on, and then init itself */

/* ---- bundle.c ---- */

/* Moves the monitor to a mount namespace of its own. Call it before the plan opens anything. */
void bundle_begin(const struct isolated *isolated);
/* Mounts the root and all planned sources in a new bundle, and returns its directory. */
const char *bundle_create(struct isolated *isolated);
/* Adds mount options such as MS_RDONLY to a mount and all mounts below it. Returns false with errno set. */
bool mounts_restrict(const char *path, unsigned long flags);

/* ---- bundle_config.c ---- */

/* Appends config.json. sources[i] is the prepared source of plan.mounts[i], or NULL if it needs none or has vanished. */
void bundle_describe(struct isolated *isolated, const char *const *sources, bool on_disk, struct buffer *out);

/* ---- keeper.c ---- */

/* In the monitor's child, which is process 1 of a new PID namespace. It speaks init's protocol on the channel. */
_Noreturn void keeper_run(struct isolated *isolated, const char *bundle, const int descriptors[INIT_DESCRIPTORS],
                          int init_program);

#endif
