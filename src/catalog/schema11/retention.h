/* The part of migration 11 for the retention of instances. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA11_RETENTION_H
#define CLUSTERD_CATALOG_SCHEMA11_RETENTION_H

/* tables/retention.h describes the columns, the index and the table. */
/* clang-format off */
#define SCHEMA_11_RETENTION \
	"ALTER TABLE pi_instance ADD COLUMN keep_id INTEGER;" \
	"ALTER TABLE pi_instance ADD COLUMN scoped_key INTEGER;" \
	"CREATE INDEX pi_instance_kept ON pi_instance (keep_id) WHERE keep_id IS NOT NULL;" \
	"CREATE INDEX pi_instance_expiry ON pi_instance" \
	" (CASE WHEN key IS NULL AND scoped_key IS NULL THEN '' ELSE process END, finished_ms)" \
	" WHERE finished_ms IS NOT NULL AND keep_id IS NULL;" \
	"CREATE TABLE early_expiry (process TEXT PRIMARY KEY, time_ms INTEGER NOT NULL) STRICT, WITHOUT ROWID;"
/* clang-format on */

#endif
