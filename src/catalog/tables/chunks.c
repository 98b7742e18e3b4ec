/* The tables stream, stream_chunk and stream_writer. */
#include "catalog/tables/chunks.h"

#include "catalog/statement.h"

/* Binds the numbers, and then the text if there is one. */
static int prepare(struct catalog *catalog, enum statement_id id, const uint64_t *numbers, int count,
                   const struct slice *text, sqlite3_stmt **ret_statement)
{
	int result = statement_get(catalog, id, ret_statement);
	for (int i = 0; result == 0 && i < count; i++)
		bind_number(*ret_statement, i + 1, numbers[i]);
	if (result == 0 && text != NULL)
		bind_name(*ret_statement, count + 1, *text);
	return result;
}

static int put(struct catalog *catalog, enum statement_id id, const uint64_t *numbers, int count,
               const struct slice *text)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, id, numbers, count, text, &statement);
	return result != 0 ? result : statement_run(catalog, statement);
}

static int read_numbers(struct catalog *catalog, sqlite3_stmt *statement, uint64_t *const *columns, int count)
{
	int result = statement_row(catalog, statement);
	for (int i = 0; i < count; i++)
		*columns[i] = result == 1 ? column_number(statement, i) : 0;
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_stream_read(struct catalog *catalog, uint64_t instance, struct slice name, struct catalog_stream *ret_row)
{
	uint64_t *const columns[] = {&ret_row->number, &ret_row->chunks, &ret_row->bytes, &ret_row->repeat_from,
	                             &ret_row->closed_seq};
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_STREAM_READ, &instance, 1, &name, &statement);
	return result != 0 ? result : read_numbers(catalog, statement, columns, 5);
}

int catalog_stream_count(struct catalog *catalog, uint64_t instance, uint64_t *ret_open, uint64_t *ret_highest)
{
	uint64_t *const columns[] = {ret_open, ret_highest};
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_STREAM_COUNT, &instance, 1, NULL, &statement);
	return result != 0 ? result : read_numbers(catalog, statement, columns, 2);
}

int catalog_stream_close(struct catalog *catalog, uint64_t instance, struct slice name, uint64_t seq)
{
	return put(catalog, STATEMENT_STREAM_CLOSE, (const uint64_t[]){instance, seq}, 2, &name);
}

int catalog_streams_reopen(struct catalog *catalog, uint64_t instance, uint64_t after_seq)
{
	return put(catalog, STATEMENT_STREAMS_REOPEN, (const uint64_t[]){instance, after_seq}, 2, NULL);
}

int catalog_streams_close_like(struct catalog *catalog, uint64_t instance, uint64_t origin, uint64_t before_seq)
{
	return put(catalog, STATEMENT_STREAMS_CLOSE_LIKE, (const uint64_t[]){instance, origin, before_seq}, 3, NULL);
}

int catalog_stream_put(struct catalog *catalog, uint64_t instance, struct slice name, const struct catalog_stream *row)
{
	const uint64_t numbers[] = {instance, row->number, row->chunks, row->bytes, row->repeat_from};
	return put(catalog, STATEMENT_STREAM_PUT, numbers, 5, &name);
}

int catalog_streams_repeat(struct catalog *catalog, uint64_t instance, uint64_t turn)
{
	return put(catalog, STATEMENT_STREAMS_REPEAT, (const uint64_t[]){instance, turn}, 2, NULL);
}

int catalog_chunks_put(struct catalog *catalog, uint64_t instance, uint64_t stream, const struct catalog_chunks *row)
{
	const uint64_t numbers[] = {instance, stream, row->position, row->ref, row->attempt, row->turn};
	return put(catalog, STATEMENT_CHUNKS_PUT, numbers, 6, &row->values);
}

static struct catalog_chunks read_chunks(sqlite3_stmt *statement)
{
	return (struct catalog_chunks){column_number(statement, 0), (uint32_t)column_number(statement, 1),
	                               column_number(statement, 2), column_number(statement, 3),
	                               column_text(statement, 4)};
}

int catalog_chunks_from(struct catalog *catalog, uint64_t instance, uint64_t stream, uint64_t position,
                        bool (*each)(void *context, const struct catalog_chunks *row), void *context)
{
	const uint64_t numbers[] = {instance, stream, position};
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_CHUNKS_FROM, numbers, 3, NULL, &statement);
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
	int result = prepare(catalog, STATEMENT_CHUNKS_OF_INSTANCE, &instance, 1, NULL, &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		const struct catalog_chunks row = read_chunks(statement);
		if (!each(context, column_text(statement, 5), &row))
			break;
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_writer_read(struct catalog *catalog, uint64_t instance, uint32_t ref, struct catalog_writer *ret_row)
{
	uint64_t *const columns[] = {&ret_row->turn, &ret_row->attempt, &ret_row->chunks};
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_WRITER_READ, (const uint64_t[]){instance, ref}, 2, NULL, &statement);
	return result != 0 ? result : read_numbers(catalog, statement, columns, 3);
}

int catalog_writer_put(struct catalog *catalog, uint64_t instance, uint32_t ref, const struct catalog_writer *row)
{
	const uint64_t numbers[] = {instance, ref, row->turn, row->attempt, row->chunks};
	return put(catalog, STATEMENT_WRITER_PUT, numbers, 5, NULL);
}

int catalog_writers_raise_failed(struct catalog *catalog, uint64_t instance, uint64_t first_ref)
{
	return put(catalog, STATEMENT_WRITERS_RAISE, (const uint64_t[]){instance, first_ref}, 2, NULL);
}
