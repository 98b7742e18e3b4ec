/* The tables file_owner and file_upload, which say what files a scoped token may use. */
#ifndef CLUSTERD_CATALOG_FILE_OWNERS_H
#define CLUSTERD_CATALOG_FILE_OWNERS_H

#include "catalog/catalog.h"

/* These two return 0 or an ERR_ code. The second also deletes a few uploads from before `expired`. */
int catalog_file_owner_put(struct catalog *catalog, struct slice hash, struct slice name, uint64_t instance);
int catalog_file_upload_put(struct catalog *catalog, struct slice hash, struct slice owner, msec now, msec expired);

/* These two return 1, 0 or an ERR_ code. */
int catalog_file_has_owner(struct catalog *catalog, struct slice hash, struct slice patterns);
int catalog_file_has_upload(struct catalog *catalog, struct slice hash, struct slice owner);
/* Returns 1 and appends the hash that begins with the digits, or 0 if neither table has one. */
int catalog_file_complete_hash(struct catalog *catalog, struct slice digits, struct buffer *out);

#endif
