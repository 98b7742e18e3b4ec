/* Reads and writes the tables rollout and job_port. The view `endpoint` takes its port names from job_port. */
#include "catalog/tables/jobs/job_rollouts.h"

#include "catalog/statement.h"

int catalog_rollout_put(struct catalog *catalog, const struct catalog_rollout *rollout)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_ROLLOUT_PUT, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, rollout->job);
	bind_name(statement, 2, rollout->kind);
	bind_name(statement, 3, rollout->state);
	bind_number(statement, 4, rollout->version);
	bind_id(statement, 5, rollout->previous_version);
	bind_text(statement, 6, rollout->reason);
	bind_time(statement, 7, rollout->started_ms);
	bind_time(statement, 8, rollout->finished_ms);
	bind_number(statement, 9, rollout->promoted);
	bind_number(statement, 10, rollout->restart);
	bind_number(statement, 11, rollout->first_allocation);
	bind_number(statement, 12, rollout->revision);
	return statement_run(catalog, statement);
}

int catalog_rollouts(struct catalog *catalog, int (*each)(void *context, const struct catalog_rollout *rollout),
                     void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_ROLLOUTS, &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		struct catalog_rollout row = {
			.job = column_number(statement, 0),
			.kind = column_text(statement, 1),
			.state = column_text(statement, 2),
			.version = (uint32_t)column_number(statement, 3),
			.previous_version = (uint32_t)column_number(statement, 4),
			.reason = column_text(statement, 5),
			.started_ms = (msec)column_number(statement, 6),
			.finished_ms = (msec)column_number(statement, 7),
			.promoted = column_number(statement, 8) != 0,
			.restart = column_number(statement, 9) != 0,
			.first_allocation = column_number(statement, 10),
			.revision = column_number(statement, 11),
		};
		result = each(context, &row);
		if (result != 0)
			break;
	}
	statement_end(statement);
	return result;
}

int catalog_job_port_put(struct catalog *catalog, const struct catalog_job_port *port)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_JOB_PORT_PUT, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, port->job);
	bind_number(statement, 2, port->version);
	bind_number(statement, 3, port->position);
	bind_text(statement, 4, port->name);
	bind_number(statement, 5, port->checked);
	return statement_run(catalog, statement);
}

static int delete_rows(struct catalog *catalog, enum statement_id id, uint64_t job)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, id, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, job);
	return statement_run(catalog, statement);
}

int catalog_job_details_delete(struct catalog *catalog, uint64_t job)
{
	int result = delete_rows(catalog, STATEMENT_ROLLOUT_DELETE, job);
	return result == 0 ? delete_rows(catalog, STATEMENT_JOB_PORTS_DELETE, job) : result;
}
