/* Queues, rate windows, and the paused state in pi_instance. Each insertion into a rate window deletes up to two
 * expired rows, which bounds the table without a separate sweep. */
#include "catalog/tables/control.h"

#include "catalog/statement.h"

int catalog_instance_pause(struct catalog *catalog, uint64_t instance, bool paused)
{
	return STATEMENT_RUN(catalog, STATEMENT_INSTANCE_PAUSE, sql_number(instance), sql_number(paused));
}

int catalog_instance_set_key(struct catalog *catalog, uint64_t id, struct slice key)
{
	return STATEMENT_RUN(catalog, STATEMENT_INSTANCE_SET_KEY, sql_number(id), sql_name(key));
}

int catalog_key_release(struct catalog *catalog, uint64_t id, bool may_be_earlier, struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_LAST_EVENT, &statement, sql_number(id),
	                            sql_number(may_be_earlier));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1 && slice_is(column_text(statement, 0), "key_released"))
		buffer_append_slice(out, column_text(statement, 1));
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_queue_join(struct catalog *catalog, struct slice queue, uint64_t instance, uint64_t position)
{
	return STATEMENT_RUN(catalog, STATEMENT_QUEUE_JOIN, sql_number(instance), sql_name(queue),
	                     sql_number(position));
}

int catalog_queue_leave(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_RUN(catalog, STATEMENT_QUEUE_LEAVE, sql_number(instance));
}

int catalog_queue_first(struct catalog *catalog, struct slice queue, uint64_t *ret_instance)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_QUEUE_FIRST, ret_instance, sql_name(queue));
}

int catalog_job_version(struct catalog *catalog, struct slice key, struct slice name, uint64_t *ret_version)
{
	return statement_by_key(catalog, STATEMENT_JOB_VERSION, key, name, ret_version);
}

int catalog_job_args(struct catalog *catalog, uint64_t job, struct buffer *out)
{
	int result = STATEMENT_TEXT(catalog, STATEMENT_JOB_ARGS, out, sql_number(job));
	return result < 0 ? result : 0;
}

int catalog_rate_add(struct catalog *catalog, struct slice process, uint64_t value, msec now, msec period)
{
	int result = STATEMENT_RUN(catalog, value != 0 ? STATEMENT_VALUE_RATE_EXPIRE : STATEMENT_RATE_EXPIRE,
	                           sql_name(process), sql_number(now - period));
	if (result != 0)
		return result;
	if (value == 0)
		return STATEMENT_RUN(catalog, STATEMENT_RATE_ADD, sql_name(process), sql_number(now));
	return STATEMENT_RUN(catalog, STATEMENT_VALUE_RATE_ADD, sql_name(process), sql_number(now), sql_number(value));
}

int catalog_rate_starts(struct catalog *catalog, struct slice process, bool by_value, msec after,
                        void (*each)(void *context, uint64_t value, msec time), void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, by_value ? STATEMENT_VALUE_RATE_STARTS : STATEMENT_RATE_STARTS, &statement,
	                            sql_name(process), sql_number(after));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		for (uint64_t starts = column_number(statement, 1); starts > 0; starts--)
			each(context, by_value ? column_number(statement, 2) : 0, (msec)column_number(statement, 0));
	}
	statement_end(statement);
	return result;
}
