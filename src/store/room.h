/* How much a disk takes yet, and when it counts as nearly full: the same for the node and for who asks why it is down. */
#ifndef CLUSTERD_STORE_ROOM_H
#define CLUSTERD_STORE_ROOM_H

#include "records/node_faults.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/statvfs.h>

#define ROOM_RESERVE_BYTES (64u << 20) /* less is free: nothing new is begun */
#define ROOM_RESERVE_FILES 1000        /* the node makes few, but must be able to */

/* Free for who is not root; at most INT64_MAX. */
static inline uint64_t room_bytes(const struct statvfs *disk)
{
	if (disk->f_frsize != 0 && disk->f_bavail > (uint64_t)INT64_MAX / disk->f_frsize)
		return INT64_MAX;
	return (uint64_t)disk->f_bavail * disk->f_frsize;
}

/* Whether it takes hardly any new file, however many bytes are free. Those that have no such limit tell of 0 files. */
static inline bool room_lacks_files(const struct statvfs *disk)
{
	return disk->f_files > 0 && disk->f_favail < ROOM_RESERVE_FILES;
}

enum room_purpose {
	ROOM_FOR_WORK = 1,  /* accepting a write, or the placement of a task or step */
	ROOM_FOR_FILE,      /* an upload, a fetch, or the input or output of a step */
	ROOM_FOR_MOVE,      /* of a volume to the disk of the data directory */
	ROOM_ON_OTHER_DISK, /* anything on a disk without the data directory */
	ROOM_FOR_BACKUP,    /* the catalog and stored files, when they are saved or restored */
	ROOM_FOR_DUMP,      /* It cannot be streamed, because a tar archive names its size first. */
	ROOM_FOR_COPY,      /* of a volume for a backup, which can also do without; it must not cause disk_low */
	ROOM_FOR_IMAGE,
	ROOM_FOR_SNAPSHOT, /* of the catalog; the log and the vote are written beside it */
};

/* Decides whether a disk has room: returns the bytes that this purpose may still take, or how far the disk is below
 * the purpose's reserve as a negative number. Only images and other disks need its `size`. */
static inline int64_t room_spare(uint64_t free_bytes, uint64_t size, enum room_purpose purpose)
{
	static const struct {
		uint64_t bytes;
		unsigned divisor; /* A small disk keeps only its size divided by this. */
	} reserves[] = {
		[ROOM_FOR_WORK] = {ROOM_RESERVE_BYTES, 0},
		[ROOM_FOR_FILE] = {128U << 20, 0},
		[ROOM_FOR_MOVE] = {ROOM_RESERVE_BYTES, 0},
		[ROOM_ON_OTHER_DISK] = {ROOM_RESERVE_BYTES, 100},
		[ROOM_FOR_BACKUP] = {ROOM_RESERVE_BYTES, 0},
		[ROOM_FOR_DUMP] = {256U << 20, 0},
		[ROOM_FOR_COPY] = {(DISK_LOW_MIB + 256U) << 20, 0},
		[ROOM_FOR_IMAGE] = {512U << 20, 10},
		[ROOM_FOR_SNAPSHOT] = {32U << 20, 0},
	};
	uint64_t reserve = reserves[purpose].bytes;
	if (reserves[purpose].divisor != 0 && size / reserves[purpose].divisor < reserve)
		reserve = size / reserves[purpose].divisor;
	return (int64_t)free_bytes - (int64_t)reserve;
}

static inline int64_t room_spare_on(const struct statvfs *disk, enum room_purpose purpose)
{
	return room_spare(room_bytes(disk), (uint64_t)disk->f_blocks * disk->f_frsize, purpose);
}

/* The bytes that may be written at `path` once `freed` bytes have been deleted; negative as above. Unknown room counts as
 * enough. */
static inline int64_t room_spare_at(const char *path, enum room_purpose purpose, uint64_t freed)
{
	struct statvfs disk;
	int64_t spare;
	if (statvfs(path, &disk) != 0 || __builtin_add_overflow(room_spare_on(&disk, purpose), freed, &spare))
		return INT64_MAX;
	return spare;
}

static inline bool room_is_enough(int64_t spare, uint64_t bytes)
{
	return spare >= 0 && (uint64_t)spare >= bytes;
}

#endif
