/* Tells the user what the packer has decided. See pack.h. */
#include "pack.h"

#include "credentials.h"
#include "exclude.h"

#include "base/memory.h"

#include <limits.h>
#include <stdlib.h>

#define NAMES_SHOWN 12

/* Compose chooses the same files several times, and reaches them through a temporary directory. */
static void print_remark(const char *path, const char *remark, bool is_sent)
{
	static struct buffer printed;
	char real[PATH_MAX];
	if (path[0] == '/' && is_sent && realpath(path, real) != NULL)
		path = real;
	char *line = mem_format("%s %s, which %s\n", is_sent ? "warning: sending" : "clusterctl: leaving out", path,
	                        remark);
	if (strstr(buffer_string(&printed), line) == NULL) {
		fputs(line, stderr);
		buffer_append_string(&printed, line);
	}
	mem_free(line);
}

void pack_print_remarks(const struct pack *pack)
{
	for (size_t i = 0; i < pack->count; i++) {
		const struct pack_entry *entry = pack->entries[i];
		if (entry->remark != NULL)
			print_remark(entry->path, entry->remark, entry->kind != PACK_LEFT_OUT);
	}
}

static const char *inspect(const struct context *context, const char *path, const char **ret_likeness)
{
	struct stat status;
	*ret_likeness = NULL;
	return stat(path, &status) == 0 ? credentials_inspect(context, path, &status, ret_likeness) : NULL;
}

void pack_warn_of_file(const struct context *context, const char *path)
{
	const char *likeness;
	const char *remark = inspect(context, path, &likeness);
	remark = remark != NULL ? remark : credentials_inspect_place(path);
	if (remark != NULL || likeness != NULL)
		print_remark(path, remark != NULL ? remark : likeness, true);
}

/* The part of an absolute path that is below the working directory, or else the whole path. */
static const char *from_here(const char *path)
{
	char here[PATH_MAX];
	size_t size = realpath(".", here) != NULL ? strlen(here) : 0;
	return path + (size > 0 && strncmp(path, here, size) == 0 && path[size] == '/' ? size + 1 : path[0] == '/');
}

/* By the path as it is given, or by its real one. The directories that a link's target shares with the link are not
 * judged, because the user has named them or they have passed already. */
static bool is_excluded(const struct context *context, const char *path)
{
	char real[PATH_MAX];
	char parent[PATH_MAX];
	if (strcmp(strrchr(path, '/') + 1, REPLACED_FILES) == 0 ||
	    exclude_matches(context, from_here(pack_trim(path).data)))
		return true;
	char *directory = mem_format("%.*s/", (int)(strrchr(path, '/') - path), path);
	bool exists = realpath(path, real) != NULL && realpath(directory, parent) != NULL;
	mem_free(directory);
	if (!exists)
		return false;
	const char *name = from_here(real);
	const char *own = name;
	for (size_t i = 0; real[i] != '\0' && (i == 0 || parent[i - 1] == real[i - 1]); i++) {
		if (real[i] == '/' && (parent[i] == '/' || parent[i] == '\0') && real + i > own)
			own = real + i;
	}
	return exclude_covers(context, name, (size_t)(own - name));
}

bool pack_excludes_path(const struct context *context, const char *path)
{
	return exclude_covers(context, from_here(pack_trim(path).data), 0);
}

bool pack_leaves_out(const struct context *context, const char *path)
{
	const char *likeness;
	struct stat own;
	if (is_excluded(context, path))
		return true;
	const char *remark = inspect(context, path, &likeness);
	if (remark == NULL && lstat(path, &own) == 0 && S_ISLNK(own.st_mode))
		remark = credentials_inspect_place(path);
	if (remark != NULL)
		print_remark(path, remark, false);
	return remark != NULL;
}

static bool is_worth_naming(const struct pack_entry *entry)
{
	const char *slash = strrchr(entry->name, '/');
	const char *name = slash != NULL ? slash + 1 : entry->name;
	return entry->kind == PACK_LEFT_OUT && entry->remark == NULL && strcmp(name, ".git") != 0 &&
	       strcmp(name, "__pycache__") != 0;
}

/* In a long list of sent files, a directory at the top stands for all of its files. */
static void append_names(const struct pack *pack, bool of_sent, struct buffer *out)
{
	struct slice previous = SLICE("");
	size_t count = 0;
	for (size_t i = 0; i < pack->count; i++) {
		const struct pack_entry *entry = pack->entries[i];
		const char *slash = of_sent && pack->file_count > NAMES_SHOWN ? strchr(entry->name, '/') : NULL;
		struct slice name = {entry->name,
		                     slash != NULL ? (size_t)(slash - entry->name) + 1 : strlen(entry->name)};
		if (of_sent ? entry->kind != PACK_FILE && entry->kind != PACK_LINK : !is_worth_naming(entry))
			continue;
		if (!slice_equal(name, previous) && count++ < NAMES_SHOWN)
			buffer_format(out, "%s%.*s", count > 1 ? ", " : ": ", SLICE_ARGS(name));
		previous = name;
	}
	if (count > NAMES_SHOWN)
		buffer_format(out, " and %zu more", count - NAMES_SHOWN);
}

void pack_print_summary(const struct pack *pack)
{
	struct buffer names = BUFFER_EMPTY;
	append_names(pack, true, &names);
	fprintf(stderr, "Sending %zu file%s (%llu KiB)%s\n", pack->file_count, pack->file_count == 1 ? "" : "s",
	        (unsigned long long)(pack->bytes + 1023) / 1024, buffer_string(&names));
	buffer_clear(&names);
	append_names(pack, false, &names);
	if (names.size != 0)
		fprintf(stderr, "Leaving out%s\n", buffer_string(&names));
	buffer_finish(&names);
}
