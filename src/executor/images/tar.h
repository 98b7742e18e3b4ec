/* Reads a tar stream in the ustar, GNU or pax format. It only decodes: the caller decides what an entry may do. */
#ifndef CLUSTERD_EXECUTOR_IMAGES_TAR_H
#define CLUSTERD_EXECUTOR_IMAGES_TAR_H

#include "base/buffer.h"
#include "base/error.h"
#include "wire/crypto/digest.h"

#include <stdio.h>
#include <sys/types.h>

struct tar_header {
	char name[100], mode[8], uid[8], gid[8], size[12], modified[12], checksum[8], type, link[100];
	char magic[6], version[2], user[32], group[32], major[8], minor[8], prefix[155], unused[12];
};

enum tar_kind { TAR_FILE, TAR_DIRECTORY, TAR_SYMBOLIC_LINK, TAR_HARD_LINK, TAR_FIFO, TAR_DEVICE };

/* Its strings are valid until the next entry is read. */
struct tar_entry {
	enum tar_kind kind;
	const char *path;
	const char *link;
	mode_t mode; /* the permissions */
	uid_t uid;
	gid_t gid;
	int64_t modified;     /* seconds since 1970 */
	uint64_t size;        /* of the content; only a file has any */
	struct slice records; /* for tar_next_record */
};

/* Start with {.input = ...}, and end with tar_finish. */
struct tar_reader {
	FILE *input;
	struct digest *digest; /* gets every byte; NULL: none does, and `input` must be seekable */
	uint64_t offset;       /* of the next byte of the stream */
	uint64_t left;         /* of the current entry's content */
	struct buffer path;
	struct buffer link;
	struct buffer records;
};

/* Skips the rest of the current entry. Returns 1 with the next one, 0 at the end, or ERR_CORRUPT. */
int tar_next(struct tar_reader *reader, struct tar_entry *ret_entry, struct error *error);
/* Reads up to `size` bytes of the content. Returns their number, which is 0 at its end, or ERR_CORRUPT. */
ssize_t tar_read(struct tar_reader *reader, char *ret_bytes, size_t size, struct error *error);
/* The number in a field of a header. Returns -1 if it is negative or too large. */
int64_t tar_number(struct slice field);
/* Takes the first pax record from `records`. Returns false if there is no valid one. */
bool tar_next_record(struct slice *records, struct slice *ret_key, struct slice *ret_value);
/* Gives the digest what follows the last entry, and frees the reader's memory. It does not close `input`. */
void tar_finish(struct tar_reader *reader);

#endif
