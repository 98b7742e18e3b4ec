/* The part of migration 6 for the list of problems. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA6_PROBLEMS_H
#define CLUSTERD_CATALOG_SCHEMA6_PROBLEMS_H

/* problem_record also has the problems whose end has yet to be announced. The indexes let the leader find failures
 * without reading the rows of what has succeeded. */
/* clang-format off */
#define SCHEMA_6_PROBLEMS \
	"CREATE TABLE problem_record (" \
	"  kind TEXT NOT NULL," \
	"  subject TEXT NOT NULL," \
	"  severity TEXT NOT NULL," \
	"  cause TEXT NOT NULL," \
	"  remedy TEXT NOT NULL," \
	"  since_ms INTEGER NOT NULL," \
	"  instance INTEGER," \
	"  job INTEGER," \
	"  ended_ms INTEGER," \
	"  announced INTEGER NOT NULL," \
	"  PRIMARY KEY (kind, subject)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE VIEW problem AS SELECT kind, subject, severity, cause, remedy, since_ms, instance, job" \
	" FROM problem_record WHERE ended_ms IS NULL;" \
	"ALTER TABLE allocation ADD COLUMN backup_stop INTEGER NOT NULL DEFAULT 0;" \
	"CREATE INDEX workflow_activity_process ON workflow_activity (process, minute_ms);" \
	"CREATE INDEX workflow_activity_failed ON workflow_activity (minute_ms) WHERE failed > 0;" \
	"CREATE INDEX pi_instance_failed ON pi_instance (process) WHERE state = 'failed' OR state = 'stuck';" \
	"CREATE INDEX job_failed ON job (finished_ms) WHERE state = 'failed' AND parent IS NULL AND instance IS NULL;"
/* clang-format on */

#endif
