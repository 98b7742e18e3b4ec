/* Reads and writes the tables rollout and job_port. The view `endpoint` takes its port names from job_port. */
#include "catalog/tables/jobs/job_rollouts.h"

#include "catalog/statement.h"

int catalog_rollout_put(struct catalog *catalog, const struct catalog_rollout *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_ROLLOUT_PUT, ROW_VALUES(ROLLOUT_COLUMNS));
}

int catalog_rollouts(struct catalog *catalog, int (*each)(void *context, const struct catalog_rollout *rollout),
                     void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_ROLLOUTS, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_rollout, ROLLOUT_COLUMNS);
		result = each(context, &row);
	}
	return result;
}

int catalog_job_port_put(struct catalog *catalog, const struct catalog_job_port *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_JOB_PORT_PUT, ROW_VALUES(JOB_PORT_COLUMNS));
}

int catalog_job_details_delete(struct catalog *catalog, uint64_t job)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_ROLLOUT_DELETE, sql_number(job));
	return result == 0 ? STATEMENT_RUN(catalog, STATEMENT_JOB_PORTS_DELETE, sql_number(job)) : result;
}
