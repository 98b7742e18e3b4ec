/* See problems.h. */
#include "catalog/tables/problems.h"

#include "catalog/statement.h"

int catalog_problem_change(struct catalog *catalog, const struct problem_row *row, bool keeps_job)
{
	if (row->deleted)
		return STATEMENT_RUN(catalog, STATEMENT_PROBLEM_DELETE, sql_name(row->kind), sql_name(row->subject));
	return STATEMENT_RUN(catalog, STATEMENT_PROBLEM_PUT, sql_name(row->kind), sql_name(row->subject),
	                     sql_optional(row->announced_ms), sql_optional(keeps_job ? row->job : 0),
	                     ROW_VALUES(PROBLEM_CHANGE_COLUMNS));
}

int catalog_problem_acknowledge(struct catalog *catalog, struct slice kind, struct slice subject, msec until)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_PROBLEM_ACKNOWLEDGE, sql_name(kind), sql_name(subject),
	                           sql_optional(until));
	return result != 0 ? result : sqlite3_changes(catalog->database) > 0;
}

int catalog_problems(struct catalog *catalog, void (*each)(void *context, const struct problem_row *row), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_PROBLEMS, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct problem_row, PROBLEM_COLUMNS);
		each(context, &row);
	}
	return result;
}

int catalog_problems_unannounce(struct catalog *catalog)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_PROBLEMS_UNANNOUNCE, &statement);
	return result != 0 ? result : statement_run(catalog, statement);
}

int catalog_notice_workflow(struct catalog *catalog, struct buffer *out)
{
	int result = statement_text(catalog, STATEMENT_NOTICE_WORKFLOW, NULL, 0, out);
	return result < 0 ? result : 0;
}

/* The statement takes `number` as ?1, or else `name` as ?2. */
static int visit_failures(struct catalog *catalog, enum statement_id id, uint64_t number, struct slice name,
                          catalog_failures_visitor *each, void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, id, &statement);
	if (result != 0)
		return result;
	if (name.size != 0)
		bind_name(statement, 2, name);
	else
		bind_number(statement, 1, number);
	while ((result = statement_row(catalog, statement)) == 1) {
		const struct slice error = column_text(statement, 2);
		const struct catalog_failures failures = {
			.name = column_text(statement, 0),
			.id = column_number(statement, 1),
			.error = error.data != NULL ? error : SLICE(""),
			.failed = column_number(statement, 3),
			.retried = column_number(statement, 4),
			.completed = column_number(statement, 5),
		};
		each(context, &failures);
	}
	statement_end(statement);
	return result;
}

int catalog_failed_workflows(struct catalog *catalog, msec since, catalog_failures_visitor *each, void *context)
{
	return visit_failures(catalog, STATEMENT_FAILED_WORKFLOWS, (uint64_t)since, SLICE(""), each, context);
}

int catalog_last_failed_instance(struct catalog *catalog, struct slice workflow, catalog_failures_visitor *each,
                                 void *context)
{
	return visit_failures(catalog, STATEMENT_LAST_FAILED_INSTANCE, 0, workflow, each, context);
}

int catalog_failed_jobs(struct catalog *catalog, msec since, catalog_failures_visitor *each, void *context)
{
	return visit_failures(catalog, STATEMENT_FAILED_JOBS, (uint64_t)since, SLICE(""), each, context);
}

int catalog_failed_services(struct catalog *catalog, catalog_failures_visitor *each, void *context)
{
	return visit_failures(catalog, STATEMENT_FAILED_SERVICES, 0, SLICE(""), each, context);
}

int catalog_blocked_projects(struct catalog *catalog, catalog_failures_visitor *each, void *context)
{
	return visit_failures(catalog, STATEMENT_BLOCKED_PROJECTS, 0, SLICE(""), each, context);
}

int catalog_failed_service_stop(struct catalog *catalog, uint64_t job)
{
	return STATEMENT_RUN(catalog, STATEMENT_FAILED_SERVICE_STOP, sql_number(job));
}

int catalog_failed_last_in_queue(struct catalog *catalog, struct slice queue, catalog_failures_visitor *each,
                                 void *context)
{
	return visit_failures(catalog, STATEMENT_FAILED_LAST_IN_QUEUE, 0, queue, each, context);
}

int catalog_crashes(struct catalog *catalog, uint64_t job, msec since, msec ret_times[CRASHES_COUNTED],
                    struct buffer *last)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_CRASHES, &statement, sql_number(job), sql_number(since));
	if (result != 0)
		return result;
	for (size_t i = 0; i < CRASHES_COUNTED && (result = statement_row(catalog, statement)) == 1; i++) {
		ret_times[i] = (msec)column_number(statement, 0);
		if (i == 0)
			buffer_append_slice(last, column_text(statement, 1));
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_failed_last_run(struct catalog *catalog, uint64_t job, catalog_failures_visitor *each, void *context)
{
	return visit_failures(catalog, STATEMENT_FAILED_LAST_RUN, job, SLICE(""), each, context);
}

int catalog_failing_task(struct catalog *catalog, uint64_t job, catalog_failures_visitor *each, void *context)
{
	return visit_failures(catalog, STATEMENT_FAILING_TASK, job, SLICE(""), each, context);
}

int catalog_backup_stops(struct catalog *catalog, uint64_t job, struct slice during,
                         void (*each)(void *context, uint32_t task), void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_BACKUP_STOPS, &statement, sql_number(job), sql_name(during));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1)
		each(context, (uint32_t)column_number(statement, 0));
	statement_end(statement);
	return result;
}

int catalog_task_exited_with_0(struct catalog *catalog, uint64_t job, uint32_t task, uint32_t version)
{
	uint64_t exited = 0;
	int result = STATEMENT_NUMBER(catalog, STATEMENT_TASK_EXITED_WITH_0, &exited, sql_number(job), sql_number(task),
	                              sql_number(version));
	return result != 0 ? result : exited != 0;
}

int catalog_task_stopped_with(struct catalog *catalog, uint64_t job, uint32_t task, uint32_t exit_code)
{
	uint64_t stopped = 0;
	int result = STATEMENT_NUMBER(catalog, STATEMENT_TASK_STOPPED_WITH, &stopped, sql_number(job), sql_number(task),
	                              sql_number(exit_code));
	return result != 0 ? result : stopped != 0;
}
