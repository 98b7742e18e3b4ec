/* The part of migration 7 for streams. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA7_STREAMS_H
#define CLUSTERD_CATALOG_SCHEMA7_STREAMS_H

/* `closed_seq` is the last outcome of the activation that closed the stream, 0 while it is open, and -1 if a fork
 * has it closed from its origin. */
/* clang-format off */
#define SCHEMA_7_STREAMS \
	"ALTER TABLE stream ADD COLUMN closed_seq INTEGER NOT NULL DEFAULT 0;" \
	"CREATE INDEX stream_open ON stream (instance) WHERE closed_seq = 0;"
/* clang-format on */

#endif
