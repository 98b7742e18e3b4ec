/* An image archive is uploaded in parts, so that the cluster stores a layer once, however many archives contain it. Each
 * large member of the archive is a stored file of its own. The outline is the rest, and takes the archive's place:
 *
 *   OUTLINE_MARK
 *   "OFFSET SHA256:SIZE\n"   for each part, in the order of their offsets in the archive
 *   "\n"
 *   the bytes of the archive that are in no part */
#ifndef CLUSTERD_EXECUTOR_IMAGES_OUTLINE_H
#define CLUSTERD_EXECUTOR_IMAGES_OUTLINE_H

#include "base/arena.h"
#include "base/error.h"
#include "workflow/types/file_value.h"

#define OUTLINE_MARK "clusterd image outline 1\n"
#define OUTLINE_PARTS_MAX 256            /* further members stay in the outline */
#define OUTLINE_PART_SIZE_MIN (64 << 10) /* and so do smaller ones */

struct outline {
	struct outline_part {
		uint64_t offset;
		struct file_id file;
	} parts[OUTLINE_PARTS_MAX];
	size_t count;
};

/* Finds the offsets and sizes of the parts. A file that is not a whole tar archive has none. */
void outline_plan(int archive, struct outline *ret_outline);
/* Writes the outline, once the hashes of the parts are set. Returns 0, or -1 with errno set. */
int outline_write(const struct outline *outline, int archive, int out);
/* Reads the list of parts, and leaves the file's position after it. A file that is not an outline has none. */
void outline_read(int file, struct outline *ret_outline);
/* The content of a member of an outline or a whole archive. It is empty if the member is missing or too large, and
 * consists of zeros if the member is a part. */
struct slice outline_member(struct arena *arena, int file, const char *name, size_t size_max);
/* The name under which outline_join expects a part. */
void outline_part_name(size_t index, char ret_name[static 16]);
/* After outline_read: writes the archive, and deletes the parts from `directory`. Returns 0, or -1 with errno set. */
int outline_join(const struct outline *outline, int file, int directory, int out);

#endif
