/* The client's part of a project's storage. Private to this directory. These functions print their errors, and return an
 * exit code.
 *
 *   storage.c    decides what each volume needs, and fails before any change if that is not clear
 *   placement.c  chooses the nodes of new imports and of services with absolute paths
 *   archive.c    reads a relative path, and uploads it to its volume's node */
#ifndef CLUSTERCTL_COMPOSE_STORAGE_H
#define CLUSTERCTL_COMPOSE_STORAGE_H

#include "compose.h"
#include "jobs/volume.h"
#include "pack/pack.h"

#define ARCHIVE_DIGEST_SIZE 33

/* ---- storage.c ---- */

/* Tells the translator's input what the cluster has of the project's storage. The caller translates again. */
int compose_learn_storage(struct compose *compose);
/* Checks the storage of the selected services, uploads what their volumes need, and translates again. An upload has no
 * effect until the new text of a job names it. */
int compose_prepare_storage(struct compose *compose);
/* For `compose convert`, which uploads nothing: warns of each source that differs from the import that the text names. */
void compose_warn_of_imports(struct compose *compose);
/* After the services have started: reports the volumes that have kept a content other than their source's, and if
 * the start has failed, the old versions that have new files. */
int compose_report_storage(struct compose *compose, bool has_failed);
/* The job at this position, where the one-off job follows the services; NULL after the last. */
const struct compose_job *compose_job_at(const struct compose *compose, size_t index);
bool compose_will_run(const struct compose *compose, const struct compose_job *job);

/* ---- placement.c ---- */

/* Completes `input.placements`, and adds pairs of a volume and the node on which it must be reserved to `homes`. */
int compose_choose_nodes(struct compose *compose, struct compose_words *homes);
/* Notes in the input which services cannot get their max_replicas_per_node. */
int compose_check_limits(struct compose *compose);
/* Fails if `per_replica` was added or removed for a volume that has data. */
int compose_check_sharing(struct compose *compose, const struct compose_job *job);
/* Says which absolute paths are missing on the node of their service. */
int compose_report_paths(struct compose *compose);

/* ---- stage.c ---- */

/* pack_select for a path of the project. It prints nothing, and returns an ERR_ code. */
int compose_select_source(const struct compose *compose, const char *source, const struct compose_words *omitted,
                          bool is_archive, struct pack *pack, struct error *error);

/* ---- archive.c ---- */

/* Lists the files of an import in an empty pack. The digest covers their names, owners, modes and contents, except
 * for the kept paths. */
int archive_select(struct compose *compose, const struct compose_import *import, bool is_first, struct pack *pack,
                   char ret_digest[ARCHIVE_DIGEST_SIZE]);
bool archive_is_kept(const struct compose_import *import, const char *path);
/* `begin` is the request that starts the upload. */
int archive_upload(struct compose *compose, const struct pack *pack, Clusterd__Wire__VolumeFiles *begin);

#endif
