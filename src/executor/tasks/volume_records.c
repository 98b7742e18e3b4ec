/* See volume_records.h. A record is one line, "MEMBER OUTDATED WRITER", that ends with a NUL. It is overwritten in
 * place, which needs no space on a full disk and keeps the lock of volume_hold. So is a stamp, which is padded with NULs
 * to one sector. It has a file of its own, as in the volumes that earlier releases have stored. */
#include "executor/tasks/volume_records.h"

#include "base/json_writer.h"
#include "os/log.h"
#include "base/memory.h"
#include "executor/tasks/volume_files.h"
#include "os/clock.h"
#include "sandbox/isolation.h"
#include "process/volume_import.h"
#include "workflow/jobs/job.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#define SUPERSEDED 2 /* as OUTDATED */
#define STAMP ".stamp"
#define ON_OTHER_DISK \
	(VOLUME_STAMP_SIZE - 1) /* This byte of its file is 1 if the directory was mounted from elsewhere. */

/* Keeps the threads from undoing each other's writes. It is never held during a sync. */
static pthread_mutex_t stamp_lock = PTHREAD_MUTEX_INITIALIZER;

static char *record_path(const char *path, const char *suffix)
{
	const char *name = strrchr(path, '/') + 1;
	return mem_format("%.*s.%s%s", (int)(name - path), path, name, suffix);
}

static int open_record(const char *path, const char *suffix, int flags)
{
	char *name = record_path(path, suffix);
	int file = open(name, flags | O_CLOEXEC | O_NOFOLLOW, suffix[0] != '\0' ? 0644 : 0600);
	mem_free(name);
	return file;
}

void volume_record_read(const char *path, struct volume_record *ret_record)
{
	char text[PATH_MAX + 32];
	char *rest;
	int file = open_record(path, "", O_RDONLY);
	ssize_t size = file >= 0 ? read(file, text, sizeof text - 1) : 0;
	if (file >= 0)
		close(file);
	text[size > 0 ? size : 0] = '\0';
	*ret_record = (struct volume_record){.member = strtoull(text, &rest, 10)};
	unsigned long mark = strtoul(rest, &rest, 10);
	ret_record->outdated = mark != 0;
	ret_record->superseded = mark == SUPERSEDED;
	if (rest[0] == ' ')
		snprintf(ret_record->writer, sizeof ret_record->writer, "%.*s", PATH_MAX - 1, rest + 1);
}

int volume_record_write(const char *path, const struct volume_record *record, struct error *error)
{
	struct volume_record before;
	volume_record_read(path, &before);
	char *text = mem_format("%" PRIu64 " %d %s", record->member,
	                        record->outdated && record->superseded ? SUPERSEDED : record->outdated, record->writer);
	size_t size = strlen(text) + 1;
	int file = open_record(path, "", O_WRONLY | O_CREAT);
	pthread_mutex_lock(&stamp_lock);
	bool done = file >= 0 && write(file, text, size) == (ssize_t)size;
	pthread_mutex_unlock(&stamp_lock);
	done = done && (before.outdated == record->outdated || fsync(file) == 0);
	int code = done ? 0 : error_set(error, ERR_IO, "cannot write the record of %s: %s", path, strerror(errno));
	if (file >= 0)
		close(file);
	mem_free(text);
	return code;
}

/* The lock keeps this from marking a copy that another thread has just adopted. */
void volume_supersede(const char *path)
{
	struct volume_record record;
	int file = open_record(path, "", O_WRONLY);
	if (file < 0)
		return;
	pthread_mutex_lock(&stamp_lock);
	volume_record_read(path, &record);
	int written = record.outdated && !record.superseded ? dprintf(file, "%" PRIu64 " %d", record.member, SUPERSEDED)
	                                                    : 0;
	pthread_mutex_unlock(&stamp_lock);
	if (written < 0 || (written > 0 && fsync(file) != 0))
		log_write(LOG_WARNING, "jobs", "cannot write the record of %s: %s", path, strerror(errno));
	close(file);
}

/* The new name is marked before it has a directory, so that no restart adds the copy to the catalog. */
int volume_set_aside(const char *path, uint64_t member, struct buffer *ret_name, struct error *error)
{
	const char *name = strrchr(path, '/') + 1;
	const char *task = strrchr(name, '.');
	buffer_format(ret_name, "%.*s-old-%" PRId64, task - name < 100 ? (int)(task - name) : 100, name,
	              clock_us(CLOCK_REALTIME));
	char *aside = mem_format("%.*s%s%s", (int)(name - path), path, buffer_string(ret_name), task);
	int code = volume_record_write(aside, &(struct volume_record){.member = member, .outdated = true}, error);
	if (code == 0 && renameat2(AT_FDCWD, path, AT_FDCWD, aside, RENAME_NOREPLACE) != 0) {
		code = error_set(error, ERR_IO, "cannot rename %s: %s", path, strerror(errno));
		volume_record_remove(aside);
	}
	mem_free(aside);
	return code == 0 ? volume_sync_parent(path, error) : code;
}

static bool is_mounted(const char *path)
{
	char *root = record_path(path, "");
	*strrchr(root, '/') = '\0';
	bool mounted = volume_is_mount_point(path) || volume_is_on_other_disk(path, root);
	mem_free(root);
	return mounted;
}

/* The stamp of a mounted directory does not apply to the bare mount point. */
static struct volume_stamp stamp_of(const char *path)
{
	char text[VOLUME_STAMP_SIZE + 1] = "";
	int file = open_record(path, STAMP, O_RDONLY);
	if (file < 0)
		return (struct volume_stamp){0};
	pthread_mutex_lock(&stamp_lock);
	bool found = read(file, text, VOLUME_STAMP_SIZE) > 0;
	pthread_mutex_unlock(&stamp_lock);
	close(file);
	return volume_stamp_parse(slice_of(found && (text[ON_OTHER_DISK] == 0 || is_mounted(path)) ? text : ""));
}

enum stamp_change { STAMP_KEEP, STAMP_RAISE, STAMP_RENEW };

static int change_stamp(const char *path, enum stamp_change change, struct volume_stamp *stamp, struct error *error)
{
	char old[VOLUME_STAMP_SIZE] = "";
	char text[VOLUME_STAMP_SIZE] = {[ON_OTHER_DISK] = (char)is_mounted(path)};
	uint64_t id = 0;
	int file = open_record(path, STAMP, O_RDWR | O_CREAT);
	pthread_mutex_lock(&stamp_lock);
	bool done = file >= 0 && read(file, old, sizeof old - 1) >= 0 && getrandom(&id, sizeof id, 0) == sizeof id;
	const struct volume_stamp before = volume_stamp_parse(slice_of(old));
	bool renews = change == STAMP_RENEW || before.versions[0].id == 0;
	*stamp = renews ? volume_stamp_renew(&before, stamp, id | 1) : before;
	stamp->versions[0].counter += change == STAMP_RAISE;
	if (renews || change == STAMP_RAISE)
		stamp->used_ms = (uint64_t)time(NULL) * 1000;
	done = done && pwrite(file, volume_stamp_print(stamp, text), sizeof text, 0) == sizeof text;
	int code = done ? 0 : error_set(error, ERR_IO, "cannot write the stamp of %s: %s", path, strerror(errno));
	pthread_mutex_unlock(&stamp_lock);
	if (file >= 0)
		close(file);
	return code;
}

int volume_sync_stamp(const char *path, struct error *error)
{
	int file = open_record(path, STAMP, O_RDONLY);
	int code = file >= 0 && fdatasync(file) == 0
	                   ? volume_sync_parent(path, error)
	                   : error_set(error, ERR_IO, "cannot sync the stamp of %s: %s", path, strerror(errno));
	if (file >= 0)
		close(file);
	return code;
}

/* Such as the mount point of a new disk. In every release, a volume that was used or imported has a record. */
static bool is_blank(const char *path)
{
	char *name = record_path(path, "");
	bool blank = access(name, F_OK) != 0 && errno == ENOENT && volume_is_empty(path);
	mem_free(name);
	return blank;
}

struct volume_copy volume_copy_at(const char *path)
{
	struct volume_record record;
	volume_record_read(path, &record);
	return (struct volume_copy){volume_exists(path), record.outdated, stamp_of(path)};
}

enum volume_verdict volume_check(const char *path, struct volume_version expected)
{
	if (expected.id == 0 && is_blank(path))
		return VOLUME_UNSTAMPED;
	const struct volume_copy copy = volume_copy_at(path);
	return volume_judge(expected, &copy);
}

static void note(const char *path, struct volume_version expected, enum stamp_change change)
{
	struct error error;
	if (volume_check(path, expected) == VOLUME_CURRENT &&
	    change_stamp(path, change, &(struct volume_stamp){0}, &error) != 0)
		log_write(LOG_WARNING, "jobs", "%s", error.text);
}

void volume_note_use(const char *path, struct volume_version expected)
{
	note(path, expected, STAMP_RAISE);
}

void volume_note_export(const char *path, struct volume_version expected, bool in_use)
{
	note(path, expected, in_use ? STAMP_RAISE : STAMP_KEEP);
}

int volume_renew(const char *path, struct volume_stamp *stamp, struct error *error)
{
	return change_stamp(path, STAMP_RENEW, stamp, error);
}

void volume_record_remove(const char *path)
{
	char *const names[] = {record_path(path, ""), record_path(path, STAMP),
	                       mem_format("%s" ISOLATION_SEED_RECORD, path),
	                       mem_format("%s" ISOLATION_SEED_DIFFERS, path), mem_format("%s" IMPORT_APPLIED, path)};
	for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
		unlink(names[i]);
		mem_free(names[i]);
	}
}

bool volume_differs_from_seed(const char *path)
{
	char *name = mem_format("%s" ISOLATION_SEED_DIFFERS, path);
	bool differs = access(name, F_OK) == 0;
	mem_free(name);
	return differs;
}

int volume_hold(const char *path)
{
	int file = open_record(path, "", O_RDONLY | O_CREAT);
	if (file < 0 || flock(file, LOCK_SH | LOCK_NB) == 0)
		return file;
	close(file);
	return -1;
}

bool volume_is_held(const char *path)
{
	int file = open_record(path, "", O_WRONLY);
	if (file < 0)
		return false;
	bool held = flock(file, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
	flock(file, LOCK_UN); /* a child that is being started shares the descriptor */
	close(file);
	return held;
}

static struct volume_stamp durable_stamp_of(const char *path, struct table *synced)
{
	const struct volume_stamp stamp = stamp_of(path);
	const struct volume_version *own = stamp.versions;
	struct error error;
	if (synced == NULL || own->id == 0 || table_get(synced, own->id, UINT32_MAX) == own->counter)
		return stamp;
	if (volume_sync_stamp(path, &error) != 0) {
		log_write(LOG_WARNING, "jobs", "%s", error.text);
		return (struct volume_stamp){0};
	}
	table_put(synced, own->id, (uint32_t)own->counter);
	return stamp;
}

static void visit_directory(const char *root, const char *job, char *name, const struct volume_lists *lists,
                            struct json_writer *json)
{
	char *dot = strrchr(name, '.');
	if (dot == NULL)
		return;
	char *found = mem_format("%s/%s/%s", root, job, name);
	uint32_t task = (uint32_t)strtoul(dot + 1, NULL, 10);
	*dot = '\0';
	char *path = volume_path(root, slice_of(job), slice_of(name), task);
	bool is_volume = volume_name_is_valid(slice_of(name)) && strcmp(path, found) == 0 && volume_exists(path);
	char text_of_prefix[NAME_PREFIX_SIZE];
	struct slice prefix = namespace_prefix(lists->namespace != NULL ? lists->namespace : "", text_of_prefix);
	if (lists->namespace != NULL)
		is_volume = is_volume &&
		            slice_equal(prefix,
		                        name_prefix(slice_of(strcmp(job, SHARED_VOLUME_JOB) == 0 ? name : job)));
	struct volume_record record;
	if (is_volume)
		volume_record_read(path, &record);
	if (is_volume && lists->all != NULL) {
		const struct volume_stamp stamp = durable_stamp_of(path, lists->synced);
		char text[VOLUME_STAMP_SIZE];
		json_begin_object(json, NULL);
		json_write_slice(json, "job", name_without_prefix(prefix, slice_of(job)));
		json_write_slice(json, "name", name_without_prefix(prefix, slice_of(name)));
		json_write_uint(json, "task", task);
		json_write_bool(json, "outdated", record.outdated);
		if (record.superseded)
			json_write_bool(json, "superseded", true);
		json_write_string(json, "stamp", volume_stamp_print(&stamp, text));
		json_end_object(json);
	} else if (is_volume) {
		/* An import that no task has used is in neither list, because the catalog may be about to name it. */
		bool own = record.member == lists->member;
		if (!record.outdated && (!own || record.writer[0] != '\0'))
			buffer_format(own ? lists->used : lists->inherited, "%s %s %u\n", job, name, task);
	}
	mem_free(path);
	mem_free(found);
}

static void visit_job(const char *root, const char *job, const struct volume_lists *lists, struct json_writer *json)
{
	struct dirent **entries = NULL;
	char *directory = mem_format("%s/%s", root, job);
	int count = scandir(directory, &entries, NULL, versionsort);
	for (int i = 0; i < count; i++) {
		visit_directory(root, job, entries[i]->d_name, lists, json);
		free(entries[i]);
	}
	free((void *)entries);
	mem_free(directory);
}

void volumes_list(const char *root, const struct volume_lists *lists)
{
	struct json_writer json = {.out = lists->all};
	if (lists->all != NULL)
		json_begin_array(&json, NULL);
	struct dirent **entries = NULL;
	int count = scandir(root, &entries, NULL, versionsort);
	for (int i = 0; i < count; i++) {
		if (volume_name_is_valid(slice_of(entries[i]->d_name)) &&
		    (lists->job[0] == '\0' || strcmp(lists->job, entries[i]->d_name) == 0))
			visit_job(root, entries[i]->d_name, lists, &json);
		free(entries[i]);
	}
	free((void *)entries);
	if (lists->all != NULL)
		json_end_array(&json);
}
