/* The table private_file, and the rows of units whose builds have all been released. Functions return the catalog's
 * code. */
#ifndef CLUSTERD_CATALOG_UPLOADS_H
#define CLUSTERD_CATALOG_UPLOADS_H

#include "catalog/catalog.h"

/* Does nothing if the table `file` has the hash. catalog_file_read finds a file in either table. */
int catalog_private_file_insert(struct catalog *catalog, struct slice hash, struct slice content);
/* Returns 1 if the stored file with this SHA-256 is known only as a private upload, and 0 if not. */
int catalog_file_is_private(struct catalog *catalog, struct slice sha256);
/* Deletes the private files of a released version that no other needs. The row of a stored one stays for `kept`. */
int catalog_private_files_release(struct catalog *catalog, struct slice name, uint32_t version, msec now, msec kept);

/* Visits the units that have a version of this name, still have their sources, and have only released versions. */
int catalog_released_units(struct catalog *catalog, struct slice name, void (*each)(void *context, uint64_t unit),
                           void *context);
/* Visits the versions that a unit has added, in the order of their names. */
int catalog_unit_versions(struct catalog *catalog, uint64_t unit,
                          void (*each)(void *context, struct slice name, uint32_t version), void *context);
/* Gives a unit other source files and no attachments, and deletes the sources of its versions. */
int catalog_unit_replace(struct catalog *catalog, uint64_t unit, struct slice files, enum registrar registrar);

#define STORED_FILE_PRIVATE_MS (24 * 3600 * 1000LL) /* after its release; the stores delete it much sooner */

#endif
