/* Recognizes the statements of instance_statements.h. */
#include "queries/instance_statements.h"

#include "queries/usage.h"

static const char *const list_columns[] = {"id", SQL_LIST_COLUMNS, SQL_LABELED_TABLE_COLUMNS, SQL_KEPT_COLUMNS,
                                           SQL_ID_AND_IS_FUNCTION};

/* NOLINTBEGIN(bugprone-suspicious-missing-comma): the statements are concatenated on purpose */
static const char *const statements[] = {
	SQL_INSTANCE_EXISTS,
	SQL_INSTANCE_OPTIONS,
	SQL_MACHINE_VERSION,
	SQL_INSTANCE_MAY_LOG,
	SQL_INSTANCE_RESULT,
	SQL_HAS_ARGUMENT,
	SQL_HISTORY,
	SQL_HISTORY_TABLE,
	SQL_FAILS_ON_OLD_BUILD,
	SQL_KEEP_ID,
	SQL_MOVES,
	SQL_PARENT,
	SQL_WARNINGS,
	SQL_FINISHED_STEPS,
	SQL_STARTED_CHILDREN,
	SQL_STEP_WARNINGS,
	SQL_STREAMS,
	SQL_VALUES_OF_CALLS,
	SQL_ERROR_OF_CALL,
	SQL_FAILED_ITEMS,
	INSTANCE_USAGE_PAGE,
	SQL_REQUESTS_OWED,
	SQL_ALL_EVENTS,
	SQL_EVENTS_OF_NAME,
	SQL_EVENTS_OF_INSTANCE,
	SQL_RECEIPTS,
	SQL_PUBLISHED(SQL_WHOLE_VALUE),
	SQL_PUBLISHED(SQL_SHORT_VALUE),
	SQL_CHILDREN,
	SQL_SIGNALS(SQL_WHOLE_VALUE),
	SQL_SIGNALS(SQL_SHORT_VALUE),
	SQL_TIMELINE_FIRST_ROUND SQL_PAGE("id"),
	SQL_TIMELINE_INSTANCE SQL_PAGE("id"),
	SQL_TIMELINE_CALLS("") SQL_PAGE("ref"),
	SQL_TIMELINE_CALLS(SQL_WHOLE_CALL_VALUES) SQL_PAGE("ref"),
	SQL_TIMELINE_CALLS(SQL_SHORT_CALL_VALUES) SQL_PAGE("ref"),
	SQL_TIMELINE_SOURCES SQL_PAGE("ref"),
	SQL_TIMELINE_CAUSES SQL_PAGE("seq"),
};
/* NOLINTEND(bugprone-suspicious-missing-comma) */

static bool has_format(const char *sql, const char *format)
{
	while (*format != '\0') {
		if (strncmp(format, SQL_NUMBER, strlen(SQL_NUMBER)) == 0) {
			size_t digits = strspn(sql, "0123456789");
			if (digits == 0)
				return false;
			sql += digits;
			format += strlen(SQL_NUMBER);
		} else if (*sql++ != *format++) {
			return false;
		}
	}
	return *sql == '\0';
}

bool instance_statement_is_known(const char *sql, const char *const *parameters, size_t count)
{
	for (size_t i = 0; i < sizeof statements / sizeof statements[0]; i++) {
		if (has_format(sql, statements[i]))
			return true;
	}
	for (size_t i = 0; i < sizeof list_columns / sizeof list_columns[0]; i++) {
		if (instance_query_is_built(sql, parameters, count, list_columns[i]))
			return true;
	}
	return false;
}
