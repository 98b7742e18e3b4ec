/* Part of the migration to schema 5: queues, delays and signals of workflow instances. */
#ifndef CLUSTERD_CATALOG_SCHEMA5_INSTANCES_H
#define CLUSTERD_CATALOG_SCHEMA5_INSTANCES_H

/* queue_entry has the unfinished instances of each queue. The one with the lowest position has its turn.
 * rate_value_window is rate_window for processes with `limit_by`; `value` is a hash. */
/* clang-format off */
#define SCHEMA_5_INSTANCES \
	"ALTER TABLE pi_instance ADD COLUMN queue TEXT;" \
	"ALTER TABLE pi_instance ADD COLUMN phase TEXT;" \
	"ALTER TABLE pi_instance ADD COLUMN due_ms INTEGER;" \
	"CREATE INDEX pi_instance_queue ON pi_instance (queue) WHERE queue IS NOT NULL;" \
	"ALTER TABLE pi_call ADD COLUMN earlier INTEGER NOT NULL DEFAULT 0;" \
	"CREATE TABLE queue_entry (" \
	"  instance INTEGER PRIMARY KEY," \
	"  queue TEXT NOT NULL," \
	"  position INTEGER NOT NULL" \
	") STRICT;" \
	"CREATE INDEX queue_entry_order ON queue_entry (queue, position);" \
	"CREATE TABLE rate_value_window (" \
	"  process TEXT NOT NULL," \
	"  time_ms INTEGER NOT NULL," \
	"  value INTEGER NOT NULL," \
	"  starts INTEGER NOT NULL," \
	"  PRIMARY KEY (process, time_ms, value)" \
	") STRICT, WITHOUT ROWID;"
/* clang-format on */

#endif
