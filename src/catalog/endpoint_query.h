/* The ports of the running tasks, as `a`, that meet a condition. It defines the view `endpoint` in migration 7, so it must
 * not change once that is released. */
#ifndef CLUSTERD_CATALOG_ENDPOINT_QUERY_H
#define CLUSTERD_CATALOG_ENDPOINT_QUERY_H

/* clang-format off */
#define ENDPOINTS_WHERE(condition) \
	" SELECT j.name AS job, n.name AS node, trim(rtrim(rtrim(n.address, '0123456789'), ':'), '[]') AS address," \
	"  p.name AS port_name," \
	"  CAST(substr(replace(trim(a.ports, '[]'), ',', printf('%100s', '')), 100 * p.position + 1, 100) AS INTEGER)" \
	"  AS port, a.job AS job_id, a.task, a.id AS allocation, a.version" \
	" FROM job_port AS p" \
	" CROSS JOIN job AS j ON j.id = p.job" \
	" CROSS JOIN allocation AS a ON a.job = p.job AND a.finished_ms IS NULL AND a.version = p.version" \
	" CROSS JOIN node AS n ON n.id = a.node" \
	" WHERE a.state = 'running' AND NOT a.stopping AND " condition " AND j.state <> 'stopping'" \
	"  AND (n.state = 'alive' OR (n.state = 'failed' AND" \
	"   EXISTS (SELECT 1 FROM node_restart AS r WHERE r.node = n.id AND r.generation = n.generation)))"
/* clang-format on */

#endif
