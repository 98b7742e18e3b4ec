/* The tables instance_label, instance_deadline and instance_date. An instance has few rows in them, so they go together with its own
 * row and do not count against the rows that retention deletes at once. */
#include "catalog/tables/instance_options.h"

#include "base/json_writer.h"
#include "catalog/statement.h"
#include "catalog/tables/pending.h"

static int prepare(struct catalog *catalog, enum statement_id id, uint64_t instance, sqlite3_stmt **ret_statement)
{
	int result = statement_get(catalog, id, ret_statement);
	if (result == 0)
		bind_number(*ret_statement, 1, instance);
	return result;
}

int catalog_instance_replace(struct catalog *catalog, const struct catalog_instance *instance)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_INSTANCE_REPLACE, instance->id, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 2, instance->version);
	bind_text(statement, 3, instance->args);
	bind_time(statement, 4, instance->due_ms);
	return statement_run(catalog, statement);
}

int catalog_label_set(struct catalog *catalog, uint64_t instance, struct slice name, struct slice value)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, value.data != NULL ? STATEMENT_LABEL_PUT : STATEMENT_LABEL_DELETE, instance,
	                     &statement);
	if (result != 0)
		return result;
	bind_name(statement, 2, name);
	if (value.data != NULL)
		bind_name(statement, 3, value);
	result = statement_run(catalog, statement);
	return result != 0 ? result : sqlite3_changes(catalog->database);
}

int catalog_labels(struct catalog *catalog, uint64_t instance, struct buffer *out)
{
	struct json_writer json = {.out = out};
	sqlite3_stmt *statement;
	int count = 0;
	int result = prepare(catalog, STATEMENT_LABELS, instance, &statement);
	if (result != 0)
		return result;
	json_begin_object(&json, NULL);
	for (; (result = statement_row(catalog, statement)) == 1; count++) {
		json_write_key(&json, column_text(statement, 0));
		json_write_slice(&json, NULL, column_text(statement, 1));
	}
	json_end_object(&json);
	statement_end(statement);
	return result < 0 ? result : count;
}

int catalog_deadline_put(struct catalog *catalog, uint64_t instance, const struct catalog_deadline *deadline)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_DEADLINE_PUT, instance, &statement);
	if (result != 0)
		return result;
	if (instance > catalog->deadlines_up_to)
		catalog->deadlines_up_to = instance;
	bind_number(statement, 2, (uint64_t)deadline->duration);
	bind_number(statement, 3, (uint64_t)deadline->due);
	bind_number(statement, 4, deadline->exceeded);
	return statement_run(catalog, statement);
}

int catalog_deadline_read(struct catalog *catalog, uint64_t instance, struct catalog_deadline *ret_deadline)
{
	sqlite3_stmt *statement;
	*ret_deadline = (struct catalog_deadline){0};
	/* An instance whose row is pending was created through this handle. */
	if (instance > catalog->deadlines_up_to && pending_instance(catalog->pending, instance) != NULL)
		return 0;
	int result = prepare(catalog, STATEMENT_DEADLINE_READ, instance, &statement);
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1)
		*ret_deadline = (struct catalog_deadline){.duration = (msec)column_number(statement, 0),
		                                          .due = (msec)column_number(statement, 1),
		                                          .exceeded = column_number(statement, 2) != 0};
	statement_end(statement);
	return result < 0 ? result : 0;
}

static int prepare_date(struct catalog *catalog, enum statement_id id, const struct catalog_timer *timer,
                        sqlite3_stmt **ret_statement)
{
	int result = prepare(catalog, id, timer->instance, ret_statement);
	if (result != 0)
		return result;
	bind_number(*ret_statement, 2, (uint64_t)timer->due);
	bind_number(*ret_statement, 3, timer->ref);
	return 0;
}

int catalog_date_put(struct catalog *catalog, const struct catalog_timer *timer, msec now)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_DATES_PASSED, timer->instance, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 2, (uint64_t)now);
	result = statement_run(catalog, statement);
	if (result == 0)
		result = prepare_date(catalog, STATEMENT_DATE_PUT, timer, &statement);
	return result != 0 ? result : statement_run(catalog, statement);
}

int catalog_date_exists(struct catalog *catalog, const struct catalog_timer *timer)
{
	sqlite3_stmt *statement;
	int result = prepare_date(catalog, STATEMENT_DATE_READ, timer, &statement);
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	statement_end(statement);
	return result;
}

int catalog_instance_options_delete(struct catalog *catalog, uint64_t first, uint64_t last)
{
	static const enum statement_id tables[] = {STATEMENT_RANGE_LABELS, STATEMENT_RANGE_DEADLINES,
	                                           STATEMENT_RANGE_DATES, STATEMENT_RANGE_FORKS};
	int result = 0;
	for (size_t i = 0; i < sizeof tables / sizeof tables[0] && result == 0; i++) {
		sqlite3_stmt *statement;
		if ((result = prepare(catalog, tables[i], first, &statement)) != 0)
			break;
		bind_number(statement, 2, last);
		result = statement_run(catalog, statement);
	}
	return result;
}
