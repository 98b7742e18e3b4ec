/* Part of migration 13: the events of deleted instances that a Kafka bridge still needs. See tables/unpublished.h. */
#ifndef CLUSTERD_CATALOG_SCHEMA13_UNPUBLISHED_H
#define CLUSTERD_CATALOG_SCHEMA13_UNPUBLISHED_H

/* clang-format off */
#define SCHEMA_13_UNPUBLISHED \
	"CREATE TABLE unpublished_event (" \
	"  seq INTEGER PRIMARY KEY, finished_ms INTEGER NOT NULL, instance INTEGER NOT NULL, instance_key ANY," \
	"  time_ms INTEGER NOT NULL, kind TEXT NOT NULL, ref INTEGER, process TEXT, args ANY, result ANY, error ANY," \
	"  detail ANY" \
	") STRICT;" \
	"CREATE INDEX unpublished_event_finished ON unpublished_event (finished_ms);"
/* clang-format on */

#endif
