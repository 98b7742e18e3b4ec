/* The table pi_checkpoint, and the retention of the history and calls that a checkpoint has made unnecessary. */
#include "catalog/tables/replay.h"

#include "catalog/statement.h"

int catalog_saved_state_put(struct catalog *catalog, const struct catalog_saved_state *saved)
{
	return STATEMENT_RUN(catalog, STATEMENT_CHECKPOINT_PUT, sql_number(saved->instance), sql_number(saved->step),
	                     sql_number(saved->last_ref), sql_text(saved->open_refs), sql_number(saved->seq),
	                     sql_bytes(saved->state));
}

/* Prepares a statement whose parameters are all numbers. */
static int get_bound(struct catalog *catalog, enum statement_id id, const uint64_t *numbers,
                     sqlite3_stmt **ret_statement)
{
	int result = statement_get(catalog, id, ret_statement);
	for (int i = 0; result == 0 && i < sqlite3_bind_parameter_count(*ret_statement); i++)
		bind_number(*ret_statement, i + 1, numbers[i]);
	return result;
}

static int run(struct catalog *catalog, enum statement_id id, uint64_t first, uint64_t second, uint64_t third)
{
	sqlite3_stmt *statement;
	int result = get_bound(catalog, id, (const uint64_t[]){first, second, third}, &statement);
	return result != 0 ? result : statement_run(catalog, statement);
}

/* Reads the numbers of the first row, and ends the statement. Returns 1, 0 if there is no row, or an ERR_. */
static int read_numbers(struct catalog *catalog, sqlite3_stmt *statement, uint64_t *ret_numbers, int count)
{
	int result = statement_row(catalog, statement);
	for (int i = 0; i < count; i++)
		ret_numbers[i] = result == 1 ? column_number(statement, i) : 0;
	statement_end(statement);
	return result;
}

int catalog_saved_state_read(struct catalog *catalog, uint64_t instance, uint32_t *ret_step, struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = get_bound(catalog, STATEMENT_CHECKPOINT_READ, (const uint64_t[]){instance, 0, 0}, &statement);
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	*ret_step = result == 1 ? (uint32_t)column_number(statement, 0) : 0;
	if (result == 1)
		buffer_append_slice(out, column_bytes(statement, 1));
	statement_end(statement);
	return result < 0 ? result : 0;
}

static int oldest_instance(struct catalog *catalog, msec before, uint64_t *ret_instance)
{
	sqlite3_stmt *statement;
	int result = get_bound(catalog, STATEMENT_CHECKPOINT_EXPIRED, (const uint64_t[]){(uint64_t)before, 0, 0},
	                       &statement);
	return result != 0 ? result : read_numbers(catalog, statement, ret_instance, 1);
}

int catalog_has_old_history(struct catalog *catalog, msec before)
{
	uint64_t instance;
	return oldest_instance(catalog, before, &instance);
}

/* The last event of a call names it, so a call that outlives its first events is deleted with a later batch. */
static int expire_batch(struct catalog *catalog, uint64_t instance, msec before, uint32_t *rows)
{
	sqlite3_stmt *statement;
	uint64_t last[2] = {0, 0}; /* seq, ref */
	int result = catalog_is_exempt(catalog, instance);
	if (result == 1) {
		(*rows)--;
		return run(catalog, STATEMENT_CHECKPOINT_KEEP, instance, 0, 0);
	}
	if (result == 0)
		result = get_bound(catalog, STATEMENT_HISTORY_EXPIRED,
		                   (const uint64_t[]){instance, (uint64_t)before, *rows}, &statement);
	if (result == 0)
		result = read_numbers(catalog, statement, last, 2);
	if (result >= 0)
		result = run(catalog, STATEMENT_HISTORY_TRIM, instance, last[0], 0);
	if (result != 0)
		return result;
	uint32_t deleted = (uint32_t)sqlite3_changes(catalog->database);
	*rows -= deleted > 0 ? deleted : 1;
	result = run(catalog, STATEMENT_CALLS_TRIM, instance, last[1], (uint64_t)before);
	if (result == 0)
		result = call_values_trim(catalog, instance, last[1]);
	if (result == 0)
		result = run(catalog, STATEMENT_STEP_RESULTS_TRIM, instance, last[1], 0);
	if (result == 0)
		result = run(catalog, STATEMENT_REQUESTS_TRIM, instance, last[0], (uint64_t)before);
	if (result == 0)
		result = run(catalog, STATEMENT_TYPES_TRIM_CALLS, instance, last[1], 0);
	if (result == 0)
		result = run(catalog, STATEMENT_TYPES_TRIM_REPLIES, instance, last[0], 0);
	return result != 0 ? result : run(catalog, STATEMENT_CHECKPOINT_ADVANCE, instance, 0, 0);
}

int catalog_expire_old_history(struct catalog *catalog, msec before, uint32_t rows)
{
	uint64_t instance = 0;
	int result = 0;
	while (result == 0 && rows > 0 && (result = oldest_instance(catalog, before, &instance)) == 1)
		result = expire_batch(catalog, instance, before, &rows);
	return result;
}

int catalog_signals_exceed(struct catalog *catalog, uint64_t instance, struct slice name, struct slice key,
                           uint64_t count, uint64_t bytes)
{
	sqlite3_stmt *statement;
	uint64_t rows = 0;
	uint64_t total = 0;
	int result = STATEMENT_BIND(catalog, STATEMENT_SIGNAL_SIZES, &statement, sql_number(instance), sql_name(name),
	                            sql_name(key));
	if (result != 0)
		return result;
	while (rows <= count && total <= bytes && (result = statement_row(catalog, statement)) == 1) {
		rows++;
		total += column_number(statement, 0);
	}
	statement_end(statement);
	return result;
}

int catalog_signal_batch(struct catalog *catalog, uint64_t instance, struct slice name, struct slice key,
                         uint32_t count, uint64_t bytes, uint64_t *ret_seq)
{
	sqlite3_stmt *statement;
	uint64_t total = 0;
	int result = STATEMENT_BIND(catalog, STATEMENT_SIGNAL_BATCH, &statement, sql_number(instance), sql_name(name),
	                            sql_name(key));
	if (result != 0)
		return result;
	*ret_seq = 0;
	while (*ret_seq == 0 && (result = statement_row(catalog, statement)) == 1) {
		total += column_number(statement, 1);
		if (--count == 0 || total >= bytes)
			*ret_seq = column_number(statement, 0);
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_signal_peek(struct catalog *catalog, uint64_t instance, struct slice name, struct slice key,
                        uint64_t *ret_seq)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_SIGNAL_FIRST, &statement, sql_number(instance), sql_name(name),
	                            sql_name(key));
	if (result != 0)
		return result;
	result = read_numbers(catalog, statement, ret_seq, 1);
	return result < 0 ? result : 0;
}
