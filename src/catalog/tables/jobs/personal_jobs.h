/* A personal job has no registered definition. Its settings are a row of personal_settings, which all jobs of one owner
 * with the same settings share. Its script, arguments and variables are encrypted in a row of personal_input, which a
 * retry takes over. Both rows are deleted with the last job that uses them. */
#ifndef CLUSTERD_CATALOG_PERSONAL_JOBS_H
#define CLUSTERD_CATALOG_PERSONAL_JOBS_H

#include "base/buffer.h"
#include "base/time.h"
#include "catalog/tables/columns.h"

/* clang-format off */
#define PERSONAL_SETTINGS_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, name, name) \
	NEXT(uint32_t, version, number) \
	NEXT(struct slice, settings, name) \
	NEXT(uint32_t, confined, number) /* This is 2 if the job is also `by_writer`. */ \
	NEXT(msec, timeout_ms, optional) \
	NEXT(uint64_t, jobs, number)
struct catalog_personal_settings { ROW_MEMBERS(PERSONAL_SETTINGS_COLUMNS) };

#define EXPIRED_PERSONAL_JOBS "FROM job WHERE id IN (" EXPIRED_JOBS ") AND job_owner IS NOT NULL"
#define UNUSED_SETTINGS "personal_settings INDEXED BY personal_settings_unused WHERE jobs = 0"
#define PERSONAL_JOB_STATEMENTS(X) \
	X(STATEMENT_PERSONAL_SETTINGS_USE, "INSERT INTO personal_settings" ROW_INSERT(PERSONAL_SETTINGS_COLUMNS) \
	  " ON CONFLICT (name, version) DO UPDATE SET jobs = jobs + 1") \
	X(STATEMENT_PERSONAL_SETTINGS_LEAVE, "UPDATE personal_settings SET jobs = jobs - 1 WHERE name = ?1 AND version = ?2") \
	X(STATEMENT_PERSONAL_SETTINGS_VERSION, "SELECT coalesce((SELECT version FROM personal_settings" \
	  " WHERE name = ?1 AND confined = ?2 AND settings = ?3), (SELECT max(version) + 1 FROM personal_settings WHERE name = ?1), 1)") \
	X(STATEMENT_PERSONAL_SETTINGS_READ, "SELECT settings, confined FROM personal_settings WHERE name = ?1 AND version = ?2") \
	X(STATEMENT_PERSONAL_SETTINGS_ANY, "SELECT 1 FROM personal_settings LIMIT ?1") \
	X(STATEMENT_PERSONAL_SETTINGS_RELEASE, "UPDATE personal_settings AS s SET jobs = jobs - old.count FROM" \
	  " (SELECT name, version, count(*) AS count " EXPIRED_PERSONAL_JOBS " GROUP BY 1, 2) AS old" \
	  " WHERE s.name = old.name AND s.version = old.version") \
	X(STATEMENT_PERSONAL_REQUESTS_EXPIRE, "DELETE FROM task_request WHERE (name, version) IN" \
	  " (SELECT name, version FROM " UNUSED_SETTINGS ")") \
	X(STATEMENT_PERSONAL_SETTINGS_EXPIRE, "DELETE FROM " UNUSED_SETTINGS) \
	X(STATEMENT_PERSONAL_INPUT_INSERT, "INSERT INTO personal_input (name, job, envelope) VALUES (?1, ?2, ?3)") \
	X(STATEMENT_PERSONAL_INPUT_PASS_ON, "UPDATE personal_input SET job = ?2 WHERE name = ?1") \
	X(STATEMENT_PERSONAL_INPUT_EXPIRE, "DELETE FROM personal_input WHERE job IN (" EXPIRED_JOBS ")") \
	X(STATEMENT_PERSONAL_JOB_READ, "SELECT job_owner, job_label, input_name, (SELECT envelope FROM personal_input" \
	  " WHERE name = input_name AND ?2), name, version FROM job WHERE id = ?1 AND job_owner IS NOT NULL") \
	X(STATEMENT_JOB_NAMESAKE, "SELECT n.id FROM job AS j CROSS JOIN job AS n INDEXED BY job_namesake WHERE j.id = ?1" \
	  " AND n.name = j.name AND n.job_label IS j.job_label AND n.finished_ms IS NULL AND n.type = 'batch' AND n.id < ?1" \
	  " ORDER BY n.id DESC LIMIT 1") \
	X(STATEMENT_PERSONAL_ENVELOPE_NEXT, "SELECT name, envelope FROM personal_input" \
	  " WHERE name > ?1 AND substr(envelope, 2, 8) <> ?2 ORDER BY name LIMIT 1") \
	X(STATEMENT_PERSONAL_ENVELOPE_SET, "UPDATE personal_input SET envelope = ?3" \
	  " WHERE name = ?1 AND substr(envelope, 1, length(?2)) = ?2")
/* clang-format on */

struct catalog;

/* Finds the version that has these settings, or else the next unused one. The row's version is ignored. */
int catalog_personal_version(struct catalog *catalog, const struct catalog_personal_settings *row,
                             uint32_t *ret_version);
/* Inserts the row, or counts one more job in it. */
int catalog_personal_settings_use(struct catalog *catalog, const struct catalog_personal_settings *row);
/* Counts one job less, because that job has got other settings. */
int catalog_personal_settings_leave(struct catalog *catalog, struct slice name, uint32_t version);
/* Appends the settings. Returns ERR_NOT_FOUND if there is no such version. */
int catalog_personal_settings_read(struct catalog *catalog, struct slice name, uint32_t version,
                                   struct buffer *settings, bool *ret_confined, bool *ret_by_writer);

/* With an empty envelope, the job takes over the existing input of that name. */
int catalog_personal_input_use(struct catalog *catalog, struct slice name, uint64_t job, struct slice envelope);

/* Start with {0}, and release it with catalog_personal_job_finish. */
struct catalog_personal_job {
	struct buffer owner, label, input_name, envelope, name;
	uint32_t version;
};
/* Reads an active or ended job. Returns ERR_NOT_FOUND if there is none, or if it is not personal. */
int catalog_personal_job_read(struct catalog *catalog, uint64_t id, bool with_envelope,
                              struct catalog_personal_job *job);
void catalog_personal_job_finish(struct catalog_personal_job *job);

/* Finds the last unfinished batch job before this one that has its name and its label, or 0. */
int catalog_job_namesake(struct catalog *catalog, uint64_t id, uint64_t *ret_id);

/* Call this just before the jobs that finished before this time are deleted, with the same `count`. */
int catalog_personal_jobs_expire(struct catalog *catalog, msec before, int count);

#endif
