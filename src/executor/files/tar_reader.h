/* Reads a tar stream with libarchive, which is set up here so that names stay bytes in every locale. It only decodes: the
 * caller decides what an entry may do. */
#ifndef CLUSTERD_EXECUTOR_FILES_TAR_READER_H
#define CLUSTERD_EXECUTOR_FILES_TAR_READER_H

#include "base/error.h"
#include "base/slice.h"

#include <stdint.h>
#include <sys/types.h>

#define TAR_BLOCK 512U

/* Its strings are valid until the next entry is read. */
struct tar_entry {
	mode_t type; /* such as S_IFREG, or TAR_HARD_LINK */
	const char *path;
	const char *link;
	mode_t mode; /* the permissions */
	uid_t uid;
	gid_t gid;
	int64_t modified; /* seconds since 1970 */
	uint64_t offset;  /* of the content in the stream */
	uint64_t size;    /* of the content; only a file has any */
};
#define TAR_HARD_LINK 0

/* The caller sets the first members, clears the others, and ends with tar_finish. */
struct tar_reader {
	/* Reads up to `size` bytes at `offset`. Returns their number, which is 0 at the end, or a negative number. */
	ssize_t (*read)(void *context, uint64_t offset, char *ret_bytes, size_t size);
	void *context;
	bool seeks;        /* `offset` may pass over bytes */
	bool is_of_volume; /* as for `volume import`, files may be sparse, and entries may follow an end mark */

	struct archive *archive;
	struct archive_entry *entry;
	char *piece;
	uint64_t offset;      /* of the next byte to read */
	uint64_t content_end; /* of the current entry */
};

/* Skips the rest of the current entry. Returns 1 with the next one, 0 at the end, or ERR_CORRUPT. */
int tar_next(struct tar_reader *reader, struct tar_entry *ret_entry, struct error *error);
/* Reads up to `size` bytes of the content. Returns their number, which is 0 at its end, or ERR_CORRUPT. */
ssize_t tar_read(struct tar_reader *reader, char *ret_bytes, size_t size, struct error *error);
/* Passes over the rest of the content. ERR_CORRUPT. */
int tar_skip(struct tar_reader *reader, struct error *error);
/* Takes the next extended attribute of the current entry. Returns false if none is left. */
bool tar_next_attribute(struct tar_reader *reader, const char **ret_name, struct slice *ret_value);
void tar_finish(struct tar_reader *reader);

/* A `read` function for a file that can seek. Its context points to the descriptor. */
ssize_t tar_read_file(void *context, uint64_t offset, char *ret_bytes, size_t size);

#endif
