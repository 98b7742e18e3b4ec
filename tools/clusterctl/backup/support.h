/* The `backup` commands. This header is private to the directory. The work itself is in backup, whose conventions
 * apply here too. A node does it, except where the option --repository has this machine read the repository. */
#ifndef CLUSTERCTL_BACKUP_SUPPORT_H
#define CLUSTERCTL_BACKUP_SUPPORT_H

#include "command.h"
#include "backup/backup.h"
#include "queries/own_jobs.h"

/* ---- support.c ---- */

/* Runs a command's `work` on a new struct backup, and releases that. */
int backup_with(struct context *context, const struct arguments *arguments, int (*work)(struct backup *backup));
#define BACKUP_HANDLER(name, work)                                                 \
	int run_##name(struct context *context, const struct arguments *arguments) \
	{                                                                          \
		return backup_with(context, arguments, work);                      \
	}
/* These three need a struct backup that backup_with has made. */
struct context *context_of(struct backup *backup);
const struct arguments *arguments_of(struct backup *backup);
/* Makes restic use the repository of the option --repository. */
int backup_use_repository(struct backup *backup);

/* ---- configure.c and kept_options.c ---- */

/* The result has the options of `backup configure` that were typed, and those in force that were not. */
int backup_keep_options_in_force(struct context *context, const struct arguments *typed,
                                 const struct arguments **ret_merged);

/* ---- restore.c ---- */

#define STORE_FILE "extensions/store/store.db" /* in a data directory */

/* Makes --data-dir from BACKUP_CATALOG in the stage, and from the store at this path if there is one. The
 * cluster is paused if `paused` or the option --paused says so. */
int backup_install_cluster(struct backup *backup, const char *store, bool paused);
/* Downloads a backup to the stage, and does the same. `id` may be "", and `ret_manifest` NULL. Unless `ret_may_resume` is
 * NULL, the cluster is paused in any case, and that tells whether nothing else has asked for the pause.
 * `damaged` gets the stored files that were left out. */
int backup_restore_cluster(struct backup *backup, const char *id, struct file_ids *damaged, struct slice *ret_manifest,
                           bool *ret_may_resume);

/* ---- restore_path.c ---- */

bool backup_path_has_data(const char *path); /* it exists, and is not an empty directory */
int backup_restore_path(struct backup *backup, const struct backup_snapshot *copy,
                        char *path); /* returns an ERR_ code */

/* ---- dispatch.c ---- */

/* Starts one of the backup jobs, prints its messages as they come, and waits for it. `request` is NULL for BACKUP_JOB.
 * Version 0 is the one in use. */
int backup_dispatch(struct backup *backup, const char *job, uint32_t version, const char *const *request);
int backup_run_tool(struct backup *backup, const char *const *request); /* the same for BACKUP_TOOL_JOB */

#endif
