/* See volume_import.h. Tasks may be using the volume, so nothing here follows a link within it. */
#include "process/volume_import.h"

#include "base/memory.h"
#include "base/table.h"
#include "os/file.h"
#include "os/file_glob.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <xxhash.h>

#define RECORD "record" /* in an upload */
#define BEGUN "begun"   /* in an active upload: the volume may be partly changed */
#define KEEPS "keeps"   /* there too: the volume had files, but no record */
#define NO_LINK (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
#define DEPTH_MAX 256
#define CHANGED 1
#define NAMES_MAX 20    /* of the files with one fate, how many are named */
#define OUTDATED "0 1 " /* the record of an outdated copy; see executor/tasks/volume_records.c */

enum fate { REMOVED, REPLACED, RENAMED, STAYS };
static const char *const fate_names[] = {"removed", "replaced", "renamed to"};

/* A record's file is its header, followed by its entries. */
struct header {
	char name[IMPORT_NAME_SIZE];
	uint64_t sync;
};

struct entry {
	uint64_t key;     /* a hash of its path */
	uint64_t content; /* a hash of that, and of its mode */
	uint64_t stamp;   /* a hash of its mode, size and time; 0 for a directory */
	uint32_t uid, gid;
};

struct record {
	struct header header;
	struct stat file;
	struct entry *entries;
	size_t count, capacity;
	size_t files;       /* the entries that are not directories */
	struct table index; /* by key */
};

struct walk {
	struct record old, new;
	size_t matched;
	bool trusts_stamps;
	bool keeps; /* nothing that exists is replaced */
	bool only_names;
	char copy[128]; /* the start of the names of the directories that get the displaced files */
	size_t counts[STAYS];
	struct buffer names;
	const char *top;
	struct error *error;
};

/* An entry of a directory. `twin` is the same directory in the volume, while an upload is moved in. */
struct place {
	int directory;
	int twin;
	const char *name;
	uint64_t key;
	int depth;
	const struct place *parent;
	struct stat status;
};

typedef int visitor(struct walk *walk, const struct place *place); /* any result but 0 ends the walk */

static int check(struct walk *walk, const char *name, bool done)
{
	return done ? 0
	            : error_set(walk->error, ERR_IO, "cannot import into %s: %.100s: %s", walk->top, name,
	                        strerror(errno));
}

/* --- records --- */

static void record_add(struct record *record, struct entry entry)
{
	mem_grow(record->entries, record->capacity, record->count + 1);
	table_put(&record->index, entry.key, (uint32_t)record->count);
	record->entries[record->count++] = entry;
	record->files += entry.stamp != 0;
}

static const struct entry *record_find(const struct record *record, uint64_t key)
{
	uint32_t index = table_get(&record->index, key, UINT32_MAX);
	return index != UINT32_MAX ? &record->entries[index] : NULL;
}

/* Reads the file whose path is `start` followed by `end`. `ret_record` may be NULL. A missing record has the name "". */
static struct header record_read(const char *start, const char *end, struct record *ret_record)
{
	struct header header = {0};
	char *path = mem_format("%s%s", start, end);
	FILE *file = fopen(path, "rbe");
	if (file != NULL && fread(&header, sizeof header, 1, file) == 1 && ret_record != NULL) {
		ret_record->header = header;
		fstat(fileno(file), &ret_record->file);
		for (struct entry entry; fread(&entry, sizeof entry, 1, file) == 1;)
			record_add(ret_record, entry);
	}
	if (file != NULL)
		fclose(file);
	mem_free(path);
	header.name[IMPORT_NAME_SIZE - 1] = '\0';
	return header;
}

static void walk_finish(struct walk *walk)
{
	table_finish(&walk->old.index);
	table_finish(&walk->new.index);
	buffer_finish(&walk->names);
	mem_free(walk->old.entries);
	mem_free(walk->new.entries);
}

/* --- walking --- */

static int visit_entries(struct walk *walk, const struct place *parent, int twin, visitor *visit)
{
	struct dirent **entries = NULL;
	struct place place = {openat(parent->directory, parent->name, NO_LINK | O_DIRECTORY), twin,
	                      .depth = parent->depth + 1, .parent = parent};
	errno = place.depth > DEPTH_MAX ? ENAMETOOLONG : errno;
	int count = place.directory >= 0 && place.depth <= DEPTH_MAX
	                    ? scandirat(place.directory, ".", &entries, NULL, NULL)
	                    : -1;
	int code = check(walk, parent->name, count >= 0);
	for (int i = 0; i < count; i++) {
		place.name = entries[i]->d_name;
		place.key = XXH3_64bits_withSeed(place.name, strlen(place.name), parent->key);
		if (code == 0 && strcmp(place.name, ".") != 0 && strcmp(place.name, "..") != 0)
			code = fstatat(place.directory, place.name, &place.status, AT_SYMLINK_NOFOLLOW) == 0
			               ? visit(walk, &place)
			               : check(walk, place.name, errno == ENOENT);
		free(entries[i]);
	}
	free((void *)entries);
	if (place.directory >= 0)
		close(place.directory);
	return code;
}

static int visit_top(struct walk *walk, const char *path, int twin, visitor *visit)
{
	struct place top = {open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), twin, .name = "."};
	int code = check(walk, path, top.directory >= 0 && fstat(top.directory, &top.status) == 0);
	if (code == 0)
		code = visit(walk, &top);
	if (top.directory >= 0)
		close(top.directory);
	return code;
}

static uint64_t stamp_of(const struct stat *status)
{
	const int64_t facts[] = {status->st_mode, status->st_size, status->st_mtim.tv_sec, status->st_mtim.tv_nsec};
	return S_ISDIR(status->st_mode) ? 0 : XXH3_64bits(facts, sizeof facts) | 1;
}

static bool hash_content(const struct place *place, uint64_t *ret_hash)
{
	char bytes[1 << 16];
	mode_t mode = place->status.st_mode;
	int file = S_ISREG(mode) ? openat(place->directory, place->name, NO_LINK) : -1;
	ssize_t size = S_ISLNK(mode) ? readlinkat(place->directory, place->name, bytes, sizeof bytes) : 0;
	*ret_hash = XXH3_64bits_withSeed(bytes, size > 0 ? (size_t)size : 0, mode);
	while (S_ISREG(mode) && (size = read(file, bytes, sizeof bytes)) > 0)
		*ret_hash = XXH3_64bits_withSeed(bytes, (size_t)size, *ret_hash);
	if (file >= 0)
		close(file);
	return size >= 0;
}

/* --- an upload --- */

/* A daemon without privileges must be able to read and move what it has unpacked. */
static int seal(struct walk *walk, const struct place *given)
{
	struct place place = *given;
	mode_t mode = place.status.st_mode;
	if (S_ISCHR(mode) || S_ISBLK(mode))
		return check(walk, place.name, unlinkat(place.directory, place.name, 0) == 0);
	if (!S_ISDIR(mode))
		place.status.st_mode &= ~(mode_t)(S_ISUID | S_ISGID);
	if (geteuid() != 0)
		place.status.st_mode |= S_ISDIR(mode) ? S_IRWXU : S_IRUSR;
	struct entry entry = {place.key, 0, stamp_of(&place.status), place.status.st_uid, place.status.st_gid};
	int code = check(walk, place.name,
	                 (place.status.st_mode == mode ||
	                  fchmodat(place.directory, place.name, place.status.st_mode & 07777, 0) == 0) &&
	                         hash_content(&place, &entry.content));
	record_add(&walk->new, entry);
	return code == 0 && S_ISDIR(mode) ? visit_entries(walk, &place, -1, seal) : code;
}

int volume_import_seal(const char *upload, const char *name, bool sync, struct error *error)
{
	struct walk walk = {.new.header.sync = sync, .top = upload, .error = error};
	char *content = mem_format("%s/" IMPORT_CONTENT, upload);
	char *path = mem_format("%s/" RECORD, upload);
	snprintf(walk.new.header.name, IMPORT_NAME_SIZE, "%s", name);
	int code = visit_top(&walk, content, -1, seal);
	FILE *file = code == 0 ? fopen(path, "wbe") : NULL;
	bool written = file != NULL && fwrite(&walk.new.header, sizeof(struct header), 1, file) == 1 &&
	               fwrite(walk.new.entries, sizeof(struct entry), walk.new.count, file) == walk.new.count;
	if (code == 0)
		code = check(&walk, RECORD, file != NULL && fclose(file) == 0 && written);
	mem_free(path);
	mem_free(content);
	walk_finish(&walk);
	return code;
}

char *volume_import_path(const char *volume, struct slice name)
{
	return mem_format("%s" IMPORT_UPLOAD "%.*s", volume, SLICE_ARGS(name));
}

enum import_state volume_import_find(const char *volume, struct slice name)
{
	char *upload = volume_import_path(volume, name);
	struct header header = record_read(upload, "/" RECORD, NULL);
	mem_free(upload);
	if (header.name[0] != '\0')
		return header.sync != 0 ? IMPORT_UPLOADED_SYNC : IMPORT_UPLOADED;
	header = record_read(volume, IMPORT_ACTIVE "/" RECORD, NULL);
	return name.size != 0 && slice_is(name, header.name) ? IMPORT_ACTIVATED : IMPORT_ABSENT;
}

void volume_import_activate(const char *volume, struct slice name)
{
	char *upload = volume_import_path(volume, name);
	char *active = mem_format("%s" IMPORT_ACTIVE, volume);
	renameat2(AT_FDCWD, upload, AT_FDCWD, active, RENAME_NOREPLACE);
	mem_free(active);
	mem_free(upload);
}

/* --- the volume --- */

void volume_import_applied(const char *volume, char ret_name[IMPORT_NAME_SIZE])
{
	const struct header header = record_read(volume, IMPORT_APPLIED, NULL);
	memcpy(ret_name, header.name, IMPORT_NAME_SIZE);
}

static int compare(struct walk *walk, const struct place *place)
{
	const struct entry *old = record_find(&walk->old, place->key);
	uint64_t content;
	if (S_ISDIR(place->status.st_mode))
		return visit_entries(walk, place, -1, compare);
	if (old == NULL)
		return S_ISREG(place->status.st_mode) && place->status.st_size == 0 ? 0 : CHANGED;
	walk->matched++;
	if (walk->trusts_stamps && old->stamp == stamp_of(&place->status))
		return 0;
	return hash_content(place, &content) && content == old->content ? 0 : CHANGED;
}

static int compare_volume(struct walk *walk)
{
	int code = access(walk->top, F_OK) == 0 ? visit_top(walk, walk->top, -1, compare) : 0;
	return code == 0 && walk->matched != walk->old.files ? CHANGED : code;
}

int volume_import_changed(const char *volume, struct error *error)
{
	struct walk walk = {.top = volume, .error = error};
	record_read(volume, IMPORT_APPLIED, &walk.old);
	int code = compare_volume(&walk);
	walk_finish(&walk);
	return code;
}

static bool imitate(int directory, const struct stat *model)
{
	return (geteuid() != 0 || fchown(directory, model->st_uid, model->st_gid) == 0) &&
	       fchmod(directory, model->st_mode & 07777) == 0 &&
	       futimens(directory, (const struct timespec[]){model->st_mtim, model->st_mtim}) == 0;
}

/* --- what an import displaces --- */

/* The names of a volume's copies sort by their time. Without a time, the result is a pattern for all of them. */
static void name_copy(struct walk *walk, const struct timespec *time)
{
	const char *name = basename(walk->top);
	int size = (int)strcspn(name, ".");
	int at = size <= 90 ? sprintf(walk->copy, "%.*s-old-", size, name)
	                    : sprintf(walk->copy, "%.80s-%08x-old-", name, (unsigned)XXH3_64bits(name, (size_t)size));
	snprintf(walk->copy + at, 24, "%s", "????????????????");
	if (time != NULL)
		snprintf(walk->copy + at, 24, "%016lld", time->tv_sec * 1000000LL + time->tv_nsec / 1000);
}

static char *copy_path(const char *volume, const char *copy, enum fate fate)
{
	return mem_format("%.*s%s-%s.0", (int)(basename(volume) - volume), volume, copy, fate_names[fate]);
}

static void hidden_path(const char *copy, const char *suffix, char ret_path[PATH_MAX])
{
	snprintf(ret_path, PATH_MAX, "%.*s.%s%s", (int)(basename(copy) - copy), copy, basename(copy), suffix);
}

/* Opens a directory's counterpart in the copy. That is marked as outdated first, so no catalog takes it for a volume. */
/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX limits it */
static int open_copy(const char *copy, const struct place *place)
{
	char mark[PATH_MAX];
	hidden_path(copy, "", mark);
	bool is_top = place->parent == NULL;
	int above = is_top ? open(mark, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : open_copy(copy, place->parent);
	if (above < 0)
		return -1;
	bool is_new = (!is_top || write(above, OUTDATED, sizeof OUTDATED) == sizeof OUTDATED) &&
	              mkdirat(is_top ? AT_FDCWD : above, is_top ? copy : place->name, 0700) == 0;
	int directory = is_new || errno == EEXIST
	                        ? openat(is_top ? AT_FDCWD : above, is_top ? copy : place->name, NO_LINK | O_DIRECTORY)
	                        : -1;
	imitate(directory, &place->status);
	close(above);
	return directory;
}

/* A file that is about to be replaced is linked, so that running tasks never miss it. An interrupted import may have
 * saved this file already, or another one with its name. */
static int save(struct walk *walk, const struct place *place, enum fate fate, bool stays)
{
	char *copy = copy_path(walk->top, walk->copy, fate);
	char name[NAME_MAX + 1];
	struct stat saved;
	int to = open_copy(copy, place->parent);
	snprintf(name, sizeof name, "%s", place->name);
	for (int i = 1;
	     to >= 0 && fstatat(to, name, &saved, AT_SYMLINK_NOFOLLOW) == 0 && saved.st_ino != place->status.st_ino;
	     i++)
		snprintf(name, sizeof name, "%.200s.~%d~", place->name, i);
	bool linked = to >= 0 && (linkat(place->directory, place->name, to, name, 0) == 0 || errno == EEXIST);
	int code = check(walk, place->name,
	                 linked ? stays || unlinkat(place->directory, place->name, 0) == 0
	                        : to >= 0 && renameat(place->directory, place->name, to, name) == 0);
	if (to >= 0)
		close(to);
	mem_free(copy);
	return code;
}

static bool are_same(const struct entry *old, const struct entry *new)
{
	return old != NULL && new != NULL && old->content == new->content && old->uid == new->uid &&
	       old->gid == new->gid;
}

/* What a task has written is in no revision, so it counts as removed even if another file takes its place. */
static enum fate fate_of(const struct walk *walk, const struct place *place, const struct entry *old,
                         const struct entry *new)
{
	bool is_directory = S_ISDIR(place->status.st_mode);
	bool may_go = walk->new.header.sync == 0 && old != NULL && (old->stamp == 0) == is_directory;
	uint64_t content = old != NULL ? old->content : 0;
	if (are_same(old, new) && new->stamp != 0)
		return STAYS;
	if (new == NULL || (new->stamp == 0) != is_directory)
		return may_go ? REMOVED : new != NULL ? RENAMED : STAYS;
	if (!is_directory && (old == NULL || old->stamp != stamp_of(&place->status)) && !hash_content(place, &content))
		return REMOVED;
	return is_directory || content == new->content  ? STAYS
	       : old != NULL && content == old->content ? REPLACED
	                                                : REMOVED;
}

/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX limits it */
static void print_path(const struct place *place, struct buffer *out)
{
	if (place->depth > 1)
		print_path(place->parent, out);
	buffer_format(out, "%c%s", place->depth > 1 ? '/' : ' ', place->name);
}

/* Saves the files that the upload replaces or removes. A directory stays if anything else is in it. */
static int make_room(struct walk *walk, const struct place *place)
{
	const struct entry *old = record_find(&walk->old, place->key);
	const struct entry *new = record_find(&walk->new, place->key);
	enum fate fate = walk->keeps ? STAYS : fate_of(walk, place, old, new);
	if (S_ISDIR(place->status.st_mode) && fate != RENAMED) {
		int code = old != NULL || new != NULL ? visit_entries(walk, place, -1, make_room) : 0;
		if (fate == REMOVED && !walk->only_names)
			unlinkat(place->directory, place->name, AT_REMOVEDIR);
		return code;
	}
	if (fate != STAYS && ++walk->counts[fate] <= NAMES_MAX) {
		buffer_format(&walk->names, "  %s:", fate_names[fate]);
		print_path(place, &walk->names);
		buffer_format(&walk->names, fate == RENAMED ? ".before-%s\n" : "%.0s\n", walk->new.header.name);
	}
	return fate >= RENAMED || walk->only_names ? 0 : save(walk, place, fate, new != NULL && new->stamp != 0);
}

static void write_names(struct walk *walk, struct json_writer *json)
{
	for (enum fate fate = REMOVED; fate < STAYS; fate++) {
		if (walk->counts[fate] > NAMES_MAX)
			buffer_format(&walk->names, "  %s: %zu more files\n", fate_names[fate],
			              walk->counts[fate] - NAMES_MAX);
	}
	json_write_string(json, "displaced", buffer_string(&walk->names));
	json_write_string(json, "copy", walk->counts[REMOVED] + walk->counts[REPLACED] > 0 ? walk->copy : "");
}

/* `volume adopt` stamps a copy, which is then a volume of its own. */
static bool is_adopted(const char *copy)
{
	char stamp[PATH_MAX];
	hidden_path(copy, ".stamp", stamp);
	return access(stamp, F_OK) == 0;
}

static void delete_copy(const char *copy)
{
	char mark[PATH_MAX];
	hidden_path(copy, "", mark);
	if (!is_adopted(copy) && file_remove_tree(copy) == 0)
		unlink(mark);
}

/* The new copy is spared even if the clock has gone back. A preview precedes that copy, and only names the others. */
static void expire_copies(struct walk *walk)
{
	struct walk all = {.top = walk->top};
	glob_t found = {0};
	name_copy(&all, NULL);
	char *pattern = copy_path(all.top, all.copy, REPLACED);
	file_glob((struct slice){pattern, (size_t)(basename(pattern) - pattern)}, basename(pattern), 0, &found);
	size_t count = found.gl_pathc + walk->only_names;
	for (size_t i = 0; i + IMPORT_COPIES_KEPT < count && strstr(found.gl_pathv[i], walk->copy) == NULL; i++) {
		if (!walk->only_names)
			delete_copy(found.gl_pathv[i]);
		else if (!is_adopted(found.gl_pathv[i]))
			buffer_format(&walk->names, "  deleting the oldest copy, %s\n",
			              strrchr(found.gl_pathv[i], '/') + 1);
	}
	globfree(&found);
	mem_free(pattern);
}

/* The copy is named after the time of the upload, so its name is known in advance, and after an interruption. */
static bool read_records(struct walk *walk, const char *upload)
{
	record_read(walk->top, IMPORT_APPLIED, &walk->old);
	record_read(upload, "/" RECORD, &walk->new);
	name_copy(walk, &walk->new.file.st_mtim);
	return walk->new.header.name[0] != '\0';
}

int volume_import_preview(const char *volume, struct slice name, struct json_writer *json, struct error *error)
{
	struct walk walk = {.top = volume, .only_names = true, .error = error};
	char *upload = volume_import_path(volume, name);
	bool waits = access(upload, F_OK) == 0 && access(volume, F_OK) == 0 && read_records(&walk, upload);
	int code = waits && walk.old.count > 0 ? visit_top(&walk, volume, -1, make_room) : 0;
	if (walk.counts[REPLACED] > 0) {
		buffer_format(&walk.names, "  (replaced files are deleted after %d more such imports)\n",
		              IMPORT_COPIES_KEPT);
		expire_copies(&walk);
	}
	write_names(&walk, json);
	mem_free(upload);
	walk_finish(&walk);
	return code;
}

/* --- moving in --- */

/* A file and a directory cannot replace each other, and nothing may be lost. */
static bool rename_present(const struct walk *walk, const struct place *place)
{
	char name[NAME_MAX + 1];
	snprintf(name, sizeof name, "%.180s.before-%s", place->name, walk->new.header.name);
	return unlinkat(place->twin, place->name, AT_REMOVEDIR) == 0 ||
	       renameat2(place->twin, place->name, place->twin, name, RENAME_NOREPLACE) == 0;
}

/* An existing directory stays in place, because a running task may have mounted it. */
static int move_in(struct walk *walk, const struct place *place)
{
	const struct entry *old = record_find(&walk->old, place->key);
	const struct entry *new = record_find(&walk->new, place->key);
	bool is_same = are_same(old, new);
	bool is_directory = S_ISDIR(place->status.st_mode);
	struct stat present;
	if (is_same && !is_directory)
		return 0;
	bool exists = fstatat(place->twin, place->name, &present, AT_SYMLINK_NOFOLLOW) == 0;
	if (exists && walk->keeps && !(is_directory && S_ISDIR(present.st_mode)))
		return 0;
	if (exists && S_ISDIR(present.st_mode) != is_directory) {
		if (!rename_present(walk, place))
			return check(walk, place->name, false);
		exists = false;
	}
	if (!is_directory || (!exists && old == NULL))
		return check(walk, place->name, renameat(place->directory, place->name, place->twin, place->name) == 0);
	int twin = exists || mkdirat(place->twin, place->name, 0700) == 0
	                   ? openat(place->twin, place->name, NO_LINK | O_DIRECTORY)
	                   : -1;
	if (twin < 0)
		return check(walk, place->name, false);
	int code = visit_entries(walk, place, twin, move_in);
	if (code == 0 && (!exists || !(is_same || walk->keeps)))
		code = check(walk, place->name, imitate(twin, &place->status));
	if (is_same && !exists)
		unlinkat(place->twin, place->name, AT_REMOVEDIR); /* a task has deleted it, and nothing new is in it */
	close(twin);
	return code;
}

/* The saved files are durable before anything overwrites them. */
static int merge(struct walk *walk, const char *content)
{
	int volume = open(walk->top, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (volume < 0)
		return check(walk, ".", false);
	int code = visit_top(walk, walk->top, -1, make_room);
	if (code == 0 && (code = check(walk, ".", walk->names.size == 0 || syncfs(volume) == 0)) == 0)
		code = visit_top(walk, content, volume, move_in);
	close(volume);
	return code;
}

/* A sync deletes nothing, so its record keeps the entries that it lacks. If they return, that alone is no change. */
static int inherit_entries(struct walk *walk, const char *upload)
{
	char *path = mem_format("%s/" RECORD, upload);
	FILE *file = fopen(path, "r+be");
	bool done = file != NULL &&
	            fseek(file, (long)(sizeof(struct header) + walk->new.count * sizeof(struct entry)), SEEK_SET) == 0;
	for (size_t i = 0; done && i < walk->old.count; i++)
		done = record_find(&walk->new, walk->old.entries[i].key) != NULL ||
		       fwrite(&walk->old.entries[i], sizeof(struct entry), 1, file) == 1;
	mem_free(path);
	return check(walk, RECORD, file != NULL && fclose(file) == 0 && done);
}

/* The client has had the volume compared in full. The second comparison finds what has changed since, and must be fast,
 * because a task's start has a time limit. */
static int apply(struct walk *walk, const char *path, int active)
{
	bool syncs = walk->new.header.sync != 0;
	walk->trusts_stamps = true;
	int code = (syncs && walk->old.count > 0) || faccessat(active, BEGUN, F_OK, 0) == 0 ? 0 : compare_volume(walk);
	if (code == CHANGED && syncs)
		code = check(walk, KEEPS, mkdirat(active, KEEPS, 0700) == 0 || errno == EEXIST);
	walk->keeps = faccessat(active, KEEPS, F_OK, 0) == 0;
	if (code != 0)
		return code == CHANGED ? 0 : code;
	char *content = mem_format("%s/" IMPORT_CONTENT, path);
	char *applied = mem_format("%s" IMPORT_APPLIED, walk->top);
	code = check(walk, BEGUN, (mkdirat(active, BEGUN, 0700) == 0 || errno == EEXIST) && fsync(active) == 0);
	if (code == 0)
		code = merge(walk, content);
	if (code == 0 && syncs)
		code = inherit_entries(walk, path);
	if (code == 0)
		code = check(walk, RECORD,
		             syncfs(active) == 0 && renameat(active, RECORD, AT_FDCWD, applied) == 0 &&
		                     fsync(active) == 0);
	mem_free(applied);
	mem_free(content);
	return code;
}

int volume_import_apply(const char *volume, struct error *error)
{
	struct walk walk = {.top = volume, .error = error};
	struct stat status;
	char *path = mem_format("%s" IMPORT_ACTIVE, volume);
	int active = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int code = active >= 0 ? check(&walk, path, flock(active, LOCK_EX) == 0) : 0;
	/* The task that had the lock has removed the directory, unless it was interrupted. */
	if (code == 0 && active >= 0 && faccessat(active, IMPORT_CONTENT, F_OK, 0) == 0 && read_records(&walk, path))
		code = apply(&walk, path, active);
	if (code == 0 && walk.counts[REPLACED] > 0)
		expire_copies(&walk);
	if (code == 0 && active >= 0 && fstat(active, &status) == 0 && status.st_nlink > 0) {
		unlinkat(active, RECORD, 0); /* first, so that a part of a discarded upload is never applied */
		file_remove_tree(path);
	}
	if (active >= 0)
		close(active);
	mem_free(path);
	walk_finish(&walk);
	return code != 0 ? code : record_read(volume, IMPORT_APPLIED, NULL).name[0] != '\0';
}

/* Each part of the copy is merged like an upload. No record is read or written, so its files count as a task's. */
int volume_import_put_back(const char *volume, const char *copy, struct json_writer *json, struct error *error)
{
	struct walk walk = {.top = volume, .error = error};
	struct timespec now;
	name_copy(&walk, NULL);
	bool is_own = fnmatch(walk.copy, copy, 0) == 0;
	int code = error_set(
		error, ERR_NOT_FOUND,
		"the volume's node has no files that were set aside from it as %s; see `clusterctl volume list`", copy);
	clock_gettime(CLOCK_REALTIME, &now);
	name_copy(&walk, &now);
	for (enum fate fate = REMOVED; is_own && fate <= REPLACED && code != ERR_IO; fate++) {
		char *path = copy_path(volume, copy, fate);
		table_finish(&walk.new.index);
		walk.new.index = (struct table){0};
		snprintf(walk.new.header.name, IMPORT_NAME_SIZE, "%s", strrchr(walk.copy, '-') + 1);
		if (access(path, F_OK) == 0 && !is_adopted(path) && (code = visit_top(&walk, path, -1, seal)) == 0 &&
		    (code = merge(&walk, path)) == 0)
			delete_copy(path);
		mem_free(path);
	}
	write_names(&walk, json);
	walk_finish(&walk);
	return code;
}
