/* Lists the directories that a step returns or that clusterctl is given. The result names each file by its path, so
 * the code that stores single files does the rest. Entries are sorted, so that equal trees give equal values. */
#include "executor/calls/directory_listing.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "workflow/types/file_value.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

#define INNER_PATH_MAX 700 /* with the directory's name, it must fit the limit on the paths of a step's files */

struct listing {
	const char *base;
	const char *other;
	bool (*leaves_out)(void *context, const char *path); /* may be NULL */
	void *context;
	struct error *error;
	uint32_t entry_count;
	int count;
	struct buffer path; /* of the current entry, as the file system knows it */
	size_t inner;       /* where the part of it begins that is inside the directory */
	struct buffer files;
	struct buffer empty;
};

static bool is_inside(const char *directory, const char *resolved)
{
	char root[PATH_MAX];
	if (directory == NULL || realpath(directory, root) == NULL)
		return false;
	size_t length = strcmp(root, "/") == 0 ? 0 : strlen(root);
	return strncmp(resolved, root, length) == 0 && (resolved[length] == '/' || resolved[length] == '\0');
}

static struct slice inner_path(const struct listing *listing)
{
	size_t from = listing->inner < listing->path.size ? listing->inner : listing->path.size;
	return (struct slice){listing->path.data + from, listing->path.size - from};
}

static int refuse(struct listing *listing, int code, const char *why)
{
	const char *path = buffer_string(&listing->path);
	size_t base = listing->base != NULL ? strlen(listing->base) : 0;
	if (base > 0 && strncmp(path, listing->base, base) == 0 && path[base] == '/')
		path += base + 1;
	return error_set(listing->error, code, "%.200s: %s", path, why);
}

static int compare_names(const void *left, const void *right)
{
	return strcmp(*(char *const *)left, *(char *const *)right);
}

static bool is_left_out(struct listing *listing, const char *name)
{
	size_t size = listing->path.size;
	if (listing->leaves_out == NULL)
		return false;
	buffer_format(&listing->path, "/%s", name);
	bool left_out = listing->leaves_out(listing->context, buffer_string(&listing->path));
	listing->path.size = size;
	return left_out;
}

/* Appends the names as pointers into the arena. */
static int read_names(struct listing *listing, struct arena *arena, struct buffer *names)
{
	DIR *directory = opendir(buffer_string(&listing->path));
	const struct dirent *entry;
	int code = 0;
	if (directory == NULL)
		return refuse(listing, ERR_NOT_FOUND, strerror(errno));
	while (code == 0 && (entry = readdir(directory)) != NULL) {
		if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
		    is_left_out(listing, entry->d_name))
			continue;
		char *name = arena_string(arena, slice_of(entry->d_name));
		buffer_append(names, &name, sizeof name);
		if (!file_name_is_valid(slice_of(name)))
			code = refuse(listing, ERR_INVALID,
			              "the name of one of its entries is not UTF-8 text; rename that entry");
		else if (++listing->entry_count > DIRECTORY_ENTRIES_MAX)
			code = error_set(listing->error, ERR_LIMIT,
			                 "the directories have more than %u entries; pass them as an archive",
			                 DIRECTORY_ENTRIES_MAX);
	}
	closedir(directory);
	return code;
}

static int list_directory(struct listing *listing);

static int list_entry(struct listing *listing)
{
	struct stat status;
	if (inner_path(listing).size > INNER_PATH_MAX)
		return refuse(listing, ERR_LIMIT, "the path is longer than 700 bytes");
	if (stat(buffer_string(&listing->path), &status) != 0)
		return refuse(listing, ERR_NOT_FOUND, strerror(errno));
	if (S_ISDIR(status.st_mode))
		return list_directory(listing);
	if (!S_ISREG(status.st_mode))
		return refuse(listing, ERR_INVALID, "it is neither a regular file nor a directory");
	struct json_writer json = {.out = &listing->files, .comma = listing->files.size > 0};
	json_begin_object(&json, NULL);
	json_write_slice(&json, "path", inner_path(listing));
	json_write_slice(&json, "file", buffer_slice(&listing->path));
	json_end_object(&json);
	return 0;
}

static bool is_allowed(struct listing *listing)
{
	char resolved[PATH_MAX];
	if (listing->base == NULL || realpath(buffer_string(&listing->path), resolved) == NULL)
		return true; /* opening it says what is wrong */
	return is_inside(listing->base, resolved) || is_inside(listing->other, resolved);
}

static int list_directory(struct listing *listing)
{
	struct arena arena = {0};
	struct buffer names = BUFFER_EMPTY;
	size_t size = listing->path.size;
	int code = is_allowed(listing) ? read_names(listing, &arena, &names)
	                               : refuse(listing, ERR_DENIED, "it leads outside the working directory");
	size_t count = names.size / sizeof(char *);
	if (count > 0)
		qsort(names.data, count, sizeof(char *), compare_names);
	if (code == 0 && count == 0 && inner_path(listing).size > 0) {
		buffer_append_string(&listing->empty, listing->empty.size > 0 ? "," : "");
		json_quote(&listing->empty, inner_path(listing));
	}
	for (size_t i = 0; i < count && code == 0; i++) {
		buffer_format(&listing->path, "/%s", ((char **)(void *)names.data)[i]);
		code = list_entry(listing);
		listing->path.size = size;
	}
	buffer_finish(&names);
	arena_finish(&arena);
	return code;
}

static int list_value(void *context, struct slice value, struct buffer *out)
{
	struct listing *listing = context;
	struct buffer *path = &listing->path;
	if (json_kind(value) != JSON_STRING) {
		buffer_append_slice(out, value);
		return 0;
	}
	buffer_clear(path);
	json_unquote(path, value);
	while (path->size > 1 && path->data[path->size - 1] == '/')
		path->size--;
	const char *slash = strrchr(buffer_string(path), '/');
	struct slice name = slice_of(slash != NULL ? slash + 1 : buffer_string(path));
	if (!file_name_is_valid(name))
		return error_set(listing->error, ERR_INVALID,
		                 "the path of a directory must end in its name, and \"%.200s\" does not",
		                 buffer_string(path));
	buffer_append_string(out, "{\"name\":");
	json_quote(out, name);
	if (listing->base != NULL && path->data[0] != '/') {
		struct buffer joined = BUFFER_EMPTY;
		buffer_format(&joined, "%s/%s", listing->base, buffer_string(path));
		buffer_finish(path);
		*path = joined;
	}
	listing->inner = path->size + 1;
	listing->count++;
	buffer_clear(&listing->files);
	buffer_clear(&listing->empty);
	int code = list_directory(listing);
	buffer_format(out, ",\"files\":[%s],\"empty\":[%s]}", buffer_string(&listing->files),
	              buffer_string(&listing->empty));
	return code;
}

static int list_all(struct listing listing, struct slice shape, struct slice json, struct buffer *out)
{
	int code = stored_values_map(shape, json, NULL, list_value, &listing, out);
	buffer_finish(&listing.path);
	buffer_finish(&listing.files);
	buffer_finish(&listing.empty);
	return code != 0 ? code : listing.count;
}

int directories_list(struct slice shape, struct slice json, const char *base, const char *other, struct buffer *out,
                     struct error *error)
{
	return list_all((struct listing){.base = base, .other = other, .error = error}, shape, json, out);
}

int directories_list_except(struct slice shape, struct slice json, bool (*leaves_out)(void *context, const char *path),
                            void *context, struct buffer *out, struct error *error)
{
	return list_all((struct listing){.leaves_out = leaves_out, .context = context, .error = error}, shape, json,
	                out);
}
