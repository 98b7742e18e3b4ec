/* The query for all that the ingress (src/ingress) needs to know. Its tasks get the result through
 * ingress_table() in a template. The result is one JSON text:
 *
 *   {"routes": [[HOST, PATH, REDIRECT, JOB, PORT, IDLE, [PORT, AUTH, OPTIONS]]…], "upstreams": [[PORT, ["ADDRESS:NUMBER"…]]…],
 *    "secrets": [[NAME, STAMP]…], "logins": [[AUTH, STAMP]…]}
 *
 * A route with options has its PORT only beside them, so an ingress that does not know them finds no task for it.
 *
 * A route belongs to a version of a job, and PORT stands for one port of that version. The versions in force are those that
 * have healthy tasks, or if none has, the one that the job falls back on. That one and the newest are listed in any case,
 * with IDLE 1 if they are not in force. The oldest job comes first, and within it the newest version in force.
 * A task in a network is reached at its own address, where the router translates the number. */
#ifndef CLUSTERD_CATALOG_INGRESS_TABLE_H
#define CLUSTERD_CATALOG_INGRESS_TABLE_H

/* clang-format off */
/* Another part of the route whose port or redirect is in the row `p`. */
#define INGRESS_ROUTE_PART(part) \
	"(SELECT value FROM job_setting WHERE name = p.name AND version = p.version" \
	" AND setting = rtrim(p.setting, 'portedic') || '" part "')"

/* The id by which a job's routes count as older or newer; see catalog_route_order_pass. */
#define ROUTE_ORDER(name, id) \
	"coalesce((SELECT first_job FROM route_order AS o WHERE o.job_name = " name " AND o.job = " id "), " id ")"

/* Whether a job has a route with options. Other proxies get none of its routes, because without that route, a shorter
 * path of the job would take its requests. */
#define HAS_ROUTE_OPTIONS(name, version) \
	"EXISTS (SELECT 1 FROM job_setting AS o WHERE o.name = " name " AND o.version = " version \
	" AND o.setting GLOB 'route.*options')"

#define INGRESS_TABLE_SQL \
	"SELECT (WITH active AS (SELECT id, name, version FROM job WHERE finished_ms IS NULL AND type IN ('service', 'system'))," \
	" listed AS (SELECT id, name, version, min(rank) > min(min(rank)) OVER (PARTITION BY id) AS idle FROM (" \
	"  SELECT job_id AS id, job AS name, version, 0 AS rank FROM endpoint" \
	"  UNION ALL SELECT id, name, coalesce((SELECT previous_version FROM rollout WHERE job = active.id" \
	"   AND kind = 'update' AND state <> 'completed'), version), 1 FROM active" \
	"  UNION ALL SELECT id, name, version, 2 FROM active) GROUP BY id, version)," \
	" declared AS MATERIALIZED (SELECT " INGRESS_ROUTE_PART("auth") " AS auth, " INGRESS_ROUTE_PART("options") " AS options," \
	"  v.*, " INGRESS_ROUTE_PART("host") " AS host, " INGRESS_ROUTE_PART("path") " AS path," \
	"  " INGRESS_ROUTE_PART("redirect") " AS redirect, v.id || '/' || v.version || '/' || " INGRESS_ROUTE_PART("port") " AS target" \
	"  FROM listed AS v CROSS JOIN job_setting AS p ON p.name = v.name AND p.version = v.version" \
	"  AND p.setting GLOB 'route.*' AND (p.setting GLOB '*.port' OR p.setting GLOB '*.redirect'))" \
	" SELECT json_object('routes', (SELECT json_group_array(json_array(host, path, redirect, name," \
	"  iif(options IS NULL, target, NULL), idle, json(iif(options IS NULL, NULL, json_array(target, auth, json(options))))))" \
	"  FROM (SELECT * FROM declared ORDER BY " ROUTE_ORDER("name", "id") ", idle, version DESC, host, path))," \
	" 'upstreams', (SELECT json_group_array(json_array(name, json(list))) FROM (SELECT name, json_group_array(" \
	"  printf(iif(instr(address, ':'), '[%s]:%d', '%s:%d'), address, port)) AS list FROM (" \
	"  SELECT job_id || '/' || version || '/' || port_name AS name, port, coalesce((SELECT printf('%d.%d.%d.%d'," \
	"   w.address >> 24, w.address >> 16 & 255, w.address >> 8 & 255, w.address & 255) FROM network_address AS w" \
	"   WHERE w.kind = 'task' AND w.owner = e.allocation), e.address) AS address" \
	"  FROM endpoint AS e) WHERE name IN (SELECT target FROM declared) GROUP BY name))," \
	" 'logins', (SELECT json_group_array(json_array(name, updated_ms + version)) FROM secret" \
	"  WHERE name IN (SELECT auth FROM declared))," \
	" 'secrets', (SELECT json_group_array(json_array(substr(name, length('ingress:') + 1), updated_ms + version))" \
	"  FROM secret WHERE name GLOB 'ingress:*')))"
/* clang-format on */

#endif
