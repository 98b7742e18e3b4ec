/* How much a disk takes yet, and when it counts as nearly full: the same for the node and for who asks why it is down. */
#ifndef CLUSTERD_STORE_ROOM_H
#define CLUSTERD_STORE_ROOM_H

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

#endif
