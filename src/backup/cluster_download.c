/* Downloads the catalog, the store and the stored files of a backup. The catalog and the store must be whole, but a damaged
 * stored file must not prevent the restore of everything else.
 *
 * restic's exit code does not tell which files an error has affected. So after a failure, the catalog and the store are
 * downloaded again by themselves, and so are the stored files that have not arrived intact. */
#include "backup/download_files.h"

#include "base/memory.h"

static int download_intact(struct backup *backup, const struct backup_snapshot *last, struct file_download *files,
                           size_t count, struct file_ids *damaged)
{
	count = backup_check_downloads(backup, backup->stage, files, count);
	if (backup_download_files(backup, last->snapshot, backup->stage, files, count) != 0)
		return backup_fail("cannot download the stored files: %s", backup->error.text);
	for (const struct file_download *one = files; one < files + count; one++) {
		if (one->is_intact)
			continue;
		backup_fail("the stored file %s is damaged or unreadable in the backup %s", one->id.hash, last->id);
		file_ids_add(damaged, &one->id);
	}
	return EXIT_SUCCESS;
}

/* It takes restic's list, because the catalog does not tell which of the hashes in keys and jobs name a stored file. */
static int complete_files(struct backup *backup, const struct backup_snapshot *last, struct file_ids *damaged)
{
	static const char directory[] = BACKUP_FILES_IN_SNAPSHOT;
	struct file_download *files = NULL;
	size_t count = 0, capacity = 0;
	const char *lines = "";
	int code = backup_restic(
		backup, (struct restic_call){.words = WORDS("ls", "--no-lock", "--json", last->snapshot, directory),
	                                     .purpose = "list the stored files of the backup",
	                                     .ret_output = &lines});
	for (const char *end; code == EXIT_SUCCESS && (end = strchr(lines, '\n')) != NULL; lines = end + 1) {
		struct slice entry = {lines, (size_t)(end - lines)};
		if (json_check(entry, NULL) != 0) {
			code = backup_fail("cannot list the stored files of the backup: restic's output is not JSON");
			break;
		}
		const char *hash = backup_member(backup, entry, "name");
		if (strspn(hash, "0123456789abcdef") != FILE_HASH_SIZE - 1 || hash[FILE_HASH_SIZE - 1] != '\0')
			continue;
		mem_grow(files, capacity, count + 1);
		files[count] = (struct file_download){.id.size = (uint64_t)json_get_number(entry, "size")};
		memcpy(files[count++].id.hash, hash, FILE_HASH_SIZE);
	}
	if (code == EXIT_SUCCESS && count > 0)
		code = download_intact(backup, last, files, count, damaged);
	mem_free(files);
	return code;
}

int backup_download_cluster(struct backup *backup, const struct backup_snapshot *last, bool with_store,
                            struct file_ids *damaged)
{
	static const char no_files[] = "--exclude=" BACKUP_FILES_IN_SNAPSHOT, no_store[] = "--exclude=/" BACKUP_STORE,
			  no_manifest[] = "--exclude=/" BACKUP_MANIFEST, only_store[] = "--include=/" BACKUP_STORE;
	struct restic_call call = {.words = WORDS("restore", "--no-lock", last->snapshot, "--target", backup->stage,
	                                          with_store ? NULL : no_store),
	                           .purpose = backup_format(backup, "download the backup to %s", backup->stage)};
	int code = backup_try_restic(backup, call);
	if (code != ERR_CORRUPT)
		return code == 0 ? EXIT_SUCCESS : backup_fail("cannot %s: %s", call.purpose, backup->error.text);
	fputs("the download is incomplete; checking whether only stored files are affected\n", stderr);
	call.words = WORDS("restore", "--no-lock", last->snapshot, "--target", backup->stage, no_files, no_store,
	                   no_manifest);
	if (backup_restic(backup, call) != EXIT_SUCCESS)
		return EXIT_FAILURE;
	call.words = WORDS("restore", "--no-lock", last->snapshot, "--target", backup->stage, only_store);
	if (with_store && backup_try_restic(backup, call) != 0)
		return backup_fail("cannot download the store: %s; to restore everything else, add --without-store",
		                   backup->error.text);
	return complete_files(backup, last, damaged);
}
