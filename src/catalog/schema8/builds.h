/* The part of migration 8 for plain tasks in worker jobs. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA8_BUILDS_H
#define CLUSTERD_CATALOG_SCHEMA8_BUILDS_H

#include "catalog/schema7/builds.h"

/* Unless a plain task has been moved, its version decides which build runs it. So a deployment changes a few rows of
 * task_build, however many tasks are waiting. Most old builds have no row there, and then cost no scan. A view cannot
 * use the JSON functions. */
/* clang-format off */
#define SCHEMA_8_BUILDS \
	"CREATE TABLE task_build (" \
	"  process TEXT NOT NULL," \
	"  version INTEGER NOT NULL," \
	"  job TEXT NOT NULL," \
	"  build INTEGER NOT NULL," \
	"  PRIMARY KEY (process, version)" \
	") STRICT, WITHOUT ROWID;" \
	WORKER_BUILD_VIEW(" + iif(EXISTS (SELECT 1 " PLAIN_TASKS_OF_BUILD "), (SELECT count(*) FROM pi_instance AS i" \
	" INDEXED BY pi_instance_finished WHERE i.finished_ms IS NULL AND i.build IS NULL AND EXISTS (SELECT 1 " \
	PLAIN_TASKS_OF_BUILD " AND t.process = i.process AND t.version = i.version)), 0)", \
	", (SELECT printf('[%s]', group_concat(printf('\"%s@%d\"', t.process, t.version))) " PLAIN_TASKS_OF_BUILD ")" \
	" AS task_versions")

#define PLAIN_TASKS_OF_BUILD "FROM task_build AS t WHERE t.job = b.job AND t.build = b.build"
/* clang-format on */

#endif
