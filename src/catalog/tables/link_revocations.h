/* The table link_revocation. A row revokes the links of its target that were created at or before its time. Functions
 * return 0 or an ERR_ code. */
#ifndef CLUSTERD_CATALOG_LINK_REVOCATIONS_H
#define CLUSTERD_CATALOG_LINK_REVOCATIONS_H

#include "catalog/catalog.h"

int catalog_revocation_read(struct catalog *catalog, struct slice target, msec *ret_time); /* 0: there is none */
/* The time of a target only rises, even if the clock has gone back. The row belongs to the namespace with this prefix,
 * and is deleted with it. A target that several namespaces have revoked belongs to `default`. */
int catalog_revocation_put(struct catalog *catalog, struct slice target, struct slice prefix, msec time);
/* These two concern the rows of all other targets. The first counts only those of one namespace. */
int catalog_revocations_count(struct catalog *catalog, struct slice except, struct slice prefix, int64_t *ret_count);
int catalog_revocations_delete(struct catalog *catalog, struct slice except, msec until);

#endif
