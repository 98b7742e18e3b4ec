/* The checksum at the end of a backup, for clusterctl and for the snapshots that a server takes by itself. */
#ifndef CLUSTERD_DAEMON_STORAGE_BACKUP_CHECKSUM_H
#define CLUSTERD_DAEMON_STORAGE_BACKUP_CHECKSUM_H

#include "base/error.h"
#include "wire/crypto/digest.h"

#include <stdint.h>
#include <stdio.h>

/* Whether the file can be read, and has this SHA-256. */
bool backup_file_is_intact(const char *path, const char *hash);
/* Ends a backup with its checksum. `digest` has seen all that was written to `file`. Returns the bytes written. */
size_t backup_checksum_write(FILE *file, struct digest *digest);
/* The same for a complete backup on disk. Durable when it returns 0. */
int backup_checksum_append(const char *path, struct error *error);
/* ERR_CORRUPT. A backup without a checksum is no error; `*ret_present` is then false. */
int backup_checksum_verify(const char *path, bool *ret_present, struct error *error);

#endif
