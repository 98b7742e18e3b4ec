/* Private to the backup module: downloads stored files, so that a damaged one does not keep back the others. */
#ifndef CLUSTERD_BACKUP_DOWNLOAD_FILES_H
#define CLUSTERD_BACKUP_DOWNLOAD_FILES_H

#include "backup/backup.h"
#include "workflow/types/file_value.h"

#define BACKUP_FILES_IN_SNAPSHOT "/" BACKUP_FILES_DIRECTORY
/* One run of restic gets at most this many files, because each is an argument. */
#define BACKUP_DOWNLOAD_FILES_MAX 1000

struct file_download {
	struct file_id id;
	bool is_intact;    /* The file has arrived at backup_download_path with the right hash. */
	bool stops_restic; /* restic has failed when it was asked for this file alone. */
};

const char *backup_download_path(struct backup *backup, const char *target, const struct file_id *file);
/* Sets `is_intact` for each file that has arrived whole, and deletes what has arrived of the others. Moves those others
 * to the front of `files`, and returns their number. */
size_t backup_check_downloads(struct backup *backup, const char *target, struct file_download *files, size_t count);
/* Runs restic once, and then calls backup_check_downloads. Returns an ERR_ code. */
int backup_download_files_once(struct backup *backup, const char *snapshot, const char *target,
                               struct file_download *files, size_t count, size_t *ret_missing);
/* Downloads every file that is intact, and reorders `files`. Returns an ERR_ code for a failure that is not damage,
 * such as a full disk. */
int backup_download_files(struct backup *backup, const char *snapshot, const char *target, struct file_download *files,
                          size_t count);

#endif
