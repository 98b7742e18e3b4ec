/* Reads and writes the index of open calls. See call_queues.h. */
#include "catalog/tables/call_queues.h"

#include "catalog/statement.h"

int catalog_call_queues(struct catalog *catalog, void (*each)(void *context, const struct catalog_call_queue *row),
                        void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_CALL_QUEUES, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_call_queue, CALL_QUEUE_COLUMNS);
		each(context, &row);
	}
	return result;
}

int catalog_call_queue_put(struct catalog *catalog, const struct catalog_call_queue *row)
{
	return row->calls != 0 ? STATEMENT_RUN(catalog, STATEMENT_CALL_QUEUE_PUT, ROW_VALUES(CALL_QUEUE_COLUMNS))
	                       : STATEMENT_RUN(catalog, STATEMENT_CALL_QUEUE_DELETE, sql_number(row->id));
}

int catalog_call_shares(struct catalog *catalog, void (*each)(void *context, const struct catalog_call_share *row),
                        void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_CALL_SHARES, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_call_share, CALL_SHARE_COLUMNS);
		each(context, &row);
	}
	return result;
}

int catalog_call_share_put(struct catalog *catalog, const struct catalog_call_share *row)
{
	return row->calls != 0 ? STATEMENT_RUN(catalog, STATEMENT_CALL_SHARE_PUT, ROW_VALUES(CALL_SHARE_COLUMNS))
	                       : STATEMENT_RUN(catalog, STATEMENT_CALL_SHARE_DELETE, sql_number(row->queue),
	                                       sql_name(row->started_by));
}

int catalog_task_request_put(struct catalog *catalog, const struct catalog_task_request *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_TASK_REQUEST_PUT, ROW_VALUES(TASK_REQUEST_COLUMNS));
}

int catalog_task_request_delete(struct catalog *catalog, struct slice name, uint32_t version, int64_t attempt)
{
	return STATEMENT_RUN(catalog, STATEMENT_TASK_REQUEST_DELETE, sql_name(name), sql_number(version),
	                     sql_number(attempt));
}

int catalog_call_lane_add(struct catalog *catalog, uint64_t queue, uint64_t lane)
{
	return STATEMENT_RUN(catalog, STATEMENT_CALL_LANE_ADD, sql_number(queue), sql_number(lane));
}

int catalog_call_lane_prune(struct catalog *catalog, uint64_t queue, uint64_t lane)
{
	return STATEMENT_RUN(catalog, STATEMENT_CALL_LANE_PRUNE, sql_number(queue), sql_number(lane));
}

int catalog_call_lane_last(struct catalog *catalog, uint64_t queue, uint64_t *ret_position)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_CALL_LANE_LAST, ret_position, sql_number(queue));
}

int catalog_call_lane_before(struct catalog *catalog, uint64_t queue, uint64_t lane, uint64_t *ret_position)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_CALL_LANE_BEFORE, ret_position, sql_number(queue), sql_number(lane));
}

int catalog_call_lane_next(struct catalog *catalog, uint64_t queue, uint64_t *position, uint64_t *ret_lane)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_CALL_LANE_NEXT, &statement, sql_number(queue),
	                            sql_number(*position));
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, statement)) == 1) {
		*position = column_number(statement, 0);
		*ret_lane = column_number(statement, 1);
	}
	statement_end(statement);
	return result;
}

int catalog_call_entry_put(struct catalog *catalog, const struct catalog_call_entry *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_CALL_ENTRY_PUT, ROW_VALUES(CALL_ENTRY_COLUMNS));
}

int catalog_call_entry_delete(struct catalog *catalog, uint64_t instance, uint32_t ref)
{
	return STATEMENT_RUN(catalog, STATEMENT_CALL_ENTRY_DELETE, sql_number(instance), sql_number(ref));
}

static struct catalog_call_entry read_entry(sqlite3_stmt *statement, enum statement_id id)
{
	if (id != STATEMENT_CALL_ENTRIES)
		return (struct catalog_call_entry){.instance = column_number(statement, 0),
		                                   .ref = (uint32_t)column_number(statement, 1),
		                                   .lane = column_number(statement, 2),
		                                   .ready_ms = (msec)column_number(statement, 3)};
	ROW_READ(struct catalog_call_entry, CALL_ENTRY_COLUMNS);
	return row;
}

static int each_entry(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count,
                      catalog_entry_found *found, void *context)
{
	sqlite3_stmt *statement;
	int result = statement_bind(catalog, id, values, count, &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		const struct catalog_call_entry row = read_entry(statement, id);
		if (!found(context, &row))
			break;
	}
	statement_end(statement);
	return result;
}

int catalog_call_entries(struct catalog *catalog, uint64_t instance, catalog_entry_found *found, void *context)
{
	return each_entry(catalog, STATEMENT_CALL_ENTRIES, SQL_VALUES(sql_number(instance)), found, context);
}

int catalog_calls_of_queue(struct catalog *catalog, uint64_t queue, catalog_entry_found *found, void *context)
{
	return each_entry(catalog, STATEMENT_CALLS_OF_QUEUE, SQL_VALUES(sql_number(queue)), found, context);
}

int catalog_calls_of_lane(struct catalog *catalog, uint64_t queue, uint64_t lane, uint64_t after_instance,
                          catalog_entry_found *found, void *context)
{
	return each_entry(catalog, STATEMENT_CALLS_OF_LANE,
	                  SQL_VALUES(sql_number(queue), sql_number(lane), sql_number(after_instance)), found, context);
}

int catalog_calls_by_age(struct catalog *catalog, uint64_t queue, catalog_entry_found *found, void *context)
{
	return each_entry(catalog, STATEMENT_CALLS_BY_AGE, SQL_VALUES(sql_number(queue)), found, context);
}

int catalog_call_indexing(struct catalog *catalog, uint64_t *ret_next)
{
	return statement_number(catalog, STATEMENT_CALL_INDEXING, NULL, 0, ret_next);
}

int catalog_call_indexing_set(struct catalog *catalog, uint64_t next)
{
	return STATEMENT_RUN(catalog, next != 0 ? STATEMENT_CALL_INDEXING_SET : STATEMENT_CALL_INDEXING_END,
	                     sql_number(next));
}
