/* The part of migration 7 for lists of routes and redirects. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA7_ROUTES_H
#define CLUSTERD_CATALOG_SCHEMA7_ROUTES_H

/* clang-format off */

/* Another part of the route whose port or redirect is in the row `p`. */
#define SCHEMA_7_ROUTE_PART(part) \
	"(SELECT value FROM job_setting WHERE name = j.name AND version = j.version" \
	" AND setting = rtrim(p.setting, 'portedic') || '" part "')"

#define SCHEMA_7_ROUTES \
	"DROP VIEW route;" \
	"CREATE VIEW route AS" \
	" SELECT lower(" SCHEMA_7_ROUTE_PART("host") ") AS host, " SCHEMA_7_ROUTE_PART("path") " AS path," \
	"  j.name AS job, " SCHEMA_7_ROUTE_PART("port") " AS port_name, j.id AS job_id," \
	"  " SCHEMA_7_ROUTE_PART("redirect") " AS redirect" \
	" FROM job AS j" \
	" CROSS JOIN job_setting AS p ON p.name = j.name AND p.version = j.version AND p.setting GLOB 'route.*'" \
	" WHERE j.finished_ms IS NULL AND j.type IN ('service', 'system')" \
	"  AND (p.setting GLOB '*.port' OR p.setting GLOB '*.redirect');"

/* clang-format on */

#endif
