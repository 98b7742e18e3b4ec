/* See personal_jobs.h. */
#include "catalog/tables/jobs/personal_jobs.h"

#include "catalog/statement.h"

int catalog_personal_version(struct catalog *catalog, const struct catalog_personal_settings *row,
                             uint32_t *ret_version)
{
	uint64_t version = 0;
	int code = STATEMENT_NUMBER(catalog, STATEMENT_PERSONAL_SETTINGS_VERSION, &version, sql_name(row->name),
	                            sql_number(row->confined), sql_name(row->settings));
	*ret_version = (uint32_t)version;
	return code;
}

int catalog_personal_settings_use(struct catalog *catalog, const struct catalog_personal_settings *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_PERSONAL_SETTINGS_USE, ROW_VALUES(PERSONAL_SETTINGS_COLUMNS));
}

int catalog_personal_settings_leave(struct catalog *catalog, struct slice name, uint32_t version)
{
	return STATEMENT_RUN(catalog, STATEMENT_PERSONAL_SETTINGS_LEAVE, sql_name(name), sql_number(version));
}

static void append_column(sqlite3_stmt *statement, int column, struct buffer *out)
{
	const void *bytes = sqlite3_column_blob(statement, column);
	buffer_append(out, bytes != NULL ? bytes : "", (size_t)sqlite3_column_bytes(statement, column));
}

int catalog_personal_settings_read(struct catalog *catalog, struct slice name, uint32_t version,
                                   struct buffer *settings, bool *ret_confined, bool *ret_by_writer)
{
	sqlite3_stmt *statement;
	bool found = false;
	int result = STATEMENT_BIND(catalog, STATEMENT_PERSONAL_SETTINGS_READ, &statement, sql_name(name),
	                            sql_number(version));
	while (statement_next(catalog, statement, &result)) {
		append_column(statement, 0, settings);
		*ret_confined = sqlite3_column_int(statement, 1) != 0;
		*ret_by_writer = sqlite3_column_int(statement, 1) == 2;
		found = true;
	}
	return result == 0 && !found ? ERR_NOT_FOUND : result;
}

int catalog_personal_input_use(struct catalog *catalog, struct slice name, uint64_t job, struct slice envelope)
{
	if (envelope.size == 0)
		return STATEMENT_RUN(catalog, STATEMENT_PERSONAL_INPUT_PASS_ON, sql_name(name), sql_number(job));
	return STATEMENT_RUN(catalog, STATEMENT_PERSONAL_INPUT_INSERT, sql_name(name), sql_number(job),
	                     sql_bytes(envelope));
}

int catalog_personal_job_read(struct catalog *catalog, uint64_t id, bool with_envelope,
                              struct catalog_personal_job *job)
{
	sqlite3_stmt *statement;
	struct buffer *const texts[] = {&job->owner, &job->label, &job->input_name, &job->envelope, &job->name};
	int result = STATEMENT_BIND(catalog, STATEMENT_PERSONAL_JOB_READ, &statement, sql_number(id),
	                            sql_number(with_envelope));
	while (statement_next(catalog, statement, &result)) {
		for (int column = 0; column < 5; column++)
			append_column(statement, column, texts[column]);
		job->version = (uint32_t)sqlite3_column_int64(statement, 5);
	}
	return result == 0 && job->version == 0 ? ERR_NOT_FOUND : result;
}

void catalog_personal_job_finish(struct catalog_personal_job *job)
{
	buffer_finish(&job->owner);
	buffer_finish(&job->label);
	buffer_finish(&job->input_name);
	buffer_finish(&job->envelope);
	buffer_finish(&job->name);
}

int catalog_job_namesake(struct catalog *catalog, uint64_t id, uint64_t *ret_id)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_JOB_NAMESAKE, ret_id, sql_number(id));
}

static int run_plain(struct catalog *catalog, enum statement_id id)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, id, &statement);
	return result == 0 ? statement_run(catalog, statement) : result;
}

int catalog_personal_jobs_expire(struct catalog *catalog, msec before, int count)
{
	int code = STATEMENT_HAS_ROW(catalog, STATEMENT_PERSONAL_SETTINGS_ANY, sql_number(1));
	if (code <= 0)
		return code;
	code = STATEMENT_RUN(catalog, STATEMENT_PERSONAL_INPUT_EXPIRE, sql_number(before), sql_number(count));
	if (code == 0)
		code = STATEMENT_RUN(catalog, STATEMENT_PERSONAL_SETTINGS_RELEASE, sql_number(before),
		                     sql_number(count));
	if (code == 0)
		code = run_plain(catalog, STATEMENT_PERSONAL_REQUESTS_EXPIRE);
	return code == 0 ? run_plain(catalog, STATEMENT_PERSONAL_SETTINGS_EXPIRE) : code;
}
