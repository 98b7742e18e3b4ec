/* The stored files that belong to a backup. They are kept in the directory BACKUP.files, each named after its SHA-256. */
#include "backup.h"
#include "base/memory.h"
#include "catalog/tables/file_references.h"
#include "executor/files/file_io.h"
#include "files.h"
#include "records/lost_file.h"
#include "wire/crypto/digest.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLOCK_SIZE (1U << 20)

static void add_file(void *files, const struct file_reference *reference)
{
	file_ids_add_hash(files, reference->hash, reference->required ? reference->size : FILE_SIZE_UNKNOWN);
}

/* A hash without a size may or may not name a stored file, so its absence is no error. */
static int list_files(const char *backup, struct file_ids *ret_files, size_t *ret_certain, struct error *error)
{
	size_t kept = 0;
	int code = catalog_file_references(backup, &(struct file_search){.reference = add_file, .context = ret_files},
	                                   error);
	file_ids_unique(ret_files);
	*ret_certain = 0;
	for (size_t i = 0; i < ret_files->count; i++) {
		if (kept > 0 && strcmp(ret_files->all[kept - 1].hash, ret_files->all[i].hash) == 0)
			continue;
		*ret_certain += ret_files->all[i].size != FILE_SIZE_UNKNOWN;
		ret_files->all[kept++] = ret_files->all[i];
	}
	ret_files->count = kept;
	return code;
}

int verify_backup_files(const char *backup, struct error *error)
{
	struct file_ids files = {0};
	size_t count = 0;
	size_t bad = 0;
	char *directory = mem_format("%s.files", backup);
	int code = access(directory, F_OK) == 0 ? list_files(backup, &files, &count, error) : 0;
	for (size_t i = 0; i < files.count && code == 0; i++) {
		char *path = mem_format("%s/%s", directory, files.all[i].hash);
		bool expected = files.all[i].size != FILE_SIZE_UNKNOWN || access(path, F_OK) == 0;
		if (expected && !backup_file_is_intact(path, files.all[i].hash) && bad++ == 0)
			print_error("%s is missing or damaged", path);
		mem_free(path);
	}
	if (bad > 0)
		code = error_set(error, ERR_CORRUPT,
		                 "%zu of the backup's stored files are missing or damaged in %s; save it again", bad,
		                 directory);
	file_ids_finish(&files);
	mem_free(directory);
	return code;
}

static int download_all(struct context *context, const struct file_ids *files, const char *directory)
{
	size_t saved = 0;
	size_t missing = 0;
	if (mkdir(directory, 0700) != 0 && errno != EEXIST)
		return error_set(&context->error, ERR_IO, "cannot create %s: %s", directory, strerror(errno));
	for (size_t i = 0; i < files->count; i++) {
		const struct file_id *file = &files->all[i];
		char *path = mem_format("%s/%s", directory, file->hash);
		int code = backup_file_is_intact(path, file->hash) ? 0 : download_file(context, file->hash, path, 0600);
		mem_free(path);
		if (code != 0 && code != ERR_NOT_FOUND)
			return code;
		if (code != 0 && file->size != FILE_SIZE_UNKNOWN && missing++ == 0)
			print_error("no reachable node has an intact copy of the stored file %s; " LOST_FILE_ADVICE,
			            file->hash);
		saved += code == 0;
	}
	if (file_sync_directory(directory) != 0)
		return error_set(&context->error, ERR_IO, "cannot sync %s: %s", directory, strerror(errno));
	fprintf(stderr, "saved %zu files to %s\n", saved, directory);
	return missing == 0
	               ? 0
	               : error_set(&context->error, ERR_NOT_FOUND, "%zu files are missing from the backup", missing);
}

int save_backup_files(struct context *context, const char *backup, bool include)
{
	struct file_ids files = {0};
	struct stat status;
	size_t count;
	if (stat(backup, &status) != 0 || !S_ISREG(status.st_mode)) {
		print_error("unlike a backup in a regular file, this one may contain deleted data and earlier values "
		            "of keys");
		return 0;
	}
	char *directory = mem_format("%s.files", backup);
	int code = list_files(backup, &files, &count, &context->error);
	if (code == 0 && include && files.count > 0)
		code = download_all(context, &files, directory);
	else if (code == 0 && count > 0)
		print_error("the backup does not include the %zu stored files that it refers to", count);
	file_ids_finish(&files);
	mem_free(directory);
	return code;
}

/* Returns 0, or -1 with errno set. */
static int copy_hashing(int from, int to, char ret_hash[DIGEST_SIZE])
{
	struct digest *digest = digest_create();
	char *block = mem_alloc(BLOCK_SIZE);
	ssize_t got;
	while ((got = file_read_all(from, block, BLOCK_SIZE)) > 0 &&
	       file_write_all(to, (struct slice){block, (size_t)got}) == 0)
		digest_add(digest, (struct slice){block, (size_t)got});
	digest_end(digest, ret_hash);
	digest_destroy(digest);
	mem_free(block);
	return got == 0 ? 0 : -1;
}

/* ERR_NOT_FOUND: the backup has no intact copy. `owner` is that of the data directory. */
static int restore_file(const char *backup, const char *store, const char *hash, const struct stat *owner,
                        struct error *error)
{
	char found[DIGEST_SIZE];
	char *source = mem_format("%s.files/%s", backup, hash);
	char *part = mem_format("%s/part.restore", store);
	char *stored = mem_format("%s/%s", store, hash);
	int from = open(source, O_RDONLY | O_CLOEXEC);
	int to = from >= 0 ? open(part, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600) : -1;
	int code = 0;
	bool copied = to >= 0 && copy_hashing(from, to, found) == 0;
	if (from < 0 || (copied && strcmp(found, hash) != 0))
		code = ERR_NOT_FOUND;
	else if (!copied || (geteuid() == 0 && fchown(to, owner->st_uid, owner->st_gid) != 0) ||
	         file_install(to, part, stored) != 0)
		code = error_set(error, ERR_IO, "cannot copy %s to %s: %s", source, store, strerror(errno));
	if (to >= 0 && code != 0)
		unlink(part);
	if (to >= 0)
		close(to);
	if (from >= 0)
		close(from);
	mem_free(source);
	mem_free(part);
	mem_free(stored);
	return code;
}

size_t count_missing_files(const char *backup, const char *data_dir)
{
	struct file_ids files = {0};
	struct error error;
	size_t count;
	size_t missing = list_files(backup, &files, &count, &error) != 0;
	for (size_t i = 0; i < files.count; i++) {
		char *path = mem_format("%s/programs/%s", data_dir, files.all[i].hash);
		missing += files.all[i].size != FILE_SIZE_UNKNOWN && access(path, F_OK) != 0;
		mem_free(path);
	}
	file_ids_finish(&files);
	return missing;
}

/* It takes every file that is there, because the catalog does not list the programs of jobs. */
static int restore_all(const char *backup, DIR *files, const char *data_dir, struct error *error)
{
	struct stat owner = {0};
	char *store = mem_format("%s/programs", data_dir);
	int code = 0;
	if (stat(data_dir, &owner) != 0 || mkdir(store, 0700) != 0 ||
	    (geteuid() == 0 && lchown(store, owner.st_uid, owner.st_gid) != 0))
		code = error_set(error, ERR_IO, "cannot create %s: %s", store, strerror(errno));
	for (const struct dirent *entry; code == 0 && (entry = readdir(files)) != NULL;) {
		code = strlen(entry->d_name) == DIGEST_SIZE - 1
		               ? restore_file(backup, store, entry->d_name, &owner, error)
		               : 0;
		if (code == ERR_NOT_FOUND)
			print_error("%s.files/%s is damaged", backup, entry->d_name);
		code = code == ERR_NOT_FOUND ? 0 : code;
	}
	if (code == 0 && (file_sync_directory(store) != 0 || file_sync_directory(data_dir) != 0))
		code = error_set(error, ERR_IO, "cannot sync %s: %s", store, strerror(errno));
	mem_free(store);
	return code;
}

int restore_backup_files(const char *backup, const char *data_dir, struct error *error)
{
	struct file_ids files = {0};
	size_t count;
	char *path = mem_format("%s.files", backup);
	DIR *directory = opendir(path);
	int code = list_files(backup, &files, &count, error);
	if (code == 0 && directory != NULL)
		code = restore_all(backup, directory, data_dir, error);
	size_t missing = code == 0 ? count_missing_files(backup, data_dir) : 0;
	if (missing > 0)
		print_error("%zu of the %zu stored files that the backup refers to are missing or damaged in %s; steps "
		            "that need them will fail unless another backup supplies them, through `clusterctl "
		            "recover` or `clusterctl backup restore --files`",
		            missing, count, path);
	if (directory != NULL)
		closedir(directory);
	file_ids_finish(&files);
	mem_free(path);
	return code;
}
