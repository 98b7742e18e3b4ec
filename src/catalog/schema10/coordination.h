/* The part of migration 10 that says who uses locks, elections and topics. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA10_COORDINATION_H
#define CLUSTERD_CATALOG_SCHEMA10_COORDINATION_H

/* clang-format off */
#define SCHEMA_10_COORDINATION \
	"ALTER TABLE session ADD COLUMN node INTEGER;" \
	"ALTER TABLE session ADD COLUMN job INTEGER;" \
	"ALTER TABLE session ADD COLUMN allocation INTEGER;" \
	"ALTER TABLE lease ADD COLUMN node INTEGER;" \
	"ALTER TABLE lease ADD COLUMN job INTEGER;" \
	"ALTER TABLE lease ADD COLUMN allocation INTEGER;" \
	/* As in client/contender.c, the oldest key directly below KIND/NAME/ holds the lock. */ \
	"CREATE VIEW lock_queue AS" \
	" SELECT q.kind, substr(q.directory, length(q.kind) + 2, length(q.directory) - length(q.kind) - 2) AS name," \
	"  CASE q.position WHEN 0 THEN 'holder' ELSE 'waiter' END AS role, q.position, q.created AS token, q.value," \
	"  q.lease, l.owner, l.granted_ms, l.node, n.name AS node_name, l.job, j.name AS job_name, a.task, l.allocation" \
	" FROM (SELECT *, rank() OVER (PARTITION BY directory ORDER BY created) - 1 AS position FROM" \
	"  (SELECT substr(key, 1, instr(key, '/') - 1) AS kind, rtrim(key, replace(key, '/', '')) AS directory," \
	"   created, value, lease FROM (SELECT * FROM kv WHERE key GLOB 'lock/*/*'" \
	"    UNION ALL SELECT * FROM kv WHERE key GLOB 'election/*/*'))) AS q" \
	" LEFT JOIN lease AS l ON l.id = q.lease LEFT JOIN node AS n ON n.id = l.node" \
	" LEFT JOIN job AS j ON j.id = l.job LEFT JOIN allocation AS a ON a.id = l.allocation;" \
	/* A client before release 0.8 names its task only in a publication. */ \
	"CREATE VIEW topic_client AS" \
	" SELECT t.name AS topic, t.kind, c.role, CASE WHEN t.partitions > 0 THEN c.part END AS part, t.partitions," \
	"  c.address, c.since_ms, c.session, coalesce(a.node, s.node) AS node, n.name AS node_name," \
	"  coalesce(c.job, s.job) AS job, j.name AS job_name, a.task, coalesce(c.allocation, s.allocation) AS allocation" \
	" FROM (SELECT 'publisher' AS role, topic, part, session, address, published_ms AS since_ms, job, allocation" \
	"  FROM publication" \
	"  UNION ALL SELECT 'subscriber', topic, part, session, NULL, subscribed_ms, NULL, NULL FROM subscription) AS c" \
	" JOIN topic AS t ON t.id = c.topic LEFT JOIN session AS s ON s.id = c.session" \
	" LEFT JOIN allocation AS a ON a.id = coalesce(c.allocation, s.allocation)" \
	" LEFT JOIN job AS j ON j.id = coalesce(c.job, s.job) LEFT JOIN node AS n ON n.id = coalesce(a.node, s.node);"
/* clang-format on */

#endif
