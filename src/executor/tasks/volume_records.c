/* See volume_records.h. A record is one line, "MEMBER OUTDATED WRITER", that ends with a NUL. It is overwritten in
 * place, which needs no space on a full disk and keeps the lock of volume_hold. */
#include "executor/tasks/volume_records.h"

#include "base/memory.h"
#include "executor/tasks/volume_files.h"
#include "process/isolation/isolation.h"
#include "process/volume_import.h"
#include "workflow/job.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

static char *record_path(const char *path)
{
	const char *name = strrchr(path, '/') + 1;
	return mem_format("%.*s.%s", (int)(name - path), path, name);
}

static int open_record(const char *path, int flags)
{
	char *name = record_path(path);
	int file = open(name, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
	mem_free(name);
	return file;
}

void volume_record_read(const char *path, struct volume_record *ret_record)
{
	char text[PATH_MAX + 32];
	char *rest;
	int file = open_record(path, O_RDONLY);
	ssize_t size = file >= 0 ? read(file, text, sizeof text - 1) : 0;
	if (file >= 0)
		close(file);
	text[size > 0 ? size : 0] = '\0';
	*ret_record = (struct volume_record){.member = strtoull(text, &rest, 10)};
	ret_record->outdated = strtoul(rest, &rest, 10) != 0;
	if (rest[0] == ' ')
		snprintf(ret_record->writer, sizeof ret_record->writer, "%.*s", PATH_MAX - 1, rest + 1);
}

int volume_record_write(const char *path, const struct volume_record *record, struct error *error)
{
	struct volume_record before;
	volume_record_read(path, &before);
	char *text = mem_format("%" PRIu64 " %d %s", record->member, record->outdated, record->writer);
	size_t size = strlen(text) + 1;
	int file = open_record(path, O_WRONLY | O_CREAT);
	bool done = file >= 0 && write(file, text, size) == (ssize_t)size &&
	            (before.outdated == record->outdated || fsync(file) == 0);
	int code = done ? 0 : error_set(error, ERR_IO, "cannot write the record of %s: %s", path, strerror(errno));
	if (file >= 0)
		close(file);
	mem_free(text);
	return code;
}

void volume_record_remove(const char *path)
{
	char *const names[] = {record_path(path), mem_format("%s" ISOLATION_SEED_RECORD, path),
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
	int file = open_record(path, O_RDONLY | O_CREAT);
	if (file < 0 || flock(file, LOCK_SH | LOCK_NB) == 0)
		return file;
	close(file);
	return -1;
}

bool volume_is_held(const char *path)
{
	int file = open_record(path, O_WRONLY);
	if (file < 0)
		return false;
	bool held = flock(file, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
	flock(file, LOCK_UN); /* a child that is being started shares the descriptor */
	close(file);
	return held;
}

static void visit_directory(const char *root, const char *job, char *name, volume_visitor *visit, void *context)
{
	char *dot = strrchr(name, '.');
	if (dot == NULL)
		return;
	char *found = mem_format("%s/%s/%s", root, job, name);
	struct volume_entry entry = {.job = job, .name = name, .task = (uint32_t)strtoul(dot + 1, NULL, 10)};
	*dot = '\0';
	char *path = volume_path(root, slice_of(job), slice_of(name), entry.task);
	if (volume_name_is_valid(slice_of(name)) && strcmp(path, found) == 0 && volume_exists(path)) {
		volume_record_read(path, &entry.record);
		visit(context, &entry);
	}
	mem_free(path);
	mem_free(found);
}

static void visit_job(const char *root, const char *job, volume_visitor *visit, void *context)
{
	struct dirent **entries = NULL;
	char *directory = mem_format("%s/%s", root, job);
	int count = scandir(directory, &entries, NULL, versionsort);
	for (int i = 0; i < count; i++) {
		visit_directory(root, job, entries[i]->d_name, visit, context);
		free(entries[i]);
	}
	free((void *)entries);
	mem_free(directory);
}

void volumes_each(const char *root, volume_visitor *visit, void *context)
{
	struct dirent **entries = NULL;
	int count = scandir(root, &entries, NULL, versionsort);
	for (int i = 0; i < count; i++) {
		if (volume_name_is_valid(slice_of(entries[i]->d_name)))
			visit_job(root, entries[i]->d_name, visit, context);
		free(entries[i]);
	}
	free((void *)entries);
}
