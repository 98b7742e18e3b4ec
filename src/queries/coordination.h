/* The SQL about who uses locks, elections and topics. See jobs.h for the conventions. */
#ifndef CLUSTERD_QUERIES_COORDINATION_H
#define CLUSTERD_QUERIES_COORDINATION_H

/* clang-format off */

/* All clients, or those in the job with the id ?1 and in its builds and runs. */
#define COORDINATION_TABLE \
	"SELECT kind, name, role, part, partitions, token, value, job_name, job, task, node_name, owner," \
	" session FROM" \
	" (SELECT kind, name, role, NULL AS part, NULL AS partitions, token, nullif(value, '') AS value, job_name, job, task," \
	"  node_name, nullif(owner, '') AS owner, NULL AS session, position AS place FROM lock_queue" \
	"  UNION ALL SELECT kind, topic, role, part, nullif(partitions, 0), NULL, NULL, job_name, job, task, node_name, NULL," \
	"  session, session FROM topic_client) AS c" \
	" WHERE ?1 = '' OR CAST(?1 AS INTEGER) IN (c.job, (SELECT parent FROM job WHERE id = c.job))" \
	" ORDER BY token IS NULL, name, kind, role, part, place"

/* clang-format on */

#endif
