/* Part of the migration to schema 5: the settings of jobs that are read with SQL. */
#ifndef CLUSTERD_CATALOG_SCHEMA5_SERVICES_H
#define CLUSTERD_CATALOG_SCHEMA5_SERVICES_H

/* clang-format off */

/* Like the definitions that they come from, the rows are never deleted. */
#define SCHEMA_5_SERVICES \
	"CREATE TABLE job_setting (" \
	"  name TEXT NOT NULL," \
	"  version INTEGER NOT NULL," \
	"  setting TEXT NOT NULL," \
	"  value TEXT NOT NULL," \
	"  PRIMARY KEY (name, version, setting)" \
	") STRICT, WITHOUT ROWID;"

/* clang-format on */

#endif
