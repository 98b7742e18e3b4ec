/* `run --dry-run` (coordinator/forecast.h). It sends only reads: the file is compiled here, and its inputs are hashed but not
 * uploaded. Unless stated otherwise, the functions return 0, or an ERR_ code with the error in the context. */
#ifndef CLUSTERCTL_DRY_RUN_H
#define CLUSTERCTL_DRY_RUN_H

#include "command.h"

#include "base/name_map.h"
#include "coordinator/forecast.h"
#include "records/namespace.h"

struct dry_run {
	struct context *context;
	struct catalog *catalog;     /* the scratch one */
	struct slice prefix, person; /* The prefix of the caller's namespace, and its Unix user if it has one. */
	struct forecast forecast;
	struct name_map fetched; /* keys */
	struct name_map earlier; /* for the hash of a call's arguments, a row of DRY_RUN_EARLIER_CALLS */
};

/* dry_run.c: returns an exit code. */
int run_dry(struct context *context, const struct arguments *arguments);

/* dry_run_cluster.c */
int dry_run_open(struct dry_run *run); /* copies the definitions and the versions of secrets, and opens the forecast */
int dry_run_find_earlier_calls(struct dry_run *run);
int dry_run_find_digest(struct context *context, const struct image_settings *image, const char **ret_digest);

/* dry_run_print.c */
void dry_run_print(const struct dry_run *run);

/* workflow_simulate.c: runs `work` with an empty catalog in a temporary file. Both return an exit code. */
int with_scratch_catalog(struct context *context,
                         int (*work)(struct context *context, struct catalog *catalog, const char *path,
                                     const void *data),
                         const void *data);

/* workflow_control.c: reads the arguments and options of a start, and uploads its files. The texts last as long as the
 * command. */
int prepare_start(struct context *context, const char *name, const struct arguments *arguments,
                  Clusterd__Wire__Start *body, struct slice *ret_payload);

#endif
