/* Puts the stored files of a backup's catalog into the stage, from which restic reads them.
 *
 * A file that this node has gets a hard link, which takes no space and keeps the content if the node deletes the file. A link
 * is only ever read or removed. It lies in the task's working directory, which the node removes however the task ends.
 *
 * Any other file is downloaded. Its last reference may go meanwhile, but a node keeps a file for some minutes after each read.
 * So the files that wait for their turn are read regularly. */
#include "backup/backup.h"

#include "catalog/tables/file_references.h"
#include "daemon/storage/backup_checksum.h"
#include "executor/files/file_io.h"
#include "os/clock.h"
#include "records/lost_file.h"
#include "store/room.h"
#include "workflow/types/file_value.h"

#include <inttypes.h>
#include <limits.h>
#include <unistd.h>

#define DOWNLOAD_TRIES 3
#define RENEW_MIN_MS 1000
#define RENEW_MAX_MS 120000
#define RENEW_MS_PER_FILE 5              /* so that renewals take a small part of the time */
#define RESTIC_ROOM ((uint64_t)64 << 20) /* for the packs that restic writes to the stage before it uploads them */

struct copying {
	struct file_ids files;
	size_t next;   /* This file and the later ones have yet to be downloaded. */
	uint64_t node; /* It had the last file that was looked up. */
	msec renew_at;
	bool has_failed;
	bool has_lost_file;
};

static const char *name_in_stage(struct backup *backup, const struct file_id *file)
{
	return backup_format(backup, BACKUP_FILES_DIRECTORY "/%s", file->hash);
}

/* ---- Copies ---- */

/* Returns an ERR_ code. The node verifies its copy before it answers. */
static int find(struct backup *backup, const char *hash, uint64_t *ret_node)
{
	Clusterd__Wire__FindFile body = CLUSTERD__WIRE__FIND_FILE__INIT;
	body.hash = BACKUP_FIELD(hash);
	int code = backup_ask(backup, BACKUP_REQUEST(FIND_FILE, find_file, &body), SLICE(""));
	if (code == 0)
		*ret_node = backup->response->program->node;
	return code;
}

/* Renews the waiting files, and returns the total size of those that exist. Reading a byte is cheaper than `find`. */
static uint64_t renew(struct backup *backup, struct copying *copying)
{
	Clusterd__Wire__ReadProgram read = CLUSTERD__WIRE__READ_PROGRAM__INIT;
	uint64_t total = 0;
	read.size = 1;
	for (size_t i = copying->next; i < copying->files.count; i++) {
		read.hash = copying->files.all[i].hash;
		read.node = copying->node;
		if (backup_ask(backup, BACKUP_REQUEST(READ_PROGRAM, read_program, &read), SLICE("")) == 0 ||
		    find(backup, read.hash, &copying->node) == 0)
			total += backup->response->program->size;
	}
	msec pause = RENEW_MIN_MS + RENEW_MS_PER_FILE * (msec)(copying->files.count - copying->next);
	copying->renew_at = monotonic_ms() + msec_earlier(pause, RENEW_MAX_MS);
	return total;
}

static int download(struct backup *backup, const char *hash, struct backup_stream *stream)
{
	struct copying *copying = stream->context;
	Clusterd__Wire__ReadProgram read = CLUSTERD__WIRE__READ_PROGRAM__INIT;
	char found[DIGEST_SIZE];
	read.hash = BACKUP_FIELD(hash);
	read.size = BACKUP_PIECE_SIZE;
	int code = find(backup, hash, &read.node);
	if (code != 0)
		return code;
	uint64_t size = backup->response->program->size;
	struct digest *digest = digest_create();
	while (code == 0 && read.offset < size) {
		if (monotonic_ms() >= copying->renew_at)
			renew(backup, copying);
		code = backup_ask(backup, BACKUP_REQUEST(READ_PROGRAM, read_program, &read), SLICE(""));
		code = code != 0 ? code : backup_write(backup, stream, backup->payload);
		digest_add(digest, backup->payload);
		read.offset = backup->payload.size != 0 ? read.offset + backup->payload.size : size;
	}
	digest_end(digest, found);
	digest_destroy(digest);
	if (code == 0 && strcmp(found, hash) != 0)
		code = error_set(&backup->error, ERR_CORRUPT, "its content has the SHA-256 %s", found);
	return code;
}

static int check_room(struct backup *backup, uint64_t size)
{
	uint64_t needed = size + (size < RESTIC_ROOM ? size : RESTIC_ROOM);
	uint64_t room = backup_room(backup);
	if (needed <= room)
		return EXIT_SUCCESS;
	return backup_fail(
		"cannot save the stored files that this node lacks: they need %" PRIu64
		" MiB, but its disk has %" PRIu64
		" MiB above the reserve; free some space, or choose a server with `clusterctl backup configure --node`",
		((needed - 1) >> 20) + 1, room >> 20);
}

/* A hash without a size may be that of anything, such as an image in a registry, so its absence is no error. */
static void copy_waiting(struct backup *backup, struct copying *copying)
{
	bool fits = check_room(backup, renew(backup, copying)) == EXIT_SUCCESS;
	for (; fits && copying->next < copying->files.count; copying->next++) {
		const struct file_id *file = &copying->files.all[copying->next];
		int code = ERR_IO;
		for (int i = 0; i < DOWNLOAD_TRIES && code != 0 && code != ERR_NOT_FOUND && code != ERR_NO_SPACE; i++)
			code = backup_save_as(backup, name_in_stage(backup, file), download, file->hash, copying);
		if (code == 0 || (code == ERR_NOT_FOUND && file->size == FILE_SIZE_UNKNOWN))
			continue;
		backup_fail("cannot save the stored file %s: %s", file->hash,
		            code == ERR_NOT_FOUND ? "no reachable node has an intact copy" : backup->error.text);
		copying->has_lost_file |= code == ERR_NOT_FOUND;
		copying->has_failed = true;
		fits = code != ERR_NO_SPACE;
	}
	copying->has_failed |= !fits;
	copying->next = copying->files.count;
}

/* ---- Links ---- */

/* The node's socket is in its data directory. */
static bool add_link(struct backup *backup, const struct file_id *file)
{
	char stored[PATH_MAX];
	int directory = (int)(strrchr(backup->socket, '/') - backup->socket);
	snprintf(stored, sizeof stored, "%.*s/programs/%s", directory, backup->socket, file->hash);
	return file_link_below(stored, AT_FDCWD, backup_staged(backup, name_in_stage(backup, file))) == 0;
}

static void add_file(void *files, const struct file_reference *reference)
{
	file_ids_add_hash(files, reference->hash, reference->required ? reference->size : FILE_SIZE_UNKNOWN);
}

/* The links are verified last, because nothing renews the other files meanwhile. */
int backup_save_files(struct backup *backup)
{
	struct file_ids files = {0}, linked = {0};
	struct copying copying = {0};
	const struct file_search search = {.reference = add_file, .context = &files};
	int code = EXIT_SUCCESS;
	if (catalog_file_references(backup_staged(backup, BACKUP_CATALOG), &search, &backup->error) != 0)
		code = backup_fail("cannot list the stored files: %s", backup->error.text);
	file_ids_unique(&files);
	for (size_t i = 0; i < files.count; i++) { /* A known size sorts first. */
		if (i == 0 || strcmp(files.all[i - 1].hash, files.all[i].hash) != 0)
			file_ids_add(add_link(backup, &files.all[i]) ? &linked : &copying.files, &files.all[i]);
	}
	copy_waiting(backup, &copying);
	for (size_t i = 0; i < linked.count; i++) {
		const char *path = backup_staged(backup, name_in_stage(backup, &linked.all[i]));
		if (backup_file_is_intact(path, linked.all[i].hash))
			continue;
		fprintf(stderr, "warning: this node's copy of the stored file %s is damaged\n", linked.all[i].hash);
		unlink(path);
		file_ids_add(&copying.files, &linked.all[i]);
	}
	copy_waiting(backup, &copying);
	if (copying.has_lost_file)
		backup_fail("for each lost file, " LOST_FILE_ADVICE);
	file_ids_finish(&files);
	file_ids_finish(&linked);
	file_ids_finish(&copying.files);
	return copying.has_failed ? EXIT_FAILURE : code;
}
