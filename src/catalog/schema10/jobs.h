/* The part of migration 10 for counted resources, job arrays and usage. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA10_JOBS_H
#define CLUSTERD_CATALOG_SCHEMA10_JOBS_H

/* tables/jobs/incomplete_tasks.h and tables/pi_usage.h describe the tables. */
/* clang-format off */
#define SCHEMA_10_JOBS \
	"ALTER TABLE node ADD COLUMN resources TEXT;" /* these two as {"gpu":["0","1"]} */ \
	"ALTER TABLE allocation ADD COLUMN resources TEXT;" \
	"ALTER TABLE allocation ADD COLUMN cpu INTEGER;" /* these four are set when it ends */ \
	"ALTER TABLE allocation ADD COLUMN memory INTEGER;" \
	"ALTER TABLE allocation ADD COLUMN cpu_ms INTEGER;" \
	"ALTER TABLE allocation ADD COLUMN peak_memory INTEGER;" \
	"ALTER TABLE job ADD COLUMN retried_by INTEGER;" \
	"ALTER TABLE rollout ADD COLUMN was_unhealthy INTEGER;" \
	"CREATE TABLE incomplete_task (" \
	"  job INTEGER NOT NULL, first_task INTEGER NOT NULL, last_task INTEGER NOT NULL, error TEXT," \
	"  PRIMARY KEY (job, first_task)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE TABLE pi_usage (" \
	"  instance INTEGER NOT NULL, ref INTEGER NOT NULL, attempt INTEGER NOT NULL, allocation INTEGER NOT NULL," \
	"  cpu INTEGER, memory INTEGER, cpu_ms INTEGER NOT NULL, peak_memory INTEGER NOT NULL," \
	"  PRIMARY KEY (instance, ref, attempt, allocation)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE VIEW attempt_usage AS" \
	" SELECT c.process AS name, u.instance, u.ref, NULL AS job, NULL AS task, u.attempt & 65535 AS attempt," \
	"  nullif(u.allocation, 0) AS allocation, u.cpu, u.cpu_ms, u.memory, u.peak_memory" \
	" FROM pi_usage AS u LEFT JOIN pi_call AS c ON c.instance = u.instance AND c.ref = u.ref" \
	" UNION ALL SELECT j.name, NULL, NULL, a.job, a.task, a.attempt, a.id, a.cpu, a.cpu_ms, a.memory, a.peak_memory" \
	" FROM allocation AS a JOIN job AS j ON j.id = a.job WHERE j.ref IS NULL AND a.peak_memory IS NOT NULL;"
/* clang-format on */

#endif
