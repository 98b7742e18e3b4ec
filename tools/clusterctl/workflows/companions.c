/* See companions.h. */
#include "companions.h"

#include "base/memory.h"
#include "base/name_map.h"
#include "command.h"
#include "process/path_stamp.h"
#include "records/path_check.h"
#include "queries/request_builder.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <xxhash.h>

struct member {
	const char *path;
	const struct member *next;
};

/* A group has the entries whose paths begin with one text that ends with a dot. */
struct group {
	const struct member *members;
	uint64_t digest; /* It is 0 until a file needs it. */
};

static struct name_map directories, groups;

static void add_entry(const char *path, size_t name_start)
{
	for (const char *dot = path + name_start; (dot = strchr(dot + 1, '.')) != NULL;) {
		struct slice prefix = {path, (size_t)(dot + 1 - path)};
		struct group *group = unconst(name_map_get(&groups, prefix));
		if (group == NULL) {
			group = arena_alloc(&groups.arena, sizeof *group);
			*group = (struct group){0};
			name_map_add(&groups, prefix, group);
		}
		struct member *member = arena_alloc(&groups.arena, sizeof *member);
		*member = (struct member){path, group->members};
		group->members = member;
	}
}

static void list_directory(struct slice parent)
{
	const char *name = arena_string(&directories.arena, parent);
	DIR *directory = opendir(name);
	name_map_add(&directories, slice_of(name), name);
	if (directory == NULL) {
		print_error("warning: cannot list %s: %s; --resume will not notice a changed index beside a Path there",
		            name, strerror(errno));
		return;
	}
	for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
		char *path = mem_format("%s%s", name, entry->d_name);
		add_entry(arena_string(&groups.arena, slice_of(path)), parent.size);
		mem_free(path);
	}
	closedir(directory);
}

/* The hashes are added up, so their order does not matter. An entry that cannot be read counts only by its name. */
static uint64_t digest_members(const struct member *member)
{
	uint64_t sum = 0;
	for (; member != NULL; member = member->next) {
		struct path_stamp stamp;
		char *facts = mem_format("%s %s", path_stamp_take(member->path, &stamp) == 0 ? stamp.text : "",
		                         member->path);
		sum += XXH3_64bits(facts, strlen(facts));
		mem_free(facts);
	}
	return sum;
}

/* A file with an extension is in its own group. It stays in the digest, so that all files of a group can share that. */
static uint64_t digest_group(const char *path)
{
	const char *name = strrchr(path, '/') + 1, *dot = strrchr(name + 1, '.');
	struct slice parent = {path, (size_t)(name - path)};
	if (name_map_get(&directories, parent) == NULL)
		list_directory(parent);
	char *prefix = mem_format("%.*s.", (int)path_companion_stem(path), path);
	struct group *group = unconst(name_map_get(&groups, slice_of(prefix)));
	mem_free(prefix);
	if (group == NULL || (dot != NULL && group->members->next == NULL))
		return 0;
	if (group->digest == 0)
		group->digest = digest_members(group->members);
	return group->digest;
}

const char *companions_digest(const char *path)
{
	char target[PATH_MAX], text[32];
	struct stat status;
	uint64_t sum = digest_group(path);
	if (lstat(path, &status) == 0 && S_ISLNK(status.st_mode) && realpath(path, target) != NULL)
		sum += digest_group(target);
	snprintf(text, sizeof text, "%c%016" PRIx64, PATH_COMPANIONS, sum);
	return sum != 0 ? arena_string(&groups.arena, slice_of(text)) : "";
}
