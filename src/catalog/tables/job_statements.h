/* The statements of job_history.c, job_schedules.c and job_volumes.c, for the list in statement.h and the table in
 * statement.c. */
#ifndef CLUSTERD_CATALOG_JOB_STATEMENTS_H
#define CLUSTERD_CATALOG_JOB_STATEMENTS_H

/* clang-format off */
#define JOB_STATEMENTS(X) \
	X(STATEMENT_TASK_LAST_NODE, "SELECT node FROM allocation WHERE job = ?1 AND task = ?2 ORDER BY id DESC LIMIT 1") \
	X(STATEMENT_JOB_NEWEST, "SELECT id, state = 'completed', finished_ms IS NULL FROM job INDEXED BY job_name" \
	  " WHERE name = ?1 AND parent IS NULL ORDER BY id DESC LIMIT 1") \
	X(STATEMENT_RESTART_PUT, "INSERT OR REPLACE INTO node_restart VALUES (?1, ?2)") \
	X(STATEMENT_RESTARTS_PRUNE, "DELETE FROM node_restart WHERE node NOT IN (SELECT id FROM node)")
/* clang-format on */

#define JOB_STATEMENT_ID(id, text) id,
#define JOB_STATEMENT_TEXT(id, text) [id] = (text),

#endif
