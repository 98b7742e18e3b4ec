/* See job_history.h. */
#include "catalog/tables/jobs/job_history.h"

#include "catalog/statement.h"

int catalog_task_last_node(struct catalog *catalog, uint64_t job, uint32_t task, uint32_t version, uint64_t *ret_node)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_TASK_LAST_NODE, ret_node, sql_number(job), sql_number(task),
	                        sql_number(version));
}

int catalog_task_partner_node(struct catalog *catalog, uint64_t job, uint32_t task, uint64_t allocation, msec placed_ms,
                              uint64_t *ret_node)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_TASK_PARTNER_NODE, ret_node, sql_number(job), sql_number(task),
	                        sql_number(allocation), sql_number(placed_ms));
}

int catalog_task_crashes_since(struct catalog *catalog, uint64_t job, uint32_t task, uint32_t version, msec since,
                               msec stable)
{
	uint64_t answer = 0;
	int code = STATEMENT_NUMBER(catalog, STATEMENT_TASK_CRASHES_SINCE, &answer, sql_number(job), sql_number(task),
	                            sql_number(version), sql_number(since), sql_number(stable));
	return code != 0 ? code : answer == 0 ? ERR_NOT_FOUND : answer == 2;
}

int catalog_task_failed_nodes(struct catalog *catalog, uint64_t job, uint32_t task, uint64_t after, uint32_t limit,
                              uint64_t *ret_nodes)
{
	return STATEMENT_IDS(catalog, STATEMENT_TASK_FAILED_NODES, ret_nodes, sql_number(job), sql_number(task),
	                     sql_number(after), sql_number(limit));
}

int catalog_job_failed_nodes(struct catalog *catalog, uint64_t job, uint32_t limit, uint64_t *ret_nodes)
{
	return STATEMENT_IDS(catalog, STATEMENT_JOB_FAILED_NODES, ret_nodes, sql_number(job), sql_number(limit));
}

int catalog_job_newest(struct catalog *catalog, struct slice name, struct catalog_job_outcome *ret_outcome)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_JOB_NEWEST, &statement, sql_name(name));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 0)
		*ret_outcome = (struct catalog_job_outcome){0};
	if (result == 1)
		*ret_outcome = (struct catalog_job_outcome){column_number(statement, 0),
		                                            column_number(statement, 1) != 0,
		                                            column_number(statement, 2) != 0};
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_job_run_read(struct catalog *catalog, uint64_t id, struct catalog_job_run *run)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_JOB_RUN, &statement, sql_number(id));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		struct catalog_job_run row = *run;
		ROW_READ_INTO(JOB_RUN_COLUMNS);
		buffer_append_slice(&row.name, column_text(statement, column));
		buffer_append_slice(&row.args, column_text(statement, column + 1));
		*run = row;
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_job_set_start(struct catalog *catalog, uint64_t id, uint32_t version, bool paused)
{
	return STATEMENT_RUN(catalog, STATEMENT_JOB_SET_START, sql_number(id), sql_number(version), sql_number(paused));
}

int catalog_jobs_remember(struct catalog *catalog, msec before, int count)
{
	return before <= 0 ? 0 : STATEMENT_RUN(catalog, STATEMENT_JOBS_REMEMBER, sql_number(before), sql_number(count));
}

int catalog_node_restarts(struct catalog *catalog, uint64_t node, uint64_t generation)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_RUN(catalog, STATEMENT_RESTART_PUT, sql_number(node), sql_number(generation));
	if (result == 0)
		result = statement_get(catalog, STATEMENT_RESTARTS_PRUNE, &statement);
	return result == 0 ? statement_run(catalog, statement) : result;
}
