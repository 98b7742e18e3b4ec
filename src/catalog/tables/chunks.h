/* The streams of instances. Functions return 0 or an ERR_ code, and a row that does not exist is read as all zero. */
#ifndef CLUSTERD_CATALOG_CHUNKS_H
#define CLUSTERD_CATALOG_CHUNKS_H

#include "catalog/catalog.h"

/* clang-format off */
#define STREAM_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, number, number) /* It counts from 1 within the instance. A stream without chunks has 0. */ \
	NEXT(uint64_t, chunks, number) NEXT(uint64_t, bytes, number) \
	NEXT(uint64_t, repeat_from, number) /* Unless it is 0, the function may write its chunks again from this position. */
struct catalog_stream {
	ROW_MEMBERS(STREAM_COLUMNS)
	uint64_t closed_seq; /* 0: it is open. catalog_stream_put does not change it. */
};

/* A row has consecutive chunks of one attempt, from `position` on. `turn` is that of the function, or 0 for a call. */
#define CHUNKS_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, position, number) NEXT(uint32_t, ref, number) NEXT(uint64_t, attempt, number) NEXT(uint64_t, turn, number)
struct catalog_chunks {
	ROW_MEMBERS(CHUNKS_COLUMNS)
	struct slice values; /* The column `chunks` has this JSON array. */
};

#define WRITER_COLUMNS(FIRST, NEXT) FIRST(uint64_t, turn, number) NEXT(uint64_t, attempt, number) NEXT(uint64_t, chunks, number)
struct catalog_writer { ROW_MEMBERS(WRITER_COLUMNS) };
/* clang-format on */

int catalog_stream_read(struct catalog *catalog, uint64_t instance, struct slice name, struct catalog_stream *ret_row);
/* Gives the number of open streams, and the highest `number` of all. */
int catalog_stream_count(struct catalog *catalog, uint64_t instance, uint64_t *ret_open, uint64_t *ret_highest);
/* Creates the stream if necessary. One that is closed already keeps its `closed_seq`. */
int catalog_stream_close(struct catalog *catalog, uint64_t instance, struct slice name, uint64_t seq);
int catalog_streams_reopen(struct catalog *catalog, uint64_t instance, uint64_t after_seq);
/* Closes the streams that `origin` has closed before a position. catalog_streams_reopen leaves them closed. */
int catalog_streams_close_like(struct catalog *catalog, uint64_t instance, uint64_t origin, uint64_t before_seq);
int catalog_stream_put(struct catalog *catalog, uint64_t instance, struct slice name, const struct catalog_stream *row);
/* Sets `repeat_from` of each stream to the first chunk that the function has written to it in this turn. */
int catalog_streams_repeat(struct catalog *catalog, uint64_t instance, uint64_t turn);

int catalog_chunks_put(struct catalog *catalog, uint64_t instance, uint64_t stream, const struct catalog_chunks *row);
/* Visits the row that has `position` and those after it, until `each` returns false. */
int catalog_chunks_from(struct catalog *catalog, uint64_t instance, uint64_t stream, uint64_t position,
                        bool (*each)(void *context, const struct catalog_chunks *row), void *context);
/* Visits all rows of the instance, stream by stream, until `each` returns false. */
int catalog_chunks_of_instance(struct catalog *catalog, uint64_t instance,
                               bool (*each)(void *context, struct slice stream, const struct catalog_chunks *row),
                               void *context);

int catalog_writer_read(struct catalog *catalog, uint64_t instance, uint32_t ref, struct catalog_writer *ret_row);
int catalog_writer_put(struct catalog *catalog, uint64_t instance, uint32_t ref, const struct catalog_writer *row);
/* Adds one to `attempt` of the writers from this ref on whose calls have no result. */
int catalog_writers_raise_failed(struct catalog *catalog, uint64_t instance, uint64_t first_ref);

#endif
