/* The statements of tables/chunks.c, for the list in statement.h and the table in statement.c. */
#ifndef CLUSTERD_CATALOG_CHUNK_STATEMENTS_H
#define CLUSTERD_CATALOG_CHUNK_STATEMENTS_H

/* clang-format off */
#define CHUNK_STATEMENTS(X) \
	X(STATEMENT_STREAM_READ, "SELECT " ROW_NAMES(STREAM_COLUMNS) ", closed_seq FROM stream WHERE instance = ?1 AND name = ?2") \
	X(STATEMENT_STREAM_COUNT, "SELECT (SELECT count(*) FROM stream INDEXED BY stream_open" \
	  " WHERE instance = ?1 AND closed_seq = 0), (SELECT max(stream) FROM stream_chunk WHERE instance = ?1)") \
	X(STATEMENT_STREAM_PUT, "INSERT INTO stream (instance, name, " ROW_NAMES(STREAM_COLUMNS) ")" \
	  " VALUES (?, ?, " ROW_MARKS(STREAM_COLUMNS) ")" ROW_UPSERT(STREAM_COLUMNS)) \
	X(STATEMENT_STREAM_CLOSE, "INSERT INTO stream VALUES (?1, ?3, 0, 0, 0, 0, ?2)" \
	  " ON CONFLICT DO UPDATE SET closed_seq = ?2 WHERE closed_seq = 0") \
	X(STATEMENT_STREAMS_REOPEN, "UPDATE stream SET closed_seq = 0 WHERE instance = ?1 AND closed_seq > ?2") \
	X(STATEMENT_STREAMS_CLOSE_LIKE, "INSERT INTO stream SELECT ?1, name, 0, 0, 0, 0, -1 FROM stream" \
	  " WHERE instance = ?2 AND closed_seq <> 0 AND closed_seq < ?3 ON CONFLICT DO UPDATE SET closed_seq = -1") \
	X(STATEMENT_STREAMS_REPEAT, "UPDATE stream SET repeat_from = coalesce((SELECT min(position) FROM stream_chunk" \
	  " WHERE instance = ?1 AND stream = number AND ref = 0 AND turn = ?2), 0) WHERE instance = ?1") \
	X(STATEMENT_STREAMS_DELETE, "DELETE FROM stream WHERE instance = ?1 AND ?2 > 0") \
	X(STATEMENT_RANGE_STREAMS, "DELETE FROM stream WHERE instance BETWEEN ?1 AND ?2") \
	X(STATEMENT_CHUNKS_PUT, "INSERT OR REPLACE INTO stream_chunk (instance, stream, chunks, " ROW_NAMES(CHUNKS_COLUMNS) ")" \
	  " VALUES (?, ?, ?, " ROW_MARKS(CHUNKS_COLUMNS) ")") \
	X(STATEMENT_CHUNKS_FROM, "SELECT " ROW_NAMES(CHUNKS_COLUMNS) ", chunks FROM stream_chunk" \
	  " WHERE instance = ?1 AND stream = ?2 AND position >=" \
	  " (SELECT max(position) FROM stream_chunk WHERE instance = ?1 AND stream = ?2 AND position <= ?3)" \
	  " ORDER BY position") \
	X(STATEMENT_CHUNKS_OF_INSTANCE, "SELECT " ROW_NAMES(CHUNKS_COLUMNS) ", c.chunks, name FROM stream AS s" \
	  " CROSS JOIN stream_chunk AS c ON c.instance = ?1 AND stream = number WHERE s.instance = ?1" \
	  " ORDER BY name, position") \
	X(STATEMENT_CHUNKS_DELETE, "DELETE FROM stream_chunk WHERE instance = ?1 AND (stream, position) IN" \
	  " (SELECT stream, position FROM stream_chunk WHERE instance = ?1 ORDER BY stream, position LIMIT ?2)") \
	X(STATEMENT_RANGE_CHUNKS, "DELETE FROM stream_chunk WHERE instance BETWEEN ?1 AND ?2") \
	X(STATEMENT_WRITER_READ, "SELECT " ROW_NAMES(WRITER_COLUMNS) " FROM stream_writer WHERE instance = ?1 AND ref = ?2") \
	X(STATEMENT_WRITER_PUT, "INSERT OR REPLACE INTO stream_writer (instance, ref, " ROW_NAMES(WRITER_COLUMNS) ")" \
	  " VALUES (?, ?, " ROW_MARKS(WRITER_COLUMNS) ")") \
	X(STATEMENT_WRITERS_RAISE, "UPDATE stream_writer SET attempt = attempt + 1 WHERE instance = ?1 AND ref IN" \
	  " (SELECT ref FROM pi_call WHERE instance = ?1 AND ref >= ?2 AND state <> 'done')") \
	X(STATEMENT_WRITERS_DELETE, "DELETE FROM stream_writer WHERE instance = ?1 AND ref IN" \
	  " (SELECT ref FROM stream_writer WHERE instance = ?1 ORDER BY ref LIMIT ?2)") \
	X(STATEMENT_RANGE_WRITERS, "DELETE FROM stream_writer WHERE instance BETWEEN ?1 AND ?2")
/* clang-format on */

#endif
