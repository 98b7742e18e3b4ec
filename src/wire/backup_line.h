/* The checksum of a backup is a line of text after the last page of the database, with the SHA-256 of all pages. SQLite
 * reads only as many pages as the file's header counts, so the backup remains an ordinary database, and the line can be
 * added to one that is written to a pipe. A file that ends at a page boundary has no checksum. */
#ifndef CLUSTERD_WIRE_BACKUP_LINE_H
#define CLUSTERD_WIRE_BACKUP_LINE_H

#include "wire/crypto/digest.h"

#include <stdio.h>

#define BACKUP_LINE_START "\nclusterd backup sha256 "
#define BACKUP_LINE_SIZE (sizeof BACKUP_LINE_START - 1 + DIGEST_SIZE)

static inline void backup_line_format(const char *hash, char ret_line[BACKUP_LINE_SIZE + 1])
{
	snprintf(ret_line, BACKUP_LINE_SIZE + 1, BACKUP_LINE_START "%.64s\n", hash);
}

#endif
