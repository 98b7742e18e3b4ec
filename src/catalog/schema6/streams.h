/* The part of migration 6 for streams, links and the owners of files. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA6_STREAMS_H
#define CLUSTERD_CATALOG_SCHEMA6_STREAMS_H

/* A row of stream_chunk has consecutive chunks of one attempt as a JSON array, and `position` is that of the first.
 * coordinator/state/instances/chunks.c explains stream_writer, `turn` and `repeat_from`, and coordinator/state/cluster/file_owners.c
 * explains file_owner. */
/* clang-format off */
#define SCHEMA_6_STREAMS \
	"CREATE TABLE stream (" \
	"  instance INTEGER NOT NULL," \
	"  name TEXT NOT NULL," \
	"  number INTEGER NOT NULL," \
	"  chunks INTEGER NOT NULL," \
	"  bytes INTEGER NOT NULL," \
	"  repeat_from INTEGER NOT NULL," \
	"  PRIMARY KEY (instance, name)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE TABLE stream_chunk (" \
	"  instance INTEGER NOT NULL," \
	"  stream INTEGER NOT NULL," \
	"  position INTEGER NOT NULL," \
	"  ref INTEGER NOT NULL," \
	"  attempt INTEGER NOT NULL," \
	"  turn INTEGER NOT NULL," \
	"  chunks TEXT NOT NULL," \
	"  PRIMARY KEY (instance, stream, position)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE TABLE stream_writer (" \
	"  instance INTEGER NOT NULL," \
	"  ref INTEGER NOT NULL," \
	"  turn INTEGER NOT NULL," \
	"  attempt INTEGER NOT NULL," \
	"  chunks INTEGER NOT NULL," \
	"  PRIMARY KEY (instance, ref)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE TABLE link_revocation (" \
	"  target TEXT NOT NULL PRIMARY KEY," \
	"  revoked_ms INTEGER NOT NULL" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE TABLE file_owner (" \
	"  hash TEXT NOT NULL," \
	"  name TEXT NOT NULL," \
	"  instance INTEGER NOT NULL," \
	"  PRIMARY KEY (hash, name, instance)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE INDEX file_owner_instance ON file_owner (instance);" \
	"CREATE TABLE file_upload (" \
	"  hash TEXT NOT NULL," \
	"  owner TEXT NOT NULL," \
	"  time_ms INTEGER NOT NULL," \
	"  PRIMARY KEY (hash, owner)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE INDEX file_upload_time ON file_upload (time_ms);"
/* clang-format on */

#endif
