/* The SQL about problems and notices. See jobs.h for the conventions. */
#ifndef CLUSTERD_QUERIES_PROBLEMS_H
#define CLUSTERD_QUERIES_PROBLEMS_H

#include "coordinator/problems/notice.h"
#include "queries/jobs.h"

/* clang-format off */

/* These three are expressions. */
#define NOTICE_RECEIVER "(SELECT nullif(value, '') FROM setting WHERE name = 'notice_workflow')"
#define HEARTBEAT_ID "(SELECT id FROM job WHERE name = '" HEARTBEAT_JOB "' AND parent IS NULL AND state = 'running')"
#define NOTICE_UNDELIVERED "(SELECT min(instance) FROM queue_entry WHERE queue = '" NOTICE_QUEUE "')"

#define LOST_REPLICA_PROBLEM "SELECT remedy FROM problem WHERE kind = 'replica_lost' AND subject = ?1"
/* Only the views of a namespace have this function. The result is empty in `default`. */
#define CALLING_NAMESPACE "SELECT rtrim(calling_prefix(), '~')"
#define NOTICE_STATE "SELECT " NOTICE_RECEIVER ", " NOTICE_UNDELIVERED
#define HEARTBEAT_JOB_ID "SELECT " HEARTBEAT_ID
#define NOTICE_STATUS \
	"SELECT coalesce(" NOTICE_RECEIVER ", 'none') AS workflow," \
	" (SELECT finished_ms FROM pi_instance WHERE queue = '" NOTICE_QUEUE "' AND state = 'completed'" \
	"  ORDER BY id DESC LIMIT 1) AS delivered_ms, " NOTICE_UNDELIVERED \
	" AS undelivered_instance, (SELECT error FROM pi_call WHERE instance = " NOTICE_UNDELIVERED \
	" AND error IS NOT NULL) AS error, CASE WHEN " HEARTBEAT_ID " IS NULL THEN 'disabled' WHEN EXISTS" \
	" (SELECT 1 FROM problem WHERE kind = 'notices_failing') THEN 'suspended'" \
	" ELSE 'enabled' END AS heartbeat, (SELECT finished_ms FROM job WHERE parent = " HEARTBEAT_ID \
	" AND state = 'completed'  ORDER BY id DESC LIMIT 1) AS heartbeat_ms"

/* Whether the instance ?1 has completed, when it has finished, and its error or that of a step that will be retried. */
#define NOTICE_TEST_OUTCOME \
	"SELECT state = 'completed', finished_ms, coalesce(error, (SELECT error FROM pi_call" \
	" WHERE instance = id AND state = 'backoff')) FROM pi_instance WHERE id = ?1"

#define PROBLEM_ACKNOWLEDGED "iif(acknowledged_until_ms > strftime('%s') * 1000 + 999, acknowledged_until_ms, NULL)"

/* A format for the problems of the job ?1, or for all: the text before and after a time; the same around the end of an
 * acknowledgement; and a table with its condition. */
#define PROBLEMS_FORMAT \
	"SELECT kind, subject, severity, cause, remedy, %ssince_ms%s, instance, job, %s%s%s AS" \
	" acknowledged_until_ms FROM %s AND (?1 = '' OR job IN " JOB_AND_RUNS ")" \
	" ORDER BY severity, since_ms, kind, subject"

/* clang-format on */

#endif
