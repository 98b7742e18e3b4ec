/* Gives a running cluster the stored files that its catalog refers to and no reachable node has. A file is named after its
 * content, which the node verifies, so any backup of the cluster can supply it, whatever its age or branch.
 *
 * Each run of restic takes about a second, so files pass through the stage in batches. A file that is alone in its batch is
 * streamed instead, and needs no space there.
 *
 * Finding a file on which restic fails takes several runs, and other backups usually share the damage. So in those, all such
 * files get batches of their own, which are tried only once. */
#include "backup/download_files.h"

#include "os/file.h"
#include "queries/files.h"
#include "records/lost_file.h"

#include <errno.h>
#include <unistd.h>

#define BATCH_BYTES ((uint64_t)1 << 30)

enum progress { LOST, STOPS_RESTIC, BACK };

struct restoring {
	struct file_ids lost;    /* The lost files are sorted by hash. */
	enum progress *progress; /* This array has one entry for each lost file. */
	size_t left;
	char *piece;
	const struct backup_snapshot *source;
	struct file_download *batch;
	size_t count;
	uint64_t bytes;
};

static int list_lost(struct backup *backup, struct file_ids *lost)
{
	Clusterd__Wire__FindFile find = CLUSTERD__WIRE__FIND_FILE__INIT;
	const char *page;
	do {
		if (backup_query(backup, FILE_SIZES_PAGE, find.hash, &page) != EXIT_SUCCESS)
			return EXIT_FAILURE;
		JSON_EACH (row, slice_of(page)) {
			find.hash = BACKUP_FIELD(backup_text(backup, json_at(row, 0)));
			int code = backup_ask(backup, BACKUP_REQUEST(FIND_FILE, find_file, &find), SLICE(""));
			if (code == ERR_NOT_FOUND)
				file_ids_add_hash(lost, slice_of(find.hash), (uint64_t)json_number(json_at(row, 1)));
			else if (code != 0)
				return backup_fail("cannot look for the stored file %s: %s", find.hash,
				                   backup->error.text);
		}
	} while (json_count(slice_of(page)) > 0);
	return EXIT_SUCCESS;
}

/* ---- Uploads, which return an ERR_ code ---- */

struct upload {
	const struct file_id *file;
	char *piece;
	bool is_stored;
};

static struct slice read_piece(struct backup_stream *stream, char *piece)
{
	ssize_t size = stream->program != NULL ? (ssize_t)backup_read(stream, piece, BACKUP_PIECE_SIZE)
	                                       : file_read_all(stream->file, piece, BACKUP_PIECE_SIZE);
	return (struct slice){piece, size > 0 ? (size_t)size : 0};
}

/* The node forgets an idle upload, so that begins only when restic has delivered the first piece. */
static int upload_stream(struct backup *backup, void *context, struct backup_stream *stream)
{
	struct upload *upload = context;
	Clusterd__Wire__UploadProgram body = CLUSTERD__WIRE__UPLOAD_PROGRAM__INIT;
	Clusterd__Wire__Request *request = BACKUP_REQUEST(UPLOAD_PROGRAM, upload_program, &body);
	body.file = true;
	body.hash = BACKUP_FIELD(upload->file->hash);
	body.size = upload->file->size;
	struct slice piece = read_piece(stream, upload->piece);
	int code = piece.size > 0 || body.size == 0 ? backup_ask_patiently(backup, request, SLICE("")) : 0;
	for (; code == 0 && piece.size > 0 && !backup->response->program->stored;
	     piece = read_piece(stream, upload->piece)) {
		body.upload = backup->response->program->upload;
		code = backup_ask_patiently(backup, request, piece);
		body.offset += piece.size;
	}
	if (code == 0 && piece.size == 0 && body.offset < body.size) {
		stream->broken = true; /* restic may know the cause. */
		code = error_set(&backup->error, ERR_CORRUPT, "the backup has only a part of it");
	}
	upload->is_stored = code == 0;
	return code;
}

static int upload_staged(struct backup *backup, const char *path, struct upload *upload)
{
	struct backup_stream stream = {.file = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC)};
	if (stream.file < 0)
		return error_set(&backup->error, ERR_IO, "cannot read its download: %s", strerror(errno));
	int code = upload_stream(backup, upload, &stream);
	close(stream.file);
	unlink(path);
	return code;
}

/* ---- Backups ---- */

static int by_hash(const void *hash, const void *file)
{
	return strncmp(hash, ((const struct file_id *)file)->hash, FILE_HASH_SIZE - 1);
}

/* Returns NULL unless the text begins with the hash of a lost file. */
static const struct file_id *find_lost(const struct restoring *restoring, const char *text)
{
	return bsearch(text, restoring->lost.all, restoring->lost.count, sizeof *restoring->lost.all, by_hash);
}

static void download_batch(struct backup *backup, struct restoring *restoring, enum progress kind, const char *target)
{
	const char *snapshot = restoring->source->snapshot;
	int code = kind == LOST ? backup_download_files(backup, snapshot, target, restoring->batch, restoring->count)
	                        : backup_download_files_once(backup, snapshot, target, restoring->batch,
	                                                     restoring->count, &(size_t){0});
	if (code != 0)
		backup_fail("cannot download stored files: %s", backup->error.text);
}

static void restore_batch(struct backup *backup, struct restoring *restoring, enum progress kind)
{
	const char *target = backup_staged(backup, "lost");
	if (restoring->count > 1)
		download_batch(backup, restoring, kind, target);
	for (const struct file_download *one = restoring->batch; one < restoring->batch + restoring->count; one++) {
		struct upload upload = {&one->id, restoring->piece, false};
		enum progress *progress =
			&restoring->progress[find_lost(restoring, one->id.hash) - restoring->lost.all];
		const char *const *dump = WORDS("dump", "--no-lock", restoring->source->snapshot,
		                                backup_download_path(backup, "", &one->id));
		if (restoring->count == 1)
			backup_try_restic(backup, (struct restic_call){
							  .words = dump, .drain = upload_stream, .context = &upload});
		else if (one->is_intact)
			upload_staged(backup, backup_download_path(backup, target, &one->id), &upload);
		else
			error_set(&backup->error, ERR_CORRUPT, "its copy in that backup is damaged or unreadable");
		if (!upload.is_stored)
			backup_fail("cannot restore the stored file %s from the backup %s: %s", upload.file->hash,
			            restoring->source->id, backup->error.text);
		*progress = upload.is_stored ? BACK : one->stops_restic ? STOPS_RESTIC : kind;
		restoring->left -= upload.is_stored;
	}
	restoring->count = restoring->bytes = 0;
}

/* A batch takes at most half of the room, because the node may store its files on the same disk. */
static void restore_listed(struct backup *backup, struct restoring *restoring, const char *listing, enum progress kind)
{
	for (const char *at = listing; (at = strstr(at, BACKUP_FILES_IN_SNAPSHOT "/")) != NULL;) {
		at += strlen(BACKUP_FILES_IN_SNAPSHOT "/");
		const struct file_id *file = find_lost(restoring, at);
		if (file == NULL || restoring->progress[file - restoring->lost.all] != kind)
			continue;
		uint64_t bytes = restoring->bytes + file->size;
		if (restoring->count == BACKUP_DOWNLOAD_FILES_MAX || bytes > BATCH_BYTES ||
		    bytes > backup_room(backup) / 2)
			restore_batch(backup, restoring, kind);
		restoring->batch[restoring->count++] = (struct file_download){.id = *file};
		restoring->bytes += file->size;
	}
	restore_batch(backup, restoring, kind);
}

static void restore_from_source(struct backup *backup, struct restoring *restoring)
{
	static const char directory[] = BACKUP_FILES_IN_SNAPSHOT;
	const char *listing = "";
	size_t before = restoring->left;
	backup_restic(backup, (struct restic_call){
				      .words = WORDS("ls", "--no-lock", restoring->source->snapshot, directory),
				      .purpose = backup_format(backup, "list the backup %s", restoring->source->id),
				      .ret_output = &listing});
	restore_listed(backup, restoring, listing, STOPS_RESTIC);
	restore_listed(backup, restoring, listing, LOST);
	if (restoring->left < before)
		fprintf(stderr, "restored %zu stored file%s from the backup %s\n", before - restoring->left,
		        before - restoring->left == 1 ? "" : "s", restoring->source->id);
}

/* A cluster that has never configured backups has no origin, and takes any. */
static int search_backups(struct backup *backup, struct restoring *restoring)
{
	struct backup_snapshots snapshots;
	const char *origin;
	if (backup_get(backup, BACKUP_KEY_ORIGIN, &origin) || backup_read_snapshots(backup, &snapshots) ||
	    (backup->stage == NULL && backup_need_stage(backup, NULL)))
		return EXIT_FAILURE;
	restoring->progress = arena_alloc(&backup->arena, restoring->lost.count * sizeof *restoring->progress);
	restoring->batch = arena_alloc(&backup->arena, BACKUP_DOWNLOAD_FILES_MAX * sizeof *restoring->batch);
	restoring->piece = arena_alloc(&backup->arena, BACKUP_PIECE_SIZE);
	for (size_t i = 0; i < snapshots.count && restoring->left > 0; i++) {
		restoring->source = &snapshots.all[i];
		if (restoring->source->is_last && (origin[0] == '\0' || strcmp(restoring->source->origin, origin) == 0))
			restore_from_source(backup, restoring);
	}
	return EXIT_SUCCESS;
}

int backup_supply_files(struct backup *backup, const struct file_ids *damaged, size_t *ret_left)
{
	struct restoring restoring = {0};
	int code = list_lost(backup, &restoring.lost);
	for (size_t i = 0; i < damaged->count; i++)
		file_ids_add(&restoring.lost, &damaged->all[i]);
	file_ids_unique(&restoring.lost);
	restoring.left = restoring.lost.count;
	if (code == EXIT_SUCCESS && restoring.left > 0)
		code = search_backups(backup, &restoring);
	if (code == EXIT_SUCCESS)
		*ret_left = restoring.left;
	file_ids_finish(&restoring.lost);
	return code;
}

int backup_restore_files(struct backup *backup)
{
	size_t left = 0;
	if (backup_supply_files(backup, &(struct file_ids){0}, &left) != EXIT_SUCCESS)
		return EXIT_FAILURE;
	if (left > 0)
		return backup_fail("%zu stored file%s could not be restored from any backup; see `clusterctl file list "
		                   "--missing`, and " UNRESTORED_FILES_ADVICE,
		                   left, left == 1 ? "" : "s");
	fputs("no stored file is missing\n", stderr);
	return EXIT_SUCCESS;
}
