/* The tables instance_label, instance_deadline and instance_date. An instance has few rows in them, so they go together with its own
 * row and do not count against the rows that retention deletes at once. */
#include "catalog/tables/instance_options.h"

#include "base/json_writer.h"
#include "catalog/statement.h"
#include "catalog/tables/pending.h"

#define DATE_OF(timer) sql_number((timer)->instance), sql_number((timer)->due), sql_number((timer)->ref)

int catalog_instance_replace(struct catalog *catalog, const struct catalog_instance *instance)
{
	int result = call_values_keep_args(catalog, instance->id);
	if (result != 0)
		return result;
	return STATEMENT_RUN(catalog, STATEMENT_INSTANCE_REPLACE, sql_number(instance->id),
	                     sql_number(instance->version), sql_text(instance->args), sql_optional(instance->due_ms));
}

int catalog_label_set(struct catalog *catalog, uint64_t instance, struct slice name, struct slice value)
{
	int result = value.data != NULL
	                     ? STATEMENT_RUN(catalog, STATEMENT_LABEL_PUT, sql_number(instance), sql_name(name),
	                                     sql_name(value))
	                     : STATEMENT_RUN(catalog, STATEMENT_LABEL_DELETE, sql_number(instance), sql_name(name));
	return result != 0 ? result : sqlite3_changes(catalog->database);
}

int catalog_labels(struct catalog *catalog, uint64_t instance, struct buffer *out)
{
	struct json_writer json = {.out = out};
	sqlite3_stmt *statement;
	int count = 0;
	int result = STATEMENT_BIND(catalog, STATEMENT_LABELS, &statement, sql_number(instance));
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
	const struct catalog_deadline *row = deadline;
	if (instance > catalog->deadlines_up_to)
		catalog->deadlines_up_to = instance;
	return STATEMENT_RUN(catalog, STATEMENT_DEADLINE_PUT, sql_number(instance), ROW_VALUES(DEADLINE_COLUMNS));
}

int catalog_deadline_read(struct catalog *catalog, uint64_t instance, struct catalog_deadline *ret_deadline)
{
	sqlite3_stmt *statement;
	*ret_deadline = (struct catalog_deadline){0};
	/* An instance whose row is pending was created through this handle. */
	if (instance > catalog->deadlines_up_to && pending_instance(catalog->pending, instance) != NULL)
		return 0;
	int result = STATEMENT_BIND(catalog, STATEMENT_DEADLINE_READ, &statement, sql_number(instance));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		ROW_READ(struct catalog_deadline, DEADLINE_COLUMNS);
		*ret_deadline = row;
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_date_put(struct catalog *catalog, const struct catalog_timer *timer, msec now)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_DATES_PASSED, sql_number(timer->instance), sql_number(now));
	return result != 0 ? result : STATEMENT_RUN(catalog, STATEMENT_DATE_PUT, DATE_OF(timer));
}

int catalog_date_exists(struct catalog *catalog, const struct catalog_timer *timer)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_DATE_READ, DATE_OF(timer));
}

int catalog_instance_options_delete(struct catalog *catalog, uint64_t first, uint64_t last)
{
	static const enum statement_id tables[] = {STATEMENT_RANGE_LABELS,    STATEMENT_RANGE_DEADLINES,
	                                           STATEMENT_RANGE_DATES,     STATEMENT_RANGE_FORKS,
	                                           STATEMENT_RANGE_LISTENERS, STATEMENT_RANGE_REPLACED};
	int result = 0;
	for (size_t i = 0; i < sizeof tables / sizeof tables[0] && result == 0; i++)
		result = STATEMENT_RUN(catalog, tables[i], sql_number(first), sql_number(last));
	return result;
}
