/* The part of migration 10 for steps with resources. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA10_STEPS_H
#define CLUSTERD_CATALOG_SCHEMA10_STEPS_H

/* clang-format off */
#define SCHEMA_10_STEPS \
	"DROP INDEX job_failed_service;" \
	"CREATE INDEX job_failed_service ON job (name)" \
	" WHERE state = 'failed' AND parent IS NULL AND type NOT IN ('batch', 'step');"
/* clang-format on */

#endif
