/* Part of migration 13: what is left of failed instances, keys, unhandled signals and abandoned children. See
 * tables/held.h and tables/remembered_keys.h. */
#ifndef CLUSTERD_CATALOG_SCHEMA13_RETENTION_H
#define CLUSTERD_CATALOG_SCHEMA13_RETENTION_H

/* clang-format off */
#define SCHEMA_13_RETENTION \
	"ALTER TABLE pi_instance ADD COLUMN held_by INTEGER;" \
	"ALTER TABLE pi_instance ADD COLUMN held_bytes INTEGER;" \
	"ALTER TABLE pi_instance ADD COLUMN forked_ms INTEGER;" \
	"CREATE INDEX pi_instance_held ON pi_instance (held_by, held_bytes) WHERE held_by IS NOT NULL;" \
	"CREATE INDEX pi_instance_forked ON pi_instance (forked_ms) WHERE forked_ms IS NOT NULL;" \
	"DROP INDEX pi_instance_expiry;" \
	"CREATE INDEX pi_instance_expiry ON pi_instance" \
	" (CASE WHEN key IS NULL AND scoped_key IS NULL THEN '' ELSE process END, finished_ms)" \
	" WHERE finished_ms IS NOT NULL AND keep_id IS NULL AND held_by IS NULL;" \
	"ALTER TABLE unhandled_signal ADD COLUMN signals INTEGER;" \
	"CREATE TABLE abandoned_child (" \
	"  process TEXT PRIMARY KEY, instance INTEGER NOT NULL, time_ms INTEGER NOT NULL, children INTEGER NOT NULL" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE TABLE remembered_key (" \
	"  id INTEGER PRIMARY KEY, key TEXT NOT NULL UNIQUE, process TEXT NOT NULL, state TEXT NOT NULL," \
	"  args_hash INTEGER NOT NULL, finished_ms INTEGER NOT NULL" \
	") STRICT;" \
	"CREATE INDEX remembered_key_finished ON remembered_key (finished_ms);"
/* clang-format on */

#endif
