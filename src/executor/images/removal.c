/* Removes unused images. An image is in use while a sandbox holds a lock on its directory, which also covers the tasks
 * that an earlier daemon has started. The directory's modification time is the last time that it was seen in use.
 * A layer is removed with the last image or pull that has a link to it (sandbox/layers.h). */
#include "executor/images/internal.h"

#include "base/memory.h"
#include "os/log.h"
#include "sandbox/layers.h"
#include "wire/crypto/digest.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define ONE_USER_FILE "one-user" /* exists if an unprivileged daemon has unpacked the images */

/* Returns a descriptor with an exclusive lock, or -1 if the image is in use. */
static int lock_unused(int parent, const char *name, msec *ret_used)
{
	struct stat status;
	int image = openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (image < 0)
		return -1;
	if (flock(image, LOCK_EX | LOCK_NB) != 0 || fstat(image, &status) != 0) {
		futimens(image, NULL);
		close(image);
		return -1;
	}
	*ret_used = (msec)status.st_mtim.tv_sec * 1000 + status.st_mtim.tv_nsec / 1000000;
	return image;
}

/* The thread that empties the trash would remove the links to the layers too late for remove_unused_layers. It may be
 * running already, and move their directory or remove any of them. */
static void remove_image(const char *directory, struct workdirs *workdirs, const char *name, int image)
{
	char link[16];
	char *path = mem_format("%s/%s", directory, name);
	int links = openat(image, LAYERS_DIRECTORY, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	workdirs_remove(workdirs, mem_string(path));
	bool removed = access(path, F_OK) != 0;
	for (int i = 0; removed && links >= 0 && i < LAYERS_MAX; i++) {
		snprintf(link, sizeof link, "%d", i);
		unlinkat(links, link, 0);
	}
	if (links >= 0)
		close(links);
	mem_free(path);
}

static size_t remove_unused_layers(const char *directory, struct workdirs *workdirs)
{
	size_t count = 0;
	char *store = mem_format("%s/" LAYERS_DIRECTORY, directory);
	DIR *listing = opendir(store);
	for (const struct dirent *entry; listing != NULL && (entry = readdir(listing)) != NULL;) {
		struct stat status;
		msec used;
		int lock = digest_is_hex(slice_of(entry->d_name)) ? lock_unused(dirfd(listing), entry->d_name, &used)
		                                                  : -1;
		if (lock < 0)
			continue;
		if (fstatat(lock, LAYER_NAME_FILE, &status, 0) == 0 && status.st_nlink == 1) {
			workdirs_remove(workdirs, mem_format("%s/%s", store, entry->d_name));
			count++;
		}
		flock(lock, LOCK_UN);
		close(lock);
	}
	if (listing != NULL)
		closedir(listing);
	mem_free(store);
	return count;
}

/* Removes those last used at or before `limit`. `ret_oldest` is the earliest use of an unused image that remains. */
static size_t remove_until(const char *directory, struct workdirs *workdirs, msec limit, msec *ret_oldest)
{
	size_t count = 0;
	DIR *listing = opendir(directory);
	*ret_oldest = MSEC_NEVER;
	for (const struct dirent *entry; listing != NULL && (entry = readdir(listing)) != NULL;) {
		msec used;
		int lock = digest_is_hex(slice_of(entry->d_name)) ? lock_unused(dirfd(listing), entry->d_name, &used)
		                                                  : -1;
		if (lock < 0)
			continue;
		if (used <= limit) {
			log_write(LOG_INFO, "images", "removing the unused image %.12s", entry->d_name);
			remove_image(directory, workdirs, entry->d_name, lock);
			count++;
		} else {
			*ret_oldest = msec_earlier(*ret_oldest, used);
		}
		flock(lock, LOCK_UN); /* a child that is being started may have a copy of the descriptor */
		close(lock);
	}
	if (listing != NULL)
		closedir(listing);
	return count + remove_unused_layers(directory, workdirs);
}

size_t images_remove_unused(const char *directory, struct workdirs *workdirs, msec wall, msec age)
{
	msec oldest;
	return remove_until(directory, workdirs, wall - age, &oldest);
}

void images_make_room(const char *directory, struct workdirs *workdirs, msec wall, msec age)
{
	struct statvfs disk;
	msec oldest;
	if (statvfs(directory, &disk) != 0 || disk.f_bavail >= disk.f_blocks / 10)
		return;
	remove_until(directory, workdirs, -1, &oldest);
	if (oldest <= wall - age)
		remove_until(directory, workdirs, oldest, &oldest);
}

void images_check_owners(const char *directory, struct workdirs *workdirs)
{
	char *mark = mem_format("%s/" ONE_USER_FILE, directory);
	msec oldest;
	if (geteuid() != 0) {
		mknod(mark, S_IFREG | 0600, 0);
	} else if (access(mark, F_OK) == 0) {
		remove_until(directory, workdirs, MSEC_NEVER, &oldest);
		unlink(mark);
	}
	mem_free(mark);
}
