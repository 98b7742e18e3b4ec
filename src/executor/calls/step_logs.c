/* The logs of the workflow steps that ran on this node. Each is a directory named after its id. It holds the output, and
 * a file "call" that identifies the attempt, from which the index is rebuilt after a restart. The file
 * "removed" has one bit for each instance, which is set when a log of that instance is deleted. */
#include "executor/calls/step_logs.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "executor/calls/kept_directories.h"
#include "executor/files/file_io.h"
#include "executor/tasks/retention.h"
#include "os/file.h"
#include "os/log.h"
#include "process/output_log.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define PRUNE_MS 60000
#define COMPACT_EVERY 1024 /* the fewest new entries after which the expired ones are removed from the index */
#define CALL_FILE_MAX 4096

struct step_logs {
	struct loop *loop;
	char *directory;
	struct retention *retention;
	struct kept_directories *kept;
	struct loop_timer *prune;
	struct step_log_entry *entries;
	size_t count;
	size_t capacity;
	size_t compact_at;
	uint64_t last_id;
	uint64_t last_removed; /* the instance whose bit was set last */
	bool failing;          /* the last log could not be created, which was reported */
};

struct step_log {
	struct step_logs *logs;
	struct step_log_entry attempt; /* without `process` */
	char *directory;               /* NULL: it could not be created */
	char *name;
	struct output output;
};

char *step_logs_path(const struct step_logs *logs, uint64_t id)
{
	return mem_format("%s/%" PRIu64, logs->directory, id);
}

const struct step_log_entry *step_logs_list(const struct step_logs *logs, size_t *ret_count)
{
	*ret_count = logs->count;
	return logs->entries;
}

static int compare_ids(const void *left, const void *right)
{
	const struct step_log_entry *a = left;
	const struct step_log_entry *b = right;
	return (a->id > b->id) - (a->id < b->id);
}

/* Returns the byte of the file "removed" that has the instance's bit, after setting the bits of `set` in it. */
static unsigned char removed_byte(const struct step_logs *logs, uint64_t instance, unsigned char set)
{
	unsigned char byte = 0;
	off_t offset = (off_t)(instance / CHAR_BIT);
	char *path = mem_format("%s/removed", logs->directory);
	int file = open(path, (set != 0 ? O_RDWR | O_CREAT : O_RDONLY) | O_CLOEXEC, 0600);
	mem_free(path);
	if (file < 0)
		return 0;
	if (pread(file, &byte, 1, offset) >= 0 && (byte | set) != byte) {
		byte |= set;
		if (pwrite(file, &byte, 1, offset) != 1)
			log_write(LOG_DEBUG, "executor", "cannot record that a step log was deleted: %s",
			          strerror(errno));
	}
	close(file);
	return byte;
}

static void note_removed(struct step_logs *logs, uint64_t instance)
{
	if (instance != logs->last_removed)
		removed_byte(logs, instance, (unsigned char)(1U << instance % CHAR_BIT));
	logs->last_removed = instance;
}

bool step_logs_removed(const struct step_logs *logs, uint64_t instance)
{
	return (removed_byte(logs, instance, 0) >> instance % CHAR_BIT & 1) != 0;
}

static struct step_log_entry *find_entry(const struct step_logs *logs, uint64_t id)
{
	const struct step_log_entry key = {.id = id};
	return logs->count > 0 ? bsearch(&key, logs->entries, logs->count, sizeof key, compare_ids) : NULL;
}

static void on_removed(void *logs, uint64_t id)
{
	const struct step_log_entry *entry = find_entry(logs, id);
	if (entry != NULL)
		note_removed(logs, entry->instance);
	kept_directories_log_removed(step_logs_kept_directories(logs), id);
}

static void compact(struct step_logs *logs)
{
	char path[PATH_MAX];
	size_t kept = 0;
	for (size_t i = 0; i < logs->count; i++) {
		if (logs->entries[i].open || retention_has(logs->retention, logs->entries[i].id, path, sizeof path)) {
			logs->entries[kept++] = logs->entries[i];
			continue;
		}
		note_removed(logs, logs->entries[i].instance);
		mem_free(logs->entries[i].process);
	}
	logs->count = kept;
	logs->compact_at = 2 * kept + COMPACT_EVERY;
}

static void add_entry(struct step_logs *logs, const struct step_log_entry *entry)
{
	mem_grow(logs->entries, logs->capacity, logs->count + 1);
	logs->entries[logs->count] = *entry;
	logs->entries[logs->count++].process = mem_string(entry->process);
	logs->last_id = entry->id > logs->last_id ? entry->id : logs->last_id;
}

static bool write_call_file(const char *directory, const struct step_log_entry *entry)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	char *path = mem_format("%s/call", directory);
	json_begin_object(&json, NULL);
	json_write_uint(&json, "instance", entry->instance);
	json_write_uint(&json, "ref", entry->ref);
	json_write_uint(&json, "attempt", entry->attempt);
	json_write_uint(&json, "allocation", entry->allocation);
	json_write_uint(&json, "stdout", entry->standard_output);
	json_write_string(&json, "process", entry->process);
	json_end_object(&json);
	int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	bool written = file >= 0 && file_write_all(file, buffer_slice(&text)) == 0;
	if (file >= 0)
		close(file);
	mem_free(path);
	buffer_finish(&text);
	return written;
}

bool step_log_identify(const char *directory, struct arena *arena, struct step_log_entry *ret_entry)
{
	char text[CALL_FILE_MAX];
	char *path = mem_format("%s/call", directory);
	ssize_t size = file_read_start(AT_FDCWD, path, text, sizeof text);
	struct slice object = {text, size > 0 ? (size_t)size : 0};
	mem_free(path);
	if (json_check(object, NULL) != 0 || json_kind(json_get(object, "process")) != JSON_STRING)
		return false;
	*ret_entry = (struct step_log_entry){
		.instance = (uint64_t)json_get_number(object, "instance"),
		.ref = (uint32_t)json_get_number(object, "ref"),
		.attempt = (uint32_t)json_get_number(object, "attempt"),
		.allocation = (uint64_t)json_get_number(object, "allocation"),
		.standard_output = json_get_number(object, "stdout") != 0,
		.process = json_keep(arena, json_get(object, "process")),
	};
	return true;
}

static void load_entry(struct step_logs *logs, uint64_t id)
{
	struct arena arena = {0};
	struct step_log_entry entry;
	char *directory = step_logs_path(logs, id);
	if (step_log_identify(directory, &arena, &entry)) {
		entry.id = id;
		add_entry(logs, &entry);
	}
	mem_free(directory);
	arena_finish(&arena);
}

/* Adds an open entry to the index. The result is valid until the next change. */
static struct step_log_entry *open_entry(struct step_logs *logs, struct step_log_entry entry)
{
	uint64_t now = (uint64_t)loop_wall(logs->loop) * 1000;
	entry.id = now > logs->last_id ? now : logs->last_id + 1;
	entry.open = true;
	if (logs->count >= logs->compact_at)
		compact(logs);
	add_entry(logs, &entry);
	return &logs->entries[logs->count - 1];
}

static void drop_entry(struct step_logs *logs, struct step_log_entry *entry)
{
	mem_free(entry->process);
	memmove(entry, entry + 1, (--logs->count - (size_t)(entry - logs->entries)) * sizeof *entry);
}

/* Returns the path, which the caller frees. If that fails, it drops the entry and returns NULL. */
static char *create_directory(struct step_logs *logs, struct step_log_entry *entry)
{
	char *directory = step_logs_path(logs, entry->id);
	if (mkdir(directory, 0700) == 0) {
		logs->failing = !write_call_file(directory, entry);
		return directory;
	}
	if (!logs->failing)
		log_write(LOG_WARNING, "executor", "cannot create the step log %s: %s", directory, strerror(errno));
	logs->failing = true;
	mem_free(directory);
	drop_entry(logs, entry);
	return NULL;
}

struct step_log *step_log_open(struct step_logs *logs, const struct step_log_entry *entry)
{
	struct step_log *log = mem_zero(sizeof *log);
	struct step_log_entry *added = open_entry(logs, *entry);
	log->logs = logs;
	log->attempt = *added;
	log->attempt.process = NULL;
	log->directory = create_directory(logs, added);
	if (log->directory == NULL)
		return log;
	log->name = mem_format("%s/" STEP_LOG_NAME, log->directory);
	log->output = (struct output){
		.name = log->name, .pipe = -1, .file = -1, .log_size = LOG_SIZE, .log_files = LOG_FILES};
	return log;
}

void step_log_write(struct step_log *log, struct slice bytes)
{
	if (log->directory != NULL)
		output_keep(&log->output, bytes.data, bytes.size);
}

void step_log_keep_directory(struct step_log *log, const char *directory)
{
	char *path = log->directory != NULL ? mem_format("%s/" KEPT_DIRECTORY_NAME, log->directory) : NULL;
	chmod(directory, 0700); /* A directory that its step has made read-only could not be moved. */
	bool moved = path != NULL && rename(directory, path) == 0;
	if (path != NULL && !moved && errno != ENOENT)
		log_write(LOG_WARNING, "executor", "cannot keep %s: %s", directory, strerror(errno));
	kept_directories_add(log->logs->kept, &log->attempt, moved ? path : NULL);
	mem_free(path);
}

struct kept_directories *step_logs_kept_directories(const struct step_logs *logs)
{
	return logs->kept;
}

static struct pool_user user_of(const struct step_log_entry *entry)
{
	return pool_user_named("process", slice_of(entry->process));
}

static struct retention_hold failure_of(const struct step_log_entry *entry)
{
	return (struct retention_hold){HOLD_STEP_FAILURE, entry->instance, entry->ref, entry->attempt};
}

struct retention *step_logs_retention(const struct step_logs *logs)
{
	return logs->retention;
}

void step_log_close(struct step_log *log, bool failed)
{
	if (log == NULL)
		return;
	struct step_logs *logs = log->logs;
	if (log->directory != NULL) {
		struct step_log_entry *entry = find_entry(logs, log->attempt.id);
		entry->open = false;
		if (log->output.file >= 0)
			close(log->output.file);
		retention_add(logs->retention, log->attempt.id, log->directory, user_of(entry),
		              failed ? failure_of(entry) : (struct retention_hold){0}, loop_now(logs->loop));
	}
	mem_free(log->directory);
	mem_free(log->name);
	mem_free(log);
}

void step_logs_add_task(struct step_logs *logs, struct step_log_entry entry, struct slice process, bool with_stdout)
{
	for (size_t i = 0; i < logs->count; i++) {
		if (logs->entries[i].allocation == entry.allocation)
			return;
	}
	entry.process = mem_format("%.*s", SLICE_ARGS(process));
	open_entry(logs, entry);
	entry.standard_output = true;
	if (with_stdout)
		open_entry(logs, entry);
	mem_free(entry.process);
}

static void store_task_entry(struct step_logs *logs, struct step_log_entry *entry)
{
	char *directory = create_directory(logs, entry);
	if (directory == NULL)
		return;
	entry->open = false;
	retention_add(logs->retention, entry->id, directory, user_of(entry), (struct retention_hold){0},
	              loop_now(logs->loop));
	mem_free(directory);
}

void step_logs_settle_task(struct step_logs *logs, uint64_t allocation, step_output_test *is_wanted,
                           const void *context)
{
	for (size_t i = logs->count; i > 0; i--) {
		struct step_log_entry *entry = &logs->entries[i - 1];
		if (entry->allocation != allocation || !entry->open)
			continue;
		if (is_wanted == NULL || is_wanted(context, entry->standard_output ? "stdout" : "stderr"))
			store_task_entry(logs, entry);
		else
			drop_entry(logs, entry);
	}
}

void step_logs_task_failed(struct step_logs *logs, uint64_t allocation)
{
	struct step_log_entry last = {0};
	step_logs_settle_task(logs, allocation, NULL, NULL);
	for (size_t i = 0; i < logs->count; i++) {
		if (logs->entries[i].allocation != allocation)
			continue;
		last = logs->entries[i];
		retention_hold_failure(logs->retention, last.id, failure_of(&last));
	}
	if (last.id == 0 || last.standard_output)
		return;
	last.standard_output = true;
	last.process = mem_string(last.process); /* opening a log can compact the index */
	step_log_close(step_log_open(logs, &last), true);
	mem_free(last.process);
}

struct log_search {
	const struct step_logs *logs;
	struct slice prefix;
};

static bool is_in_namespace(void *context, uint64_t id, const char *)
{
	const struct log_search *search = context;
	const struct step_log_entry *entry = find_entry(search->logs, id);
	return entry != NULL && name_has_prefix(slice_of(entry->process), search->prefix);
}

void step_logs_delete_namespace(struct step_logs *logs, struct slice prefix)
{
	size_t kept = 0;
	retention_delete_matching(logs->retention, is_in_namespace, &(struct log_search){logs, prefix});
	for (size_t i = 0; i < logs->count; i++) {
		if (logs->entries[i].open || !name_has_prefix(slice_of(logs->entries[i].process), prefix))
			logs->entries[kept++] = logs->entries[i];
		else
			mem_free(logs->entries[i].process);
	}
	logs->count = kept;
}

static void on_prune(void *context)
{
	struct step_logs *logs = context;
	retention_prune(logs->retention, loop_now(logs->loop));
	loop_timer_set(logs->prune, loop_now(logs->loop) + PRUNE_MS);
}

static void load_index(struct step_logs *logs)
{
	struct dirent *found;
	DIR *directory = opendir(logs->directory);
	if (directory == NULL)
		return;
	while ((found = readdir(directory)) != NULL) {
		uint64_t id = strtoull(found->d_name, NULL, 10);
		if (id != 0)
			load_entry(logs, id);
	}
	closedir(directory);
	if (logs->count > 0)
		qsort(logs->entries, logs->count, sizeof *logs->entries, compare_ids);
}

static void find_kept_directories(struct step_logs *logs)
{
	for (size_t i = 0; i < logs->count; i++) {
		char *path = mem_format("%s/%" PRIu64 "/" KEPT_DIRECTORY_NAME, logs->directory, logs->entries[i].id);
		if (access(path, F_OK) == 0)
			kept_directories_add(logs->kept, &logs->entries[i], path);
		mem_free(path);
	}
}

int step_logs_create(struct loop *loop, const char *directory, struct workdirs *workdirs,
                     struct retention_limits limits, uint64_t failed_kept_size, struct step_logs **ret_logs,
                     struct error *error)
{
	struct step_logs *logs = mem_zero(sizeof *logs);
	logs->loop = loop;
	logs->directory = mem_string(directory);
	logs->prune = loop_timer_create(loop, on_prune, logs);
	logs->kept = kept_directories_create(loop, workdirs, failed_kept_size);
	load_index(logs); /* first, so that compact notices the logs that have expired since the last run */
	int code = retention_create(directory, workdirs, limits, loop_now(loop), loop_wall(loop), &logs->retention,
	                            error);
	if (code != 0) {
		step_logs_destroy(logs);
		return code;
	}
	retention_watch(logs->retention, on_removed, logs);
	compact(logs);
	find_kept_directories(logs);
	loop_timer_set(logs->prune, loop_now(loop) + PRUNE_MS);
	*ret_logs = logs;
	return 0;
}

void step_logs_destroy(struct step_logs *logs)
{
	if (logs == NULL)
		return;
	for (size_t i = logs->count; i > 0; i--) { /* Tasks run on, and those who follow their logs know these ids. */
		if (logs->entries[i - 1].open)
			mem_free(create_directory(logs, &logs->entries[i - 1]));
	}
	for (size_t i = 0; i < logs->count; i++)
		mem_free(logs->entries[i].process);
	loop_timer_destroy(logs->prune);
	retention_destroy(logs->retention);
	kept_directories_destroy(logs->kept);
	mem_free(logs->entries);
	mem_free(logs->directory);
	mem_free(logs);
}
