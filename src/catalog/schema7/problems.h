/* The part of migration 7 for the list of problems. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA7_PROBLEMS_H
#define CLUSTERD_CATALOG_SCHEMA7_PROBLEMS_H

/* The job in kept_job does not expire, because a problem must not end when its evidence gets old. */
/* clang-format off */
#define SCHEMA_7_PROBLEMS \
	"ALTER TABLE problem_record ADD COLUMN announced_ms INTEGER;" \
	"ALTER TABLE problem_record ADD COLUMN acknowledged_until_ms INTEGER;" \
	"ALTER TABLE problem_record ADD COLUMN kept_job INTEGER;" \
	"DROP VIEW problem;" \
	"CREATE VIEW problem AS SELECT kind, subject, severity, cause, remedy, since_ms, instance, job," \
	" acknowledged_until_ms FROM problem_record WHERE ended_ms IS NULL;" \
	"CREATE INDEX job_failed_service ON job (name) WHERE state = 'failed' AND parent IS NULL AND type <> 'batch';"
/* clang-format on */

#endif
