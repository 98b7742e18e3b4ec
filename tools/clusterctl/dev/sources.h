/* Finds out when the source files of a worker have changed. Private to this directory. */
#ifndef CLUSTERCTL_DEV_SOURCES_H
#define CLUSTERCTL_DEV_SOURCES_H

#include "base/time.h"

/* A change this soon after a start may be the worker's own. A worker that has run for longer has started successfully. */
#define STARTUP_MS 5000

struct arguments;
struct sources;

/* Watches the working directory, the worker's command and the paths of --watch. Nothing below `data_dir` is watched.
 * Both arguments must outlive the result. Prints an error and returns NULL if a path of --watch does not exist. */
struct sources *sources_create(const struct arguments *arguments, const char *data_dir);
void sources_destroy(struct sources *sources); /* NULL is fine */
/* Call just before each start of the worker. Earlier changes are not reported, and
 * the Python bytecode of the changed files is removed. */
void sources_note_start(struct sources *sources);
/* Call often; it limits its own rate. Once changes have settled, returns the path of a changed file, which the caller
 * frees. Otherwise returns NULL. */
char *sources_poll(struct sources *sources);

#endif
