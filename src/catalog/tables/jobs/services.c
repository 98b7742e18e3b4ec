/* See services.h. */
#include "catalog/tables/jobs/services.h"

#include "catalog/statement.h"

int catalog_job_setting_put(struct catalog *catalog, struct slice name, uint32_t version, const char *setting,
                            struct slice value)
{
	return STATEMENT_RUN(catalog, STATEMENT_JOB_SETTING_PUT, sql_name(name), sql_number(version),
	                     sql_name(slice_of(setting)), sql_name(value));
}

int catalog_job_setting_exists(struct catalog *catalog, struct slice name, uint32_t version, const char *setting)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_JOB_SETTING_EXISTS, sql_name(name), sql_number(version),
	                         sql_name(slice_of(setting)));
}

int catalog_reference_put(struct catalog *catalog, const struct catalog_reference *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_REFERENCE_PUT, ROW_VALUES(REFERENCE_COLUMNS));
}

int catalog_route_order_pass(struct catalog *catalog, struct slice name, uint64_t stopped_job, uint64_t job)
{
	return STATEMENT_RUN(catalog, STATEMENT_ROUTE_ORDER_PASS, sql_name(name), sql_number(stopped_job),
	                     sql_number(job));
}

int catalog_route_order(struct catalog *catalog, struct slice name, uint64_t job, uint64_t *ret_order)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_ROUTE_ORDER, ret_order, sql_name(name), sql_number(job));
}

int catalog_last_runs(struct catalog *catalog, uint64_t job, bool *ret_failed, msec *ret_success_ms)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_LAST_RUNS, &statement, sql_number(job));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		*ret_failed = column_number(statement, 0) != 0;
		*ret_success_ms = (msec)column_number(statement, 1);
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_endpoints(struct catalog *catalog, struct slice job, struct slice port,
                      void (*each)(void *context, const struct catalog_endpoint *endpoint), void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_ENDPOINTS, &statement, sql_name(job), sql_name(port));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct catalog_endpoint, ENDPOINT_COLUMNS);
		each(context, &row);
	}
	statement_end(statement);
	return result;
}

int catalog_routes(struct catalog *catalog, void (*each)(void *context, const struct catalog_route *route),
                   void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_ROUTES, &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct catalog_route, ROUTE_COLUMNS);
		each(context, &row);
	}
	statement_end(statement);
	return result;
}

int catalog_ingress_table(struct catalog *catalog, struct buffer *out)
{
	int result = statement_text(catalog, STATEMENT_INGRESS_TABLE, NULL, 0, out);
	return result < 0 ? result : 0;
}
