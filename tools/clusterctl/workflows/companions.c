/* See companions.h. */
#include "companions.h"

#include "base/memory.h"
#include "base/name_map.h"
#include "command.h"
#include "records/path_check.h"
#include "queries/request_builder.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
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
	const char *digest; /* It is NULL until a file needs it. */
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

/* The hashes are added up, so their order does not matter. Only a regular file has a size and a time here. */
static const char *digest_members(const struct member *member)
{
	uint64_t sum = 0;
	char text[32];
	for (; member != NULL; member = member->next) {
		struct stat status;
		if (stat(member->path, &status) != 0 || !S_ISREG(status.st_mode))
			status = (struct stat){0};
		char *facts = mem_format("%lld %lld.%ld %s", (long long)status.st_size,
		                         (long long)status.st_mtim.tv_sec, status.st_mtim.tv_nsec, member->path);
		sum += XXH3_64bits(facts, strlen(facts));
		mem_free(facts);
	}
	snprintf(text, sizeof text, "%c%016" PRIx64, PATH_COMPANIONS, sum);
	return arena_string(&groups.arena, slice_of(text));
}

/* A file with an extension is in its own group. It stays in the digest, so that all files of a group can share that. */
const char *companions_digest(const char *path)
{
	const char *name = strrchr(path, '/') + 1, *dot = strrchr(name + 1, '.');
	struct slice parent = {path, (size_t)(name - path)};
	if (name_map_get(&directories, parent) == NULL)
		list_directory(parent);
	char *prefix = mem_format("%.*s.", (int)path_companion_stem(path), path);
	struct group *group = unconst(name_map_get(&groups, slice_of(prefix)));
	mem_free(prefix);
	if (group == NULL || (dot != NULL && group->members->next == NULL))
		return "";
	if (group->digest == NULL)
		group->digest = digest_members(group->members);
	return group->digest;
}
