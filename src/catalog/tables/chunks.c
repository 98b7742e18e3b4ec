/* The tables stream, stream_chunk and stream_writer. */
#include "catalog/tables/chunks.h"

#include "catalog/statement.h"

int catalog_stream_read(struct catalog *catalog, uint64_t instance, struct slice name, struct catalog_stream *ret_row)
{
	sqlite3_stmt *statement;
	*ret_row = (struct catalog_stream){0};
	int result = STATEMENT_BIND(catalog, STATEMENT_STREAM_READ, &statement, sql_number(instance), sql_name(name));
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_stream, STREAM_COLUMNS);
		row.closed_seq = column_number(statement, column);
		*ret_row = row;
	}
	return result;
}

int catalog_stream_count(struct catalog *catalog, uint64_t instance, uint64_t *ret_open, uint64_t *ret_highest)
{
	sqlite3_stmt *statement;
	*ret_open = *ret_highest = 0;
	int result = STATEMENT_BIND(catalog, STATEMENT_STREAM_COUNT, &statement, sql_number(instance));
	while (statement_next(catalog, statement, &result)) {
		*ret_open = column_number(statement, 0);
		*ret_highest = column_number(statement, 1);
	}
	return result;
}

int catalog_stream_close(struct catalog *catalog, uint64_t instance, struct slice name, uint64_t seq)
{
	return STATEMENT_RUN(catalog, STATEMENT_STREAM_CLOSE, sql_number(instance), sql_number(seq), sql_name(name));
}

int catalog_streams_reopen(struct catalog *catalog, uint64_t instance, uint64_t after_seq)
{
	return STATEMENT_RUN(catalog, STATEMENT_STREAMS_REOPEN, sql_number(instance), sql_number(after_seq));
}

int catalog_streams_close_like(struct catalog *catalog, uint64_t instance, uint64_t origin, uint64_t before_seq)
{
	return STATEMENT_RUN(catalog, STATEMENT_STREAMS_CLOSE_LIKE, sql_number(instance), sql_number(origin),
	                     sql_number(before_seq));
}

int catalog_stream_put(struct catalog *catalog, uint64_t instance, struct slice name, const struct catalog_stream *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_STREAM_PUT, sql_number(instance), sql_name(name),
	                     ROW_VALUES(STREAM_COLUMNS));
}

int catalog_streams_repeat(struct catalog *catalog, uint64_t instance, uint64_t turn)
{
	return STATEMENT_RUN(catalog, STATEMENT_STREAMS_REPEAT, sql_number(instance), sql_number(turn));
}

int catalog_chunks_put(struct catalog *catalog, uint64_t instance, uint64_t stream, const struct catalog_chunks *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_CHUNKS_PUT, sql_number(instance), sql_number(stream),
	                     sql_name(row->values), ROW_VALUES(CHUNKS_COLUMNS));
}

static struct catalog_chunks read_chunks(sqlite3_stmt *statement)
{
	ROW_READ(struct catalog_chunks, CHUNKS_COLUMNS);
	row.values = column_text(statement, column);
	return row;
}

int catalog_chunks_from(struct catalog *catalog, uint64_t instance, uint64_t stream, uint64_t position,
                        bool (*each)(void *context, const struct catalog_chunks *row), void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_CHUNKS_FROM, &statement, sql_number(instance),
	                            sql_number(stream), sql_number(position));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		const struct catalog_chunks row = read_chunks(statement);
		if (!each(context, &row))
			break;
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_chunks_of_instance(struct catalog *catalog, uint64_t instance,
                               bool (*each)(void *context, struct slice stream, const struct catalog_chunks *row),
                               void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_CHUNKS_OF_INSTANCE, &statement, sql_number(instance));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		const struct catalog_chunks row = read_chunks(statement);
		if (!each(context, column_text(statement, sqlite3_column_count(statement) - 1), &row))
			break;
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_writer_read(struct catalog *catalog, uint64_t instance, uint32_t ref, struct catalog_writer *ret_row)
{
	sqlite3_stmt *statement;
	*ret_row = (struct catalog_writer){0};
	int result = STATEMENT_BIND(catalog, STATEMENT_WRITER_READ, &statement, sql_number(instance), sql_number(ref));
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_writer, WRITER_COLUMNS);
		*ret_row = row;
	}
	return result;
}

int catalog_writer_put(struct catalog *catalog, uint64_t instance, uint32_t ref, const struct catalog_writer *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_WRITER_PUT, sql_number(instance), sql_number(ref),
	                     ROW_VALUES(WRITER_COLUMNS));
}

int catalog_writers_raise_failed(struct catalog *catalog, uint64_t instance, uint64_t first_ref)
{
	return STATEMENT_RUN(catalog, STATEMENT_WRITERS_RAISE, sql_number(instance), sql_number(first_ref));
}
