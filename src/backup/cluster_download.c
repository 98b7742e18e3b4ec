/* Downloads the catalog, the store and the stored files of a backup. The catalog and the store must be whole, but a damaged
 * stored file must not prevent the restore of everything else.
 *
 * restic goes on after an error, and its exit code does not tell which files are affected. So after a failure, the rest is
 * downloaded again without the stored files, and each of those is compared with the hash in its name. */
#include "backup/backup.h"

#include "daemon/storage/backup_checksum.h"
#include "workflow/types/file_value.h"

#include <unistd.h>

/* It takes restic's list, because the catalog does not tell which of the hashes in keys and jobs name a stored file. */
static int remove_damaged_files(struct backup *backup, const struct backup_snapshot *last, struct file_ids *damaged)
{
	static const char directory[] = "/" BACKUP_FILES_DIRECTORY;
	const char *lines;
	if (backup_restic(backup,
	                  (struct restic_call){.words = WORDS("ls", "--no-lock", "--json", last->snapshot, directory),
	                                       .purpose = "list the stored files of the backup",
	                                       .ret_output = &lines}) != EXIT_SUCCESS)
		return EXIT_FAILURE;
	for (const char *end; (end = strchr(lines, '\n')) != NULL; lines = end + 1) {
		struct slice entry = {lines, (size_t)(end - lines)};
		if (json_check(entry, NULL) != 0)
			return backup_fail("cannot list the stored files of the backup: restic's output is not JSON");
		const char *hash = backup_member(backup, entry, "name");
		const char *path = backup_format(backup, "%s%s/%s", backup->stage, directory, hash);
		if (strspn(hash, "0123456789abcdef") != FILE_HASH_SIZE - 1 || hash[FILE_HASH_SIZE - 1] != '\0' ||
		    backup_file_is_intact(path, hash))
			continue;
		backup_fail("the stored file %s is damaged or unreadable in the backup %s", hash, last->id);
		unlink(path);
		file_ids_add_hash(damaged, slice_of(hash), (uint64_t)json_get_number(entry, "size"));
	}
	return EXIT_SUCCESS;
}

int backup_download_cluster(struct backup *backup, const struct backup_snapshot *last, struct file_ids *damaged)
{
	static const char without_files[] = "--exclude=/" BACKUP_FILES_DIRECTORY;
	struct restic_call call = {.words = WORDS("restore", "--no-lock", last->snapshot, "--target", backup->stage),
	                           .purpose = backup_format(backup, "download the backup to %s", backup->stage)};
	int code = backup_try_restic(backup, call);
	if (code != ERR_CORRUPT)
		return code == 0 ? EXIT_SUCCESS : backup_fail("cannot %s: %s", call.purpose, backup->error.text);
	fputs("the download is incomplete; checking whether only stored files are affected\n", stderr);
	call.words = WORDS("restore", "--no-lock", last->snapshot, "--target", backup->stage, without_files);
	return backup_restic(backup, call) != EXIT_SUCCESS ? EXIT_FAILURE : remove_damaged_files(backup, last, damaged);
}
