/* See output_files.h. A search follows no link to a directory, so it never lists names from outside the step's own. */
#include "executor/calls/output_files.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/name_map.h"
#include "base/utf8.h"
#include "base/wildcard.h"
#include "executor/calls/output.h"
#include "executor/calls/path_report.h"
#include "executor/files/file_io.h"
#include "process/open_outputs.h"
#include "wire/content.h"
#include "workflow/steps/outputs.h"
#include "workflow/types/file_value.h"

#include <errno.h>
#include <fts.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define LISTED_MAX 30           /* names in the message about a missing output */
#define LISTED_SIZE_MAX 2000    /* bytes, after which no further name is added */
#define WARNINGS_SIZE_MAX 1000  /* All warnings of one step must fit into the report of a task. */
#define READ_SIZE_MAX (1 << 20) /* A larger given file is not read to find out whether it has changed. */
#define TICK_MAX_NS 20000000    /* The clock that dates files advances at least this often. */

struct paths {
	const char **all;
	size_t count, capacity;
};

struct search {
	const char *directory;
	struct name_map attached; /* the attached files, and the directories that they are in */
	struct paths given;       /* This lists the keys of `attached`. */
	struct name_map before;   /* The digests of the given files, taken before the step began. */
	bool enters_inputs;       /* the current pattern begins in their directory, and `attached` has the inputs too */
	struct arena arena;
	struct json_writer json;
	struct buffer failure;
	struct buffer warnings;
	char *stamps; /* This is the rest of the step's report on its paths, once that has been read. */
};

static int create_stdout(struct slice outputs, const char *directory, struct arena *arena, const char **ret_path,
                         struct error *error)
{
	const char *name = json_keep(arena, json_get(outputs, "stdout"));
	if (name[0] == '\0')
		return 0;
	char *path = mem_format("%s/%s", directory, name);
	int file = file_create_below(AT_FDCWD, path, 0666);
	if (file < 0) {
		error_set(error, ERR_IO, "cannot create %.200s for standard output: %s", name,
		          errno == EEXIST ? "an input or an attached file has that path" : strerror(errno));
	} else {
		close(file);
		*ret_path = arena_string(arena, slice_of(path));
	}
	mem_free(path);
	return file < 0 ? ERR_IO : 0;
}

static void list_rule(struct slice rule, struct arena *arena, struct buffer *list)
{
	struct json_iterator iterator;
	struct slice inner, key, part;
	char kind = OPEN_OUTPUTS_PATH;
	if (json_member(rule, SLICE("members"), &inner) || json_member(rule, SLICE("items"), &inner)) {
		for (json_iterate(&iterator, inner); json_next(&iterator, &key, &part);)
			list_rule(part, arena, list);
		return;
	}
	if (json_member(rule, SLICE("pattern"), &inner))
		kind = json_get_bool(rule, "directory") ? OPEN_OUTPUTS_DIRECTORIES : OPEN_OUTPUTS_FILES;
	else if (!json_member(rule, SLICE("shared"), &inner))
		inner = json_get(rule, "path");
	buffer_format(list, "%c%s", kind, json_keep(arena, inner));
	buffer_append_char(list, '\0');
}

static void add_entry(struct buffer *list, char kind, struct slice path)
{
	buffer_format(list, "%c%.*s", kind, SLICE_ARGS(path));
	buffer_append_char(list, '\0');
}

/* The paths that a program prints are known only after its end, so until then they may be any in its directory. */
struct slice output_files_list(struct slice outputs, bool reads_result, struct slice result_path, struct arena *arena)
{
	struct buffer list = BUFFER_EMPTY;
	outputs = outputs.size != 0 ? outputs : SLICE("{}");
	if (json_kind(json_get(outputs, "result")) == JSON_OBJECT) {
		add_entry(&list, OPEN_OUTPUTS_GROUP, SLICE(""));
		list_rule(json_get(outputs, "result"), arena, &list);
	}
	if (json_get_bool(outputs, "prints_paths"))
		add_entry(&list, OPEN_OUTPUTS_PATH, SLICE("."));
	if (reads_result && result_path.size != 0)
		add_entry(&list, OPEN_OUTPUTS_PATH, result_path);
	if ((reads_result && result_path.size == 0) || json_kind(json_get(outputs, "stdout")) == JSON_STRING)
		add_entry(&list, OPEN_OUTPUTS_STDOUT, SLICE(""));
	struct slice kept = {arena_string(arena, buffer_slice(&list)), list.size};
	buffer_finish(&list);
	return kept;
}

static void add_path(struct paths *paths, const char *path)
{
	mem_grow(paths->all, paths->capacity, paths->count + 1);
	paths->all[paths->count++] = path;
}

static void list_given(struct search *search, struct slice outputs)
{
	JSON_EACH (item, json_get(outputs, "attached")) {
		const char *path = json_keep(&search->arena, item);
		for (size_t size = strlen(path); size > 0; size--) {
			if ((path[size] == '\0' || path[size] == '/') &&
			    name_map_add(&search->attached, (struct slice){path, size}, path))
				add_path(&search->given, arena_string(&search->arena, (struct slice){path, size}));
		}
	}
}

static void search_finish(struct search *search)
{
	buffer_finish(&search->failure);
	buffer_finish(&search->warnings);
	name_map_finish(&search->attached);
	name_map_finish(&search->before);
	arena_finish(&search->arena);
	mem_free(search->given.all);
}

/* Returns once a further write would give the file a later time. */
static void await_tick(struct timespec modified)
{
	for (struct timespec now; clock_gettime(CLOCK_REALTIME_COARSE, &now) == 0; poll(NULL, 0, 1)) {
		double ahead = difftime(modified.tv_sec, now.tv_sec) * 1e9 + (double)(modified.tv_nsec - now.tv_nsec);
		if (ahead < 0 || ahead > TICK_MAX_NS)
			return;
	}
}

/* Reading inputs and large files would hold up the node, so any write to one of those counts as a change. */
static void describe_file(const FTSENT *entry, const char *path, struct buffer *out)
{
	const struct stat *status = entry->fts_statp;
	if (entry->fts_info != FTS_F || status->st_size > READ_SIZE_MAX || outputs_path_is_input(slice_of(path))) {
		await_tick(status->st_mtim);
		buffer_format(out, "%llu %lld %lld.%ld", (unsigned long long)status->st_ino, (long long)status->st_size,
		              (long long)status->st_mtim.tv_sec, status->st_mtim.tv_nsec);
		return;
	}
	int file = open(entry->fts_path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (file < 0)
		return;
	ssize_t size = file_read_all(file, buffer_reserve(out, (size_t)status->st_size + 1), (size_t)status->st_size);
	out->size += size > 0 ? (size_t)size : 0;
	close(file);
}

static int compare_entries(const FTSENT **left, const FTSENT **right)
{
	return strcmp((*left)->fts_name, (*right)->fts_name);
}

/* The digest covers the names and the contents of a given file or tree. It ends at an entry that was not given. */
static void take_digest(const struct search *search, const char *given, char ret_digest[CONTENT_HASH_SIZE])
{
	struct buffer state = BUFFER_EMPTY;
	char *whole = mem_format("%s/%s", search->directory, given);
	FTS *walk = fts_open((char *const[]){whole, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, compare_entries);
	bool is_given = true;
	ret_digest[0] = '\0';
	for (const FTSENT *entry; is_given && walk != NULL && (entry = fts_read(walk)) != NULL;) {
		const char *path = entry->fts_path + strlen(search->directory) + 1;
		is_given = name_map_get(&search->attached, slice_of(path)) != NULL;
		buffer_clear(&state);
		buffer_format(&state, "%s %d %s/", ret_digest, entry->fts_info, path);
		if (is_given && (entry->fts_info == FTS_F || entry->fts_info == FTS_SL))
			describe_file(entry, path, &state);
		content_hash(buffer_slice(&state), ret_digest);
	}
	if (walk != NULL)
		fts_close(walk);
	mem_free(whole);
	buffer_finish(&state);
}

static void record_given(struct slice outputs, const char *directory, struct arena *arena, struct buffer *digests)
{
	struct search search = {.directory = directory};
	struct slice list = output_files_list(outputs, false, SLICE(""), arena);
	for (const char *entry = list.data; entry < list.data + list.size; entry += strlen(entry) + 1) {
		if (entry[0] != OPEN_OUTPUTS_FILES && entry[0] != OPEN_OUTPUTS_DIRECTORIES)
			continue;
		if (search.given.count == 0)
			list_given(&search, outputs);
		for (size_t i = 0; i < search.given.count; i++) {
			char digest[CONTENT_HASH_SIZE];
			const char *rest = wildcard_match_path(entry + 1, search.given.all[i]);
			if (rest == NULL || *rest != '\0')
				continue;
			take_digest(&search, search.given.all[i], digest);
			buffer_append_string(digests, digest);
		}
	}
	search_finish(&search);
}

int output_files_begin(struct slice outputs, const char *directory, struct arena *arena, struct buffer *digests,
                       const char **ret_stdout_path, struct error *error)
{
	record_given(outputs, directory, arena, digests);
	return create_stdout(outputs, directory, arena, ret_stdout_path, error);
}

static FTS *start_walk(const struct search *search)
{
	return fts_open((char *const[]){(char *)(uintptr_t)search->directory, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
}

/* Returns the next entry that is not an input, and its path in the working directory. */
static FTSENT *next_entry(const struct search *search, FTS *walk, const char **ret_path)
{
	for (FTSENT *entry; walk != NULL && (entry = fts_read(walk)) != NULL;) {
		if (entry->fts_level == 0 || entry->fts_info == FTS_DP)
			continue;
		*ret_path = entry->fts_path + strlen(search->directory) + 1;
		if (search->enters_inputs || !outputs_path_is_input(slice_of(*ret_path)))
			return entry;
		fts_set(walk, entry, FTS_SKIP);
	}
	return NULL;
}

static void add_unless_attached(struct search *search, struct paths *paths, const char *path)
{
	if (name_map_get(&search->attached, slice_of(path)) == NULL)
		add_path(paths, arena_string(&search->arena, slice_of(path)));
}

static int compare_paths(const void *left, const void *right)
{
	return strcmp(*(const char *const *)left, *(const char *const *)right);
}

static void sort_first(struct paths *paths, size_t count)
{
	if (paths->count > 0)
		qsort(paths->all, count < paths->count ? count : paths->count, sizeof *paths->all, compare_paths);
}

/* Adds the paths at one depth until there are too many to list. Returns whether a directory is among the entries. */
static bool list_level(struct search *search, int level, struct paths *paths)
{
	FTS *walk = start_walk(search);
	const char *path;
	bool has_directory = false;
	for (FTSENT *entry; paths->count <= LISTED_MAX && (entry = next_entry(search, walk, &path)) != NULL;) {
		if (entry->fts_level < level)
			continue;
		has_directory |= entry->fts_info == FTS_D;
		add_unless_attached(search, paths, path);
		fts_set(walk, entry, FTS_SKIP);
	}
	if (walk != NULL)
		fts_close(walk);
	return has_directory;
}

static bool has_inputs(const struct search *search)
{
	char *path = mem_format("%s/" FILE_INPUTS, search->directory);
	bool exists = access(path, F_OK) == 0;
	mem_free(path);
	return exists;
}

/* The list goes level by level, so that a large subdirectory does not hide the files beside it. */
static void report_missing(struct search *search, const char *path)
{
	struct buffer *out = &search->failure;
	struct paths written = {0};
	size_t shown = 0;
	for (int level = 1; list_level(search, level, &written);)
		level++;
	sort_first(&written, LISTED_MAX);
	buffer_format(out, "the output \"%s\" is missing%s; the step wrote %s", path,
	              strchr(path, '*') != NULL ? " (only a list takes a pattern)" : "",
	              written.count == 0 ? "nothing" : "");
	for (; shown < written.count && shown < LISTED_MAX && out->size < LISTED_SIZE_MAX; shown++)
		buffer_format(out, "%s%s", shown > 0 ? ", " : "", written.all[shown]);
	if (shown < written.count)
		buffer_append_string(out, " and more");
	if (has_inputs(search))
		buffer_append_string(out, " (a file beside an input is not listed; name it as in f\"{input}.gz\")");
	mem_free(written.all);
}

static void find_path(struct search *search, struct slice rule)
{
	struct stat status;
	const char *path = json_keep(&search->arena, json_get(rule, "path"));
	char *whole = mem_format("%s/%s", search->directory, path);
	if (lstat(whole, &status) == 0 || errno != ENOENT) /* Collecting the file reports any other error. */
		json_write_string(&search->json, NULL, path);
	else if (json_get_bool(rule, "optional"))
		json_write_null(&search->json, NULL);
	else
		report_missing(search, path);
	mem_free(whole);
}

static void find_shared(struct search *search, struct slice rule)
{
	struct buffer text = BUFFER_EMPTY;
	const char *path = json_keep(&search->arena, json_get(rule, "shared"));
	if (search->stamps == NULL) {
		path_report_read(search->directory, &text);
		search->stamps = arena_string(&search->arena, slice_of(buffer_string(&text)));
		strsep(&search->stamps, "\n");
		buffer_clear(&text);
	}
	const char *stamp = strsep(&search->stamps, "\n");
	if (search->stamps != NULL && stamp[0] == '\0' && json_get_bool(rule, "optional"))
		json_write_null(&search->json, NULL);
	else if (search->stamps != NULL && path_value_write(&text, path, stamp))
		json_write_raw(&search->json, NULL, buffer_slice(&text));
	else
		buffer_format(&search->failure, "the size and time of the output %s were not recorded", path);
	buffer_finish(&text);
}

/* A step that an older release has started has no digests. */
static bool has_changed(const struct search *search, const char *given)
{
	char digest[CONTENT_HASH_SIZE];
	take_digest(search, given, digest);
	return search->before.entries != NULL && name_map_get(&search->before, slice_of(digest)) == NULL;
}

static void take_match(struct search *search, const char *path, struct paths *found)
{
	if (!utf8_is_text(slice_of(path)))
		buffer_format(&search->failure, "the name of the output %s is not UTF-8; make the step rename it",
		              path);
	if (name_map_get(&search->attached, slice_of(path)) != NULL && search->warnings.size < WARNINGS_SIZE_MAX &&
	    has_changed(search, path))
		buffer_format(
			&search->warnings,
			"it has changed %s, but its pattern skips inputs and `files`; write the output elsewhere\n",
			path);
	add_unless_attached(search, found, path);
}

static void match(struct search *search, char *pattern, bool wants_directories, struct paths *found)
{
	const char **parts = arena_alloc(&search->arena, (strlen(pattern) + 1) * sizeof *parts);
	const char *path;
	int depth = 0;
	search->enters_inputs = strncmp(pattern, FILE_INPUTS, strlen(FILE_INPUTS)) == 0;
	while (pattern != NULL)
		parts[depth++] = strsep(&pattern, "/");
	FTS *walk = access(search->directory, R_OK | X_OK) == 0 ? start_walk(search) : NULL;
	if (walk == NULL)
		buffer_format(&search->failure, "cannot search the working directory for outputs: %s", strerror(errno));
	for (FTSENT *entry; search->failure.size == 0 && (entry = next_entry(search, walk, &path)) != NULL;) {
		struct stat status;
		bool matches = wildcard_matches_name(parts[entry->fts_level - 1], entry->fts_name);
		if (!matches || entry->fts_level == depth)
			fts_set(walk, entry, FTS_SKIP);
		if (matches && entry->fts_errno != 0)
			buffer_format(&search->failure, "cannot search %s for outputs: %s", path,
			              strerror(entry->fts_errno));
		else if (matches && entry->fts_level == depth &&
		         (stat(entry->fts_path, &status) == 0 && S_ISDIR(status.st_mode)) == wants_directories)
			take_match(search, path, found);
	}
	if (walk != NULL)
		fts_close(walk);
	search->enters_inputs = false;
	sort_first(found, found->count);
}

static void find_pattern(struct search *search, struct slice rule)
{
	struct paths found = {0};
	match(search, json_keep(&search->arena, json_get(rule, "pattern")), json_get_bool(rule, "directory"), &found);
	if (found.count == 0 && json_get_bool(rule, "optional")) {
		json_write_null(&search->json, NULL);
	} else {
		if (found.count == 0)
			buffer_format(
				&search->warnings,
				"the pattern \"%s\" matches nothing; if that is expected, add `?` to the list's type\n",
				json_keep(&search->arena, json_get(rule, "pattern")));
		json_begin_array(&search->json, NULL);
		for (size_t i = 0; i < found.count; i++)
			json_write_string(&search->json, NULL, found.all[i]);
		json_end_array(&search->json);
	}
	mem_free(found.all);
}

static void find(struct search *search, struct slice rule, struct slice given);

/* json_next gives a key with its escapes, and without the quotes around it. */
static const char *name_of(struct search *search, struct slice key)
{
	return json_keep(&search->arena, (struct slice){key.data - 1, key.size + 2});
}

static void find_members(struct search *search, struct slice members, struct slice given)
{
	struct json_iterator iterator;
	struct slice key, value;
	json_begin_object(&search->json, NULL);
	for (json_iterate(&iterator, members); json_next(&iterator, &key, &value);) {
		const char *name = name_of(search, key);
		json_write_key(&search->json, slice_of(name));
		find(search, value, json_get(given, name));
	}
	for (json_iterate(&iterator, json_kind(given) == JSON_OBJECT ? given : SLICE("{}"));
	     json_next(&iterator, &key, &value);) {
		const char *name = name_of(search, key);
		if (json_kind(json_get(members, name)) == JSON_NULL)
			json_write_raw(&search->json, name, value);
	}
	json_end_object(&search->json);
}

static void find(struct search *search, struct slice rule, struct slice given)
{
	struct slice inner;
	size_t index = 0;
	if (search->failure.size != 0)
		return;
	if (json_member(rule, SLICE("members"), &inner)) {
		find_members(search, inner, given);
	} else if (json_member(rule, SLICE("items"), &inner)) {
		json_begin_array(&search->json, NULL);
		JSON_EACH (item, inner)
			find(search, item, json_at(given, index++));
		json_end_array(&search->json);
	} else if (json_member(rule, SLICE("pattern"), &inner)) {
		find_pattern(search, rule);
	} else if (json_member(rule, SLICE("shared"), &inner)) {
		find_shared(search, rule);
	} else {
		find_path(search, rule);
	}
}

/* The name of a file may contain a secret. */
static void append_masked(struct buffer *out, struct slice text, struct mask *mask)
{
	struct buffer masked = BUFFER_EMPTY;
	if (mask != NULL)
		mask_text(mask, text, &masked);
	output_plain(out, mask != NULL ? buffer_slice(&masked) : text);
	buffer_finish(&masked);
}

bool output_files_find(struct slice outputs, const char *directory, struct slice digests, struct mask *mask,
                       struct buffer *value, struct buffer *warnings)
{
	struct buffer text = BUFFER_EMPTY;
	struct search search = {.directory = directory, .json = {.out = &text}};
	if (json_kind(json_get(outputs, "result")) != JSON_OBJECT)
		return true;
	list_given(&search, outputs);
	for (size_t at = 0, size = CONTENT_HASH_SIZE - 1; at + size <= digests.size; at += size)
		name_map_add(&search.before, (struct slice){digests.data + at, size}, &search);
	find(&search, json_get(outputs, "result"), buffer_slice(value));
	bool found = search.failure.size == 0;
	buffer_clear(value);
	append_masked(value, buffer_slice(found ? &text : &search.failure), mask);
	if (found && search.warnings.size != 0) {
		append_masked(warnings, buffer_slice(&search.warnings), mask);
		warnings->size = utf8_cut(buffer_slice(warnings), WARNINGS_SIZE_MAX).size;
	}
	buffer_finish(&text);
	search_finish(&search);
	return found;
}
