/* The query for all that the ingress (tools/clusterctl/ingress) needs to know. Its tasks get the result through
 * ingress_table() in a template. The result is one JSON text:
 *
 *   {"routes": [[HOST, PATH, REDIRECT, JOB, PORT]…], "upstreams": [[PORT, ["ADDRESS:NUMBER"…]]…], "secrets": [[NAME, STAMP]…]}
 *
 * The routes of the oldest job come first. PORT stands for one port of a job.
 * A task in a network is reached at its own address, where the router translates the number. */
#ifndef CLUSTERD_CATALOG_INGRESS_TABLE_H
#define CLUSTERD_CATALOG_INGRESS_TABLE_H

/* clang-format off */
#define INGRESS_TABLE_SQL \
	"SELECT json_object('routes', (SELECT json_group_array(json_array(host, path, redirect, job," \
	"  job_id || '/' || port_name)) FROM (SELECT * FROM route ORDER BY job_id, host, path))," \
	" 'upstreams', (SELECT json_group_array(json_array(name, json(list))) FROM (SELECT name, json_group_array(" \
	"  printf(iif(instr(address, ':'), '[%s]:%d', '%s:%d'), address, port)) AS list FROM (" \
	"  SELECT job_id || '/' || port_name AS name, port, coalesce((SELECT printf('%d.%d.%d.%d', w.address >> 24," \
	"   w.address >> 16 & 255, w.address >> 8 & 255, w.address & 255) FROM network_address AS w" \
	"   WHERE w.kind = 'task' AND w.owner = e.allocation), e.address) AS address" \
	"  FROM endpoint AS e WHERE job_id IN (SELECT job_id FROM route)) GROUP BY name))," \
	" 'secrets', (SELECT json_group_array(json_array(substr(name, length('ingress:') + 1), updated_ms + version))" \
	"  FROM secret WHERE name GLOB 'ingress:*'))"
/* clang-format on */

#endif
