/* Removes unused images. An image is in use while a sandbox holds a lock on its directory, which also covers the tasks
 * that an earlier daemon has started. The directory's modification time is the last time that it was seen in use. */
#include "executor/images/internal.h"

#include "base/log.h"
#include "base/memory.h"
#include "wire/crypto/digest.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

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
			workdirs_remove(workdirs, mem_format("%s/%s", directory, entry->d_name));
			count++;
		} else {
			*ret_oldest = msec_earlier(*ret_oldest, used);
		}
		flock(lock, LOCK_UN); /* a child that is being started may have a copy of the descriptor */
		close(lock);
	}
	if (listing != NULL)
		closedir(listing);
	return count;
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
