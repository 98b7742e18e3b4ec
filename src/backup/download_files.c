/* Downloads stored files from a backup that may be damaged.
 *
 * restic's exit code does not tell which files an error has affected, so each file is compared with the hash in its name.
 * Nor does restic always go on after an error: if its index lacks a part of one file, it restores no file at all. So the
 * files that a failed run has not delivered are asked for again in halves, until each damaged file is alone. */
#include "backup/download_files.h"

#include "daemon/storage/backup_checksum.h"

#include <assert.h>
#include <unistd.h>

const char *backup_download_path(struct backup *backup, const char *target, const struct file_id *file)
{
	return backup_format(backup, "%s" BACKUP_FILES_IN_SNAPSHOT "/%s", target, file->hash);
}

size_t backup_check_downloads(struct backup *backup, const char *target, struct file_download *files, size_t count)
{
	size_t missing = 0;
	for (size_t i = 0; i < count; i++) {
		struct file_download one = files[i];
		const char *path = backup_download_path(backup, target, &one.id);
		one.is_intact = backup_file_is_intact(path, one.id.hash);
		files[i] = one;
		if (one.is_intact)
			continue;
		unlink(path);
		files[i] = files[missing];
		files[missing++] = one;
	}
	return missing;
}

int backup_download_files_once(struct backup *backup, const char *snapshot, const char *target,
                               struct file_download *files, size_t count, size_t *ret_missing)
{
	enum { FIRST = 5 };
	const char **words = arena_alloc(&backup->arena, (FIRST + count + 1) * sizeof *words);
	assert(count > 0 &&
	       count <= BACKUP_DOWNLOAD_FILES_MAX); /* Without --include, restic would restore everything. */
	memcpy(words, WORDS("restore", "--no-lock", snapshot, "--target", target), FIRST * sizeof *words);
	for (size_t i = 0; i < count; i++)
		words[FIRST + i] = backup_download_path(backup, "--include=", &files[i].id);
	int code = backup_try_restic(backup, (struct restic_call){.words = words, .may_fail = count > 1});
	*ret_missing = backup_check_downloads(backup, target, files, count);
	return code;
}

int backup_download_files(struct backup *backup, const char *snapshot, const char *target, struct file_download *files,
                          size_t count)
{
	if (count > 0 && count <= BACKUP_DOWNLOAD_FILES_MAX) {
		bool is_alone = count == 1;
		int code = backup_download_files_once(backup, snapshot, target, files, count, &count);
		if (code != ERR_CORRUPT)
			return code;
		if (is_alone) {
			files->stops_restic = !files->is_intact;
			return 0;
		}
	}
	if (count == 0)
		return 0;
	int code = backup_download_files(backup, snapshot, target, files, count / 2);
	return code != 0 ? code : backup_download_files(backup, snapshot, target, files + count / 2, count - count / 2);
}
