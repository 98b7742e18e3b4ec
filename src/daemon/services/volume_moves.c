/* See volume_moves.h. */
#include "daemon/services/volume_moves.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "discovery/whole_file.h"
#include "executor/tasks/volume_files.h"
#include "executor/tasks/volume_records.h"
#include "os/file.h"
#include "os/file_glob.h"
#include "process/volume_import.h"
#include "proto/wire.pb-c.h"
#include "sandbox/isolation.h"
#include "store/room.h"
#include "wire/crypto/digest.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define ACTION(name) CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_##name
#define BLOCK_BYTES 65536
#define RECORD_SIZE_MAX (15U << 20) /* so that a summary fits in a frame */
#define RECORD_COUNT 3

static const char *const records[RECORD_COUNT] = {IMPORT_APPLIED, ISOLATION_SEED_RECORD, ISOLATION_SEED_DIFFERS};

struct scan {
	char content[DIGEST_SIZE]; /* of names, types, permissions and bytes */
	char owners[DIGEST_SIZE];  /* of what only root can restore */
	bool other_owners;         /* than the daemon's user */
};

static void hash_number(struct digest *digest, long long number)
{
	char text[24];
	digest_add(digest, (struct slice){text, (size_t)snprintf(text, sizeof text, "%lld ", number)});
}

/* Blocks of zeros are left out, so holes need not be read, and need not be the same in both copies. */
static bool hash_file(struct digest *digest, const FTSENT *entry)
{
	char block[BLOCK_BYTES];
	off_t end = entry->fts_statp->st_size;
	int file = open(entry->fts_accpath, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	bool readable = file >= 0;
	hash_number(digest, end);
	for (off_t at = 0; readable && at < end; at += BLOCK_BYTES) {
		off_t data = lseek(file, at, SEEK_DATA);
		if (data < 0 && errno == ENXIO)
			break;
		at = data > at ? data - data % BLOCK_BYTES : at;
		ssize_t size = pread(file, block, sizeof block, at);
		readable = size > 0 && (size == BLOCK_BYTES || at + size == end);
		if (readable && (block[0] != 0 || memcmp(block, block + 1, (size_t)size - 1) != 0)) {
			hash_number(digest, at);
			digest_add(digest, (struct slice){block, (size_t)size});
		}
	}
	if (file >= 0)
		close(file);
	return readable;
}

static bool hash_entry(struct digest *digest, const FTSENT *entry, size_t top_size)
{
	char target[PATH_MAX];
	mode_t mode = entry->fts_statp->st_mode;
	digest_add(digest, (struct slice){entry->fts_path + top_size, entry->fts_pathlen - top_size + 1});
	hash_number(digest, mode & (S_IFMT | 0777));
	ssize_t size = S_ISLNK(mode) ? readlink(entry->fts_accpath, target, sizeof target) : 0;
	if (size > 0)
		digest_add(digest, (struct slice){target, (size_t)size});
	return S_ISREG(mode) ? hash_file(digest, entry) : size >= 0;
}

static int by_name(const FTSENT **a, const FTSENT **b)
{
	return strcmp((*a)->fts_name, (*b)->fts_name);
}

/* Without `reads`, only the owners are looked at, and a task may be changing the files. tar omits sockets. */
static int scan_files(const char *path, bool reads, struct scan *scan, struct error *error)
{
	char *const paths[] = {(char *)(uintptr_t)path, NULL};
	FTS *tree = fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR | FTS_COMFOLLOW, by_name);
	if (tree == NULL)
		return error_set(error, ERR_IO, "cannot read %s: %s", path, strerror(errno));
	struct digest *content = digest_create();
	struct digest *owners = digest_create();
	int code = 0;
	for (const FTSENT *entry; code == 0 && (entry = fts_read(tree)) != NULL;) {
		const struct stat *status = entry->fts_statp;
		bool failed = entry->fts_info == FTS_NS || entry->fts_info == FTS_ERR || entry->fts_info == FTS_DNR;
		if (failed ? !reads : entry->fts_info == FTS_DP || S_ISSOCK(status->st_mode))
			continue;
		if (failed || (reads && !hash_entry(content, entry, strlen(path)))) {
			code = error_set(error, ERR_IO, "cannot read %s: %s", entry->fts_path,
			                 strerror(failed ? entry->fts_errno : errno));
			break;
		}
		scan->other_owners |= status->st_uid != geteuid();
		hash_number(owners, status->st_uid);
		hash_number(owners, status->st_gid);
		hash_number(owners, status->st_mode);
	}
	digest_end(content, scan->content);
	digest_end(owners, scan->owners);
	digest_destroy(content);
	digest_destroy(owners);
	fts_close(tree);
	return code;
}

static int survey(const struct move_step *step, struct json_writer *json, struct error *error)
{
	const struct volume_copy copy = volume_copy_at(step->path);
	char text[PATH_MAX];
	struct scan scan = {0};
	glob_t uploads = {0};
	uint64_t bytes = 0;
	int code = copy.exists ? volume_measure(step->path, &bytes, error) : volume_make_parents(step->path, error);
	if (code == 0 && copy.exists)
		code = scan_files(step->path, false, &scan, error);
	snprintf(text, sizeof text, "%.*s", (int)(strrchr(step->path, '/') - step->path), step->path);
	int64_t spare = room_spare_at(
		text, file_same_disk(text, step->data_directory) ? ROOM_FOR_MOVE : ROOM_ON_OTHER_DISK, 0);
	file_glob(slice_of(step->path), "{" IMPORT_UPLOAD "*," IMPORT_ACTIVE "}", GLOB_BRACE, &uploads);
	json_write_string(json, "upload", uploads.gl_pathc > 0 ? uploads.gl_pathv[0] : "");
	json_write_bool(json, "exists", copy.exists);
	json_write_string(json, "mount", copy.exists && volume_is_mount_point(step->path) ? step->path : "");
	json_write_bool(json, "outdated", copy.outdated);
	json_write_string(json, "stamp", volume_stamp_print(&copy.stamp, text));
	json_write_string(json, "doubt", volume_verdict_text(volume_check(step->path, step->expected)));
	json_write_uint(json, "bytes", bytes);
	json_write_uint(json, "free", spare > 0 ? (uint64_t)spare : 0);
	json_write_bool(json, "root", geteuid() == 0);
	json_write_bool(json, "other_owners", scan.other_owners);
	globfree(&uploads);
	return code;
}

static int check_spare(const struct move_step *step, struct error *error)
{
	const struct volume_copy copy = volume_copy_at(step->path);
	const struct volume_version own = copy.stamp.versions[0];
	if (!copy.exists || copy.outdated || (own.id != 0 && own.id == step->expected.id && own.counter == 0))
		return 0;
	return error_set(error, ERR_CONFLICT, "another command has put a copy at %s meanwhile", step->path);
}

/* The path is marked before it has a directory, so that no restart adds a copy to the catalog. */
static int vacate(const struct move_step *step, struct json_writer *json, struct error *error)
{
	const struct volume_record outdated = {.member = step->member, .outdated = true};
	int code = check_spare(step, error);
	if (code == 0 && volume_exists(step->path)) {
		struct buffer aside = BUFFER_EMPTY;
		code = volume_set_aside(step->path, step->member, &aside, error);
		json_write_string(json, "aside", buffer_string(&aside));
		buffer_finish(&aside);
	}
	if (code != 0)
		return code;
	volume_record_remove(step->path);
	return volume_record_write(step->path, &outdated, error);
}

/* A summary is a JSON object, a NUL, and the records whose sizes the object has. */
static int summarize(const struct move_step *step, struct json_writer *json, struct buffer *tail, struct error *error)
{
	const struct volume_copy copy = volume_copy_at(step->path);
	enum volume_verdict verdict = volume_judge(step->expected, &copy);
	char text[PATH_MAX];
	struct scan scan = {0};
	if (verdict != VOLUME_CURRENT)
		return error_set(error, ERR_CONFLICT, "the directory %s %s", step->path, volume_verdict_text(verdict));
	int code = scan_files(step->path, true, &scan, error);
	json_write_string(json, "content", scan.content);
	json_write_string(json, "owners", scan.owners);
	json_write_string(json, "stamp", volume_stamp_print(&copy.stamp, text));
	buffer_append_char(tail, '\0');
	for (size_t i = 0; i < RECORD_COUNT && code == 0; i++) {
		struct buffer record = BUFFER_EMPTY;
		snprintf(text, sizeof text, "%s%s", step->path, records[i]);
		if (access(text, F_OK) == 0 && (code = whole_file_read(text, RECORD_SIZE_MAX, &record, error)) == 0)
			json_write_uint(json, records[i], record.size);
		buffer_append_slice(tail, buffer_slice(&record));
		buffer_finish(&record);
	}
	return code;
}

static int write_records(const char *volume, struct slice sizes, struct slice rest, struct error *error)
{
	char path[PATH_MAX];
	for (size_t i = 0; i < RECORD_COUNT; i++) {
		long long size;
		snprintf(path, sizeof path, "%s%s", volume, records[i]);
		unlink(path);
		if (json_integer(json_get(sizes, records[i]), 0, (long long)rest.size, &size) != 0)
			continue;
		if (file_replace(AT_FDCWD, path, (struct slice){rest.data, (size_t)size}, 0600, FILE_SYNCED) != 0)
			return error_set(error, ERR_IO, "cannot write %s", path);
		rest = (struct slice){rest.data + size, rest.size - (size_t)size};
	}
	return 0;
}

/* The copy stays outdated until it has everything else. */
static int accept_copy(const struct move_step *step, struct buffer *summary, struct json_writer *json,
                       struct error *error)
{
	struct slice head = slice_of(buffer_string(summary));
	char text[VOLUME_STAMP_SIZE];
	struct scan scan = {0};
	if (head.size == summary->size || json_check(head, NULL) != 0)
		return error_set(error, ERR_INVALID, "the summary of the volume is malformed");
	struct volume_stamp stamp = volume_copy_parse(head).stamp;
	int code = check_spare(step, error);
	if (code != 0 || (code = scan_files(step->path, true, &scan, error)) != 0)
		return code;
	if (!json_is(json_get(head, "content"), scan.content) ||
	    (geteuid() == 0 && !json_is(json_get(head, "owners"), scan.owners)))
		return error_set(error, ERR_CORRUPT, "the copy in %s differs from the volume", step->path);
	code = write_records(step->path, head, (struct slice){head.data + head.size + 1, summary->size - head.size - 1},
	                     error);
	if (code != 0 || (code = volume_renew(step->path, &stamp, error)) != 0 ||
	    (code = volume_sync_stamp(step->path, error)) != 0)
		return code;
	json_write_string(json, "stamp", volume_stamp_print(&stamp, text));
	return volume_record_write(step->path, &(struct volume_record){.member = step->member}, error);
}

int volume_move_step(uint32_t action, const struct move_step *step, struct buffer *data, struct error *error)
{
	struct buffer response = BUFFER_EMPTY;
	struct buffer tail = BUFFER_EMPTY;
	struct json_writer json = {.out = &response};
	int code;
	json_begin_object(&json, NULL);
	if (action == ACTION(SURVEY))
		code = survey(step, &json, error);
	else if (step->in_use)
		code = error_set(error, ERR_CONFLICT, "a task is still running with %s", step->path);
	else if (action == ACTION(VACATE))
		code = vacate(step, &json, error);
	else if (action == ACTION(SUMMARIZE))
		code = summarize(step, &json, &tail, error);
	else
		code = accept_copy(step, data, &json, error);
	json_end_object(&json);
	buffer_append_slice(&response, buffer_slice(&tail));
	buffer_finish(&tail);
	buffer_finish(data);
	*data = response;
	return code;
}
