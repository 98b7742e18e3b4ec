/* The health of a job, for every list and badge. It only reads the leader's list of problems, so that no two of them
 * disagree. */
#ifndef CLUSTERD_QUERIES_HEALTH_H
#define CLUSTERD_QUERIES_HEALTH_H

/* clang-format off */

/* The kinds of problems whose subject is a job, the worst first, each with its word for a badge. */
#define JOB_PROBLEM_KINDS \
	"(VALUES (1, 'service_failed', 'failed'), (2, 'job_failed', 'failed'), (3, 'service_crashing', 'crashing')," \
	" (4, 'job_unplaceable', 'unplaceable'), (5, 'service_unhealthy', 'unhealthy'), (6, 'job_failing', 'failing')," \
	" (7, 'schedule_failing', 'failing'), (8, 'rollout_failed', 'rollout failed'), (9, 'schedule_overdue', 'overdue')," \
	" (10, 'rollout_paused', 'awaiting promotion'))"

#define JOB_HEALTH_WORDS "crashing,unplaceable,unhealthy,failing,rollout failed,overdue,awaiting promotion,paused"

/* A column of that list for the worst problem of the row `j` of the table job, or of one of its runs or builds. */
#define WORST_PROBLEM(column, j) \
	"(SELECT k." column " FROM " JOB_PROBLEM_KINDS " AS k CROSS JOIN problem_record AS p" \
	" ON p.kind = k.column2 AND p.subject = " j ".name WHERE p.ended_ms IS NULL" \
	" AND " j ".id IN (p.job, (SELECT parent FROM job AS run WHERE run.id = p.job)) ORDER BY k.column1 LIMIT 1)"

/* The kind of that problem, or NULL. */
#define JOB_PROBLEM(j) "iif(" j ".state IN ('pending', 'running', 'failed'), " WORST_PROBLEM("column2", j) ", NULL)"
/* Its word, "paused" for such a schedule, or else the job's state.
 * A problem outlasts a job that has ended by a few seconds, and then does not count. */
#define JOB_HEALTH(j) \
	"coalesce(iif(" j ".state IN ('pending', 'running'), " WORST_PROBLEM("column3", j) ", NULL)," \
	" (SELECT 'paused' FROM schedule WHERE schedule.job = " j ".id AND schedule.paused), " j ".state)"

/* The start of every statement that lists or shows jobs. It defines `listed_job`, which is the table `job` with each job's
 * health and verdict. */
#define WITH_LISTED_JOBS \
	"WITH listed_job AS NOT MATERIALIZED (SELECT j.*, " JOB_HEALTH("j") " AS health, " JOB_PROBLEM("j") " AS problem, " \
	OF_VERDICT("verdict") " AS verdict, " OF_VERDICT("cause") " AS verdict_cause, " \
	OF_VERDICT("reason") " AS verdict_reason FROM job AS j) "
#define OF_VERDICT(column) "(SELECT " column " FROM verdict WHERE job = j.id)"
#define VERDICT_OF_LISTED_JOB "verdict, verdict_cause, verdict_reason"

/* clang-format on */

#endif
