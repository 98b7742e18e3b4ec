/* Part of the migration to schema 5: workflows that are functions in a worker. */
#ifndef CLUSTERD_CATALOG_SCHEMA5_CODE_H
#define CLUSTERD_CATALOG_SCHEMA5_CODE_H

/* A row of instance_parent says that operation `ref` of `parent` awaits `instance`. It expires with the child. `started`
 * is 0 if the parent found the instance by its key. */
/* clang-format off */
#define SCHEMA_5_CODE \
	"CREATE TABLE instance_parent (" \
	"  instance INTEGER NOT NULL," \
	"  parent INTEGER NOT NULL," \
	"  ref INTEGER NOT NULL," \
	"  started INTEGER NOT NULL," \
	"  detached INTEGER NOT NULL," \
	"  PRIMARY KEY (instance, parent, ref)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE INDEX instance_parent_parent ON instance_parent (parent, ref);" \
	"CREATE TABLE published (" \
	"  instance INTEGER NOT NULL," \
	"  name TEXT NOT NULL," \
	"  time_ms INTEGER NOT NULL," \
	"  value TEXT NOT NULL," \
	"  PRIMARY KEY (instance, name)" \
	") STRICT;"
/* clang-format on */

#endif
