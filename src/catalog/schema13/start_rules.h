/* Part of migration 13: the indexes that find the recent starts of a declared queue and the open waits for an event, the
 * tables of event_waits.h, displaced_starts.h and declared_queues.h, and the size of a batch of signals. */
#ifndef CLUSTERD_CATALOG_SCHEMA13_START_RULES_H
#define CLUSTERD_CATALOG_SCHEMA13_START_RULES_H

#include "catalog/tables/partial_indexes.h"

/* clang-format off */
#define SCHEMA_13_START_RULES \
	"CREATE INDEX rate_value_window_queue ON rate_value_window (process, value, time_ms) WHERE " SQL_IS_RATE_OF_QUEUE ";" \
	"CREATE INDEX pi_call_event ON pi_call (process, args, instance) WHERE " SQL_IS_EVENT_WAIT ";" \
	"CREATE TABLE event_listener (" \
	"  instance INTEGER NOT NULL, name TEXT NOT NULL, key TEXT NOT NULL, prefix TEXT NOT NULL," \
	"  wait_seq INTEGER NOT NULL, PRIMARY KEY (instance, name, key)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE INDEX event_listener_event ON event_listener (name, key, prefix, wait_seq);" \
	"CREATE TABLE event_subscriber (" \
	"  process TEXT PRIMARY KEY, program TEXT NOT NULL, program_run TEXT NOT NULL, dropped INTEGER NOT NULL" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE TABLE program_run (" \
	"  program TEXT NOT NULL, run TEXT NOT NULL, seq INTEGER NOT NULL, PRIMARY KEY (program, run)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE TABLE displaced_start (" \
	"  instance INTEGER NOT NULL, seq INTEGER NOT NULL, version INTEGER NOT NULL, args TEXT NOT NULL," \
	"  types TEXT NOT NULL, PRIMARY KEY (instance, seq)" \
	") STRICT;" \
	"CREATE TABLE replaced_instance (instance INTEGER PRIMARY KEY, successor INTEGER NOT NULL) STRICT;" \
	"ALTER TABLE pi_call ADD COLUMN batch_max INTEGER;"
/* clang-format on */

#endif
