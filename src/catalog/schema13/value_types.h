/* Part of migration 13: the types that SDKs send beside values. See tables/value_types.h. */
#ifndef CLUSTERD_CATALOG_SCHEMA13_VALUE_TYPES_H
#define CLUSTERD_CATALOG_SCHEMA13_VALUE_TYPES_H

/* clang-format off */
#define SCHEMA_13_VALUE_TYPES \
	"CREATE TABLE value_types (" \
	"  instance INTEGER NOT NULL, kind TEXT NOT NULL, position INTEGER NOT NULL, types TEXT NOT NULL," \
	"  PRIMARY KEY (instance, kind, position)" \
	") STRICT;"
/* clang-format on */

#endif
