/* See freed_space.h. */
#include "daemon/storage/freed_space.h"

#include "base/memory.h"

#include <fcntl.h>
#include <fts.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define EXTENTS_PER_CALL 256

/* This is one name of a file that has several hard links. */
struct hard_link {
	ino_t inode;
	nlink_t names;
	uint64_t bytes;
};

/* Returns 0 if the file system cannot tell. A step may replace the file meanwhile, so opening it must not block. */
static uint64_t reflinked_bytes(const char *path, struct fiemap *map)
{
	uint64_t bytes = 0;
	uint64_t next = 0;
	int file = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	if (file < 0)
		return 0;
	do {
		*map = (struct fiemap){
			.fm_start = next, .fm_length = FIEMAP_MAX_OFFSET - next, .fm_extent_count = EXTENTS_PER_CALL};
		if (ioctl(file, FS_IOC_FIEMAP, map) != 0)
			break;
		for (uint32_t i = 0; i < map->fm_mapped_extents; i++) {
			const struct fiemap_extent *extent = &map->fm_extents[i];
			bytes += (extent->fe_flags & FIEMAP_EXTENT_SHARED) != 0 ? extent->fe_length : 0;
			next = extent->fe_logical + extent->fe_length;
		}
	} while (map->fm_mapped_extents == EXTENTS_PER_CALL);
	close(file);
	return bytes;
}

static uint64_t own_bytes(const FTSENT *entry, struct fiemap *map)
{
	uint64_t bytes = (uint64_t)entry->fts_statp->st_blocks * S_BLKSIZE;
	uint64_t shared = bytes != 0 && entry->fts_info == FTS_F ? reflinked_bytes(entry->fts_accpath, map) : 0;
	return bytes > shared ? bytes - shared : 0;
}

static int compare_links(const void *left, const void *right)
{
	ino_t one = ((const struct hard_link *)left)->inode;
	ino_t other = ((const struct hard_link *)right)->inode;
	return (one > other) - (one < other);
}

static uint64_t linked_bytes(struct hard_link *links, size_t count)
{
	uint64_t bytes = 0;
	nlink_t seen = 0;
	if (count > 0)
		qsort(links, count, sizeof *links, compare_links);
	for (size_t i = 0; i < count; i++) {
		seen = i > 0 && links[i].inode == links[i - 1].inode ? seen + 1 : 1;
		if (seen == links[i].names)
			bytes += links[i].bytes;
	}
	return bytes;
}

uint64_t freed_space_measure(const char *directory)
{
	char *const roots[] = {(char *)(uintptr_t)directory, NULL};
	FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
	if (tree == NULL)
		return 0;
	struct fiemap *map = mem_zero(sizeof *map + EXTENTS_PER_CALL * sizeof(struct fiemap_extent));
	struct hard_link *links = NULL;
	size_t count = 0;
	size_t capacity = 0;
	uint64_t bytes = 0;
	for (const FTSENT *entry = fts_read(tree); entry != NULL; entry = fts_read(tree)) {
		if (entry->fts_info == FTS_DP || entry->fts_info == FTS_NS || entry->fts_info == FTS_ERR)
			continue;
		const struct stat *status = entry->fts_statp;
		if (entry->fts_info == FTS_F && status->st_nlink > 1) {
			mem_grow(links, capacity, count + 1);
			links[count++] = (struct hard_link){status->st_ino, status->st_nlink, own_bytes(entry, map)};
		} else {
			bytes += own_bytes(entry, map);
		}
	}
	bytes += linked_bytes(links, count);
	fts_close(tree);
	mem_free(links);
	mem_free(map);
	return bytes;
}
