/* The part of migration 9 that lets calls wait on disk. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA9_CALLS_H
#define CLUSTERD_CATALOG_SCHEMA9_CALLS_H

#include "catalog/tables/call_queues.h"

/* tables/call_queues.h describes the tables. The migration only notes that existing instances are still to be indexed. */
/* clang-format off */
#define SCHEMA_9_CALLS \
	"CREATE TABLE call_queue (" \
	"  id INTEGER PRIMARY KEY," \
	"  state TEXT NOT NULL," \
	"  process TEXT," \
	"  version INTEGER," \
	"  priority INTEGER NOT NULL," \
	"  limit_by TEXT," \
	"  troubled INTEGER NOT NULL," \
	"  calls INTEGER NOT NULL" \
	") STRICT;" \
	"CREATE TABLE call_lane (" \
	"  position INTEGER PRIMARY KEY," \
	"  queue INTEGER NOT NULL," \
	"  lane INTEGER NOT NULL," \
	"  UNIQUE (queue, lane)" \
	") STRICT;" \
	"CREATE INDEX call_lane_queue ON call_lane (queue);" \
	"CREATE TABLE call_entry (" \
	"  instance INTEGER NOT NULL," \
	"  ref INTEGER NOT NULL," \
	"  queue INTEGER NOT NULL," \
	"  lane INTEGER NOT NULL," \
	"  ready_ms INTEGER NOT NULL," \
	"  ready_term INTEGER NOT NULL," \
	"  timed INTEGER NOT NULL," \
	"  PRIMARY KEY (instance, ref)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE INDEX call_entry_lane ON call_entry (queue, lane);" \
	"CREATE INDEX call_entry_timed ON call_entry (queue, ready_ms) WHERE timed;" \
	"CREATE TABLE call_indexing (next_instance INTEGER NOT NULL) STRICT;" \
	"INSERT INTO call_indexing SELECT 1 FROM pi_instance WHERE finished_ms IS NULL LIMIT 1;" \
	"CREATE INDEX pi_instance_open ON pi_instance (" INSTANCE_GROUP ") WHERE finished_ms IS NULL;"
/* clang-format on */

#endif
