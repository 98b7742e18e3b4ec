/* Finds the stored files that a catalog refers to. No table lists them: the values of retained instances, signals,
 * jobs and keys are searched for File values, so a reference counts wherever it is, also inside a Json value. */
#ifndef CLUSTERD_CATALOG_FILE_REFERENCES_H
#define CLUSTERD_CATALOG_FILE_REFERENCES_H

#include "base/error.h"
#include "base/slice.h"

#include <stdbool.h>
#include <stdint.h>

/* The size of something that has a member "sha256" but is not written like a File value. */
#define FILE_SIZE_UNKNOWN UINT64_MAX

/* `hash` is 64 hex digits. The same file may be reported many times. */
typedef void file_reference_found(void *context, struct slice hash, uint64_t size);

/* Reads the catalog or backup at `path` on a connection of its own; any thread may call it. A key may name a file that
 * the cluster does not have, which must not fail every backup. With `for_backup`, the files of keys therefore have no size.
 * Nor do objects with other members than a File, or the programs of active jobs, which only `for_backup` adds. */
int catalog_file_references(const char *path, bool for_backup, file_reference_found *found, void *context,
                            struct error *error);

#endif
