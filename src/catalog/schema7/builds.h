/* The part of migration 7 for builds and the moves of instances. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA7_BUILDS_H
#define CLUSTERD_CATALOG_SCHEMA7_BUILDS_H

#include "catalog/schema6/builds.h"

/* `move` of the current build is the policy of its job. It is NULL if the job is older than that setting. */
/* clang-format off */
#define SCHEMA_7_BUILDS \
	"ALTER TABLE build ADD COLUMN commit_id TEXT;" \
	"ALTER TABLE build ADD COLUMN author TEXT;" \
	"ALTER TABLE build ADD COLUMN move TEXT;" \
	"ALTER TABLE build ADD COLUMN env TEXT;" \
	"ALTER TABLE build ADD COLUMN reverted INTEGER NOT NULL DEFAULT 0;" \
	"ALTER TABLE pi_instance ADD COLUMN move_to INTEGER;" \
	WORKER_BUILD_VIEW("", "")

#define WORKER_BUILD_VIEW(more_instances, more_columns) \
	"DROP VIEW worker_build;" \
	"CREATE VIEW worker_build AS SELECT b.job, b.build, b.state," \
	" (SELECT count(*) " TASKS_OF_BUILD ") AS tasks," \
	" (SELECT count(*) " TASKS_OF_BUILD " AND a.healthy AND NOT a.stopping) AS healthy," \
	" (SELECT count(*) " INSTANCES_OF_BUILD " AND finished_ms IS NULL)" more_instances " AS instances," \
	" (SELECT count(*) " INSTANCES_OF_BUILD " AND finished_ms IS NOT NULL) AS failed," \
	" b.created_ms, b.promoted_ms, b.check_state, b.check_report, b.commit_id, b.author," \
	" iif(b.state = 'current', coalesce(b.move, 'automatic'), NULL) AS move, b.env, b.reverted," \
	" CASE WHEN b.state = 'released' THEN NULL" \
	" WHEN NOT EXISTS (SELECT 1 FROM job AS j WHERE j.finished_ms IS NULL AND j.type = 'worker' AND j.name = b.job)" \
	" THEN 'stopped'" \
	" WHEN EXISTS (SELECT 1 " TASKS_OF_BUILD " AND a.healthy AND NOT a.stopping) THEN 'running'" \
	" WHEN EXISTS (SELECT 1 " BUILD_WANTS_TASKS " AND " LAST_END_OF_TASK " IN ('failed', 'completed')) THEN 'crashing'" \
	" WHEN EXISTS (SELECT 1 " BUILD_WANTS_TASKS ") THEN 'waking' ELSE 'sleeping' END AS activity" \
	more_columns \
	" FROM build AS b;"

#define BUILD_WANTS_TASKS \
	"FROM job AS j WHERE j.finished_ms IS NULL AND j.type = 'build' AND j.name = b.job AND j.version = b.build" \
	" AND j.count > 0"
#define LAST_END_OF_TASK \
	"(SELECT a.state FROM allocation AS a WHERE a.job = j.id AND a.finished_ms IS NOT NULL ORDER BY a.id DESC LIMIT 1)"
/* clang-format on */

#endif
