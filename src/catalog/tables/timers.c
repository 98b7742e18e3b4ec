/* timer and signal: what instances wait for besides calls. */
#include "catalog/catalog.h"
#include "catalog/statement.h"

#include <assert.h>

static int change_timer(struct catalog *catalog, enum statement_id id, msec due, uint64_t instance, uint32_t ref)
{
	const struct catalog_timer *row = &(struct catalog_timer){.due = due, .instance = instance, .ref = ref};
	return STATEMENT_RUN(catalog, id, ROW_VALUES(TIMER_COLUMNS));
}

int catalog_timer_insert(struct catalog *catalog, msec due, uint64_t instance, uint32_t ref)
{
	return change_timer(catalog, STATEMENT_TIMER_INSERT, due, instance, ref);
}

int catalog_timer_delete(struct catalog *catalog, msec due, uint64_t instance, uint32_t ref)
{
	return change_timer(catalog, STATEMENT_TIMER_DELETE, due, instance, ref);
}

int catalog_timer_next(struct catalog *catalog, msec *ret_due)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_TIMER_NEXT, &statement);
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result >= 0)
		*ret_due = result == 1 ? (msec)column_number(statement, 0) : MSEC_NEVER;
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_timers_due(struct catalog *catalog, msec now, struct catalog_timer *ret_timers, int count)
{
	sqlite3_stmt *statement = NULL;
	int found = 0;
	assert(count >= 0);
	int result = STATEMENT_BIND(catalog, STATEMENT_TIMERS_DUE, &statement, sql_number(now), sql_number(count));
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_timer, TIMER_COLUMNS);
		ret_timers[found++] = row;
	}
	return result < 0 ? result : found;
}

int catalog_signal_push(struct catalog *catalog, uint64_t instance, struct slice name, struct slice key, uint64_t seq,
                        struct slice value)
{
	return STATEMENT_RUN(catalog, STATEMENT_SIGNAL_PUSH, sql_number(instance), sql_name(name), sql_name(key),
	                     sql_number(seq), sql_name(value));
}

/* 1: found, 0: none, or an ERR_. */
static int first_signal(struct catalog *catalog, uint64_t instance, struct slice name, struct slice key,
                        uint64_t *ret_seq, struct buffer *ret_value)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_SIGNAL_FIRST, &statement, sql_number(instance), sql_name(name),
	                            sql_name(key));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		*ret_seq = column_number(statement, 0);
		buffer_clear(ret_value);
		buffer_append_slice(ret_value, column_text(statement, 1));
	}
	statement_end(statement);
	return result;
}

int catalog_signal_pop(struct catalog *catalog, uint64_t instance, struct slice name, struct slice key,
                       struct buffer *ret_value)
{
	uint64_t seq = 0;
	int result = first_signal(catalog, instance, name, key, &seq, ret_value);
	if (result < 0)
		return result;
	if (result == 0)
		return catalog_refuse(catalog, ERR_NOT_FOUND, "no such pending signal");
	return STATEMENT_RUN(catalog, STATEMENT_SIGNAL_DELETE, sql_number(instance), sql_name(name), sql_name(key),
	                     sql_number(seq));
}

int catalog_signals_drop(struct catalog *catalog, uint64_t instance, uint32_t count)
{
	return STATEMENT_RUN(catalog, STATEMENT_SIGNALS_DELETE, sql_number(instance), sql_number(count));
}
