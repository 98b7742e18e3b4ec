/* Reads and writes the table request. */
#include "catalog/tables/requests.h"

#include "catalog/statement.h"

const char *const request_state_names[REQUEST_STATE_COUNT] = {"pending", "replied", "refused", "unanswered"};

#define sql_request_state(state) sql_name(slice_of(request_state_names[state]))
#define COLUMN_READ_request_state(type) column_state
#define SIGNAL_OF(row) sql_number((row)->instance), sql_name((row)->name), sql_name((row)->key), sql_number((row)->seq)

static enum request_state column_state(sqlite3_stmt *statement, int column)
{
	enum request_state state = REQUEST_UNANSWERED;
	while (state != REQUEST_PENDING && !slice_is(column_text(statement, column), request_state_names[state]))
		state--;
	return state;
}

int catalog_request_put(struct catalog *catalog, const struct catalog_request *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_REQUEST_PUT, ROW_VALUES(REQUEST_COLUMNS));
}

int catalog_request_update(struct catalog *catalog, const struct catalog_request *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_REQUEST_UPDATE,
	                     ROW_VALUES(REQUEST_UPDATE_COLUMNS) sql_number(row->state == REQUEST_PENDING),
	                     sql_number(row->id));
}

static int read_row(struct catalog *catalog, sqlite3_stmt *statement, struct arena *arena,
                    struct catalog_request *ret_row)
{
	int result = statement_row(catalog, statement);
	*ret_row = (struct catalog_request){0};
	if (result == 1) {
		ROW_READ(struct catalog_request, REQUEST_COLUMNS);
		ROW_KEEP(arena, REQUEST_COLUMNS);
		*ret_row = row;
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_request_read(struct catalog *catalog, uint64_t id, struct arena *arena, struct catalog_request *ret_row)
{
	sqlite3_stmt *statement;
	*ret_row = (struct catalog_request){0};
	if (id > INT64_MAX)
		return 0;
	int result = STATEMENT_BIND(catalog, STATEMENT_REQUEST_READ, &statement, sql_number(id));
	return result != 0 ? result : read_row(catalog, statement, arena, ret_row);
}

int catalog_request_of_signal(struct catalog *catalog, uint64_t instance, uint64_t seq, struct arena *arena,
                              struct catalog_request *ret_row)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_REQUEST_OF_SIGNAL, &statement, sql_number(instance),
	                            sql_number(seq));
	return result != 0 ? result : read_row(catalog, statement, arena, ret_row);
}

int catalog_requests_open(struct catalog *catalog, uint64_t instance, bool received, struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_REQUESTS_OPEN, &statement, sql_number(instance),
	                            sql_number(received));
	while (statement_next(catalog, statement, &result))
		buffer_append(out, &(uint64_t){column_number(statement, 0)}, sizeof(uint64_t));
	return result;
}

int catalog_requests_count_open(struct catalog *catalog, uint64_t instance, uint32_t *ret_count)
{
	uint64_t count = 0;
	int result = STATEMENT_NUMBER(catalog, STATEMENT_REQUESTS_COUNT_OPEN, &count, sql_number(instance));
	if (result == 0)
		*ret_count = (uint32_t)count;
	return result;
}

/* Runs a statement to its end, and appends the first column of its rows. */
static int append_column(struct catalog *catalog, sqlite3_stmt *statement, struct buffer *out)
{
	int result;
	while ((result = statement_row(catalog, statement)) == 1)
		buffer_append_slice(out, column_text(statement, 0));
	statement_end(statement);
	return result;
}

int catalog_request_take_signal(struct catalog *catalog, const struct catalog_request *row, struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_SIGNAL_VALUE, &statement, SIGNAL_OF(row));
	if (result == 0)
		result = append_column(catalog, statement, out);
	return result != 0 ? result : STATEMENT_RUN(catalog, STATEMENT_SIGNAL_DELETE, SIGNAL_OF(row));
}

int catalog_start_detail(struct catalog *catalog, uint64_t instance, struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_FIRST_EVENT, &statement, sql_number(instance));
	return result != 0 ? result : append_column(catalog, statement, out);
}

int catalog_redelivery_failed(struct catalog *catalog, const struct catalog_request *row, struct slice detail)
{
	return STATEMENT_RUN(catalog, STATEMENT_REDELIVERY_FAILED, sql_number(row->instance), sql_name(row->name),
	                     sql_name(detail));
}

/* The statement sorts, so it has read all of its rows before `each` changes any. */
int catalog_queued_signals(struct catalog *catalog, uint64_t instance, bool completes,
                           int (*each)(void *context, const struct queued_signal *signal), void *context)
{
	sqlite3_stmt *statement;
	int result = catalog_resume(catalog);
	if (result != 0 || (result = STATEMENT_BIND(catalog, STATEMENT_QUEUED_SIGNALS, &statement, sql_number(instance),
	                                            sql_number(completes))) != 0)
		return result;
	while (result == 0 && (result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct queued_signal, QUEUED_SIGNAL_COLUMNS);
		result = each(context, &row);
	}
	statement_end(statement);
	return result;
}

int catalog_has_received(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_HAS_RECEIVED, sql_number(instance));
}

int catalog_first_seq(struct catalog *catalog, uint64_t instance, uint64_t *ret_seq)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_FIRST_SEQ, ret_seq, sql_number(instance));
}

int catalog_signal_returned_by(struct catalog *catalog, uint64_t instance, uint64_t seq, uint64_t *ret_ref)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_SIGNAL_RETURNED_BY, ret_ref, sql_number(instance), sql_number(seq));
}

int catalog_call_detail(struct catalog *catalog, uint64_t instance, uint32_t ref, struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_CALL_DETAIL, &statement, sql_number(instance), sql_number(ref));
	return result != 0 ? result : append_column(catalog, statement, out);
}

int catalog_unhandled_put(struct catalog *catalog, uint64_t instance, bool counts, msec since, msec deleted)
{
	return STATEMENT_RUN(catalog, STATEMENT_UNHANDLED_PUT, sql_number(instance), sql_number(counts),
	                     sql_number(since), sql_number(deleted));
}

int catalog_abandoned_put(struct catalog *catalog, struct slice workflow, uint64_t instance, msec now, msec since)
{
	return STATEMENT_RUN(catalog, STATEMENT_ABANDONED_PUT, sql_text(workflow), sql_number(instance),
	                     sql_number(now), sql_number(since));
}

static int visit_losses(struct catalog *catalog, enum statement_id id, msec since, catalog_loss_visitor *each,
                        void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, id, &statement, sql_number(since));
	while (statement_next(catalog, statement, &result))
		each(context, column_text(statement, 0), column_number(statement, 1), column_number(statement, 2));
	return result;
}

int catalog_unhandled_since(struct catalog *catalog, msec since, catalog_loss_visitor *each, void *context)
{
	return visit_losses(catalog, STATEMENT_UNHANDLED_SINCE, since, each, context);
}

int catalog_abandoned_since(struct catalog *catalog, msec since, catalog_loss_visitor *each, void *context)
{
	return visit_losses(catalog, STATEMENT_ABANDONED_SINCE, since, each, context);
}
