/* Part of migration 13: what each job runs. coordinator/state/workload.c writes the columns. */
#ifndef CLUSTERD_CATALOG_SCHEMA13_PROGRAMS_H
#define CLUSTERD_CATALOG_SCHEMA13_PROGRAMS_H

/* clang-format off */
#define SCHEMA_13_PROGRAMS \
	"ALTER TABLE task_request ADD COLUMN task_program TEXT;" \
	"ALTER TABLE task_request ADD COLUMN task_arguments TEXT;" \
	"ALTER TABLE task_request ADD COLUMN task_workers INTEGER;" \
	"CREATE VIEW job_program AS SELECT j.id AS job, j.name, r.task_program AS program," \
	" r.task_arguments AS arguments, j.args AS parameters, r.task_workers AS workers_per_task," \
	" r.task_workers * j.count AS workers" \
	" FROM job AS j LEFT JOIN task_request AS r ON r.name = j.name AND r.version = j.version AND r.attempt = 1;"
/* clang-format on */

#endif
