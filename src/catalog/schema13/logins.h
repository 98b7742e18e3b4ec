/* Part of migration 13: the logins of browsers that have ended before their expiry. See node/api/tokens.c. */
#ifndef CLUSTERD_CATALOG_SCHEMA13_LOGINS_H
#define CLUSTERD_CATALOG_SCHEMA13_LOGINS_H

/* clang-format off */
#define SCHEMA_13_LOGINS \
	"CREATE TABLE ended_login (" \
	"  identity BLOB NOT NULL, expires_ms INTEGER NOT NULL, PRIMARY KEY (identity, expires_ms)" \
	") STRICT, WITHOUT ROWID;"
/* clang-format on */

#endif
