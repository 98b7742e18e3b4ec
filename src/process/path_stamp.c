/* See path_stamp.h. It needs only the C library, because the init of a sandbox contains it too. The digest is the sum of a
 * hash of each entry, so the order in which a file system lists them does not matter. */
#include "process/path_stamp.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

struct listing {
	char *path; /* This is the current entry, in a buffer of PATH_MAX bytes. */
	size_t root_size;
	uint64_t size;
	struct timespec newest;
	XXH128_hash_t sum;
};

struct ancestor {
	const struct stat *status;
	const struct ancestor *parent;
};

/* The time of a directory changes with each temporary file, so only files have a size and a time here. */
static void add_entry(struct listing *listing, const struct stat *status)
{
	char facts[80] = "";
	const char *name = listing->path + listing->root_size;
	if (S_ISREG(status->st_mode)) {
		struct timespec time = status->st_mtim, newest = listing->newest;
		snprintf(facts, sizeof facts, "%lld %lld.%ld", (long long)status->st_size, (long long)time.tv_sec,
		         time.tv_nsec);
		listing->size += (uint64_t)status->st_size;
		if (time.tv_sec != newest.tv_sec ? time.tv_sec > newest.tv_sec : time.tv_nsec > newest.tv_nsec)
			listing->newest = time;
	}
	XXH128_hash_t hash = XXH3_128bits_withSeed(
		name, strlen(name), XXH3_64bits_withSeed(facts, strlen(facts), status->st_mode & S_IFMT));
	listing->sum.low64 += hash.low64;
	listing->sum.high64 += hash.high64;
}

static bool is_ancestor(const struct ancestor *ancestor, const struct stat *status)
{
	while (ancestor != NULL &&
	       (ancestor->status->st_dev != status->st_dev || ancestor->status->st_ino != status->st_ino))
		ancestor = ancestor->parent;
	return ancestor != NULL;
}

static int add_directory(struct listing *listing, const struct ancestor *ancestors)
{
	size_t size = strlen(listing->path);
	DIR *directory = opendir(listing->path);
	int failure = 0;
	if (directory == NULL)
		return errno;
	while (failure == 0) {
		struct stat status;
		listing->path[size] = '\0';
		errno = 0;
		const struct dirent *entry = readdir(directory);
		if (entry == NULL) {
			failure = errno;
			break;
		}
		if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
			continue;
		if (snprintf(listing->path + size, PATH_MAX - size, "/%s", entry->d_name) >= (int)(PATH_MAX - size)) {
			failure = ENAMETOOLONG;
		} else if (stat(listing->path, &status) != 0 &&
		           ((errno != ENOENT && errno != ELOOP) || lstat(listing->path, &status) != 0)) {
			failure = errno;
		} else {
			add_entry(listing, &status);
			if (S_ISDIR(status.st_mode) && !is_ancestor(ancestors, &status))
				failure = add_directory(listing, &(struct ancestor){&status, ancestors});
		}
	}
	closedir(directory);
	return failure;
}

int path_stamp_take(const char *path, struct path_stamp *ret_stamp)
{
	struct listing listing = {.path = ret_stamp->place, .root_size = strlen(path)};
	struct stat status;
	char digest[33] = "";
	snprintf(ret_stamp->place, sizeof ret_stamp->place, "%s", path);
	if (access(path, R_OK) != 0 || stat(path, &status) != 0)
		return errno;
	if (S_ISDIR(status.st_mode)) {
		int failure = add_directory(&listing, &(struct ancestor){&status, NULL});
		if (failure != 0)
			return failure;
		snprintf(digest, sizeof digest, "%016" PRIx64 "%016" PRIx64, listing.sum.high64, listing.sum.low64);
	} else if (S_ISREG(status.st_mode)) {
		listing.size = (uint64_t)status.st_size;
		listing.newest = status.st_mtim;
	} else {
		return ENOTSUP;
	}
	snprintf(ret_stamp->text, sizeof ret_stamp->text, "%" PRIu64 " %lld.%09ld %s", listing.size,
	         (long long)listing.newest.tv_sec, listing.newest.tv_nsec, digest);
	return 0;
}

const char *path_stamp_describe(int failure)
{
	return failure == ENOTSUP ? "it is neither a regular file nor a directory" : strerror(failure);
}
