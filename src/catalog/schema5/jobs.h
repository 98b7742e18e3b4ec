/* Part of the migration to schema 5: schedules, rollouts and volumes. */
#ifndef CLUSTERD_CATALOG_SCHEMA5_JOBS_H
#define CLUSTERD_CATALOG_SCHEMA5_JOBS_H

/* clang-format off */

/* node_restart has the generation of each node's daemon that last announced a planned stop. Its tasks keep running, so
 * they remain endpoints until they are lost. */
#define SCHEMA_5_ROLLOUTS \
	"CREATE INDEX job_name ON job (name) WHERE parent IS NULL;" \
	"CREATE TABLE node_restart (" \
	"  node INTEGER PRIMARY KEY," \
	"  generation INTEGER NOT NULL" \
	") STRICT;" \
	"DROP VIEW endpoint;" \
	"CREATE VIEW endpoint AS" \
	" SELECT j.name AS job, n.name AS node, trim(rtrim(rtrim(n.address, '0123456789'), ':'), '[]') AS address," \
	"  p.name AS port_name," \
	"  CAST(substr(replace(trim(a.ports, '[]'), ',', printf('%100s', '')), 100 * p.position + 1, 100) AS INTEGER)" \
	"  AS port, a.job AS job_id, a.task, a.id AS allocation, a.version" \
	" FROM job_port AS p" \
	" CROSS JOIN job AS j ON j.id = p.job" \
	" CROSS JOIN allocation AS a ON a.job = p.job AND a.finished_ms IS NULL AND a.version = p.version" \
	" CROSS JOIN node AS n ON n.id = a.node" \
	" WHERE a.state = 'running' AND NOT a.stopping AND (a.healthy OR NOT p.checked) AND j.state <> 'stopping'" \
	"  AND (n.state = 'alive' OR (n.state = 'failed' AND" \
	"   EXISTS (SELECT 1 FROM node_restart AS r WHERE r.node = n.id AND r.generation = n.generation)));"

/* These tables have rows only for active periodic jobs. schedule_skip.next_ms is the time after the skipped ones. */
#define SCHEMA_5_SCHEDULES \
	"CREATE INDEX job_run_instance ON job (instance) WHERE parent IS NOT NULL;" \
	"CREATE TABLE schedule (" \
	"  job INTEGER PRIMARY KEY," \
	"  paused INTEGER NOT NULL," \
	"  backfill_run INTEGER," \
	"  suspended_ms INTEGER" \
	") STRICT;" \
	"CREATE TABLE schedule_queue (" \
	"  job INTEGER NOT NULL," \
	"  backfill INTEGER NOT NULL," \
	"  due_ms INTEGER NOT NULL," \
	"  PRIMARY KEY (job, backfill, due_ms)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE TABLE schedule_skip (" \
	"  job INTEGER NOT NULL," \
	"  seq INTEGER NOT NULL," \
	"  first_ms INTEGER NOT NULL," \
	"  last_ms INTEGER NOT NULL," \
	"  count INTEGER," \
	"  reason TEXT NOT NULL," \
	"  next_ms INTEGER," \
	"  PRIMARY KEY (job, seq)" \
	") STRICT, WITHOUT ROWID;"

/* `job` and `node` are names, because a volume outlives both. `created`: a task has used it, or it was imported. */
#define SCHEMA_5_VOLUMES \
	"CREATE TABLE volume (" \
	"  job TEXT NOT NULL," \
	"  name TEXT NOT NULL," \
	"  task INTEGER NOT NULL," \
	"  node TEXT NOT NULL," \
	"  created INTEGER NOT NULL," \
	"  PRIMARY KEY (job, name, task)" \
	") STRICT, WITHOUT ROWID;"

#define SCHEMA_5_JOBS SCHEMA_5_ROLLOUTS SCHEMA_5_SCHEDULES SCHEMA_5_VOLUMES

/* clang-format on */

#endif
