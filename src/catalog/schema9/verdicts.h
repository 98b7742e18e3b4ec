/* The part of migration 9 for verdicts on versions. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA9_VERDICTS_H
#define CLUSTERD_CATALOG_SCHEMA9_VERDICTS_H

/* tables/jobs/verdicts.h describes the tables. The verdict is not a column of `rollout`, because a query of release 0.6
 * depends on the number of that table's columns. */
/* clang-format off */
#define SCHEMA_9_VERDICTS \
	"CREATE TABLE verdict (" \
	"  job INTEGER PRIMARY KEY, version INTEGER NOT NULL, verdict TEXT NOT NULL, cause TEXT NOT NULL, reason TEXT," \
	"  changed_ms INTEGER NOT NULL, secrets TEXT, entry INTEGER NOT NULL" \
	") STRICT;" \
	"CREATE TABLE awaited_service (" \
	"  job_name TEXT PRIMARY KEY, grace_ms INTEGER NOT NULL, interval_ms INTEGER NOT NULL," \
	"  timeout_ms INTEGER NOT NULL, retries INTEGER NOT NULL, undo INTEGER NOT NULL" \
	") STRICT, WITHOUT ROWID;" \
	"ALTER TABLE project_revision ADD COLUMN crashing TEXT;" \
	"ALTER TABLE build ADD COLUMN crashed INTEGER;"
/* clang-format on */

#endif
