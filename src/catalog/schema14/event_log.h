/* Part of migration 14: the log of events. See tables/event_log.h. The large columns of `event` come last, so that
 * reading the others touches no overflow page. */
#ifndef CLUSTERD_CATALOG_SCHEMA14_EVENT_LOG_H
#define CLUSTERD_CATALOG_SCHEMA14_EVENT_LOG_H

/* clang-format off */
#define SCHEMA_14_EVENT_LOG \
	"CREATE TABLE event (" \
	"  id INTEGER PRIMARY KEY, name TEXT NOT NULL, key TEXT NOT NULL, time_ms INTEGER NOT NULL, sender TEXT," \
	"  sender_instance INTEGER, state TEXT NOT NULL, held_ms INTEGER, position INTEGER NOT NULL," \
	"  next_instance INTEGER NOT NULL, size INTEGER NOT NULL, traceparent TEXT, types TEXT, args_types TEXT, value TEXT" \
	") STRICT;" \
	"CREATE INDEX event_address ON event (name, key);" \
	"CREATE INDEX event_time ON event (time_ms);" \
	"CREATE INDEX event_order ON event (next_instance);" \
	"CREATE INDEX event_state ON event (state, held_ms);" \
	"CREATE INDEX event_held ON event (name, key, id, size) WHERE state = 'held';" \
	"CREATE TABLE event_receipt (" \
	"  instance INTEGER NOT NULL, ref INTEGER NOT NULL, event INTEGER NOT NULL, role TEXT NOT NULL," \
	"  position INTEGER NOT NULL, PRIMARY KEY (instance, ref, event)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE INDEX event_receipt_event ON event_receipt (event, instance);" \
	"ALTER TABLE event_listener ADD COLUMN first_event INTEGER NOT NULL DEFAULT 1;" \
	"ALTER TABLE event_listener ADD COLUMN next_event INTEGER NOT NULL DEFAULT 1;" \
	"ALTER TABLE event_listener ADD COLUMN counts_from_ms INTEGER NOT NULL DEFAULT 0;" \
	"ALTER TABLE event_listener ADD COLUMN restarted_from_ms INTEGER NOT NULL DEFAULT 0;" \
	"ALTER TABLE event_listener ADD COLUMN holds_events INTEGER NOT NULL DEFAULT 0;" \
	"CREATE INDEX event_listener_holding ON event_listener (name, key, prefix, next_event) WHERE holds_events;" \
	"ALTER TABLE instance_fork ADD COLUMN first_origin INTEGER;" \
	"CREATE INDEX instance_fork_first ON instance_fork (first_origin) WHERE first_origin IS NOT NULL;"
/* clang-format on */

#endif
