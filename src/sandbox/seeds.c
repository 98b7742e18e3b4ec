/* Fills a volume from its seed, a file or directory that was shipped with the task. A later seed replaces the content
 * only if no task has changed it. A record beside the volume holds the summary of the seed that it got last.
 *
 * Other tasks may be using the volume, so nothing here follows a link within it. */
#include "sandbox/internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#define CONTENT "content" /* the name in the volume of a seed that is a file */
#define NO_LINK (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
#define DIRECTORY_MODE 0755
#define DEPTH_MAX 512 /* no path in `files` is as deep */

/* Covers the names, modes and contents of files and links, in any order. Directories do not count, because mounts
 * create them. Instead, a new seed keeps those that are empty or have another mode. */
struct summary {
	uint64_t hash;
	uint64_t size; /* the bytes, and one for each file */
};

struct record {
	struct summary seed;
	uint64_t filling; /* 1: the copy is not complete */
};

struct seeding {
	struct isolated *isolated;
	const char *path;   /* of the volume */
	const char *target; /* where the task finds it */
	uint64_t limit;     /* a summary is abandoned when its size exceeds this */
	bool writes;        /* the task may write to the volume */
	bool replaces;      /* the volume has an earlier seed, so its directories have their owners and modes */
};

static void check(const struct seeding *seeding, bool done)
{
	if (!done)
		isolated_fail(seeding->isolated, errno, "cannot fill the volume %s", seeding->path);
}

static struct words list(const struct seeding *seeding, int directory)
{
	struct words names = {.arena = &seeding->isolated->arena};
	int own = openat(directory, ".", NO_LINK);
	DIR *listing = own >= 0 ? fdopendir(own) : NULL;
	if (listing == NULL)
		isolated_fail(seeding->isolated, errno, "cannot read the volume %s", seeding->path);
	for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
		if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
			words_add(&names, text_format(names.arena, "%s", entry->d_name), NULL);
	}
	closedir(listing);
	return names;
}

static bool is_listed(const struct isolation_paths *paths, const char *path)
{
	for (size_t i = 0; i < paths->count; i++) {
		if (slice_is(paths->all[i], path))
			return true;
	}
	return false;
}

/* Adds the entry `name`, whose path below the target is `inner`. What another mount hides is left out. */
/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX limits it */
static void summarize(const struct seeding *seeding, int directory, const char *name, const char *inner, int depth,
                      struct summary *summary)
{
	static char bytes[1 << 16];
	const struct isolation_request *request = &seeding->isolated->request;
	struct arena *arena = &seeding->isolated->arena;
	const char *place = text_format(arena, "%s%s", seeding->target, inner);
	struct stat status;
	if (depth > 0 && (is_listed(&request->volume_targets, place) || is_listed(&request->mount_targets, place)))
		return;
	bool plain = depth < DEPTH_MAX && fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
	             (S_ISDIR(status.st_mode) || S_ISREG(status.st_mode));
	int file = plain ? openat(directory, name, NO_LINK) : -1;
	if (file >= 0 && S_ISDIR(status.st_mode)) {
		const struct words names = list(seeding, file);
		for (size_t i = 0; i < names.count && summary->size <= seeding->limit; i++)
			summarize(seeding, file, names.all[i], text_format(arena, "%s/%s", inner, names.all[i]),
			          depth + 1, summary);
	} else {
		uint64_t hash = XXH3_64bits_withSeed(inner, strlen(inner), file >= 0 ? status.st_mode : 0);
		ssize_t target_size = file < 0 ? readlinkat(directory, name, bytes, sizeof bytes) : 0;
		if (target_size > 0)
			hash = XXH3_64bits_withSeed(bytes, (size_t)target_size, hash);
		summary->size++;
		for (ssize_t size; summary->size <= seeding->limit && (size = read(file, bytes, sizeof bytes)) > 0;) {
			hash = XXH3_64bits_withSeed(bytes, (size_t)size, hash);
			summary->size += (uint64_t)size;
		}
		summary->hash += hash;
	}
	if (file >= 0)
		close(file);
}

static bool same(struct summary a, struct summary b)
{
	return a.hash == b.hash && a.size == b.size;
}

static bool holds(struct seeding *seeding, int volume, const char *name, struct summary expected)
{
	struct summary found = {0};
	seeding->limit = expected.size;
	summarize(seeding, volume, name, "", 0, &found);
	return same(found, expected);
}

/* A directory that is empty or has another mode is the work of a task or a mount. With `spares` it stays, and the
 * result is true. */
/* NOLINTNEXTLINE(misc-no-recursion): the summary has limited the depth */
static bool remove_entry(const struct seeding *seeding, int directory, const char *name, bool spares)
{
	int below = openat(directory, name, NO_LINK | O_DIRECTORY);
	const struct words names = below >= 0 ? list(seeding, below) : (struct words){0};
	struct stat status;
	bool stays = spares && below >= 0 &&
	             (names.count == 0 || (fstat(below, &status) == 0 && (status.st_mode & 07777) != DIRECTORY_MODE));
	for (size_t i = 0; i < names.count; i++)
		stays = remove_entry(seeding, below, names.all[i], spares) || stays;
	if (below >= 0)
		close(below);
	check(seeding, stays || unlinkat(directory, name, below >= 0 ? AT_REMOVEDIR : 0) == 0);
	return stays;
}

/* If the task only reads, the copy belongs to the owner of the volume. */
static void hand_over(const struct seeding *seeding, int file, mode_t mode)
{
	const struct account *account = &seeding->isolated->account;
	struct stat volume;
	if (account->switches && seeding->writes)
		check(seeding, fchown(file, account->uid, account->gid) == 0);
	else if (geteuid() == 0 && stat(seeding->path, &volume) == 0 && volume.st_uid != 0)
		check(seeding, fchown(file, volume.st_uid, volume.st_gid) == 0);
	check(seeding, fchmod(file, mode) == 0);
}

/* Returns false if the entry is not a symbolic link. */
static bool copy_link(const struct seeding *seeding, int from, const char *source, int to, const char *name)
{
	static char target[PATH_MAX];
	ssize_t size = readlinkat(from, source, target, sizeof target - 1);
	if (size < 0)
		return false;
	target[size] = '\0';
	if (faccessat(to, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0)
		remove_entry(seeding, to, name, false);
	check(seeding, symlinkat(target, to, name) == 0);
	const struct account *account = &seeding->isolated->account;
	if (account->switches && seeding->writes)
		check(seeding, fchownat(to, name, account->uid, account->gid, AT_SYMLINK_NOFOLLOW) == 0);
	return true;
}

/* NOLINTNEXTLINE(misc-no-recursion): the length of a path in `files` limits the depth */
static void copy_entry(const struct seeding *seeding, int from, const char *source, int to, const char *name)
{
	struct stat status = {0};
	ssize_t size = 0;
	if (from != AT_FDCWD && copy_link(seeding, from, source, to, name))
		return;
	int original = openat(from, source, NO_LINK);
	check(seeding, original >= 0 && fstat(original, &status) == 0);
	bool directory = S_ISDIR(status.st_mode);
	if (!directory && faccessat(to, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0)
		remove_entry(seeding, to, name, false);
	bool exists = directory && mkdirat(to, name, 0700) != 0;
	check(seeding, !exists || errno == EEXIST);
	int copy = directory ? openat(to, name, NO_LINK | O_DIRECTORY)
	                     : openat(to, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	check(seeding, copy >= 0);
	const struct words names = directory ? list(seeding, original) : (struct words){0};
	for (size_t i = 0; i < names.count; i++)
		copy_entry(seeding, original, names.all[i], copy, names.all[i]);
	while (!directory && (size = sendfile(copy, original, NULL, 1 << 30)) > 0)
		continue;
	check(seeding, size == 0);
	if (!exists || !seeding->replaces)
		hand_over(seeding, copy, directory ? DIRECTORY_MODE : status.st_mode & 0777);
	close(copy);
	close(original);
}

static void write_record(const struct seeding *seeding, int file, struct record record)
{
	check(seeding, pwrite(file, &record, sizeof record, 0) == (ssize_t)sizeof record && fsync(file) == 0);
}

static void fill(const struct seeding *seeding, const char *seed, int volume, const char *name)
{
	const struct words names = list(seeding, volume);
	for (size_t i = 0; i < names.count; i++)
		remove_entry(seeding, volume, names.all[i], true);
	copy_entry(seeding, AT_FDCWD, seed, volume, name);
	check(seeding, syncfs(volume) == 0);
}

/* Whether the copy is still as root, or a task that only reads, has made it, so that this task could not write to it. */
static bool lacks_owner(struct seeding *seeding, int volume, const char *name, struct summary seed)
{
	const struct account *account = &seeding->isolated->account;
	struct stat status;
	return seeding->writes && account->switches && account->uid != 0 &&
	       fstatat(volume, name, &status, AT_SYMLINK_NOFOLLOW) == 0 && status.st_uid == 0 &&
	       holds(seeding, volume, name, seed);
}

/* Returns false if the volume keeps another content. */
static bool update(struct seeding *seeding, const char *seed, int volume, const char *name)
{
	struct record record = {0};
	struct summary offered = {0};
	int file = open(text_format(&seeding->isolated->arena, "%s" ISOLATION_SEED_RECORD, seeding->path),
	                O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	check(seeding, file >= 0 && flock(file, LOCK_EX) == 0 && read(file, &record, sizeof record) >= 0);
	summarize(seeding, AT_FDCWD, seed, "", 0, &offered);
	bool unusable = record.filling != 0 || list(seeding, volume).count == 0;
	seeding->replaces = !unusable && record.seed.size != 0;
	bool current = !unusable && same(record.seed, offered);
	if (!current && (unusable || holds(seeding, volume, name, record.seed))) {
		write_record(seeding, file, (struct record){offered, 1});
		fill(seeding, seed, volume, name);
		write_record(seeding, file, (struct record){offered, 0});
		current = true;
	} else if (!current && holds(seeding, volume, name, offered)) {
		write_record(seeding, file, (struct record){offered, 0});
		current = true;
	}
	if (current && lacks_owner(seeding, volume, name, offered))
		volume_give(seeding->isolated, seeding->path);
	close(file);
	return current;
}

static void mount_content(struct isolated *isolated, size_t index, int volume)
{
	struct isolation_paths *sources = &isolated->request.volume_sources;
	struct stat status;
	if (fstatat(volume, CONTENT, &status, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(status.st_mode))
		isolated_fail(isolated, 0, "the volume %s holds a directory, but its `file` is a single file",
		              sources->all[index].data);
	struct slice *all = arena_alloc(&isolated->arena, sources->count * sizeof *all);
	memcpy(all, sources->all, sources->count * sizeof *all);
	all[index] = slice_of(path_join(&isolated->arena, all[index].data, CONTENT));
	sources->all = all;
}

void seed_apply(struct isolated *isolated, size_t index)
{
	const struct isolation_request *request = &isolated->request;
	const char *seed = request->volume_seeds.all[index].data;
	struct seeding seeding = {.isolated = isolated,
	                          .path = request->volume_sources.all[index].data,
	                          .target = request->volume_targets.all[index].data,
	                          .limit = UINT64_MAX,
	                          .writes = (request->read_only_volumes >> index & 1) == 0};
	const char *mark = text_format(&isolated->arena, "%s" ISOLATION_SEED_DIFFERS, seeding.path);
	struct stat status = {0};
	int volume = open(seeding.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	check(&seeding, volume >= 0 && lstat(seed, &status) == 0);
	bool is_file = !S_ISDIR(status.st_mode);
	/* A task that has the whole volume could put a link in the file's place before it is mounted. */
	if (is_file && request->restricted && (request->shared_volumes >> index & 1) != 0)
		isolated_fail(isolated, 0,
		              "a node with sandbox-strict cannot share the single file %s; mount a directory",
		              seeding.target);
	if (update(&seeding, seed, volume, is_file ? CONTENT : ".")) {
		unlink(mark);
	} else {
		close(open(mark, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
		dprintf(STDERR_FILENO,
		        "clusterd: %s differs from the shipped %s, and is kept because a task has changed it\n",
		        seeding.target, seed);
	}
	if (is_file)
		mount_content(isolated, index, volume);
	close(volume);
}
