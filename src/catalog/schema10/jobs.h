/* The part of migration 10 for counted resources, job arrays and usage. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA10_JOBS_H
#define CLUSTERD_CATALOG_SCHEMA10_JOBS_H

/* tables/jobs/incomplete_tasks.h and tables/call_usage.h describe the tables. */
/* clang-format off */
#define SCHEMA_10_JOBS \
	"ALTER TABLE node ADD COLUMN resources TEXT;" /* these two as {"gpu":["0","1"]} */ \
	"ALTER TABLE allocation ADD COLUMN resources TEXT;" \
	"ALTER TABLE allocation ADD COLUMN cpu INTEGER;" /* these four are set when it ends */ \
	"ALTER TABLE allocation ADD COLUMN memory INTEGER;" \
	"ALTER TABLE allocation ADD COLUMN cpu_ms INTEGER;" \
	"ALTER TABLE allocation ADD COLUMN peak_memory INTEGER;" \
	"ALTER TABLE job ADD COLUMN retried_by INTEGER;" \
	"CREATE TABLE incomplete_task (" \
	"  job INTEGER NOT NULL, first_task INTEGER NOT NULL, last_task INTEGER NOT NULL, error TEXT," \
	"  PRIMARY KEY (job, first_task)" \
	") STRICT, WITHOUT ROWID;"
/* clang-format on */

#endif
